"""Read funding rates and income from the event index. A list is complete, or it fails."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from heapq import merge
from itertools import islice
from typing import Any, NamedTuple

from exchange.errors import ClientFault
from exchange.feeds.index import perpetual_keys as keys
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.perpetual_keys import FundingRow, Income, numbers_of
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.model.units import TIMESTAMP_MAX_NS

KEYS_AT_ONCE = 128
KEYS_A_PAGE = 5000
"""The most of an account's rows that one page looks at; a filter may leave fewer."""


class PeriodQuery(NamedTuple):
    """A request for one page of a period's funding rates or income. Both ends are included.

    `after` is the last key of the page before.
    """

    start_ns: int
    end_ns: int
    newest_first: bool
    after: int
    size: int


class PerpetualHistory:
    """Pages through perpetuals' funding rates and accounts' income in the event index.

    Each method returns rows, and the `after` of the next page or 0. Event loop thread only.
    """

    def __init__(self, history: EventIndex[Any], turns: ReadScheduler) -> None:
        self._history = history
        self._scheduler = turns

    async def funding_rates(
        self, instrument_id: int, span: PeriodQuery
    ) -> tuple[list[tuple[int, FundingRow]], int]:
        """The fundings of a perpetual, each with its time."""
        first_seq = self._history.first_seq
        first_ns = span.end_ns if span.newest_first else span.start_ns
        stored_rows = islice(self._walk(keys.FUNDING, instrument_id, first_ns, span), span.size)
        rows = [
            (ts_ns, FundingRow(*numbers_of(value)))
            for ts_ns, value in await self._scheduler.read(stored_rows)
            if span.start_ns <= ts_ns <= span.end_ns
        ]
        after = 0
        if len(rows) == span.size:
            after, _ = rows[-1]
        self._refuse_gap(instrument_id, span, after, first_seq)
        return rows, after

    async def income(
        self, account_id: int, instrument_id: int, kind: int, span: PeriodQuery
    ) -> tuple[list[tuple[int, Income]], int]:
        """An account's income, each row with its seq; a filter of 0 lets all through."""
        after = 0
        first_seq = self._history.first_seq

        def matching() -> Iterator[tuple[int, Income] | None]:
            nonlocal after
            letters = [keys.letter_of(kind)] if kind else [keys.OF_TRADES, keys.OTHER]
            walks = [
                self._walk(letter, account_id, self._first(letter, account_id, span), span)
                for letter in letters
            ]
            count = 0
            for examined, (seq, value) in enumerate(merge(*walks, reverse=span.newest_first), 1):
                row = Income(*numbers_of(value))
                if not span.start_ns <= row.ts_ns <= span.end_ns:
                    return
                is_match = instrument_id in {0, row.instrument_id} and kind in {0, row.kind}
                if is_match:
                    count += 1
                    yield seq, row
                else:
                    yield None  # The read scheduler can pause here.
                if count == span.size or examined == KEYS_A_PAGE:
                    after = seq
                    return

        rows = await self._scheduler.read(matching())
        self._refuse_gap(instrument_id, span, after, first_seq)
        return rows, after

    def _first(self, letter: bytes, account_id: int, span: PeriodQuery) -> int:
        """The seq at which the period begins, in the direction of the list."""

        def time_from(seq: int) -> int:
            rows = self._history.scan(letter, account_id, seq, 1)
            if not rows:
                return TIMESTAMP_MAX_NS
            _, value = rows[0]
            return Income(*numbers_of(value)).ts_ns

        seqs = range(self._history.last_seq + 1)
        if not span.newest_first:
            return bisect_left(seqs, span.start_ns, key=time_from) if span.start_ns else 0
        if span.end_ns == TIMESTAMP_MAX_NS:
            return seqs[-1]
        return bisect_left(seqs, span.end_ns + 1, key=time_from) - 1

    def _walk(
        self, letter: bytes, owner: int, number: int, span: PeriodQuery
    ) -> Iterator[tuple[int, bytes]]:
        """The numbers and values of one kind and owner, from `number` or the next page on."""
        step = -1 if span.newest_first else 1
        if span.after:
            next_page = span.after + step
            number = min(number, next_page) if span.newest_first else max(number, next_page)
        while number >= 0:
            rows = self._history.scan(
                letter, owner, number, KEYS_AT_ONCE, reverse=span.newest_first
            )
            yield from rows
            if len(rows) < KEYS_AT_ONCE:
                return
            last_number, _ = rows[-1]
            number = last_number + step

    def _refuse_gap(self, instrument_id: int, span: PeriodQuery, after: int, began: int) -> None:
        """Refuse a page whose period reaches into pruned events.

        This is checked after reading, since events may be pruned meanwhile. `began` is the first
        event from before the reading, since older ones may be copied from a peer meanwhile.
        """
        history = self._history
        first_seq = max(began, history.first_seq)
        if first_seq == 1 or (span.newest_first and after):
            return
        perpetual_ids = [instrument_id] if instrument_id else history.perpetuals.listed_at
        if all(history.scan(keys.LISTING, one, first_seq, 1) for one in perpetual_ids):
            return  # The index reaches back to their listing, so nothing of theirs is pruned.
        oldest = history.batches_from(first_seq, 1)
        since_ns = oldest[0].head.ts_ns + 1 if oldest else TIMESTAMP_MAX_NS
        if span.start_ns < since_ns:
            raise ClientFault(
                "BEYOND_RETENTION",
                f"this node no longer has the events before {since_ns} ns since 1970; ask from "
                "that time on, or for fewer rows with the newest first",
                field="start_ns",
                metadata={"oldest_ns": str(since_ns)},
            )
