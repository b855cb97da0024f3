"""Back up a data directory while its node runs, as a reader that takes no lock.

Order: service files, then the index, then the log. Each is derived from the next, so each copy
reaches at least as far as the one before. Both stores are read at one commit, whatever the node
appends or prunes meanwhile.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from itertools import chain
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import quote

from exchange import __version__
from exchange.files.hosts import this_host
from exchange.model.wire.codec import decode_entry_head
from exchange.node.backup import layout
from exchange.node.backup.layout import BackupError, Manifest, framed, write_part
from exchange.node.data import node_identity as identity
from replication.register import REGISTER_KEY, SingleRegister
from storage.archive import archived, export_segment
from storage.archive_gap import gaps
from storage.data_directory import (
    INDEX_DATABASES,
    LOG_DATABASES,
    archive_path,
    check_wal,
    environment_paths,
)
from storage.durable import fsync_directory
from storage.encryption.cipher import Cipher
from storage.encryption.files import copy_file
from storage.encryption.keyring import load_cipher
from storage.env import open_environment
from storage.event_layout import encode_batch
from storage.events import LmdbEventStore
from storage.journal import LmdbJournal
from storage.lock import is_held
from storage.log_records import LAST_HOLE_KEY
from storage.marker import read_marker
from storage.meta import LmdbMeta
from storage.presence import exists, files_below, is_file
from storage.snapshot_layout import encode_manifest
from storage.snapshots import LmdbSnapshotStore
from storage.tail_doubt import DOUBT_KEY, check_no_loss, read_doubt
from storage.wal import read_live

COMMIT_WAIT_S: Final = 10.0
"""How long a running cluster node gets to record that its newest entries are committed."""

_IDENTITY: Final = {
    *(identity.INCARNATION_KEY, identity.PROMISED_KEY, identity.GENERATION_KEY),
    *(identity.BEGUN_KEY, REGISTER_KEY, "committed_index", DOUBT_KEY, LAST_HOLE_KEY),
}


class _Stores(NamedTuple):
    """Read-only handles of a running node's stores, from which a backup is made."""

    events: LmdbEventStore
    snapshots: LmdbSnapshotStore
    journal: LmdbJournal
    meta: LmdbMeta

    @property
    def committed(self) -> int:
        journal = self.journal
        if not identity.is_of_cluster(self.meta):
            return journal.last_index
        snapshot = self.snapshots.newest_of(journal.chain_digest)
        noted = min(journal.committed_index, journal.last_index)
        return max(noted, snapshot, self.events.last_entry())


def create_backup(
    data: Path, target: Path, service_files: Iterable[tuple[str, Iterable[bytes]]] = ()
) -> layout.Backup:
    """Write a backup of `data` to a new directory and verify it. Raises StorageError, OSError."""
    marker, cipher = read_marker(data), load_cipher(data)
    if marker is None:
        raise BackupError(f"{data} is not a data directory; name one with --data")
    if marker.has_wal:
        check_wal(data, read_live)
    with new_directory(target):
        names: dict[str, str] = {}
        for name, content in service_files:
            stored = names.setdefault(name, f"{layout.FILES}/{len(names)}")
            write_part(target / stored, content, cipher)
        wanted = _await_commit(data, cipher)
        with _pinned(data, cipher) as stores:
            check_no_loss(stores.meta, str(data))
            journal, last = stores.journal, stores.committed
            if not last:
                raise BackupError(f"{data} has no committed entry yet; use another node")
            snapshots = _copy_snapshots(stores, target)
            write_part(target / layout.EVENTS, framed(_events(stores.events)), cipher)
            _copy_log(data, journal, last, target / layout.LOG)
            head = decode_entry_head(journal.read(last)) if last >= journal.first_index else None
            facts = stores.meta.items()
            promised = int.from_bytes(facts.get(identity.PROMISED_KEY, b""), "little")
            register = SingleRegister(stores.meta, "", marker.cluster_id).read()
            files = files_below(target)
            files.remove(_host_mark(target))
            manifest = Manifest(
                format=layout.FORMAT,
                software=__version__,
                cluster_id=marker.cluster_id,
                encrypted=cipher is not None,
                first_index=journal.first_index,
                last_index=last,
                chain_digest=journal.chain_digest(last),
                time_ns=head.ts_ns if head else 0,
                epoch=max(promised, register.epoch, head.epoch if head else 0),
                uncommitted=max(wanted - last, 0),
                snapshots=snapshots,
                facts={key: value for key, value in facts.items() if key not in _IDENTITY},
                service_files=names,
                files={str(path.relative_to(target)): layout.checksum(path) for path in files},
            )
        layout.write_manifest(target, manifest, cipher)
        return layout.Backup(target, cipher.master.source if cipher else "")


