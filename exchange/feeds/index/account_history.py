"""Find the events that changed an account's balances in the event index, newest first.

The ledger decides what each event books. A trade is indexed under its members, and other changes
under the account (`index_keys.py`), so a search walks both keys together.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.index_keys import MOVES, accounts_of
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.readers.subscription import HistoryGone
from exchange.model.batches.event_scan import newest_first
from exchange.model.event import Event
from exchange.model.market.instrument import Account

SCAN_AT_ONCE = 32
"""How many batches one scan of the index finds. Nothing else runs during a scan."""

SCANS = 16
"""The most scans for one page. A member that enters many orders and seldom trades then gets a
short page soon, instead of a full one late."""


class AccountMovement(NamedTuple):
    """An event that changed an account's balances, with its position and time in the log."""

    seq: int
    log_index: int
    ts_ns: int
    event: Event


class AccountHistory:
    """Pages through the events that changed an account's balances. Event loop thread only."""

    def __init__(self, history: EventIndex[Any], turns: ReadScheduler) -> None:
        self._history = history
        self._scheduler = turns

    async def newest(
        self, account: Account, limit: int, before_seq: int = 0
    ) -> tuple[list[AccountMovement], int]:
        """At most `limit` events with a seq below `before_seq` (0 = all), newest first.

        The second value is the `before_seq` of the next page, or 0 if there is none.
        """
        history = self._history
        before = before_seq or history.last_seq + 1
        events: list[AccountMovement] = []
        for _ in range(SCANS):
            batch_starts = self._batches_before(account, before)
            for first_seq in batch_starts:
                batch_events = self._events_in_batch(
                    first_seq, account.account_id, before, limit - len(events)
                )
                try:
                    events += await self._scheduler.read(batch_events)
                except HistoryGone:
                    return events, 0  # This batch was pruned meanwhile, and so were all older ones.
                if len(events) == limit:
                    return events, events[-1].seq
            if len(batch_starts) < SCAN_AT_ONCE:
                return events, 0
            before = batch_starts[-1]
        return events, before

    def _batches_before(self, account: Account, seq: int) -> list[int]:
        """The first seqs of the newest batches that may have changed the account, newest first."""
        batch_starts: set[int] = set()
        for kind, owner_id in ((b"M", account.member_id), (b"A", account.account_id)):
            batch_starts.update(self._history.batches_before(kind, owner_id, seq, SCAN_AT_ONCE))
        return sorted(batch_starts, reverse=True)[:SCAN_AT_ONCE]

    def _events_in_batch(
        self, first_seq: int, account_id: int, before_seq: int, limit: int
    ) -> Iterator[AccountMovement | None]:
        """The newest events of one batch that changed the account.

        Each other event yields None, so that the read scheduler can pause there.
        """
        batch = self._history.batch_at(first_seq)
        head = batch.head
        for seq, _, event in newest_first(batch, MOVES):
            if seq >= before_seq or account_id not in accounts_of(event):
                yield None
                continue
            yield AccountMovement(seq, head.log_index, head.ts_ns, event)
            limit -= 1
            if not limit:
                return
