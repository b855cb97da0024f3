"""Free ports for local nodes."""

from __future__ import annotations

from cli.local.ports import free_node_ports, free_port, free_ports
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
