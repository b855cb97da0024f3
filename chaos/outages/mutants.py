"""Faults planted in clearing, which the check must find. Each is harmless without an outage."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any, NamedTuple
from unittest.mock import patch

from exchange.model.batches.batch import EventBatch
from exchange.services.clearing import bookkeeper, timetable
from exchange.services.clearing.accounts import interest
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.fold import fold_merged

HOUR_NS = 3600 * 10**9

_load_books = ClearingBooks.__init__
_accrue_interest = interest.accrue


class Mutant(NamedTuple):
    """A bug planted in clearing that the outage search must find.

    It has the attribute that it replaces, and the features that show it.
    """

    what: str
    owner: object
    attribute: str
    replacement: Callable[..., Any]
    features: tuple[str, ...]

    def planted(self) -> AbstractContextManager[object]:
        """Inside it, clearing has the fault."""
        return patch.object(self.owner, self.attribute, self.replacement)


def _forgetting(part: str) -> Callable[..., None]:
    def load(books: ClearingBooks, *args: Any, **options: Any) -> None:
        _load_books(books, *args, **options)
        getattr(books, part).clear()

    return load


def _fold_at_newest_time(books: ClearingBooks, merged: Sequence[tuple[int, EventBatch]]) -> None:
    if books.head.date:
        timetable.advance(books, merged[-1][1].head.ts_ns)
    fold_merged(books, merged)


def _accrue_only_on_time(books: ClearingBooks) -> None:
    if time.time_ns() < books.now_ns + HOUR_NS:
        _accrue_interest(books)


MUTANTS = {
    "lost-queue": Mutant(
        "a restart forgets the commands that were not sent yet",
        ClearingBooks,
        "__init__",
        _forgetting("effects"),
        ("dividends",),
    ),
    "lost-unsettled": Mutant(
        "a restart forgets the balances of unsettled trades",
        ClearingBooks,
        "__init__",
        _forgetting("pending"),
        ("dividends",),
    ),
    "lost-final-price": Mutant(
        "a restart forgets the final prices that staff have stated",
        ClearingBooks,
        "__init__",
        _forgetting("final_prices"),
        ("cash-expiry", "final-prices"),
    ),
    "events-before-backlog": Mutant(
        "what fell due in an outage is booked before the trades that preceded it",
        bookkeeper,
        "fold_merged",
        _fold_at_newest_time,
        ("dividends",),
    ),
    "missed-interest": Mutant(
        "a night that clearing has missed earns no interest",
        interest,
        "accrue",
        _accrue_only_on_time,
        ("coupon", "interest"),
    ),
}
