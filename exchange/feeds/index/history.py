"""History: every event batch, the newest in memory, the others in the event index.

The way of a batch into the event store, in groups, off the hot path, and back out of it, by
sequence number or by the keys of `index_keys.py`. Readers find everything delivered so far, written
or not. Event loop thread only, but for `read_from`: who calls that calls `settle()` first, which
writes what waits. Writes go to one storage thread.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Sequence
from typing import Generic

from exchange.cancellation import cancel_until_done
from exchange.errors import Overloaded
from exchange.feeds.index import index_groups
from exchange.feeds.index.index_keys import (
    KEY,
    KEY_OWNER_BYTES,
    REVISED_VALUE,
    SEQ_VALUE,
    Revision,
    index_keys,
)
from exchange.feeds.index.order_accounts import Run, runs_of
from exchange.feeds.index.perpetual_keys import PerpetualKeys
from exchange.feeds.index.ports import EventStore, MakeRecord, R
from exchange.feeds.index.unwritten import Unwritten, page_from
from exchange.feeds.readers.subscription import HistoryDiverged, HistoryGone
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.batches.packed_batch import pack, unpack
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.store.histories import Fork, fork_of
from storage.pacing import background_thread, paced

SETTLE_PERIOD_S = 1.0
"""How often waiting batches are written. Each write is an fsync beside the log's and shows in its
tail, so it is rare; a restart repeats at most this much for the index."""

SETTLE_BYTES = 8 << 20
"""Waiting bytes at which the index is written at once."""

CRASH_SETTLE_BYTES = 256 << 10
"""The same during liquidations. Their keys are built in Python, and a second's worth in one burst
would compete with orders for the interpreter."""
_LIQUIDATING = kinds_of(LiquidationOrdered)

WRITE_BYTES = 2 << 20
"""About so many bytes, packed, are written in one go: the flush of the log waits behind those of
the index, and with it every order."""

BACKLOG_BYTES_MAX = 64 << 20
"""Batches that wait for the index; at the bound no new commands are admitted."""

READ_BYTES = 256 << 10
"""How much history one read brings before other tasks run."""

RECENT_WRITES, RECENT_BYTES = 4, 32 << 20
"""The last writes stay in memory. On a busy node, streams that each had to unpack the same batches
from the store would hold each other up, and fall further behind."""

_REVISIONS_READ = 256

FORGET_BATCHES = 64
"""Old batches dropped at a time, which new ones may have to wait for: 2 ms."""


# The store compares what it has by its bytes, and those may be packed or not: an equal batch gets
# the bytes that it was stored with.
def _form_of(raw: bytes, kept: bytes | None) -> bytes:
    packed = pack(raw)
    if kept is None or kept == packed:
        return packed
    return kept if unpack(kept) == raw else raw


class History(Generic[R]):
    """Event batches by sequence number.

    Args:
        store: where they end up.
        make_record: makes the record that the store takes.
        on_fault: called once with the error if the store cannot be written; it must stop the
            process (a disk fault is never retried).

    Attributes:
        forks: of the market, oldest first. In the store, the batch that starts a history also
            spans the gap before it, so the stored ranges stay contiguous.
        unreadable_forks: why others are missing from `forks`, by `first_seq`. `Projections`
            replaces both together.
        groups_keys: whether keys may share a record (`index_groups.py`).
    """

    def __init__(
        self,
        store: EventStore[R],
        make_record: MakeRecord[R],
        on_fault: Callable[[BaseException], None],
    ) -> None:
        self._store = store
        self._make_record = make_record
        self._on_fault = on_fault
        self.perpetuals = perpetuals = PerpetualKeys()
        self._unwritten = Unwritten(lambda batch: [*index_keys(batch), *perpetuals.of(batch)])
        self._recent: list[tuple[list[EventBatch], int]] = []
        self._backlog_bytes = 0
        self._writer = background_thread("event-index")
        self._lock = asyncio.Lock()
        self._due = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._begins_at = 1
        self.last_seq = store.last_seq
        self.forks: list[Fork] = []
        self.unreadable_forks: dict[int, str] = {}
        self.groups_keys = False

    @property
    def first_seq(self) -> int:
        """Oldest event that can still be read."""
        return self._store.first_seq or self._begins_at

    @property
    def fork_starts(self) -> list[int]:
        """The first event after each fork, readable or not."""
        return [*(fork.first_seq for fork in self.forks), *self.unreadable_forks]

    def require_forks(self, seq: int) -> None:
        """Raise UnreadableRecord if an unreadable fork has skipped numbers after the event."""
        for first_seq, why in self.unreadable_forks.items():
            if seq < first_seq - 1:
                raise UnreadableRecord(why)

    def refuse_lost(self, seq: int) -> None:
        """Refuse a reader whose last event was lost at a fork, or may be at an unreadable one."""
        self.require_forks(seq)
        if fork := fork_of(self.forks, seq):
            raise HistoryDiverged(seq + 1, self.first_seq, self.last_seq, fork)

    def refuse_start(self, seq: int) -> None:
        """As `refuse_lost`, and raise HistoryGone if `seq` is pruned or to come; 0 = from now."""
        if seq:
            self.refuse_lost(seq - 1)
            if not self.first_seq <= seq <= self.last_seq + 1:
                raise HistoryGone(seq, self.first_seq, self.last_seq)

    def begin_at(self, next_seq: int) -> None:
        """The log before `next_seq` is not here: a snapshot stands for it. Before `start`.

        What was stored before is dropped if events between it and `next_seq` are missing.
        """
        if self._store.last_seq + 1 < next_seq:
            self._store.clear()
            self._begins_at = next_seq
            self.last_seq = next_seq - 1

    def start(self) -> None:
        """Begin to write waiting batches, every SETTLE_PERIOD_S or SETTLE_BYTES."""
        self._task = asyncio.get_running_loop().create_task(self._run(), name="history")

    async def stop(self) -> None:
        """Write what waits and end."""
        async with self._lock:  # no write is under way: cancelling loses nothing
            if self._task is not None:
                cancel_until_done(self._task)
                self._task = None
        await self.settle()
        self._writer.shutdown()

    def on_batch(self, batch: EventBatch) -> None:
        """Take the next batch; it reaches the store later."""
        if batch.head.event_count:
            self.perpetuals.note(batch)
            self._unwritten.add(batch)
            self._backlog_bytes += len(batch.raw)
            is_crash = batch.kinds & _LIQUIDATING.mask
            if self._backlog_bytes >= (CRASH_SETTLE_BYTES if is_crash else SETTLE_BYTES):
                self._due.set()
            self.last_seq = batch.head.last_seq

    @property
    def is_behind(self) -> bool:
        """Whether more than BACKLOG_BYTES_MAX wait for the index."""
        return self._backlog_bytes > BACKLOG_BYTES_MAX

    def refuse_when_behind(self) -> None:
        """Raise Overloaded while it is behind."""
        if self.is_behind:
            raise Overloaded(
                "EVENT_INDEX_BEHIND",
                f"{self._backlog_bytes} bytes of events wait for the disk; try again shortly",
                retry_after_ms=int(SETTLE_PERIOD_S * 1000),
            )

    async def settle(self) -> None:
        """Return once every batch delivered before this call is in the store.

        A caller that gives up meanwhile ends its own waiting, never the write.
        """
        if self._unwritten:
            await asyncio.shield(self._write())

    async def _write(self) -> None:
        async with self._lock:
            if not self._unwritten:
                return
            batches = self._unwritten.all()
            size = sum(len(batch.raw) for batch in batches)
            loop = asyncio.get_running_loop()
            try:
                await loop.run_in_executor(self._writer, self._append, batches)
            except asyncio.CancelledError:
                raise
            except BaseException as error:
                self._unwritten.drop(len(batches))  # never tried again: the log has them
                self._on_fault(error)
                raise
            self._unwritten.drop(len(batches))
            self._backlog_bytes -= size
            written = [batch.undecoded() for batch in batches]
            self._recent = [*self._recent, (written, size)][-RECENT_WRITES:]
            while sum(held for _, held in self._recent) > RECENT_BYTES:
                del self._recent[0]

    def replayed(self, batches: list[EventBatch]) -> None:
        """Write batches now, on the calling thread; for recovery, before `start`.

        Raises what the store raises; among it that a stored batch differs from its replay.
        """
        for batch in batches:
            self.perpetuals.note(batch)
        self._append(batches)
        self.last_seq = max(self.last_seq, self._store.last_seq)

    def _append(self, batches: list[EventBatch]) -> None:
        run: list[tuple[EventBatch, int, bytes]] = []
        size = 0
        kept = self._kept(batches)
        for batch in paced(batches):
            first = batch.previous_seq + 1
            stored = kept.get(first)
            payload = _form_of(batch.raw, stored)
            if payload == stored:
                continue  # a replay met it again
            run.append((batch, first, payload))
            size += len(payload)
            if size >= WRITE_BYTES:
                self._store.append(self._records(run))
                run, size = [], 0
        self._store.append(self._records(run))

    def _records(self, run: list[tuple[EventBatch, int, bytes]]) -> list[R]:
        group_bytes = index_groups.GROUP_BYTES if self.groups_keys else 0
        keys: dict[int, list[tuple[bytes, bytes]]] = {}
        batches = [one[0] for one in run]
        stored = index_groups.grouped(batches, group_bytes)
        if self.perpetuals.listed_at:
            stored += index_groups.grouped_plain(paced(batches), group_bytes, self.perpetuals.of)
        stored += [(len(run) - 1, KEY.pack(b"C", 0, last), ids) for last, ids in runs_of(batches)]
        for place, key, value in paced(stored):
            keys.setdefault(place, []).append((key, value))
        make = self._make_record
        return [
            make(first, batch.head.last_seq, batch.head.log_index, payload, keys.get(place, ()))
            for place, (batch, first, payload) in paced(enumerate(run))
        ]

    # What the store has of these batches, by first_seq: a replay meets them again.
    def _kept(self, batches: list[EventBatch]) -> dict[int, bytes]:
        kept: dict[int, bytes] = {}
        if batches:
            seq = max(batches[0].previous_seq + 1, self._store.first_seq)
            last = min(batches[-1].head.last_seq, self._store.last_seq)
            while seq <= last:
                for row in self._store.read_from(seq, READ_BYTES):
                    kept[row.first_seq] = row.payload
                    seq = row.last_seq + 1
        return kept

    async def _run(self) -> None:
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(SETTLE_PERIOD_S):
                    await self._due.wait()
            self._due.clear()
            await self.settle()

    async def first_seq_from(self, log_index: int) -> int:
        """The first stored event that this entry or a later one gave."""
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._writer, self._store.first_seq_from, log_index)

    async def forget_some(self, before: int) -> float:
        """Drop some of the events below seq `before`, oldest first.

        Returns how long the store was busy with it, seconds; 0 when none can go.
        """

        def drop() -> float:
            first, began = self._store.first_seq, time.monotonic()
            self._store.delete_before(before, most=FORGET_BATCHES)
            return time.monotonic() - began if self._store.first_seq > first else 0.0

        return await asyncio.get_running_loop().run_in_executor(self._writer, drop)

    def read_from(self, seq: int, max_bytes: int = 0) -> list[EventBatch]:
        """Stored batches from the one that holds `seq` on, about READ_BYTES; [] at the end.

        As all readers here it raises HistoryGone for what is dropped meanwhile.
        """
        return [EventBatch(unpack(row.payload)) for row in self._rows(seq, max_bytes or READ_BYTES)]

    def batches_from(self, seq: int, max_bytes: int = 0) -> list[EventBatch]:
        """As `read_from`, with what waits; seq is at most `last_seq`. Event loop thread."""
        waiting = self._unwritten.read_from(seq, max_bytes or READ_BYTES)
        return waiting or self._recent_from(seq, max_bytes) or self.read_from(seq, max_bytes)

    def _recent_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        for batches, _ in self._recent:
            if self.first_seq <= seq <= batches[-1].head.last_seq:
                return [one.undecoded() for one in page_from(batches, seq, max_bytes or READ_BYTES)]
        return []

    def unwritten_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        """As `batches_from`, but [] unless `seq` is unwritten. The store may be closed."""
        return self._unwritten.read_from(seq, max_bytes) if seq <= self.last_seq else []

    def member_batches(self, member_id: int, seq: int, limit: int) -> list[int]:
        """first_seq of batches that concern a member, from the one that may hold `seq`."""
        start = self.batch_at(seq).head.first_seq if seq <= self.last_seq else seq
        rows = self.scan(b"M", member_id, start, limit)
        self._refuse_gone(seq)  # again: what was dropped meanwhile would be a gap without a sign
        return [first_seq for first_seq, _ in rows]

    def day_ends(self, seq: int, limit: int) -> list[int]:
        """first_seq of batches that end a trading day, from `seq` on; none that 0.2.0 indexed."""
        return [first_seq for first_seq, _ in self.scan(b"D", 0, seq, limit)]

    def batches_before(self, kind: bytes, number: int, seq: int, limit: int) -> list[int]:
        """first_seq of batches under "M" or "A" that begin below `seq`, newest first."""
        if seq < 1:
            return []
        rows = self.scan(kind, number, seq - 1, limit, reverse=True)
        return [first_seq for first_seq, _ in rows]

    def batch_at(self, first_seq: int) -> EventBatch:
        """The batch that holds `first_seq`."""
        return self.batches_from(first_seq, 1)[0]

    def trade_starts(self, instrument_id: int, before_trade_id: int, limit: int) -> list[int]:
        """Where trades of an instrument with trade_id < the bound are, newest first.

        A seq for each batch that has some, that of the first; several of a batch where it was
        written before there was one key for all of them.
        """
        if before_trade_id < 1:
            return []
        rows = self.scan(b"T", instrument_id, before_trade_id - 1, limit, reverse=True)
        return [SEQ_VALUE.unpack(value)[0] for _, value in rows]

    def order_batches(self, page: int, seq: int, limit: int) -> list[tuple[int, bytes]]:
        """first_seq and marked ids of the batches from `seq` on that mark a page of orders."""
        return self.scan(b"O", page, seq, limit)

    def order_accounts(self, order_id: int, limit: int) -> list[Run]:
        """The accounts of the orders from an id on: `limit` stored runs, or those that wait."""
        return self.scan(b"C", 0, order_id, limit) or list(runs_of(self._unwritten.all()))

    def retiring_batch(self, trade_id: int) -> EventBatch | None:
        """The only batch that can hold the record of a retired trade."""
        rows = self.scan(b"X", 0, trade_id, 1, reverse=True)
        return self.batch_at(SEQ_VALUE.unpack(rows[0][1])[0]) if rows else None

    def revisions(self, instrument_id: int, oldest: int, newest: int) -> dict[int, Revision]:
        """Busts and corrections of an instrument's trades `oldest` .. `newest`, by id."""
        found: dict[int, Revision] = {}
        while oldest <= newest:
            rows = self.scan(b"R", instrument_id, oldest, _REVISIONS_READ)
            for trade_id, value in rows:
                if trade_id <= newest:
                    found[trade_id] = Revision(*REVISED_VALUE.unpack(value))
                oldest = trade_id + 1
            if len(rows) < _REVISIONS_READ:
                break
        return found

    # Readers ask only for what is there; whatever the store refuses then is damage (I11): final.
    def _rows(self, seq: int, max_bytes: int) -> Sequence[R]:
        if seq > self._store.last_seq:
            return []
        self._refuse_gone(seq)
        try:
            return self._store.read_from(seq, max_bytes)
        except BaseException as error:
            self._refuse_gone(seq)
            self._on_fault(error)
            raise

    def _refuse_gone(self, seq: int) -> None:
        if seq < self.first_seq:
            raise HistoryGone(seq, self.first_seq, self.last_seq)

    def scan(
        self, kind: bytes, owner: int, start: int, limit: int, *, reverse: bool = False
    ) -> list[tuple[int, bytes]]:
        """The last number and the value of the keys of a kind and owner, from `start` on."""
        first = KEY.pack(kind, owner, start)
        try:
            found = index_groups.scan(self._store, first, limit, reverse=reverse)
        except BaseException as error:
            self._on_fault(error)
            raise
        # What is being written now may be in both.
        found |= self._unwritten.scan(first[:KEY_OWNER_BYTES], first, limit, reverse=reverse)
        rows = sorted(found.items(), reverse=reverse)[:limit]
        return [(KEY.unpack(key)[2], value) for key, value in rows]
