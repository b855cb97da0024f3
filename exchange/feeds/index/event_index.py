"""The event index: every event batch, the newest in memory and the others in the event store.

Batches are written to the store in groups, off the order path, by one storage thread. They are read
back by sequence number, or by the keys of `index_keys.py`. Readers find everything that has been
delivered, whether it is written or not.

Event loop thread only, except for `read_from`. It sees only the store, so call `settle()` first.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from exchange.cancellation import cancel_until_done
from exchange.errors import NotServing, Overloaded
from exchange.feeds.index import index_groups
from exchange.feeds.index.index_keys import (
    KEY,
    KEY_OWNER_BYTES,
    REVISED_VALUE,
    SEQ_VALUE,
    Revision,
    index_keys,
    number_in,
)
from exchange.feeds.index.order_accounts import Run, runs_of
from exchange.feeds.index.perpetual_keys import PerpetualKeys
from exchange.feeds.index.ports import BatchRecord, EventStore, IndexKeys, MakeRecord
from exchange.feeds.index.unwritten import UnwrittenBatches, page_from
from exchange.feeds.readers.subscription import HistoryDiverged, HistoryGone
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.batches.packed_batch import pack, unpack
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.store.histories import Fork, fork_of
from storage.pacing import background_thread, paced

SETTLE_PERIOD_S = 1.0
"""How often waiting batches are written. Each write is an fsync that competes with the log's and
shows in its tail latency, so writes are rare. A restart replays at most this much for the index."""

SETTLE_BYTES = 8 << 20
"""When this many bytes wait, they are written at once."""

CRASH_SETTLE_BYTES = 256 << 10
"""SETTLE_BYTES during liquidations. Their keys are built in Python, and a second's worth at once
would compete with orders for the interpreter."""
_LIQUIDATING = kinds_of(LiquidationOrdered)

WRITE_BYTES = 2 << 20
"""The packed size of one transaction, roughly. The log's flush waits behind the index's, and every
order with it."""

BACKLOG_BYTES_MAX = 64 << 20
"""When more bytes than this wait for the index, no new commands are admitted."""

READ_BYTES = 256 << 10
"""How many bytes one read returns before other tasks run."""

RECENT_WRITES = 4
RECENT_BYTES = 32 << 20
"""The last writes stay in memory. On a busy node, streams that each had to unpack the same batches
from the store would hold each other up, and fall further behind."""

_REVISIONS_READ = 256

FORGET_BATCHES = 64
"""How many old batches are pruned at a time. That takes 2 ms, during which writes wait."""


class _RecentWrite(NamedTuple):
    """The event batches of one of the index's last writes, and their size in bytes."""

    batches: list[EventBatch]
    size: int


class _BatchToStore(NamedTuple):
    """An event batch with the first seq and the payload under which the index stores it."""

    batch: EventBatch
    first_seq: int
    payload: bytes


def _all_keys(perpetuals: PerpetualKeys, batch: EventBatch) -> IndexKeys:
    return [*index_keys(batch), *perpetuals.of(batch)]


def _payload_for(raw: bytes, stored: bytes | None) -> bytes:
    """The bytes to store for a batch, given what the store already has at its position.

    The store compares a repeated batch byte for byte, and may have it packed or not. An equal batch
    therefore gets the form in which it was stored. A different one fails that comparison.
    """
    packed = pack(raw)
    if stored is None or stored == packed:
        return packed
    return stored if unpack(stored) == raw else raw


