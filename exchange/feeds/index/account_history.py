"""Find an account's ledger events in the event index, newest first.

Finding events; what they book is the ledger's. A trade stands under its members, what concerns an
account alone under the account (`index_keys.py`), so both are walked together. Event loop thread.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from exchange.feeds.index.history import History
from exchange.feeds.index.index_keys import MOVES, accounts_of
from exchange.feeds.readers.read_scheduler import Turns
from exchange.feeds.readers.subscription import HistoryGone
from exchange.model.batches.event_scan import newest_first
from exchange.model.event import Event
from exchange.model.market.instrument import Account

SCAN_AT_ONCE = 32
"""Batches looked up in the index together; nobody else has a turn meanwhile."""

SCANS = 16
"""For one page: a member that enters many orders and seldom trades gets a short page soon instead
of a full one late."""


class Moved(NamedTuple):
    """One event with its place and time."""

    seq: int
    log_index: int
    ts_ns: int
    event: Event


class AccountHistory:
    """Events by account. Event loop thread only."""

    def __init__(self, history: History[Any], turns: Turns) -> None:
        self._history = history
        self._turns = turns

    async def newest(
        self, account: Account, limit: int, before_seq: int = 0
    ) -> tuple[list[Moved], int]:
        """At most `limit` events with seq < `before_seq` (0 = all), newest first.

        The second value is where the next page begins, its `before_seq`; 0 = there is no more.
        """
        history = self._history
        before = before_seq or history.last_seq + 1
        found: list[Moved] = []
        for _ in range(SCANS):
            starts = self._batches_before(account, before)
            for first_seq in starts:
                moved = self._moved(first_seq, account.account_id, before, limit - len(found))
                try:
                    found += await self._turns.read(moved)
                except HistoryGone:
                    return found, 0  # dropped meanwhile, with all that is older
                if len(found) == limit:
                    return found, found[-1].seq
            if len(starts) < SCAN_AT_ONCE:
                return found, 0
            before = starts[-1]
        return found, before

    def _batches_before(self, account: Account, seq: int) -> list[int]:
        """Where the newest SCAN_AT_ONCE batches are that may have moved it, newest first."""
        heads: set[int] = set()
        for kind, number in ((b"M", account.member_id), (b"A", account.account_id)):
            heads.update(self._history.batches_before(kind, number, seq, SCAN_AT_ONCE))
        return sorted(heads, reverse=True)[:SCAN_AT_ONCE]

    def _moved(
        self, first_seq: int, account_id: int, before_seq: int, limit: int
    ) -> Iterator[Moved | None]:
        """The newest events of a batch below a seq that moved an account; None for others."""
        batch = self._history.batch_at(first_seq)
        head = batch.head
        for seq, _, event in newest_first(batch, MOVES):
            if seq >= before_seq or account_id not in accounts_of(event):
                yield None
                continue
            yield Moved(seq, head.log_index, head.ts_ns, event)
            limit -= 1
            if not limit:
                return
