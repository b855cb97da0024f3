"""Keeps rebuilt books from repeating a payment that the former books made later.

A shard's events are booked late after its outage. Up to release 0.4 the log did not record that,
so a rebuild books them at their own time. It then queues payments that the log has under another
date, or as part of a larger one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg, QueuedCommand

Amounts = dict[tuple[int, str], int]


def match_causeless(books: ClearingBooks, key: str, paid: QueuedCommand) -> None:
    """Match a transfer that these books never queued. It is booked as deposits and withdrawals."""
    amounts = _net(paid.legs)
    if _resolve(books, paid.reason, amounts, _unsent(books, paid.reason, amounts)):
        books.causeless.drop(key)


def match_excess(books: ClearingBooks, queued: QueuedCommand, moved: list[Leg]) -> None:
    """Match the cash that a transfer moved beyond what these books queued."""
    excess = _net(moved, (leg for leg in queued.legs if not leg.unit.startswith("#")))
    if unsent := _unsent(books, queued.reason, excess):
        for (account, unit), amount in excess.items():
            kind = "deposit" if amount > 0 else "withdrawal"
            is_internal = not sum(x for (_, other), x in excess.items() if other == unit)
            books.record(kind, queued.reason, Leg(account, unit, amount), is_internal=is_internal)
        _resolve(books, queued.reason, excess, unsent)


def causeless_reasons(books: ClearingBooks) -> set[str]:
    """The reasons of the payments that a shard has kept without their cause."""
    return {paid.reason for paid in books.causeless.values() if paid.legs}


def _unsent(books: ClearingBooks, reason: str, amounts: Amounts) -> dict[str, QueuedCommand]:
    """The queued transfers of the same kind that move one of these balances the same way."""
    return {
        key: effect
        for key, effect in (books.effects.items() if amounts else ())
        if effect.reason.split()[:1] == reason.split()[:1]
        if any(leg.amount * amounts.get((leg.account, leg.unit), 0) > 0 for leg in effect.legs)
    }


def _resolve(
    books: ClearingBooks, reason: str, amounts: Amounts, unsent: dict[str, QueuedCommand]
) -> bool:
    """Count an equal transfer as paid and return True, or else hold them all for an operator."""
    for key, effect in sorted(unsent.items(), key=lambda item: item[1].number):
        if _net(effect.legs) == amounts:
            books.rebook(key, effect)
            return True
    error = f"`{reason}` may include this payment; reverse that part, then retry this command"
    for key, effect in unsent.items():
        books.effects.put(key, effect).error = error
    return False


def _net(legs: Iterable[Leg], less: Iterable[Leg] = ()) -> Amounts:
    sums: Counter[tuple[int, str]] = Counter()
    for sign, side in ((1, legs), (-1, less)):
        for leg in side:
            sums[leg.account, leg.unit] += sign * leg.amount
    return {key: amount for key, amount in sums.items() if amount and key[0] > 0}
