"""The long and the short of accounts in hedge mode, as of each day's end.

They are stored among the valuations, under names that no currency has.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from exchange.model.enums import PositionSide, Side
from exchange.model.orders.position_side import position_side_of, side_holding
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DailyValuation, TradeRow


class HedgeSide(NamedTuple):
    """The long or the short position of an account in hedge mode. `qty` and `cost` are signed."""

    unit: str
    side: PositionSide
    qty: int
    cost: int


def _names(key: int, side: int) -> tuple[str, str]:
    return f"qty {side:d} #{key}", f"cost {side:d} #{key}"


def as_valuations(books: ClearingBooks, only: int = 0) -> list[DailyValuation]:
    """The open sides of one account or all, now."""
    return [
        DailyValuation(account, books.head.date, name, amount, 0, 0)
        for (account, key, side), held in sorted(books.position_sides.items())
        if only in {0, account}
        for name, amount in zip(_names(key, side), held, strict=True)
    ]


def held_sides(day: Iterable[DailyValuation]) -> Iterator[HedgeSide]:
    """The sides among an account's valuations of one day.

    As in the engine, what a bust has taken from a side beyond its size counts for the other.
    """
    stored = {tuple(row.currency.split()): row.value for row in day}
    qty, cost = Counter[tuple[str, int]](), Counter[tuple[str, int]]()
    for name, amount in stored.items():
        if name[0] == "qty" and amount:
            _, side, unit = name
            qty[unit, side_holding(amount)] += amount
            cost[unit, side_holding(amount)] += stored["cost", side, unit]
    for unit, held in sorted(qty):
        yield HedgeSide(unit, PositionSide(held), qty[unit, held], cost[unit, held])


def restate(books: ClearingBooks, trade: TradeRow, direction: int) -> None:
    """Add (1) a trade to the sides stored since its day, or take it out of them (-1)."""
    stored_names = {name for side in PositionSide for name in _names(trade.instrument, side)}
    for account, side, flags, sign in (
        (trade.buyer, Side.BUY, trade.buy_flags, direction),
        (trade.seller, Side.SELL, trade.sell_flags, -direction),
    ):
        rows = books.history.valuations(account)
        days = {x.date for x in rows if x.date >= trade.date and x.currency in stored_names}
        names = _names(trade.instrument, position_side_of(side, flags or 0))
        for day in sorted(days):
            for name, amount in zip(names, (trade.qty, trade.value), strict=True):
                books.history.add_value(account, day, name, sign * amount)
