"""When market data reaches a strategy: at its recorded arrival, or after a latency."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any

from exchange.backtest.clock import DelayedConnection, SimulatedClock

LATENCY_NS = 1_000_000
"""Of data without arrival times, and at most of what the strategy's own orders change."""


class DelayedFeed:
    """The simulated market data feed of a strategy, which delays books and trades.

    With recorded times, each instrument's books and its trades keep their own order.

    Attributes:
        recorded: `Player.arrivals` of the instruments whose recorded times count.
    """

    def __init__(self, clock: SimulatedClock, link: DelayedConnection) -> None:
        self._clock, self._link = clock, link
        self.recorded: dict[str, Callable[[], tuple[int, int, int]]] = {}
        self._last_ns: dict[object, int] = {}

    @property
    def last_arrival_ns(self) -> int:
        """Of all that was sent."""
        return max([self._link.last_arrival_ns, *self._last_ns.values()])

    def send(self, symbol: str, call: Callable[..., object], *arguments: Any) -> None:
        """Make a call when all events of an instrument up to now have arrived."""
        if symbol in self.recorded:
            self._clock.at(self.arrival_ns(symbol), call, *arguments)
        else:
            self._link.send(call, *arguments)

    def send_trade(self, symbol: str, call: Callable[..., object], *arguments: Any) -> None:
        """Make a call when the last event has arrived."""
        if symbol in self.recorded:
            self._clock.at(self.arrival_ns(symbol, is_trade=True), call, *arguments)
        else:
            self._link.send(call, *arguments)

    def send_after(self, symbols: Collection[str], call: Callable[[], object]) -> None:
        """Make a call when the events of all instruments up to now have arrived."""
        if not self.recorded:
            self._link.send(call)
            return
        others_ns = self._clock.now_ns + LATENCY_NS * (len(symbols) > len(self.recorded))
        self._clock.at(max(others_ns, *map(self.arrival_ns, self.recorded)), call)

    def arrival_ns(self, symbol: str, *, is_trade: bool = False) -> int:
        """Of a message that is sent now, for an instrument with recorded times."""
        latest_ns, last_ns, lag_ns = self.recorded[symbol]()
        least_ns = self._clock.now_ns + (LATENCY_NS if lag_ns > LATENCY_NS else max(lag_ns, 0))
        before_ns = self._last_ns.get((symbol, is_trade), 0)
        arrival_ns = max(last_ns if is_trade else latest_ns, least_ns, before_ns)
        self._last_ns[symbol, is_trade] = arrival_ns
        return arrival_ns
