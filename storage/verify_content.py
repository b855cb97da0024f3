"""The stages of the data directory integrity check.

Stages are read-only, work while a node runs, and report corruption instead of raising.
`storage.verify` runs them in a subprocess. Page structure is checked before content, so that LMDB
does not read records from a structurally broken file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

import lmdb

from storage import events, meta, snapshots
from storage.archive import archived
from storage.archive_gap import entry_after_gap, gaps
from storage.commit_mark import MARK_FILE, read_mark
from storage.data_directory import (
    INDEX_DATABASES,
    LOG_DATABASES,
    archive_path,
    check_wal,
    environment_paths,
)
from storage.env import LmdbEnv, check_soundness, open_environment
from storage.errors import (
    REBUILD,
    CorruptionError,
    EntryNotFoundError,
    OutOfResourcesError,
    StorageError,
)
from storage.event_layout import decode_batch, decode_index
from storage.format import key_u64, unseal
from storage.lock import is_held
from storage.log_table import read_base
from storage.marker import MARKER_FILE, read_marker
from storage.pages import DATA_FILE, structure_faults, way_out
from storage.presence import glob
from storage.segment import ARCHIVE, QUARANTINE, read_segment
from storage.snapshots import LmdbSnapshotStore, orphan_chunk_indexes
from storage.tail_doubt import check_no_loss
from storage.verify_log import check_log, check_reach
from storage.wal import read_live

STAGES: Final = (
    "directory",
    "log structure",
    "log content",
    "index structure",
    "snapshots",
    "events",
    "log and index",
    "quarantine",
    "archive",
)
"""Names of the stages, in the order in which they run."""

NEEDS: Final = {
    "log content": {"log structure"},
    "snapshots": {"index structure"},
    "events": {"index structure"},
    "log and index": {"log structure", "log content", "index structure", "events"},
    "archive": {"log structure"},
}
"""Prerequisites of each stage; it runs only if they found no faults."""

_PROGRESS_EVERY: Final = 10_000
_BATCHES_PER_READ: Final = 512


@dataclass(frozen=True, slots=True)
class StorageFault:
    """A corruption that the integrity check found: where, what differs, and what to do."""

    file: str
    database: str
    key: str
    what: str
    action: str

    def __str__(self) -> str:
        where = " ".join(part for part in (self.database, self.key) if part)
        return f"{self.file}{f' [{where}]' if where else ''}: {self.what}. {self.action}"


class Findings:
    """Receives the faults, notes, statistics and progress of a data directory's check."""

    def __init__(self, emit: Callable[[dict[str, object]], None]) -> None:
        """Pass each report on to `emit`, one dictionary with a single key."""
        self._emit = emit

    def fault(self, error: StorageError | StorageFault) -> None:
        """Report damage."""
        if isinstance(error, CorruptionError):
            fault = StorageFault(error.file, error.database, error.key, error.what, error.action)
        elif isinstance(error, StorageFault):
            fault = error
        else:
            fault = StorageFault("", "", "", str(error), "")
        self._emit({"fault": asdict(fault)})

    def note(self, text: str) -> None:
        """Report an informational message."""
        self._emit({"note": text})

    def fact(self, name: str, value: int | str) -> None:
        """Report a value for `VerifyReport.facts`."""
        self._emit({"fact": [name, value]})

    def progress(self, done: int, total: int) -> None:
        """Report how much of the stage is done."""
        self._emit({"progress": [done, total]})


def run_stage(path: Path, stage: str, findings: Findings) -> None:
    """Run one of STAGES on the data directory `path`. Raises OSError when it cannot be read."""
    log, index, quarantine = environment_paths(path)
    try:
        match stage:
            case "directory":
                _check_directory(path, findings)
            case "log structure":
                _check_structure(path, log, findings)
            case "index structure":
                _check_structure(path, index, findings)
            case "log content":
                with _opened(log, LOG_DATABASES) as env:
                    check_log(env, findings.fault, findings.fact, findings.progress)
                    _check_meta(env, findings)
            case "snapshots":
                with _opened(index, INDEX_DATABASES) as env:
                    _check_snapshots(env, findings)
            case "events":
                with _opened(index, INDEX_DATABASES) as env:
                    _check_events(env, findings)
                    _check_index(env, findings)
            case "log and index":
                with _opened(log, LOG_DATABASES) as env, _opened(index, INDEX_DATABASES) as derived:
                    check_reach(env, derived, findings.fault)
                    _note_missing_snapshot(env, derived, findings)
            case "quarantine":
                _check_quarantine(quarantine, findings)
            case "archive":
                with _opened(log, LOG_DATABASES) as env:
                    _check_archive(env, archive_path(path), findings)
            case _:
                raise ValueError(f"there is no stage {stage!r}")
    except OutOfResourcesError:
        raise
    except StorageError as error:
        findings.fault(error)


