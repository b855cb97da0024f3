"""Turn a damaged log into one with sound pages, an empty write-ahead log, and marked holes.

Whatever may be missing at its end is recorded as a `TailDoubt`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path

from storage.data_directory import LOG_DATABASES, environment_paths
from storage.durable import PARTIAL, move_durably
from storage.env import open_environment
from storage.errors import CorruptionError
from storage.format import corruption
from storage.journal import LAP_ENTRIES, decode_append, find_records
from storage.log_records import decoded
from storage.log_table import DATABASE
from storage.salvage.damaged_log import DamagedLog
from storage.salvage.log_pages import LogPages
from storage.salvage.raw_lmdb import RawLmdb
from storage.salvage.replacement import has_newest_commit, has_sound_pages, replace_file, replacing
from storage.tail_doubt import TailDoubt, add_doubt
from storage.wal import WAL_FILE, WriteAheadLog, inspect_wal, read_used_stripes, read_wal


def salvage_log(directory: Path, snapshots: Mapping[int, bytes]) -> DamagedLog:
    """Salvage the log and open it; the caller closes its `env`.

    Args:
        snapshots: the chain digest of each sound snapshot, by log index.

    Raises:
        CorruptionError: the node's metadata is lost, or the log's two files do not fit.
    """
    path = environment_paths(directory)[0]
    if not _is_table_sound(path):
        _copy_table(path, snapshots)
    log = DamagedLog(open_environment(path, LOG_DATABASES))
    try:
        _take_wal(log, path / WAL_FILE)
        _renew_wal(path / WAL_FILE)
        log.find_holes()
        last_sound = log.last_index
        while last_sound in log.damaged:  # no later entry could vouch for a copy
            last_sound -= 1
        if last_sound < max(log.last_index, log.committed_index):
            log.cut(last_sound)
    except BaseException:
        log.env.close()
        raise
    return log


def _is_table_sound(path: Path) -> bool:
    if not has_sound_pages(path):
        return False
    try:
        with closing(open_environment(path, LOG_DATABASES, readonly=True)) as env:
            log = DamagedLog(env)
            log.meta.items()
            indexes = range(log.base[0] + 1, log.last_index + 1)
            if env.entries(DATABASE) != log.last_index - log.base[0] + bool(log.base[0]):
                return False
            return all(log.stored(index) is not None for index in indexes)
    except CorruptionError:
        return False


def _copy_table(path: Path, snapshots: Mapping[int, bytes]) -> None:
    is_newest = has_newest_commit(path)
    with closing(RawLmdb(path)) as raw, replacing(path, LOG_DATABASES) as env:
        pages = LogPages(raw, env, path.parent)
        is_meta_whole = pages.copy_meta()
        log = pages.copy_entries(snapshots)
        _take_wal(log, path / WAL_FILE)
        log.find_holes()
        pages.fill_holes(log)
        stated_end = pages.stated_end() if is_newest else None
        if stated_end is None:  # a large append is in no frame, and its pages may be lost too
            add_doubt(log.meta, TailDoubt(log.last_index, pages.highest_index(), is_unbounded=True))
        elif stated_end > log.last_index or not is_meta_whole:
            add_doubt(log.meta, TailDoubt(log.last_index, stated_end))


def _take_wal(log: DamagedLog, path: Path) -> None:
    found = inspect_wal(path)
    appends = [decode_append(body) for body in found.bodies]
    records = [record for some, _ in appends for record in some if record[0]]
    for index, stored in records:
        own = log.sound_record(index)
        if own and own != decoded(log.env, index, stored):
            if index <= log.committed_index:
                raise corruption(str(path), "", f"index {index}", "it belongs to another log")
            log.delete_after(index - 1)  # LMDB has lost a truncation
    log.put(records)
    oldest_found = records[0][0] if records else log.last_index
    log.put(list(_from_damaged_frames(log, path, oldest_found)))
    log.store_committed(max([log.committed_index, *(committed for _, committed in appends)]))
    if not found.is_end_proven:
        is_torn = not found.damage and bool(read_wal(path).number)
        add_doubt(log.meta, TailDoubt(log.last_index, is_unbounded=not is_torn))


# Each record has its own checksum. But releases up to 0.4.0 left truncated records in the file, so
# none is taken that has a second version, or that lies before one which the chain refutes.
def _from_damaged_frames(
    log: DamagedLog, path: Path, oldest_found: int
) -> Iterator[tuple[int, bytes]]:
    content = read_used_stripes(path)
    oldest = max(log.base[0], min(oldest_found - LAP_ENTRIES, log.last_index - 2 * LAP_ENTRIES))
    after, is_refuted = None, False
    for index in range(log.last_index, oldest, -1):
        if record := log.sound_record(index):
            is_refuted = False
        elif not is_refuted and index < log.last_index:
            found = {one for one in find_records(content, index) if decoded(log.env, index, one)}
            stored = found.pop() if len(found) == 1 else b""
            record = decoded(log.env, index, stored)
            is_refuted = bool(record and after and not after.follows(record.digest))
            if record and not is_refuted:
                yield index, stored
        after = record


def _renew_wal(path: Path) -> None:
    new = path.with_suffix(PARTIAL)
    new.unlink(missing_ok=True)
    is_damaged = inspect_wal(path).damage is not None
    WriteAheadLog(new, read_wal(new), proves_tears=False).close()
    if is_damaged:
        replace_file(path, new)
    else:
        move_durably(new, path)
