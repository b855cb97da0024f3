"""`--port 0`: venues run side by side, and leave the usual ports alone."""

from __future__ import annotations

import json
import socket
from contextlib import contextmanager

import psutil
import pytest

from cli.local.cluster_files import read_nodes
from cli.local.ports import free_port
from exchange.client import Client
from tests.backtest_rig import BOOK, lobster
from tests.cli.conftest import Up, exchange, own_settings, run  # noqa: F401 - a fixture
from tests.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

USUAL = {*range(7001, 7300), 8080, 9878, 26400, 26401}
LISTENERS = ("http", "fix", "ouch", "itch-replay", "itch-snapshot")


@contextmanager
def venue(data, *options):
    try:
        done = exchange("up", "--detach", f"--data={data}", *options, timeout=300)
        assert done.returncode == 0, done.stderr
        yield done.stdout
    finally:
        exchange("down", f"--data={data}")


def processes(data):
    parent = psutil.Process(Up(data).pid)
    return [parent, *parent.children(recursive=True)]


def listening(data):
    """The venue's ports, according to the kernel."""
    return {port for process in processes(data) for port in _ports_of(process)}


def gateway_links(data):
    """A node offers its link's port on each channel, so it takes a new one at each start."""
    links = set()
    for node in read_nodes(data):
        api, peer = (int(address.rpartition(":")[2]) for address in (node.api, node.peer))
        for process in processes(data):
            if api in (ports := _ports_of(process)):
                links |= (others := ports - {api, peer, api + 200})
                assert len(others) <= 1, (node.name, ports)
    return links


def _ports_of(process):
    sockets = process.net_connections("tcp")
    return {one.laddr.port for one in sockets if one.status == psutil.CONN_LISTEN}


def published(data):
    """The ports in services.json, once the venue listens on all."""

    def look():
        listed = json.loads((data / "services.json").read_text())
        ports = {name: int(listed.get(name, ":0").rpartition(":")[2]) for name in LISTENERS}
        return {*ports.values()} <= listening(data) and ports

    return until(look)


@pytest.mark.parametrize(
    "form", ["--single --demo", "--auth", "--single --shards=2", "--single --replay={recording}"]
)
def test_no_form_takes_a_usual_port(tmp_path, form):
    data, options = tmp_path / "data", form.format(recording=lobster(tmp_path, BOOK)).split()
    with venue(data, "--port=0", *options) as printed:
        ports = published(data)
        assert not listening(data) & USUAL
        assert all(f"127.0.0.1:{ports[name]}" in printed for name in ("http", "fix", "ouch"))


def test_a_configured_port_wins_and_restarts_keep_the_others(tmp_path):
    fix = free_port()
    (tmp_path / "services.toml").write_text(f'[fix]\nlisten = "127.0.0.1:{fix}"\n')
    with venue(tmp_path, "--port=0") as printed:
        ports, before = published(tmp_path), listening(tmp_path) - gateway_links(tmp_path)
        with Client(Up(tmp_path).endpoint, operator="local", timeout=60) as client:
            primary = client.status().header.node
        (api,) = (node.api for node in read_nodes(tmp_path) if node.name == primary)
        assert f"ouch     127.0.0.1:{int(api.rpartition(':')[2]) + 200}" in printed
        assert ports["fix"] == fix
        (web,) = (
            process
            for process in processes(tmp_path)
            if any(one.laddr.port == ports["http"] for one in process.net_connections("tcp"))
        )
        web.kill()
        web.wait(60)
        assert published(tmp_path)["http"] == ports["http"]
        socket.create_connection(("127.0.0.1", ports["http"])).close()
    with venue(tmp_path):
        published(tmp_path)
        assert listening(tmp_path) - gateway_links(tmp_path) == before


@pytest.mark.parametrize(
    ("create", "restore"), [("venue backup", "venue restore"), ("backup create", "backup restore")]
)
def test_a_restored_venue_runs_beside_its_original(tmp_path, create, restore):
    old, backup, new = (tmp_path / name for name in ("old", "backup", "new"))
    with venue(old, "--single", "--port=0"):
        before = published(old)
        done = run(*create.split(), str(backup), f"--data={old}")
        assert done.exit_code == 0, done.output
    done = run(*restore.split(), str(backup), f"--data={new}", "--port=0")
    assert done.exit_code == 0, done.output
    with venue(new, "--single"), venue(old, "--single", "--port=0"):
        assert published(new)["http"] != before["http"] == published(old)["http"]
        assert not listening(new) & USUAL
