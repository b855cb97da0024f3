"""How far the books can go while a shard is down. It may have trades that they have not read."""

from __future__ import annotations

from exchange.services.clearing.assets import bonds, expiry, precedence
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.calendars import add_days, end_ns


def limit_ns(books: ClearingBooks, shard: int, placed: set[str]) -> int:
    """When in the log the next event is due that must count those trades; 0 if none is.

    `placed` are the symbols that the home shard's directory has, or may lately have had, there.
    """
    instruments = books.market.instruments
    affected = _affected(books, shard, placed)
    days = []
    times = [at_ns for key, at_ns in expiry.due_times(books).items() if key in affected]
    for action in books.actions.values():
        is_ahead = action.status == "announced" and action.kind != "symbol_change"
        if is_ahead and affected & {action.instrument, action.acquirer}:
            days.append(action.ex_date)
    for key in affected & books.expiries.keys():
        times += [books.expiries[key], books.expiries[key] + precedence.delay_ns(books)]
        days.append(bonds.next_ex_date(books, instruments[key]))
    if books.head.date and placed - {one.symbol for one in instruments.values()}:
        days.append(add_days(books.head.date, 1))  # an unread listing may have a coupon any day
    times += [end_ns(add_days(day, -1), books.rules.zone) for day in days if day]
    coming = [at_ns - books.head.ahead_ns for at_ns in times if at_ns > books.now_ns]
    return min(coming, default=0)


def _affected(books: ClearingBooks, shard: int, placed: set[str]) -> set[int]:
    """The shard's instruments, and those of whose move the books have seen only a part."""
    moving = {unit for _, unit in books.in_transit}
    return {
        key
        for key, instrument in books.market.instruments.items()
        if books.shard_of(key) == shard or instrument.symbol in placed or f"#{key}" in moving
    }