def completeness(data: Path) -> tuple[int, bool]:
    """Ranks sources by the length of their log; among equals, one without a doubt wins."""
    with _pinned(data, None) as stores:
        return stores.journal.last_index, read_doubt(stores.meta) is None


def last_index(data: Path) -> int:
    """Where the log of a directory ends."""
    with _pinned(data, None) as stores:
        return stores.journal.last_index


UNFINISHED = "INCOMPLETE"
"""A folder that marks a directory while it is being filled."""


@contextmanager
def new_directory(path: Path) -> Iterator[None]:
    """Fill an absent or empty directory; a failure leaves it as it was."""
    layout.refuse_occupied(path)
    existed = exists(path)
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    busy = path / UNFINISHED
    busy.mkdir()  # of two commands started at once, one fails here and removes nothing
    try:
        with _locked(busy, fcntl.LOCK_SH):
            _host_mark(path).touch()
            yield
    except BaseException:
        for one in path.iterdir():
            if is_file(one):
                one.unlink()
            elif one.name != "lost+found":
                shutil.rmtree(one)
        if not existed:
            path.rmdir()
        raise
    _host_mark(path).unlink()
    busy.rmdir()
    fsync_directory(path)
    fsync_directory(path.absolute().parent)


def was_begun_here(path: Path) -> bool:
    """Whether this host has marked a directory as UNFINISHED."""
    return exists(_host_mark(path))


def _host_mark(path: Path) -> Path:
    return path / UNFINISHED / f"host-{quote(this_host(), safe='')}"


def is_being_filled(path: Path) -> bool:
    """Whether a process of this host is inside `new_directory` for a path."""
    try:
        with _locked(path / UNFINISHED, fcntl.LOCK_EX):
            return False
    except BlockingIOError, FileNotFoundError:  # the latter: it has just finished
        return True


@contextmanager
def _locked(folder: Path, mode: int) -> Iterator[None]:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


@contextmanager
def _pinned(data: Path, cipher: Cipher | None) -> Iterator[_Stores]:
    log_path, index_path, _ = environment_paths(data)
    with (
        closing(
            open_environment(index_path, INDEX_DATABASES, readonly=True, cipher=cipher)
        ) as index,
        closing(open_environment(log_path, LOG_DATABASES, readonly=True, cipher=cipher)) as log,
    ):
        index.is_pinned = log.is_pinned = True
        events = LmdbEventStore(index)
        yield _Stores(
            events, LmdbSnapshotStore(index, sweep=False), LmdbJournal(log), LmdbMeta(log)
        )


def _await_commit(data: Path, cipher: Cipher | None) -> int:
    """Wait until the entries that the node holds now are known as committed; return the last."""
    wanted, deadline = 0, time.monotonic() + COMMIT_WAIT_S
    while True:
        with _pinned(data, cipher) as stores:
            wanted = wanted or stores.journal.last_index
            if stores.committed >= wanted or not is_held(data) or time.monotonic() > deadline:
                return wanted
        time.sleep(0.2)


def _copy_snapshots(stores: _Stores, target: Path) -> list[int]:
    journal, copied = stores.journal, []
    for info in reversed(stores.snapshots.list()):
        index = info.log_index
        in_log = journal.first_index - 1 <= index <= journal.last_index
        if in_log and journal.chain_digest(index) == info.chain_digest:
            chunks = (stores.snapshots.read_chunk(index, number) for number in range(info.chunks))
            records = framed(chain([encode_manifest(info)], chunks))
            write_part(target / layout.SNAPSHOTS / str(index), records, journal.cipher)
            copied.append(index)
    if not copied and journal.first_index > 1:
        raise BackupError("no snapshot matches the log: the node may be catching up; try again")
    return copied


def _events(store: LmdbEventStore) -> Iterator[bytes]:
    seq = store.first_seq
    while batches := store.read_from(seq, 1 << 20):
        yield from (b"".join(encode_batch(batch)) for batch in batches)
        seq = batches[-1].last_seq + 1


def _copy_log(data: Path, journal: LmdbJournal, last: int, target: Path) -> None:
    target.mkdir()
    start = journal.first_index
    for low, _, path in archived(archive_path(data)) + gaps(archive_path(data)):
        if low < start:
            with suppress(FileNotFoundError):  # moved to S3 or expired meanwhile
                copy_file(path, target / path.name, journal.cipher, journal.cipher)
    while start <= last:
        start = export_segment(journal, target, start, last + 1)
