"""The client behind a proxy, after a fork, and with host names that come and go."""

from __future__ import annotations

import socket
import subprocess
import sys

import pytest

from exchange.client import Client, UnavailableError
from tests.cli.conftest import forked
from tests.tidy_source import ROOT

FORK = """
import os, sys
from exchange.client import Client
Client(sys.argv[1]).list_instruments()
if not os.fork():
    try:
        Client(sys.argv[1])
    except RuntimeError as error:
        print(error, flush=True)
    os._exit(0)
os.wait()
os._exit(0)
"""


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    with forked(tmp_path_factory.mktemp("up") / "data") as up:
        yield up.endpoint.rpartition(":")[2]


@pytest.mark.parametrize("endpoints", ["localhost:{0}", "127.0.0.1:{0},localhost:{0}"])
def test_a_proxy_is_not_used_for_loopback_or_a_list(port, endpoints, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{silent.getsockname()[1]}")
        monkeypatch.delenv("no_proxy", raising=False)
        with Client(endpoints.format(port)) as client:
            assert client.get_instrument("ABC").symbol == "ABC"


def test_a_forked_child_is_pointed_to_spawn(port):
    command = [sys.executable, "-c", FORK, f"127.0.0.1:{port}"]
    assert "spawn" in subprocess.check_output(command, cwd=ROOT, text=True, timeout=60)


def test_names_that_do_not_resolve_are_left_out_until_they_do(port, monkeypatch):
    known = set()

    def resolve(host, *_, **__):
        if host not in known:
            raise socket.gaierror
        return [(socket.AF_INET, 0, 0, "", ("127.0.0.1", 0))]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        endpoints = f"gone.test:{port},down.test:{closed.getsockname()[1]},late.test:{port}"
        with pytest.raises(UnavailableError, match="resolves"):
            Client(endpoints)
        known.add("down.test")
        with Client(endpoints, timeout=30) as client:
            known.add("late.test")
            assert client.get_instrument("ABC").symbol == "ABC"
