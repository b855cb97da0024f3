"""LMDB snapshot store with rate-limited, chunked writes and verified reads.

Snapshots are opaque payloads keyed by log index. They live in the index environment so that writing
one does not block log commits. A lock serializes writers; any thread may read.

Each chunk has its own transaction, so other writers wait for one chunk at most. The manifest is
written last. A crash before that leaves orphan chunks, which are deleted on opening and by the next
write. A write to a damaged page raises CorruptionError.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from typing import Final

import lmdb

from storage.durable import write_durably
from storage.env import LmdbEnv, WriteTransaction
from storage.errors import CorruptionError, EntryNotFoundError
from storage.format import (
    StreamedDigest,
    chunk_key,
    corruption,
    key_u64,
    payload_digest,
    u64_key,
)
from storage.log_records import RecordSource
from storage.page_layout import KeyRange
from storage.presence import glob
from storage.snapshot_layout import (
    CHUNK_BYTES,
    RefusedSnapshot,
    SnapshotInfo,
    decode_manifest,
    describe,
    encode_manifest,
)

DATABASE: Final = "snapshots"
CHUNK_DATABASE: Final = "snapshot_chunks"
_FOREIGN: Final = ".foreign"
_MANIFESTS: Final = KeyRange(DATABASE)

# Names for list types: inside of the class, `list` is its method.
_Infos = list[SnapshotInfo]
_Refused = list[RefusedSnapshot]
_Indexes = list[int]


def deleted_as_foreign(environment: Path) -> set[int]:
    """The log indexes of the snapshots that a salvage must not take back from free pages."""
    return {int(file.stem) for file in glob(environment, f"[0-9]*{_FOREIGN}")}


class LmdbSnapshotStore:
    """The LMDB store of engine snapshots, with chunked writes and verified reads."""

    def __init__(self, env: LmdbEnv, *, sweep: bool = True) -> None:
        """Use the index environment; `sweep` deletes orphan chunks of interrupted writes."""
        self._env = env
        self._manifests = env.database(DATABASE)
        self._chunks = env.database(CHUNK_DATABASE)
        self._writing = threading.Lock()
        self._coming = 0  # log index of the snapshot being received
        self.has_damage = False  # as reads have shown, until `delete_damaged`
        if sweep:
            self._sweep()

    def write(
        self,
        *,
        log_index: int,
        chain_digest: bytes,
        state_digest: bytes,
        next_event_seq: int,
        payload: bytes | memoryview,
        engine: str,
        pace_bytes_per_s: int | None = None,
    ) -> SnapshotInfo:
        """Write a snapshot; durable and complete on return.

        An identical snapshot at the same index is kept, whichever engine wrote it, because the log
        may already be pruned up to it. A different or corrupt one is replaced.

        Args:
            log_index: the state is the one after this entry; 1 or more.
            chain_digest: chain digest of that entry, 16 bytes.
            state_digest: digest of the state, at most 64 bytes.
            next_event_seq: seq of the first event after it.
            payload: the state, opaque.
            engine: name of the engine that wrote it, at most 200 bytes.
            pace_bytes_per_s: upper bound of the average rate; None = as fast as the disk.

        Raises:
            ValueError: a field is out of bounds; nothing is written.
            DiskFaultError: a commit failed; the process must stop.
        """
        info = describe(
            log_index=log_index,
            chain_digest=chain_digest,
            state_digest=state_digest,
            next_event_seq=next_event_seq,
            payload=payload,
            engine=engine,
        )
        if pace_bytes_per_s is not None and pace_bytes_per_s <= 0:
            raise ValueError(f"pace_bytes_per_s is {pace_bytes_per_s}, it must be positive")
        with self._writing:
            if (stored := self._stored(info)) is not None:
                return stored
            self._delete(log_index)
            self._sweep()
            self._write_chunks(info, payload, pace_bytes_per_s)
            key = u64_key(log_index)
            with self._env.write(_MANIFESTS) as txn:
                txn.put(
                    key,
                    self._env.records.seal(DATABASE, key, encode_manifest(info)),
                    db=self._manifests,
                )
            self._env.sync()
        return info

    def replace(self, info: SnapshotInfo, payload: bytes) -> None:
        """Atomically replace the snapshot at `info.log_index`; `info` comes from `describe`.

        The log may already be pruned up to it, so a crash must leave either the old or the new one.
        The single transaction holds the whole payload in memory and blocks other writers. Raises
        DiskFaultError.
        """
        key = u64_key(info.log_index)
        with self._writing:
            with self._transaction_on(info.log_index) as txn:
                self._delete_chunks(txn, info.log_index)
                for number in range(info.chunks):
                    txn.put(*self._sealed_chunk(info, payload, number), db=self._chunks)
                txn.put(
                    key,
                    self._env.records.seal(DATABASE, key, encode_manifest(info)),
                    db=self._manifests,
                )
            self._env.sync()

    @property
    def newest_index(self) -> int:
        """Log index of the newest snapshot, sound or not; 0 when there is none."""
        return next(iter(self._indexes()), 0)

    @property
    def oldest_index(self) -> int:
        """Log index of the oldest snapshot, sound or not; 0 when there is none."""
        return min(self._indexes(), default=0)

    def newest_of(self, chain_digest: Callable[[int], bytes]) -> int:
        """Return the index of the newest snapshot on a log's chain, or 0; payloads are not read.

        Args:
            chain_digest: returns the log's digest at an index, or raises EntryNotFoundError.
        """
        for index in self._indexes():
            with suppress(EntryNotFoundError, CorruptionError):
                if self._info(index).chain_digest == chain_digest(index):
                    return index
        return 0

    def read_chunk(self, log_index: int, number: int) -> bytes:
        """Return chunk `number` (from 0) of a snapshot, its bytes verified.

        Raises:
            EntryNotFoundError: there is no such snapshot.
            CorruptionError: the chunk is damaged or missing.
        """
        with self._reading(log_index) as info:
            return self._chunk(info, number)

    def put_chunk(self, log_index: int, number: int, data: bytes) -> None:
        """Stage a chunk of an incoming snapshot; chunk 0 restarts the transfer.

        The snapshot is not visible until `adopt`. Durable on return. Raises DiskFaultError.
        """
        with self._writing:
            if number == 0:
                self._delete(log_index)
                self._sweep()
            self._coming = log_index
            key = chunk_key(log_index, number)
            with self._env.write(KeyRange(CHUNK_DATABASE, key, key)) as txn:
                txn.put(key, self._env.records.seal(CHUNK_DATABASE, key, data), db=self._chunks)

    def adopt(self, manifest: bytes) -> SnapshotInfo:
        """Verify the staged chunks against `manifest` and install them as a snapshot.

        Raises:
            ValueError: the bytes are no manifest.
            CorruptionError: a chunk is missing, or the payload is not the one described; nothing
                was made of it.
            DiskFaultError: the commit failed; the process must stop.
        """
        info = decode_manifest(manifest)
        with self._writing:
            self._check_payload(info)
            key = u64_key(info.log_index)
            with self._env.write(_MANIFESTS) as txn:
                txn.put(key, self._env.records.seal(DATABASE, key, manifest), db=self._manifests)
            self._env.sync()
            self._coming = 0
        return info

    def list(self) -> _Infos:
        """Return all snapshots, newest first. Raises CorruptionError for a damaged manifest."""
        found: _Infos = []
        for index in self._indexes():
            with suppress(EntryNotFoundError):  # deleted concurrently by a running node
                found.append(self._info(index))
        return found

    def read(self, log_index: int) -> tuple[SnapshotInfo, bytes]:
        """Return the snapshot at `log_index` with its payload, every byte verified.

        Raises:
            EntryNotFoundError: there is none.
            CorruptionError: manifest, a chunk, or the payload as a whole is damaged.
        """
        whole = BytesIO()  # joining a list of chunks would double the memory
        with self._reading(log_index) as info:
            for number in range(info.chunks):
                whole.write(self._chunk(info, number))
        payload = whole.getvalue()
        digest = payload_digest(payload)
        if digest != info.payload_digest:
            what = (
                f"payload digest is {digest.hex()}, the manifest says {info.payload_digest.hex()}"
            )
            raise corruption(self._env.file, DATABASE, f"log index {log_index}", what)
        return info, payload

    def newest_verified(
        self, at_most: int | None = None
    ) -> tuple[tuple[SnapshotInfo, bytes] | None, _Refused]:
        """Return the newest sound snapshot, and the newer ones that were refused, with the reason.

        Args:
            at_most: highest log index wanted; None = any.

        Returns:
            ((info, payload) or None, refused ones newest first).
        """
        return self._newest(self.read, at_most)

    def newest_sound(self) -> tuple[SnapshotInfo | None, _Refused]:
        """Return the newest valid snapshot's info, or None, and the newer ones rejected.

        Verifies one chunk at a time, so the payload need not fit in memory.
        """
        return self._newest(self.check)

    def oldest_verified(self) -> SnapshotInfo | None:
        """Return the oldest sound snapshot, or None: the log up to it is not needed to recover.

        Verifies one chunk at a time, so the payload need not fit in memory.
        """
        for index in reversed(self._indexes()):
            try:
                return self.check(index)
            except EntryNotFoundError:
                continue  # deleted concurrently in favour of newer ones
            except CorruptionError:
                self.has_damage = True
        return None

    def all_sound(self) -> _Infos:
        """Return the snapshots whose every byte verifies, newest first."""
        found: _Infos = []
        for index in self._indexes():
            with suppress(CorruptionError, EntryNotFoundError):
                found.append(self.check(index))
        return found

    def delete_foreign(self, log: RecordSource, last_index: int) -> bool:
        """Delete the snapshots beyond a log's end or off its chain; False if there are none."""
        foreign = []
        for index in self._indexes():
            with suppress(CorruptionError, EntryNotFoundError):  # not this method's to judge
                own = log.sound_record(index)
                if index > last_index or (own and own.digest != self._info(index).chain_digest):
                    foreign.append(index)
        for index in foreign:
            write_durably(self._env.path / f"{index}{_FOREIGN}", b"")
            with self._writing:
                self._delete(index)
        return bool(foreign)

    def delete_damaged(self) -> _Indexes:
        """Delete the snapshots that do not verify; return their log indexes."""
        with self._writing:
            listed = self._indexes()
            self._delete_damaged_manifests()
            sound = {info.log_index for info in self.all_sound()}
            damaged = [index for index in listed if index not in sound]
            for index in damaged:
                self._delete(index)
            self.has_damage = False
        return damaged

    def delete_older_than_newest(self, keep: int) -> _Indexes:
        """Delete all but the newest `keep` (1 or more); return their log indexes, newest first.

        One with a damaged manifest is deleted and does not count. Payloads are not verified.
        """
        if keep < 1:
            raise ValueError(f"keep is {keep}, at least one snapshot must stay")
        with self._writing:
            self._delete_damaged_manifests()
            old = self._indexes()[keep:]
            for index in old:
                self._delete(index)
        return old

    def _newest[S](
        self, read: Callable[[int], S], at_most: int | None = None
    ) -> tuple[S | None, _Refused]:
        refused: _Refused = []
        for index in self._indexes():
            if at_most is not None and index > at_most:
                continue
            try:
                return read(index), refused
            except EntryNotFoundError:
                continue  # deleted concurrently
            except CorruptionError as error:
                self.has_damage = True
                refused.append(RefusedSnapshot(index, str(error)))
        return None, refused

    def check(self, log_index: int) -> SnapshotInfo:
        """Verify a snapshot like `read`, one chunk at a time."""
        with self._reading(log_index) as info:
            self._check_payload(info)
        return info

    @contextmanager
    def _reading(self, log_index: int) -> Iterator[SnapshotInfo]:
        info = self._info(log_index)
        try:
            yield info
        except CorruptionError:
            self._info(log_index)  # raises EntryNotFoundError if it was deleted meanwhile
            self.has_damage = True
            raise

    def _check_payload(self, info: SnapshotInfo) -> None:
        digest = StreamedDigest()
        for number in range(info.chunks):
            digest.add(self._chunk(info, number))
        if digest.value() != info.payload_digest:
            what = "the chunks do not give the payload that the manifest describes"
            name = f"log index {info.log_index}"
            raise corruption(self._env.file, CHUNK_DATABASE, name, what)

    def _stored(self, info: SnapshotInfo) -> SnapshotInfo | None:
        try:
            stored, _ = self.read(info.log_index)
        except EntryNotFoundError, CorruptionError:
            return None  # absent, or damaged and about to be replaced
        return stored if replace(stored, engine=info.engine) == info else None

    def _write_chunks(
        self, info: SnapshotInfo, payload: bytes | memoryview, pace: int | None
    ) -> None:
        started = time.monotonic()
        for number in range(info.chunks):
            key, record = self._sealed_chunk(info, payload, number)
            with self._env.write(KeyRange(CHUNK_DATABASE, key, key)) as txn:
                txn.put(key, record, db=self._chunks)
            if pace is not None:
                due = started + (number + 1) * CHUNK_BYTES / pace
                time.sleep(max(0.0, due - time.monotonic()))

    def _sealed_chunk(
        self, info: SnapshotInfo, payload: bytes | memoryview, number: int
    ) -> tuple[bytes, bytes]:
        key, offset = chunk_key(info.log_index, number), number * CHUNK_BYTES
        chunk = bytes(payload[offset : offset + CHUNK_BYTES])
        return key, self._env.records.seal(CHUNK_DATABASE, key, chunk)

    def _indexes(self) -> _Indexes:
        with self._env.read() as txn:
            cursor = txn.cursor(self._manifests)
            return [key_u64(key) for key in cursor.iterprev(keys=True, values=False)]

    def _info(self, log_index: int) -> SnapshotInfo:
        key = u64_key(log_index)
        with self._env.read() as txn:
            record = txn.get(key, db=self._manifests)
            if record is None and log_index in _listed(txn, self._manifests):
                where = f"log index {log_index}"
                raise corruption(self._env.file, DATABASE, where, "its key is damaged")
        if record is None:
            kept = self._indexes()
            first, last = (kept[-1], kept[0]) if kept else (0, 0)
            raise EntryNotFoundError("snapshot at log index", log_index, first=first, last=last)
        name = f"log index {log_index}"
        body = self._env.records.unseal(DATABASE, key, record, file=self._env.file, name=name)
        try:
            return decode_manifest(body)
        except ValueError as error:
            raise corruption(self._env.file, DATABASE, name, str(error)) from error

    def _chunk(self, info: SnapshotInfo, number: int) -> bytes:
        key = chunk_key(info.log_index, number)
        name = f"log index {info.log_index} chunk {number}"
        with self._env.read() as txn:
            record = txn.get(key, db=self._chunks)
        if record is None:
            raise corruption(self._env.file, CHUNK_DATABASE, name, "the chunk is missing")
        return self._env.records.unseal(CHUNK_DATABASE, key, record, file=self._env.file, name=name)

    def _transaction_on(self, log_index: int) -> WriteTransaction:
        prefix = u64_key(log_index)
        return self._env.write(_MANIFESTS, KeyRange(CHUNK_DATABASE, prefix, prefix + b"\xff" * 4))

    def _delete(self, log_index: int) -> None:
        with self._transaction_on(log_index) as txn:
            txn.delete(u64_key(log_index), db=self._manifests)
            self._delete_chunks(txn, log_index)

    # By the stored key, which may itself be damaged.
    def _delete_damaged_manifests(self) -> None:
        with self._env.write(_MANIFESTS) as txn:
            for key, record in list(txn.cursor(self._manifests)):
                try:
                    self._env.records.unseal(DATABASE, key, record, file=self._env.file, name="")
                except CorruptionError:
                    self.has_damage = True
                    txn.delete(key, db=self._manifests)

    def _sweep(self) -> None:
        with self._env.read() as txn:
            orphans = orphan_chunk_indexes(txn, self._manifests, self._chunks)
        for index in orphans:
            if index != self._coming:
                with self._transaction_on(index) as txn:
                    self._delete_chunks(txn, index)

    def _delete_chunks(self, txn: lmdb.Transaction[bytes], log_index: int) -> None:
        cursor = txn.cursor(self._chunks)
        found = cursor.set_range(u64_key(log_index))
        while found and key_u64(key := cursor.key()) == log_index:
            found = cursor.next()  # `cursor.delete` raises SystemError if the next one is damaged
            txn.delete(key, db=self._chunks)


# By a scan, because one damaged key makes lookups miss its neighbours too.
def _listed(txn: lmdb.Transaction[bytes], manifests: lmdb._Database) -> set[int]:
    return {key_u64(key) for key in txn.cursor(manifests).iternext(keys=True, values=False)}


def orphan_chunk_indexes(
    txn: lmdb.Transaction[bytes], manifests: lmdb._Database, chunks: lmdb._Database
) -> list[int]:
    """Return the log indexes that have chunks and no manifest, ascending."""
    orphans: list[int] = []
    listed = _listed(txn, manifests)
    cursor = txn.cursor(chunks)
    found = cursor.first()
    while found:
        index = key_u64(cursor.key())
        if index not in listed:
            orphans.append(index)
        found = cursor.set_range(u64_key(index + 1))
    return orphans