class EventIndex[R: BatchRecord]:
    """A node's event index: all retained event batches, found by sequence number or by key.

    Args:
        store: the durable store of the batches.
        make_record: makes the record that the store takes.
        on_fault: called once with the error if the store cannot be written; it must stop the
            process (a disk fault is never retried).

    Attributes:
        forks: the forks of the log, oldest first. In the store, the first batch of a history also
            spans the gap before it, so the stored ranges stay contiguous.
        unreadable_forks: why others are missing from `forks`, by `first_seq`. `Projections`
            replaces both together.
        groups_keys: whether keys may share a record (`index_groups.py`).
        expect: given `first_seq`, returns the oldest event that is being copied from a peer.
        has_held_a_reader: a reader has had to wait for such an event.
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
        self.perpetuals = PerpetualKeys()
        self._unwritten = UnwrittenBatches(partial(_all_keys, self.perpetuals))
        self._recent: list[_RecentWrite] = []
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
        self.has_held_a_reader = False
        self.expect: Callable[[int], int] = lambda first_seq: first_seq

    @property
    def first_seq(self) -> int:
        """Oldest event that can still be read."""
        return self._store.first_seq or self._begins_at

    @property
    def expected_first_seq(self) -> int:
        """Oldest event that can be read now, or once it has been copied from a peer."""
        first_seq = self.first_seq
        return min(first_seq, self.expect(first_seq))

    @property
    def fork_starts(self) -> list[int]:
        """The first event after each fork, readable or not."""
        return [*(fork.first_seq for fork in self.forks), *self.unreadable_forks]

    def require_forks(self, seq: int) -> None:
        """Raise UnreadableRecord if an unreadable fork has skipped numbers after the event."""
        for first_seq, reason in self.unreadable_forks.items():
            if seq < first_seq - 1:
                raise UnreadableRecord(reason)

    def refuse_lost(self, seq: int) -> None:
        """Refuse a reader whose last event was lost at a fork, or may be at an unreadable one."""
        self.require_forks(seq)
        fork = fork_of(self.forks, seq)
        if fork:
            raise HistoryDiverged(seq + 1, self.first_seq, self.last_seq, fork)

    def refuse_start(self, seq: int) -> None:
        """Refuse a stream that starts at a lost, pruned or future event; 0 = from now."""
        if seq:
            self.refuse_lost(seq - 1)
            self.refuse_while_copying(seq)
            if not self.first_seq <= seq <= self.last_seq + 1:
                raise HistoryGone(seq, self.expected_first_seq, self.last_seq)

    def refuse_while_copying(self, seq: int) -> None:
        """Ask a reader to retry if its first event is still being copied from a peer."""
        if self.expected_first_seq <= seq < self.first_seq:
            self.has_held_a_reader = True
            raise NotServing(
                "EVENTS_BEING_COPIED",
                f"this node is copying the events before {self.first_seq} from its peers, and "
                f"seq {seq} is needed; try again shortly, from the same position",
            )

    def begin_at(self, next_seq: int) -> None:
        """Start at `next_seq`, because a snapshot stands for the log before it.

        Call it before `start`. Stored events are dropped if there is a gap between them and
        `next_seq`.
        """
        if self._store.last_seq + 1 < next_seq:
            self._store.clear()
            self._begins_at = next_seq
            self.last_seq = next_seq - 1

    def start(self) -> None:
        """Begin to write waiting batches, every SETTLE_PERIOD_S or SETTLE_BYTES."""
        self._task = asyncio.get_running_loop().create_task(
            self._write_periodically(), name="history"
        )

    async def stop(self) -> None:
        """Write the waiting batches, and end the storage thread."""
        async with self._lock:  # No write is under way, so cancelling loses nothing.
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
            has_liquidations = batch.kinds & _LIQUIDATING.mask
            due_bytes = CRASH_SETTLE_BYTES if has_liquidations else SETTLE_BYTES
            if self._backlog_bytes >= due_bytes:
                self._due.set()
            self.last_seq = batch.head.last_seq

    @property
    def backlog_bytes(self) -> int:
        """The size of the batches that wait for the index."""
        return self._backlog_bytes

    @property
    def is_behind(self) -> bool:
        """Whether more than BACKLOG_BYTES_MAX wait for the index."""
        return self._backlog_bytes > BACKLOG_BYTES_MAX

    def refuse_when_behind(self) -> None:
        """Raise Overloaded while the index is too far behind."""
        if self.is_behind:
            raise Overloaded(
                "EVENT_INDEX_BEHIND",
                f"{self._backlog_bytes} bytes of events wait for the disk; try again shortly",
                retry_after_ms=int(SETTLE_PERIOD_S * 1000),
            )

    async def settle(self) -> None:
        """Return once every batch that was delivered before this call is in the store.

        Cancelling the caller ends only its wait, never the write.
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
                # A failed write is never retried. A restart rebuilds the index from the log.
                self._unwritten.drop(len(batches))
                self._on_fault(error)
                raise
            self._unwritten.drop(len(batches))
            self._backlog_bytes -= size
            written = [batch.undecoded() for batch in batches]
            self._recent = [*self._recent, _RecentWrite(written, size)][-RECENT_WRITES:]
            while sum(write.size for write in self._recent) > RECENT_BYTES:
                del self._recent[0]

    def replayed(self, batches: list[EventBatch]) -> None:
        """Write batches now, on the calling thread. Recovery calls this before `start`.

        It raises what the store raises, such as that a stored batch differs from its replay.
        """
        for batch in batches:
            self.perpetuals.note(batch)
        self._append(batches)
        self.last_seq = max(self.last_seq, self._store.last_seq)

    async def add_older(self, payloads: Sequence[bytes], listings: dict[int, int]) -> None:
        """Run `prepend` on the storage thread."""
        loop = asyncio.get_running_loop()
        await loop.run_in_executor(self._writer, self.prepend, payloads, listings)

    def prepend(self, payloads: Sequence[bytes], listings: dict[int, int]) -> None:
        """Index and write a peer's stored batches that end just before `first_seq`.

        Args:
            listings: that peer's `perpetual_keys.stored_listings`.

        Raises:
            ValueError: they are no batches, or not those; nothing is written.
        """
        batches = [EventBatch(unpack(payload)) for payload in paced(payloads)]
        if not batches or batches[-1].head.last_seq + 1 != self.first_seq:
            raise ValueError(f"the batches do not end just before seq {self.first_seq}")
        transaction = [
            _BatchToStore(batch, batch.previous_seq + 1, payload)
            for batch, payload in zip(batches, payloads, strict=True)
        ]
        self._store.prepend(self._records(transaction, self.perpetuals.with_listings(listings)))

    def _append(self, batches: list[EventBatch]) -> None:
        """Write batches to the store, in transactions of about WRITE_BYTES."""
        transaction: list[_BatchToStore] = []
        size = 0
        stored_payloads = self._stored_payloads(batches)
        for batch in paced(batches):
            first_seq = batch.previous_seq + 1
            stored = stored_payloads.get(first_seq)
            payload = _payload_for(batch.raw, stored)
            if payload == stored:
                continue  # A replay has produced it again.
            transaction.append(_BatchToStore(batch, first_seq, payload))
            size += len(payload)
            if size >= WRITE_BYTES:
                self._store.append(self._records(transaction, self.perpetuals))
                transaction = []
                size = 0
        self._store.append(self._records(transaction, self.perpetuals))

    def _records(self, transaction: list[_BatchToStore], perpetuals: PerpetualKeys) -> list[R]:
        """The store's record of each batch, with the index keys that it owns."""
        group_bytes = index_groups.GROUP_BYTES if self.groups_keys else 0
        batches = [item.batch for item in transaction]
        index_records = index_groups.grouped(batches, group_bytes)
        if perpetuals.listed_at:
            index_records += index_groups.grouped_plain(paced(batches), group_bytes, perpetuals.of)
        last_place = len(batches) - 1
        for last_order_id, accounts in runs_of(batches):
            index_records.append((last_place, KEY.pack(b"C", 0, last_order_id), accounts))
        keys_by_place: dict[int, list[tuple[bytes, bytes]]] = {}
        for place, key, value in paced(index_records):
            keys_by_place.setdefault(place, []).append((key, value))
        records = []
        for place, (batch, first_seq, payload) in paced(enumerate(transaction)):
            head = batch.head
            keys = keys_by_place.get(place, ())
            records.append(
                self._make_record(first_seq, head.last_seq, head.log_index, payload, keys)
            )
        return records

    def _stored_payloads(self, batches: list[EventBatch]) -> dict[int, bytes]:
        """What the store already has of these batches, by first seq. A replay repeats batches."""
        payloads: dict[int, bytes] = {}
        if batches:
            seq = max(batches[0].previous_seq + 1, self._store.first_seq)
            last_seq = min(batches[-1].head.last_seq, self._store.last_seq)
            while seq <= last_seq:
                for row in self._store.read_from(seq, READ_BYTES):
                    payloads[row.first_seq] = row.payload
                    seq = row.last_seq + 1
        return payloads

    async def _write_periodically(self) -> None:
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(SETTLE_PERIOD_S):
                    await self._due.wait()
            self._due.clear()
            await self.settle()

    async def first_seq_from(self, log_index: int) -> int:
        """The first stored event of this log entry or a later one."""
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._writer, self._store.first_seq_from, log_index)

    async def forget_some(self, before: int) -> float:
        """Prune some of the events below the seq `before`, oldest first.

        Returns for how many seconds the store was busy, or 0 if nothing could be pruned.
        """

        def drop() -> float:
            former_first_seq = self._store.first_seq
            started_s = time.monotonic()
            self._store.delete_before(before, most=FORGET_BATCHES)
            if self._store.first_seq > former_first_seq:
                return time.monotonic() - started_s
            return 0.0

        return await asyncio.get_running_loop().run_in_executor(self._writer, drop)

    def read_from(self, seq: int, max_bytes: int = 0) -> list[EventBatch]:
        """Stored batches from the one that holds `seq` on, about READ_BYTES; [] at the end.

        Like all reads here, it raises HistoryGone for events that have been pruned.
        """
        return [EventBatch(unpack(row.payload)) for row in self._rows(seq, max_bytes or READ_BYTES)]

    def batches_from(self, seq: int, max_bytes: int = 0) -> list[EventBatch]:
        """Written or unwritten batches from the one that holds `seq` on.

        `seq` must not exceed `last_seq`.
        """
        waiting = self._unwritten.read_from(seq, max_bytes or READ_BYTES)
        return waiting or self._recent_from(seq, max_bytes) or self.read_from(seq, max_bytes)

    def _recent_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        for write in self._recent:
            if self.first_seq <= seq <= write.batches[-1].head.last_seq:
                page = page_from(write.batches, seq, max_bytes or READ_BYTES)
                return [batch.undecoded() for batch in page]
        return []

    def unwritten_from(self, seq: int, max_bytes: int) -> list[EventBatch]:
        """Unwritten batches from the one that holds `seq` on, or []. The store may be closed."""
        return self._unwritten.read_from(seq, max_bytes) if seq <= self.last_seq else []

    def member_batches(self, member_id: int, seq: int, limit: int) -> list[int]:
        """The first seqs of the batches that concern a member, from the one with `seq` on."""
        start = self.batch_at(seq).head.first_seq if seq <= self.last_seq else seq
        rows = self.scan(b"M", member_id, start, limit)
        # Check again, because batches that were pruned during the scan would leave a silent gap.
        self._refuse_gone(seq)
        return [first_seq for first_seq, _ in rows]

    def day_ends(self, seq: int, limit: int) -> list[int]:
        """The first seqs of the batches from `seq` on that end a trading day.

        Release 0.2.0 did not index them.
        """
        return [first_seq for first_seq, _ in self.scan(b"D", 0, seq, limit)]

    def batches_before(self, kind: bytes, number: int, seq: int, limit: int) -> list[int]:
        """The first seqs below `seq` of a member's ("M") or account's ("A") batches, descending."""
        if seq < 1:
            return []
        rows = self.scan(kind, number, seq - 1, limit, reverse=True)
        return [first_seq for first_seq, _ in rows]

    def batch_at(self, first_seq: int) -> EventBatch:
        """The batch that holds `first_seq`."""
        return self.batches_from(first_seq, 1)[0]

    def trade_starts(self, instrument_id: int, before_trade_id: int, limit: int) -> list[int]:
        """The seq of an instrument's first trade in each batch below a trade id, newest first.

        An older index has a key for every trade, and then gives several seqs for one batch.
        """
        if before_trade_id < 1:
            return []
        rows = self.scan(b"T", instrument_id, before_trade_id - 1, limit, reverse=True)
        return [SEQ_VALUE.unpack(value)[0] for _, value in rows]

    def order_batches(self, page: int, seq: int, limit: int) -> list[tuple[int, bytes]]:
        """The first seq and the marked ids of each batch from `seq` on that marks a page of ids."""
        return self.scan(b"O", page, seq, limit)

    def order_accounts(self, order_id: int, limit: int) -> list[Run]:
        """The accounts of the orders from an id on: `limit` stored runs, or else the unwritten."""
        return self.scan(b"C", 0, order_id, limit) or list(runs_of(self._unwritten.all()))

    def retiring_batch(self, trade_id: int) -> EventBatch | None:
        """The only batch that can hold the record of a retired trade."""
        rows = self.scan(b"X", 0, trade_id, 1, reverse=True)
        if not rows:
            return None
        _, value = rows[0]
        (first_seq,) = SEQ_VALUE.unpack(value)
        return self.batch_at(first_seq)

    def revisions(self, instrument_id: int, oldest: int, newest: int) -> dict[int, Revision]:
        """Busts and corrections of an instrument's trades `oldest` .. `newest`, by id."""
        revisions: dict[int, Revision] = {}
        while oldest <= newest:
            rows = self.scan(b"R", instrument_id, oldest, _REVISIONS_READ)
            for trade_id, value in rows:
                if trade_id <= newest:
                    revisions[trade_id] = Revision(*REVISED_VALUE.unpack(value))
                oldest = trade_id + 1
            if len(rows) < _REVISIONS_READ:
                break
        return revisions

    def _rows(self, seq: int, max_bytes: int) -> Sequence[R]:
        """Read from the store. Any failure but pruning means damage, and stops the node (I11)."""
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
        """The keys of one kind and owner from `start` on, as pairs of number and value."""
        first_key = KEY.pack(kind, owner, start)
        try:
            values_by_key = index_groups.scan(self._store, first_key, limit, reverse=reverse)
        except BaseException as error:
            self._on_fault(error)
            raise
        # A batch that is being written may be in both, so the keys are merged.
        values_by_key |= self._unwritten.scan(
            first_key[:KEY_OWNER_BYTES], first_key, limit, reverse=reverse
        )
        rows = sorted(values_by_key.items(), reverse=reverse)[:limit]
        return [(number_in(key), value) for key, value in rows]
