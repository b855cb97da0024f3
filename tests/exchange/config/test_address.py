"""HOST:PORT: as configurations and answers write it, and what a node cannot listen on."""

from __future__ import annotations

import pytest

from exchange.config.address import is_loopback, join_address, parse_address
from exchange.errors import OperatorFault
from exchange.node.composition import refuse_busy_port


@pytest.mark.parametrize("address", ["[::1]:7001", "127.0.0.1:7001", "localhost:7001"])
def test_an_address_is_written_as_it_is_read(address: str) -> None:
    host, port = parse_address("listen", address)

    assert "[" not in host
    assert join_address(host, port) == address


@pytest.mark.parametrize(
    ("host", "loopback"),
    [
        ("localhost", True),
        ("127.0.0.1", True),
        ("127.9.9.9", True),
        ("::1", True),
        ("0.0.0.0", False),  # noqa: S104 - judged here, not listened on
        ("10.0.0.1", False),
        ("localhost.example", False),
    ],
)
def test_what_is_reachable_from_this_machine_only(host: str, loopback: bool) -> None:
    assert is_loopback(host) is loopback


@pytest.mark.parametrize("host", ["203.0.113.7", "2001:db8::7", "no-such-host.invalid"])
def test_an_address_of_another_machine_is_refused(host: str) -> None:
    with pytest.raises(OperatorFault) as refused:
        refuse_busy_port(host, 7001)
    assert host in str(refused.value)
    assert "name an address of this machine" in str(refused.value)
    assert "stop what uses the port" not in str(refused.value)
