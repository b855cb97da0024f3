"""Group fills into round trips: from no position in an instrument until there is none again."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from operator import attrgetter
from typing import NamedTuple

from exchange.backtest.messages import Contract
from exchange.backtest.strategy import Fill


class Dividend(NamedTuple):
    """A recorded cash dividend, and the signed number of shares that were held for it."""

    ts_ns: int
    symbol: str
    per_share: Decimal
    qty: Decimal


class RoundTrip(NamedTuple):
    """A completed trade of a strategy: from opening a position until it is flat again.

    `qty` is all that was opened. `pnl` is after fees and with dividends, but without funding.
    """

    symbol: str
    side: str
    entry_ns: int
    exit_ns: int
    qty: Decimal
    entry_price: Decimal
    exit_price: Decimal
    pnl: Decimal
    return_pct: float


class _Position:
    """A strategy's open position: a round trip that has not ended yet."""

    def __init__(self, first: Fill, contract: Contract) -> None:
        self._first, self._contract = first, contract
        self.held = self.pnl = Decimal(0)
        self._opened = self._entry_sum = self._exit_sum = Decimal(0)

    def take(self, fill: Fill, qty: Decimal) -> Decimal:
        """Add a part of a fill up to where the position ends, and return what is left of it."""
        is_entry = fill.side == self._first.side
        taken = qty if is_entry else min(qty, self.held)
        if is_entry:
            self._opened += taken
            self._entry_sum += taken * fill.price
        else:
            self._exit_sum += taken * fill.price
        self.held += taken if is_entry else -taken
        cost = self._contract.value(taken.copy_sign(fill.signed_qty), fill.price)
        self.pnl -= cost + fill.fee * taken / fill.qty
        return qty - taken

    def ended(self, exit_ns: int) -> RoundTrip:
        first, qty = self._first, self._opened
        entry_price, exit_price = self._entry_sum / qty, self._exit_sum / qty
        invested = abs(self._contract.value(qty, entry_price))
        return RoundTrip(
            first.symbol,
            "long" if first.side == "buy" else "short",
            first.ts_ns,
            exit_ns,
            qty,
            entry_price,
            exit_price,
            self.pnl,
            float(100 * self.pnl / invested) if invested else 0.0,
        )


def round_trips(
    fills: Sequence[Fill], dividends: Sequence[Dividend], contracts: Mapping[str, Contract]
) -> list[RoundTrip]:
    """The finished round trips, by end time. A reversal ends one and begins the next."""
    positions: dict[str, _Position] = {}
    trips = []
    events: list[Fill | Dividend] = [*dividends, *fills]
    for event in sorted(events, key=attrgetter("ts_ns")):
        symbol = event.symbol
        if isinstance(event, Dividend):
            if symbol in positions:
                positions[symbol].pnl += event.per_share * event.qty
            continue
        left = event.qty
        while left:
            if symbol not in positions:
                positions[symbol] = _Position(event, contracts[symbol])
            left = positions[symbol].take(event, left)
            if not positions[symbol].held:
                trips.append(positions.pop(symbol).ended(event.ts_ns))
    return trips
