"""The one connection that is meant ends, whatever family its address has; nothing else does."""

from __future__ import annotations

import socket

import pytest

from exchange.rpc.access.call_limits.disconnect import address_of, end_connections


@pytest.mark.parametrize(
    ("peer", "expected"),
    [
        ("ipv4:127.0.0.1:5000", ("127.0.0.1", 5000)),
        ("ipv6:%5B::1%5D:5000", ("::1", 5000)),
        ("ipv6:%5B::ffff:10.0.0.1%5D:5000", ("10.0.0.1", 5000)),
        ("unix:/run/lockstep", None),
        ("unknown", None),
    ],
)
def test_names_of_peers_are_read(peer: str, expected: tuple[str, int] | None) -> None:
    assert address_of(peer) == expected


@pytest.mark.parametrize("listens_on", ["::", "127.0.0.1"])
def test_only_the_connection_that_is_named_ends(listens_on: str) -> None:
    family = socket.AF_INET6 if ":" in listens_on else socket.AF_INET
    with socket.create_server(
        (listens_on, 0), family=family, dualstack_ipv6=":" in listens_on
    ) as at:
        target = ("127.0.0.1", at.getsockname()[1])
        with (
            socket.create_connection(target, 5) as first,
            socket.create_connection(target, 5) as second,
            at.accept()[0] as of_first,
            at.accept()[0] as of_second,
        ):
            assert end_connections([f"ipv4:127.0.0.1:{first.getsockname()[1]}"]) == 1
            assert first.recv(1) == b""
            of_second.sendall(b"x")
            assert second.recv(1) == b"x"
            assert end_connections(["ipv4:127.0.0.1:1"]) == 0
            with pytest.raises(OSError, match="Broken pipe"):
                of_first.sendall(b"x")
