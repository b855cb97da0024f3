"""Free ports for local nodes."""

from __future__ import annotations

import socket
import subprocess
import sys

import pytest

from cli.local.ports import free_node_ports, free_port, free_ports, port_range
from exchange.errors import OperatorFault
from exchange.services.runtime.access.listeners import RememberedPorts


def test_a_port_is_not_given_twice_before_its_server_listens():
    assert len({free_port() for _ in range(1_000)}) == 1_000


def test_nothing_else_gets_the_ouch_port_of_a_node():
    nodes = free_node_ports(300)
    assert not {port + 200 for port in nodes} & {*nodes, *free_ports(300)}


def test_a_service_keeps_its_free_port_apart_from_its_usual_one(tmp_path):
    usual, ports = free_port(), []
    for free in (False, True, True, False):
        with RememberedPorts(tmp_path / "ports.json", free_ports=free).bind(usual) as listener:
            ports.append(listener.getsockname()[1])
    assert usual == ports[0] == ports[3] != ports[1] == ports[2]


def test_another_process_does_not_get_a_port_whose_server_has_yet_to_listen():
    ours = free_ports(500)
    program = "from cli.local.ports import free_ports; print(*free_ports(500))"
    theirs = subprocess.check_output([sys.executable, "-c", program]).split()

    assert not set(ours) & set(map(int, theirs))
    socket.create_server(("127.0.0.1", ours[0])).close()


@pytest.mark.parametrize("form", ["{}-{}", " {} - {} "])
def test_a_process_draws_only_from_its_range(monkeypatch, form):
    wanted = port_range()[:500]
    monkeypatch.setenv("LOCKSTEP_FREE_PORTS", form.format(wanted[0], wanted[-1]))

    assert port_range() == wanted
    assert set(free_ports(20)) < set(wanted)


@pytest.mark.parametrize("text", ["13000", "14000-13000", "0-100", "60000-70000", "a-b"])
def test_a_bad_range_is_refused_with_an_example(monkeypatch, text):
    monkeypatch.setenv("LOCKSTEP_FREE_PORTS", text)

    with pytest.raises(OperatorFault, match=f"LOCKSTEP_FREE_PORTS is '{text}'.* 12000-16999"):
        free_port()