def _check_directory(path: Path, findings: Findings) -> None:
    marker = read_marker(path)
    if marker is None:
        file = str(path / MARKER_FILE)
        what = "the marker file is missing"
        findings.fault(
            StorageFault(file, "", "", what, "Restore it from a copy of this directory.")
        )
    elif marker.has_wal:
        check_wal(path, read_live)
    for environment in environment_paths(path)[:2]:
        try:
            if read_mark(environment) is None:
                findings.note(f"{environment / MARK_FILE} is missing; the next start writes it")
        except CorruptionError as error:
            findings.fault(error)


def _check_structure(path: Path, environment: Path, findings: Findings) -> None:
    live = is_held(path)
    check_soundness(environment, live=live)
    if live:
        # A node writes meanwhile: a read transaction keeps the pages that are walked in place.
        names = LOG_DATABASES if environment.name == "log" else INDEX_DATABASES
        with _opened(environment, names) as env, env.read():
            # A commit may grow the file between a walk's look at its size and at its meta pages.
            faults = structure_faults(environment) and structure_faults(environment)
    else:
        faults = structure_faults(environment)
    file, action = str(environment / DATA_FILE), way_out(environment)
    for what in faults:
        findings.fault(StorageFault(file, "", "LMDB pages", what, action))


def _check_meta(env: LmdbEnv, findings: Findings) -> None:
    with env.read() as txn:
        for key, record in txn.cursor(env.database(meta.DATABASE)):
            name = f"key {key.decode(errors='backslashreplace')!r}"
            try:
                unseal(meta.DATABASE, key, record, file=env.file, name=name)
            except CorruptionError as error:
                findings.fault(error)
    check_no_loss(meta.LmdbMeta(env), env.file)


def _check_snapshots(env: LmdbEnv, findings: Findings) -> None:
    manifests = env.database(snapshots.DATABASE)
    with env.read() as txn:
        keys = list(txn.cursor(manifests).iternext(keys=True, values=False))
        orphans = orphan_chunk_indexes(txn, manifests, env.database(snapshots.CHUNK_DATABASE))
    store = LmdbSnapshotStore(env, sweep=False)
    for done, key in enumerate(keys):
        try:
            store.check(key_u64(key))
        except CorruptionError as error:
            findings.fault(error)
        except EntryNotFoundError:
            findings.note(f"snapshot at log index {key_u64(key)} was deleted during the check")
        findings.progress(done + 1, len(keys))
    for index in orphans:
        findings.note(f"snapshot at log index {index}: unfinished, the next start removes it")
    findings.fact("snapshots", len(keys))


def _note_missing_snapshot(log: LmdbEnv, index: LmdbEnv, findings: Findings) -> None:
    with log.read() as txn:
        base, _ = read_base(log, txn)
    if LmdbSnapshotStore(index, sweep=False).newest_index < base:
        findings.note(
            f"the log begins after entry {base} and no snapshot reaches that far, so a start needs "
            "a peer or the whole archive"
        )


def _check_events(env: LmdbEnv, findings: Findings) -> None:
    expected, batches, total = 0, 0, env.entries(events.DATABASE)
    for key, record, txn in _records(env, events.DATABASE):
        name = f"seq {key_u64(key)}"
        batches += 1
        if batches % _PROGRESS_EVERY == 0:
            findings.progress(batches, total)
        try:
            body = env.records.unseal(events.DATABASE, key, record, file=env.file, name=name)
            batch, names = decode_batch(body)
        except CorruptionError as error:
            findings.fault(error)
            expected = 0
            continue
        if expected and batch.first_seq != expected and not _is_first(env, txn, key):
            what = f"the batches from seq {expected} on are missing before this one"
            findings.fault(StorageFault(env.file, events.DATABASE, name, what, REBUILD))
        expected = batch.last_seq + 1
        index = env.database(events.INDEX_DATABASE)
        for listed in (one for one in names if txn.get(one, db=index) is None):
            key_name = f"key {listed.hex()}"
            what = f"the index record of the batch of seq {batch.first_seq} is missing"
            findings.fault(StorageFault(env.file, events.INDEX_DATABASE, key_name, what, REBUILD))
    findings.fact("event_batches", batches)
    findings.fact("last_event_seq", max(expected - 1, 0))


