"""Event batches in LMDB, and the index by which queries find them.

Stores batches of opaque events, contiguous in their sequence, and index records, in the index
environment. All of it is derived from the log and can be rebuilt by replay; it must not be needed
to decide anything. Invariants: sequences are contiguous from `first_seq` to `last_seq`; a batch
that is appended again (replay after a restart) must be byte-equal to the stored one, else the
replay was not deterministic and is refused. Threads: one writer at a time; any thread may read.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Final

import lmdb

from storage.env import LmdbEnv
from storage.errors import CorruptionError, EntryNotFoundError
from storage.event_layout import (
    EventBatchRecord,
    check_batch,
    check_older,
    check_scan,
    decode_batch,
    decode_index,
    encode_batch,
    encode_index,
)
from storage.format import corruption, key_u64, u64_key
from storage.pacing import paced
from storage.page_layout import KeyRange

DATABASE: Final = "events"
INDEX_DATABASE: Final = "event_index"

REPLAY_ACTION: Final = (
    "Refused: the same log gave different events. Stop the node, keep its data directory, and "
    "compare engine versions and digests (`exctl digest`) with an independent replay."
)

_DELETE_BATCHES: Final = 256  # batches deleted in one transaction; bounds how long others wait
_DELETE_BYTES: Final = 1 << 20  # also limits a transaction: one large batch costs as much as many


class LmdbEventStore:
    """The LMDB store of event batches, and of the index by which queries find them."""

    def __init__(self, env: LmdbEnv) -> None:
        """Use the index environment. Raises CorruptionError when the last batch is damaged."""
        self._env = env
        self._db = env.database(DATABASE)
        self._index = env.database(INDEX_DATABASE)
        self._first_seq = 0
        self._last_seq = 0
        with env.read() as txn:
            cursor = txn.cursor(self._db)
            if cursor.first():
                self._first_seq = key_u64(cursor.key())
                cursor.last()
                self._last_seq = self._decode(*cursor.item())[0].last_seq

    @property
    def first_seq(self) -> int:
        """Sequence of the first event stored; 0 when there is none."""
        return self._first_seq

    @property
    def last_seq(self) -> int:
        """Sequence of the last event stored; 0 when there is none."""
        return self._last_seq

    def last_entry(self) -> int:
        """Return the log index of the last event stored; 0 when there is none."""
        return self.read_from(self._last_seq, 1)[-1].log_index if self._last_seq else 0

    def append(self, batches: Sequence[EventBatchRecord]) -> None:
        """Append batches with their index records in one transaction; durable on return.

        A batch that is stored already is compared and not written again; one that was dropped by
        `delete_before` is skipped. The first batch of an empty store may have any first_seq.

        Raises:
            ValueError: a gap before a batch, or a field out of bounds; nothing is written.
            CorruptionError: a stored batch differs: the replay gave other events.
            DiskFaultError: the commit failed; the process must stop.
        """
        first, last = self._first_seq, self._last_seq
        fresh: list[EventBatchRecord] = []
        for batch in paced(batches):
            check_batch(batch)
            if last and batch.first_seq > last + 1:
                raise ValueError(f"event batch of seq {batch.first_seq} where {last + 1} is next")
            if not last or batch.first_seq == last + 1:
                fresh.append(batch)
                first = first or batch.first_seq
                last = batch.last_seq
            elif batch.last_seq >= first:
                self._check_equal(batch, fresh)
        if not fresh:
            return
        index = self._index_records(fresh)
        with self._env.write() as txn:
            for batch in paced(fresh):
                key = u64_key(batch.first_seq)
                record = self._env.records.seal(DATABASE, key, *encode_batch(batch))
                txn.put(key, record, append=True, db=self._db)
            for name, record in paced(index):
                txn.put(name, record, db=self._index)
        self._first_seq, self._last_seq = first, last

    def prepend(self, batches: Sequence[EventBatchRecord]) -> None:
        """Add the batches that come just before `first_seq`, in one transaction; durable on return.

        An index record that exists stays, because a later batch wrote it.

        Raises:
            ValueError: there is a gap, or a field is out of bounds; nothing is written.
            CorruptionError: a page is damaged; nothing is written.
            DiskFaultError: the commit failed; the process must stop.
        """
        check_older(batches, self._first_seq)
        index = self._index_records(batches)
        with self._env.write(KeyRange(DATABASE, last=u64_key(self._first_seq))) as txn:
            for batch in paced(batches):
                key = u64_key(batch.first_seq)
                record = self._env.records.seal(DATABASE, key, *encode_batch(batch))
                txn.put(key, record, db=self._db)
            for name, record in paced(index):
                txn.put(name, record, overwrite=False, db=self._index)
        self._first_seq = batches[0].first_seq
        self._last_seq = self._last_seq or batches[-1].last_seq

    def read_before(self, seq: int, max_bytes: int) -> list[EventBatchRecord]:
        """Return batches in order, ending with the one that contains `seq - 1`, without index.

        It goes back until the payloads reach `max_bytes`, or to the first batch.

        Raises:
            EntryNotFoundError: `seq - 1` is not stored.
            CorruptionError: a batch is damaged or missing.
        """
        found: list[EventBatchRecord] = []
        size = 0
        first = self._first_seq
        if not 0 < first < seq <= self._last_seq + 1:
            raise self._not_found(seq - 1)
        with self._env.read() as txn:
            while not found or (size < max_bytes and seq > first):
                found.append(next(self._batches(txn, seq - 1)))
                size += len(found[-1].payload)
                seq = found[-1].first_seq
        return found[::-1]

    def read_from(self, seq: int, max_bytes: int) -> list[EventBatchRecord]:
        """Return batches in order, beginning with the one that contains `seq`, without index.

        Args:
            seq: first event wanted; `last_seq + 1` or later, or an empty store, gives [].
            max_bytes: stop once the payloads reach this; at least one batch is returned.

        Raises:
            EntryNotFoundError: `seq` is before `first_seq`.
            CorruptionError: a batch is damaged or missing.
        """
        if not self._last_seq or seq > self._last_seq:
            return []
        if seq < self._first_seq:
            raise self._not_found(seq)
        found: list[EventBatchRecord] = []
        size = 0
        with self._env.read() as txn:
            for batch in self._batches(txn, seq):
                found.append(batch)
                size += len(batch.payload)
                if size >= max_bytes or batch.last_seq >= self._last_seq:
                    break
        return found

    def first_seq_from(self, log_index: int) -> int:
        """Return the seq of the first stored event produced by entry `log_index` or a later one.

        `last_seq + 1` when there is none. Raises CorruptionError.
        """
        seqs = range(self._first_seq, self._last_seq + 1) if self._last_seq else range(1, 1)
        return seqs.start + bisect_left(seqs, log_index, key=self.entry_of)

    def entry_of(self, seq: int) -> int:
        """Return the log index of the entry that produced a stored event.

        Raises CorruptionError, also if this process owns the store and the batch is missing.
        """
        try:
            return self.read_from(seq, 1)[0].log_index
        except EntryNotFoundError as error:
            if self._env.readonly or error.wanted < self._first_seq:
                raise  # pruned meanwhile
            raise self._missing(error.wanted) from error

    def scan_index(
        self, prefix: bytes, *, start: bytes | None = None, limit: int, reverse: bool = False
    ) -> list[tuple[bytes, bytes]]:
        """Return (key, value) of index records whose key begins with `prefix`, in key order.

        Args:
            prefix: what keys begin with; b"" = all.
            start: key to begin at, inclusive; it begins with `prefix`. None = no bound.
            limit: most records returned, 1 or more.
            reverse: descending order, from `start` (or the last key) downwards.

        Raises:
            ValueError: `limit` or `start` does not fit.
            CorruptionError: a record is damaged.
        """
        check_scan(prefix, start, limit)
        found: list[tuple[bytes, bytes]] = []
        with self._env.read() as txn:
            cursor = txn.cursor(self._index)
            more = _seek(cursor, prefix, start, reverse=reverse)
            while more and len(found) < limit:
                key, record = cursor.item()
                if not key.startswith(prefix):
                    break
                found.append((key, self._index_value(key, record)[1]))
                more = cursor.prev() if reverse else cursor.next()
        return found

    def delete_before(self, seq: int, *, most: int = 0) -> None:
        """Drop the batches that end before `seq`, with the index records they own.

        The newest batch always stays, so that `last_seq` is known after a restart.

        Args:
            seq: first event to keep; the batch that contains it is kept whole.
            most: maximum batches to delete, to avoid blocking other writers; 0 = all.
        """
        while 0 < self._first_seq < seq:
            before = self._first_seq
            with self._env.write() as txn:
                # Set before the commit, so that readers report the batch as pruned, not corrupt.
                self._first_seq = self._delete_some(txn, seq, most or _DELETE_BATCHES)
            if most or self._first_seq == before:
                return

    def clear(self) -> None:
        """Drop everything; the next batch may have any first_seq. Durable on return.

        Used when a node installs a snapshot beyond the stored events; `prepend` restores them.
        """
        with self._env.write(KeyRange(DATABASE), KeyRange(INDEX_DATABASE)) as txn:
            txn.drop(self._db, delete=False)
            txn.drop(self._index, delete=False)
            self._first_seq = self._last_seq = 0  # before the commit, as in delete_before

    # Sorted by key for page locality on insert.
    def _index_records(self, batches: Sequence[EventBatchRecord]) -> list[tuple[bytes, bytes]]:
        bodies = {
            name: encode_index(batch.first_seq, value)
            for batch in paced(batches)
            for name, value in batch.index
        }
        seal = self._env.records.seal_short
        return [(name, seal(INDEX_DATABASE, name, bodies[name])) for name in paced(sorted(bodies))]

    def _check_equal(self, batch: EventBatchRecord, fresh: Sequence[EventBatchRecord]) -> None:
        key = u64_key(batch.first_seq)
        with self._env.read() as txn:
            record = txn.get(key, db=self._db)
        stored = next((one for one in fresh if one.first_seq == batch.first_seq), None)
        if record is not None:
            stored = self._decode(key, record)[0]
        if stored is None:
            what = "the replay differs: no stored batch begins here"
        elif (stored.last_seq, stored.log_index, stored.payload) != (
            batch.last_seq,
            batch.log_index,
            batch.payload,
        ):
            what = (
                f"the replay differs: stored {stored.first_seq}..{stored.last_seq} of log index "
                f"{stored.log_index}, now {batch.first_seq}..{batch.last_seq} of {batch.log_index}"
            )
        else:
            return
        name = f"seq {batch.first_seq}"
        raise CorruptionError(self._env.file, DATABASE, name, what=what, action=REPLAY_ACTION)

    def _batches(self, txn: lmdb.Transaction[bytes], seq: int) -> Iterator[EventBatchRecord]:
        cursor = txn.cursor(self._db)
        more = cursor.set_range(u64_key(seq))
        if not more or key_u64(cursor.key()) != seq:
            more = cursor.prev() if more else cursor.last()
        if not more:
            raise self._not_found(seq)  # pruned by the process that owns the store
        while more:
            batch = self._decode(*cursor.item())[0]
            if seq < self._first_seq:
                raise self._not_found(seq)  # dropped since the caller's check
            if not batch.first_seq <= seq <= batch.last_seq:
                raise self._missing(seq)
            yield batch
            seq = batch.last_seq + 1
            more = cursor.next()

    def _delete_some(self, txn: lmdb.Transaction[bytes], seq: int, most: int) -> int:
        """Delete some batches that end before `seq`; return the first_seq that is left."""
        cursor = txn.cursor(self._db)
        cursor.first()
        size = 0
        for _ in range(most):
            if size > _DELETE_BYTES:
                break
            key, record = cursor.item()
            size += len(record)
            batch, names = self._decode(key, record)
            if batch.last_seq >= min(seq, self._last_seq):
                break
            for name in names:
                owned = txn.get(name, db=self._index)
                if owned is not None and self._index_value(name, owned)[0] == batch.first_seq:
                    txn.delete(name, db=self._index)
            cursor.next()  # `cursor.delete` raises SystemError if the next one is damaged
            txn.delete(key, db=self._db)
        # A damaged header could free the pages of a snapshot. The range is known only now.
        self._env.check_layout(txn.id() - 1, [KeyRange(DATABASE, last=cursor.key())])
        return key_u64(cursor.key())

    def _decode(self, key: bytes, record: bytes) -> tuple[EventBatchRecord, list[bytes]]:
        name = f"seq {key_u64(key)}"
        body = self._env.records.unseal(DATABASE, key, record, file=self._env.file, name=name)
        try:
            return decode_batch(body)
        except (ValueError, struct.error) as error:
            raise corruption(self._env.file, DATABASE, name, str(error)) from error

    def _index_value(self, key: bytes, record: bytes) -> tuple[int, bytes]:
        name = f"key {key.hex()}"
        body = self._env.records.unseal(INDEX_DATABASE, key, record, file=self._env.file, name=name)
        try:
            return decode_index(body)
        except ValueError as error:
            raise corruption(self._env.file, INDEX_DATABASE, name, str(error)) from error

    def _missing(self, seq: int) -> CorruptionError:
        what = f"the batch that holds seq {seq} is missing"
        return corruption(self._env.file, DATABASE, f"seq {seq}", what)

    def _not_found(self, seq: int) -> EntryNotFoundError:
        return EntryNotFoundError("event seq", seq, first=self._first_seq, last=self._last_seq)


def _seek(cursor: lmdb.Cursor[bytes], prefix: bytes, start: bytes | None, *, reverse: bool) -> bool:
    """Place the cursor at the first record of a scan; False when there is none."""
    if not reverse:
        at = start if start is not None else prefix
        return cursor.set_range(at) if at else cursor.first()
    if start:
        if cursor.set_range(start):
            return True if cursor.key() == start else cursor.prev()
        return cursor.last()
    stem = prefix.rstrip(b"\xff")
    if stem and cursor.set_range(stem[:-1] + bytes([stem[-1] + 1])):
        return cursor.prev()
    return cursor.last()
