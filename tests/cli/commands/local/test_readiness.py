"""`exchange serve` and `exchange service run` under a service manager of `Type=notify`."""

from __future__ import annotations

import socket
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from cli.exchange import main
from cli.local.ports import free_node_ports
from exchange.config.start_faults import is_configuration_error, try_bind
from exchange.errors import OperatorFault
from exchange.services.runtime.hosting import host
from exchange.services.runtime.ipc import directory_lock
from exchange.services.runtime.state.store_errors import CannotOpenStore
from storage.child import child_environment
from tests.waiting import TIMEOUT_S


class Unit:
    """A process, and the socket on which it reports."""

    def __init__(self, stack, *words, is_managed=True):
        address = f"{stack.enter_context(tempfile.TemporaryDirectory())}/notify"
        self.socket = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.socket.bind(address)
        self.socket.settimeout(TIMEOUT_S)
        self.heard = ""
        self.process = stack.enter_context(
            subprocess.Popen(
                [sys.executable, "-m", "cli.exchange", *map(str, words)],
                env=child_environment() | ({"NOTIFY_SOCKET": address} if is_managed else {}),
                stderr=subprocess.PIPE,
                text=True,
            )
        )
        stack.callback(self.process.terminate)

    def hears(self, text):
        while text not in self.heard:
            self.heard += self.socket.recv(4096).decode() + "\n"

    def ending(self):
        errors = self.process.communicate(timeout=TIMEOUT_S)[1]
        return self.process.returncode, errors


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def single_node(stack, folder, port):
    (folder / "node.toml").write_text(f'data_dir = "node"\nlisten = "127.0.0.1:{port}"\n')
    return Unit(stack, "serve", "--config", folder / "node.toml")


def services(stack, folder, port, text, *words, **options):
    (file := folder / "services.toml").write_text(f'endpoints = "127.0.0.1:{port}"\n{text}\n')
    return Unit(stack, "service", "run", "--config", file, *words, **options)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["n1", "arbiter"])
def test_a_node_is_ready_without_a_quorum(stack, tmp_path, name):
    port = free_node_ports(3)[0]
    hosts = "127.0.0.1,127.0.0.2,127.0.0.3"
    made = CliRunner().invoke(
        main, ["init", str(tmp_path / "prod"), "--hosts", hosts, "--port", str(port)]
    )
    assert made.exit_code == 0, made.output
    node = Unit(stack, "serve", "--config", tmp_path / "prod" / name / "node.toml")
    node.hears("READY=1")
    assert ("waiting for a quorum" if name == "n1" else "arbiter at") in node.heard


@pytest.mark.slow
@pytest.mark.parametrize("split", ["false", "true"])
def test_services_wait_for_the_cluster_and_the_database(stack, tmp_path, split):
    port, closed = free_node_ports(2)
    text = f'split = {split}\ndatabase = "postgresql://lockstep@127.0.0.1:{closed}/lockstep"'
    unit = services(stack, tmp_path, port, text, "orders")
    unit.hears(f"STATUS=waiting for the cluster at 127.0.0.1:{port}")
    assert "READY" not in unit.heard
    single_node(stack, tmp_path, port).hears("READY=1\nSTATUS=primary")
    unit.hears("READY=1\nSTATUS=0 of 1 services run; orders retries after: cannot open")
    assert unit.process.poll() is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("splat = true", "splat"),
        ('[public_tls]\ncertificate_file = "a"\nkey_file = "b"', "public_tls"),
        ('split = true\n[public_tls]\ncertificate_file = "a"\nkey_file = "b"', "public_tls"),
        ('split = true\n[web]\nlisten = "0.0.0.0:0"', "web.listen"),
    ],
)
def test_a_wrong_configuration_is_not_restarted(stack, tmp_path, text, problem):
    (port,) = free_node_ports(1)
    single_node(stack, tmp_path, port).hears("READY=1")
    for is_managed, expected in ((True, 2), (False, 1)):
        code, errors = services(stack, tmp_path, port, text, "web", is_managed=is_managed).ending()
        assert (code, problem in errors) == (expected, True), errors


