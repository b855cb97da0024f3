"""Finds the legs of an engine command that move holdings between one owner's accounts."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

from exchange.model.event import Event
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.shard_events import book_id


class InternalMoves:
    """Detects the legs of a command that move holdings between one owner's accounts.

    The accounts of a member have one owner, except the independent ones.

    A customer that a default has ported owns both its accounts.
    """

    def __init__(self, books: ClearingBooks, shard: int, events: Iterable[Event]) -> None:
        self._books = books
        self._sources: defaultdict[tuple[int, str], list[int]] = defaultdict(list)
        self._receiving: set[tuple[int, str]] = set()
        self._numbers: dict[tuple[int, str], int] = {}
        self._signs: set[tuple[str, bool]] = set()
        self._sums = Counter[str]()
        self._ported: dict[int, int] = {}
        for event in events:
            if isinstance(event, CashAdjusted):
                leg = Leg(event.account_id, event.currency, event.amount)
            elif isinstance(event, PositionAdjusted):
                unit = f"#{book_id(books, shard, event.instrument_id)}"
                leg = Leg(event.account_id, unit, event.qty, event.price)
            else:
                continue
            if leg.account:
                self._signs.add((leg.unit, leg.amount > 0))
                self._sums[leg.unit] += leg.amount
            if new := books.ported.get(leg.account):
                self._ported |= {leg.account: new, new: new}
            if (key := self._key(leg)) and leg.amount < 0:
                self._sources[key].append(leg.account)
            elif key and not self._has_new_cost(leg):
                self._receiving.add(key)

    def is_between_accounts(self, leg: Leg) -> bool:
        """Whether another account has the other side, and not the outside world."""
        return (leg.unit, leg.amount < 0) in self._signs

    def is_balanced(self, unit: str) -> bool:
        """Whether none of an asset enters or leaves the accounts as a whole."""
        return not self._sums[unit]

    def instruction(self, leg: Leg) -> str:
        """The `AccountJournalRow.lots` of the next recorded leg. A stated price is a new cost."""
        key = self._key(leg)
        if key is None or key not in self._sources or key not in self._receiving:
            return ""
        number = self._numbers.setdefault(key, self._books.head.last_entry + 1)
        if leg.amount < 0:
            return f"out {number}"
        return (
            ""
            if self._has_new_cost(leg)
            else " ".join(map(str, ("in", number, *self._sources[key])))
        )

    def _has_new_cost(self, leg: Leg) -> bool:
        return bool(leg.price) and leg.account not in self._ported

    def _key(self, leg: Leg) -> tuple[int, str] | None:
        if new := self._ported.get(leg.account):  # a short position has no lots to pass on
            return (-new, leg.unit) if (leg.account == new) == (leg.amount > 0) else None
        account = self._books.market.accounts.get(leg.account)
        return (account.member_id, leg.unit) if account and not account.independent else None
