"""Close the connection with the most calls when too many are open.

Refusing newcomers would lock out members, whose first call is an anonymous health check.
Connections with only a few calls are never closed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

FAIR_CALLS = 8
"""A client watches the health of its node, and may read a feed or two without credentials."""


class _ConnectionCalls:
    """How many calls one connection has open, and whether it has been shed."""

    __slots__ = ("calls", "has_ended")

    def __init__(self) -> None:
        self.calls = 0
        self.has_ended = False


class ConnectionShedder:
    """Counts open calls by connection, and closes the busiest connection when there are too many.

    Event loop thread only.

    Args:
        calls_max: how many calls all connections together may have before one is closed.
        end_connection: closes the connection of a gRPC peer name. Its calls end soon after.
    """

    def __init__(self, calls_max: int, end_connection: Callable[[str], None]) -> None:
        self._calls_max = calls_max
        self._end_connection = end_connection
        self._calls = 0
        self._connections: dict[str, _ConnectionCalls] = {}

    @contextmanager
    def with_call_of(self, peer: str) -> Iterator[None]:
        """Count one call of a connection for the duration of the block."""
        if self._calls >= self._calls_max:
            self._shed_busiest()
        connection = self._connections.setdefault(peer, _ConnectionCalls())
        connection.calls += 1
        self._calls += 1
        try:
            yield
        finally:
            connection.calls -= 1
            if not connection.has_ended:
                self._calls -= 1
                if not connection.calls:
                    del self._connections[peer]

    def _shed_busiest(self) -> None:
        """Close the connection with the most calls; of equal ones, the oldest."""
        peer = max(self._connections, key=lambda name: self._connections[name].calls)
        if self._connections[peer].calls <= FAIR_CALLS:
            return
        connection = self._connections.pop(peer)
        connection.has_ended = True
        self._calls -= connection.calls
        self._end_connection(peer)