@pytest.mark.slow
def test_a_taken_port_fails_the_start_before_the_cluster_answers(stack, tmp_path):
    port = stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
    text = f'grpc_listen.identity = "127.0.0.1:{port}"'
    code, errors = services(stack, tmp_path, free_node_ports(1)[0], text, "identity").ending()
    assert (code, "grpc_listen.identity: cannot listen" in errors) == (1, True)
    assert single_node(stack, tmp_path, port).ending()[0] == 1  # its holder may be stopping


@pytest.mark.slow
def test_a_node_whose_cores_do_not_exist_is_not_restarted(stack, tmp_path):
    text = 'data_dir = "node"\nlisten = "127.0.0.1:0"\ncpu.numa_node = 63\n'
    (config := tmp_path / "node.toml").write_text(text)
    for is_managed, expected in ((True, 2), (False, 1)):
        code, errors = Unit(stack, "serve", "--config", config, is_managed=is_managed).ending()
        assert (code, "cpu.numa_node" in errors) == (expected, True), errors


def test_the_socket_survives_an_exec_but_does_not_reach_a_child(tmp_path):
    show = "import os; from exchange.files.service_manager import is_managed; "
    show += "print('NOTIFY_SOCKET' in os.environ, is_managed(), flush=True)"
    command = [sys.executable, "-c", show]
    script = (
        f"{show}; import subprocess; subprocess.run({command}); os.execv({command}[0], {command})"
    )
    environment = child_environment() | {"NOTIFY_SOCKET": str(tmp_path / "notify")}
    printed = subprocess.check_output([sys.executable, "-c", script], env=environment, text=True)
    assert printed.splitlines() == ["True True", "False False", "False True"]


@pytest.mark.parametrize(
    ("kind", "cause", "is_lasting"),
    [
        (OperatorFault, None, True),
        (OperatorFault, PermissionError(13, "denied"), True),
        (OperatorFault, ValueError(), True),
        (OperatorFault, ConnectionRefusedError(111, "refused"), False),
        (OperatorFault, OSError(99, "the address is not up yet"), False),
        (OperatorFault, OSError(98, "the port is still taken"), False),
        (OperatorFault, OSError(28, "full"), False),
        (OperatorFault, RuntimeError("of a bucket's library"), False),
        (CannotOpenStore, None, False),
    ],
)
def test_an_outage_is_no_configuration_error(kind, cause, is_lasting):
    error = kind("cannot start")
    error.__cause__ = cause
    assert is_configuration_error(error) == is_lasting


def test_a_predecessors_lock_is_no_configuration_error(stack, tmp_path, monkeypatch):
    monkeypatch.setattr(directory_lock, "LOCK_S", 0)
    stack.callback(directory_lock.DirectoryLock(tmp_path).close)
    with pytest.raises(OperatorFault, match="another service process") as refusal:
        directory_lock.DirectoryLock(tmp_path)
    assert not is_configuration_error(refusal.value)


@pytest.mark.parametrize("all_refuse", [False, True])
async def test_a_token_is_wrong_only_if_all_nodes_refuse_it(all_refuse, monkeypatch):
    monkeypatch.setattr(host, "PATIENCE_S", -1)
    nodes = [SimpleNamespace(problem="no", is_refused=refuses) for refuses in (True, all_refuse)]
    link = SimpleNamespace(latest=SimpleNamespace(auth_mode=""), nodes=nodes)
    with pytest.raises(OperatorFault, match="refuses the services") as refusal:
        await host._until_connected(link)  # noqa: SLF001
    assert is_configuration_error(refusal.value) == all_refuse


def test_a_name_is_bound_in_the_families_that_it_has(stack, monkeypatch):
    (port,) = free_node_ports(1)
    places = [
        (socket.AF_INET6, socket.SOCK_STREAM, 0, "", ("::1", port, 0, 0)),
        (socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port)),
    ]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: places)
    try_bind("localhost", port)
    try:
        stack.enter_context(socket.create_server(("::1", port), family=socket.AF_INET6))
    except OSError:  # this host has no IPv6
        stack.enter_context(socket.create_server(("127.0.0.1", port)))
    with pytest.raises(OSError, match="in use"):
        try_bind("localhost", port)