# A gap before what is now the first batch comes from concurrent pruning, not corruption.
def _is_first(env: LmdbEnv, txn: lmdb.Transaction[bytes], key: bytes) -> bool:
    cursor = txn.cursor(env.database(events.DATABASE))
    return cursor.first() and cursor.key() == key


def _check_index(env: LmdbEnv, findings: Findings) -> None:
    count = 0
    database = env.database(events.DATABASE)
    for key, record, txn in _records(env, events.INDEX_DATABASE):
        count += 1
        name = f"key {key.hex()}"
        try:
            body = env.records.unseal(events.INDEX_DATABASE, key, record, file=env.file, name=name)
        except CorruptionError as error:
            findings.fault(error)
            continue
        owner, _ = decode_index(body)
        if txn.get(owner.to_bytes(8, "big"), db=database) is None:
            what = f"the batch of seq {owner} that owns this record is missing"
            findings.fault(StorageFault(env.file, events.INDEX_DATABASE, name, what, REBUILD))
    findings.fact("index_records", count)


def _check_quarantine(directory: Path, findings: Findings) -> None:
    files = sorted([*glob(directory, f"*{QUARANTINE}"), *glob(directory, f"*{ARCHIVE}")])
    for file in files:
        try:
            read_segment(file)
        except CorruptionError as error:
            findings.fault(error)
    findings.fact("quarantine_files", len(files))


def _check_archive(env: LmdbEnv, directory: Path, findings: Findings) -> None:
    """Check each segment, and that segments and log are one chain where they meet."""
    with env.read() as txn:
        ends = dict([read_base(env, txn)])  # chain digest of each entry after which a part begins
    files = archived(directory)
    for done, (_, _, file) in enumerate(reversed(files)):
        findings.progress(done, len(files))
        try:
            segment = read_segment(file, env.cipher)
        except FileNotFoundError:
            continue  # the node moved it to S3 or expired it meanwhile
        except CorruptionError as error:
            findings.fault(error)
            continue
        if ends.get(segment.last_index, segment.last_chain_digest) != segment.last_chain_digest:
            what = f"it ends in another entry {segment.last_index} than the log before the next one"
            findings.fault(
                StorageFault(str(file), "", "", what, "It belongs to another log: move it away.")
            )
        ends[segment.first_index - 1] = segment.previous_chain_digest
    for first, after, file in gaps(directory):
        findings.note(f"the archive lacks the damaged entries {first} to {after - 1}; see {file}")
        try:
            entry_after_gap(file, after, env.cipher)
        except FileNotFoundError:
            continue  # moved away meanwhile
        except CorruptionError as error:
            findings.fault(
                StorageFault(str(file), "", "", error.what, "Restore it or move it away.")
            )
    findings.fact("archive_files", len(files))


def _records(env: LmdbEnv, database: str) -> Iterator[tuple[bytes, bytes, lmdb.Transaction[bytes]]]:
    """Yield all records in key order, checking that a key lookup also finds each one.

    A read transaction lasts for some hundred records, so that a running node can reuse pages.
    """
    handle = env.database(database)
    after: bytes | None = None
    while True:
        with env.read() as txn:
            cursor = txn.cursor(handle)
            found = cursor.first() if after is None else cursor.set_range(after + b"\0")
            for _ in range(_BATCHES_PER_READ):
                if not found:
                    return
                after, record = cursor.item()
                if txn.get(after, db=handle) != record:
                    what = "the record is in the database but not found by its key"
                    raise CorruptionError(
                        env.file, database, f"key {after.hex()}", what=what, action=REBUILD
                    )
                yield after, record, txn
                found = cursor.next()


@contextmanager
def _opened(environment: Path, databases: Sequence[str]) -> Iterator[LmdbEnv]:
    env = open_environment(environment, databases, readonly=True)
    try:
        yield env
    except lmdb.Error as error:  # of a transaction that `_records` has lent out
        raise env.corrupt(error) from error
    finally:
        env.close()
