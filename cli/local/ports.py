"""Find free loopback ports below the ephemeral range, where no client takes them in a restart."""

from __future__ import annotations

import os
import re
import secrets
import socket
from collections import deque

from exchange.errors import OperatorFault
from storage.platform import first_ephemeral_port

LOOPBACK = "127.0.0.1"
PORT_MIN, PORT_MAX = 12_000, 65_536
PORT_LAST = 65_535
LINK_OFFSET = 300
PORT_ATTEMPTS = 100
EPHEMERAL_FIRST = 32_768
"""Linux's default, for where it cannot be read."""

RANGE_VARIABLE = "LOCKSTEP_FREE_PORTS"
"""Limits free ports to FIRST-LAST, so that another venue cannot take a stopped node's ports."""

FREE_PORTS_FILE = "free-ports"
"""Marks a data directory that was laid out or restored with --port 0, which is then its default."""

_given: deque[int] = deque(maxlen=2_000)
"""The ports handed out last. Their servers may be down for longer than a reservation lasts."""


def free_port() -> int:
    """A port of the loopback that nothing uses now. Raises OSError if none is found."""
    return free_ports(1)[0]


def free_node_ports(count: int) -> list[int]:
    """Free ports for nodes, such that each node's automatic OUCH port is free too."""
    from exchange.config.node_config import OUCH_OFFSET

    found: list[int] = []
    while len(found) < count:
        port = free_port()
        if (ouch := port + OUCH_OFFSET) <= PORT_LAST and ouch not in _given and _reserve(ouch):
            _given.append(ouch)
            found.append(port)
    return found


def free_ports(count: int) -> list[int]:
    """Different free ports, none of them handed out lately. Raises OSError if there are too few."""
    ports = port_range()
    found: dict[int, None] = {}
    for _ in range(PORT_ATTEMPTS * count):
        port = secrets.choice(ports)
        if port not in found and port not in _given and _reserve(port):
            found[port] = None
            _given.append(port)
        if len(found) == count:
            return list(found)
    raise OSError(f"no {count} free ports between {ports[0]} and {ports[-1]} on {LOOPBACK}")


def port_range() -> range:
    """The ports from which free ones are drawn. Raises OperatorFault for a bad variable."""
    text = os.environ.get(RANGE_VARIABLE, "").strip()
    if not text:
        return range(PORT_MIN, _first_ephemeral_port())
    found = re.fullmatch(r"([0-9]{1,5}) *- *([0-9]{1,5})", text)
    if not found or not 0 < int(found[1]) <= int(found[2]) <= PORT_LAST:
        raise OperatorFault(
            f"{RANGE_VARIABLE} is {text!r}; give the first and the last port, such as 12000-16999"
        )
    return range(int(found[1]), int(found[2]) + 1)


def can_bind(port: int) -> bool:
    """Whether nothing uses the port now."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as a node binds it
        try:
            probe.bind((LOOPBACK, port))
        except OSError:
            return False
        return True


def _reserve(port: int) -> bool:
    """Claim a free port for a server that another process will start. False if it is not free.

    A closed connection keeps the port in TIME_WAIT, for a minute on Linux. Servers bind it anyway,
    with SO_REUSEADDR. This function binds without, so no other venue draws the port meanwhile.
    """
    with socket.socket() as listener:
        try:
            listener.bind((LOOPBACK, port))
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.listen()
        except OSError:
            return False
        with socket.create_connection((LOOPBACK, port)):
            accepted, _ = listener.accept()
            accepted.close()  # the side that closes first enters TIME_WAIT
    return True


def _first_ephemeral_port() -> int:
    first = first_ephemeral_port() or EPHEMERAL_FIRST
    return first if first > PORT_MIN + PORT_ATTEMPTS else PORT_MAX
