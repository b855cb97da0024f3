"""`exchange init` and `exchange config check`, and the manual's way to a TLS venue."""

from __future__ import annotations

import re
import shlex
import shutil
import ssl
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography import x509

from cli.exchange import main
from cli.local.ports import can_bind, free_ports
from cli.security import pki
from storage.child import child_environment
from tests.cli.conftest import run
from tests.tidy_source import ROOT

HOSTS = "a.example.com,b.example.com,c.example.com"


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def exchange(line, code=0):
    result = CliRunner().invoke(main, shlex.split(line))
    assert result.exit_code == code, (result.output, result.exception)
    return result.output


def test_config_check_finds_what_would_stop_a_node():
    exchange(f"init prod --hosts {HOSTS}")
    exchange(f"init other --hosts {HOSTS}")
    assert not Path("prod/n1/ca.key").exists()
    assert exchange("config check prod/n1/node.toml prod/arbiter/node.toml").count(": ok") == 2
    assert "cluster_id differs" in exchange("config check prod/n1/node.toml other/n2/node.toml", 2)
    shutil.copy("prod/n2/n2.key", "prod/n1/n1.key")
    assert "n1.key" in exchange("config check prod/n1/node.toml", 2)
    assert "not empty" in exchange(f"init prod --hosts {HOSTS} --context new", 2)


@pytest.mark.parametrize("hosts", ["a,b", "a,,c", "a,b,10.0.0.300", "a:1,a:1,c", "a,b,c:x"])
def test_wrong_hosts_leave_nothing_behind(hosts):
    exchange(f"init prod --hosts {hosts}", 2)
    assert list(Path().iterdir()) == []


def test_certificates_pass_strict_verification_by_dns_name():
    pki.init(Path("old"), ["n1"], addresses=["A.example.com"])
    pki.renew(Path("old"), Path("new"))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain("new/n1.pem", "new/n1.key")
    client = ssl.create_default_context(cafile="old/ca.pem")
    client.load_verify_locations("new/crl.pem")
    client.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_CRL_CHECK_LEAF
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    caller = client.wrap_bio(back, there, server_hostname="a.example.com")
    for side in (caller, server.wrap_bio(there, back, server_side=True)):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    caller.do_handshake()
    lists = (x509.load_pem_x509_crl(Path(d, "crl.pem").read_bytes()) for d in ("old", "new"))
    old, new = (one.extensions.get_extension_for_class(x509.CRLNumber).value for one in lists)
    assert old.crl_number < new.crl_number


@pytest.mark.slow
def test_the_manual_sets_up_a_tls_venue_in_ten_commands(monkeypatch):
    monkeypatch.setenv("EXCTL_TIMEOUT", "60")
    lines = re.search(r"```sh\n(.*?)```", (ROOT / "docs/venue.md").read_text(), re.DOTALL)[1]
    assert len(lines.splitlines()) <= 10
    Path("instruments.csv").write_text(
        "Symbol,Tick\n" + "".join(f"S{n},0.01\n" for n in range(500))
    )
    members = "".join(f"m{n},margin,USD,1000\n" for n in range(20))
    Path("members.csv").write_text(f"Name,Type,Currency,Deposit\n{members}")
    port = next(port for port in free_ports(8) if can_bind(port + 100))
    lines = lines.replace(HOSTS, f"localhost,127.0.0.2,127.0.0.3 --port {port}")
    with ExitStack() as nodes:
        for line in lines.splitlines():
            program, *words = shlex.split(line, comments=True)
            if words[0] == "serve":
                name = Path(words[-1]).parent
                shutil.move("prod" / name, name)
                command = [sys.executable, "-m", "cli.exchange", *words]
                node = nodes.enter_context(subprocess.Popen(command, env=child_environment()))
                nodes.callback(node.kill)
            elif program == "exchange":
                exchange(shlex.join(words))
            else:
                result = run(*words)
                assert result.exit_code == 0, (line, result.stderr)
        assert run("instrument", "list").stdout.count("continuous") == 500
        assert run("limits", "get").stdout.count("margin") == 20
        for name, side in (("m0", "buy"), ("m19", "sell")):
            run("pki", "issue", "prod/pki", "member", name)
            identity = ("--cert", f"prod/pki/{name}.pem", "--key", f"prod/pki/{name}.key")
            result = run(*identity, "order", "submit", "S499", side, "1", "10")
        assert "filled" in result.stdout, result.output
