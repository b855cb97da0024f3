"""Build a new data directory from a verified backup, up to a chosen entry.

The result has no node identity, so it starts alone or as a member of a new cluster. It is
recovered here exactly as a node would recover it, which proves that it starts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from exchange.engine.build import AUTO, BUILT_ENGINES, build_engine
from exchange.engine.port import Engine
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.packed_batch import unpack
from exchange.model.wire.codec import decode_entry_head
from exchange.node.backup.layout import SNAPSHOTS, Backup, BackupError
from exchange.node.backup.replay_engine import replay_engine
from exchange.node.data.forking import halt_fact
from exchange.node.data.node_identity import PROMISED_KEY
from exchange.node.market.engine_recovery import recover_engine
from exchange.schedule.moments import show_moment
from replication.protocol.disaster_recovery import PROMOTION_EPOCHS
from replication.register import REGISTER_KEY, RegisterValue
from storage.data_directory import DataDirectory
from storage.encryption.files import copy_file
from storage.event_layout import EventBatchRecord
from storage.log_records import REPLAYABLE_KEY

_WRITE_BYTES: Final = 4 << 20


class RestoreResult(NamedTuple):
    """The result of restoring a backup: the log position, time and digest of the market."""

    log_index: int
    seq: int
    time_ns: int
    state_digest: str
    rules_version: int


def earliest_index(backup: Backup) -> int:
    """The oldest entry that the backup can be restored to."""
    is_migrated = backup.manifest.facts.get(REPLAYABLE_KEY) == b"" and bool(backup.snapshots)
    return 1 if backup.oldest_index == 1 and not is_migrated else backup.snapshots[0].log_index


def restore_point(
    backup: Backup, *, index: int | None = None, seq: int | None = None, time_ns: int | None = None
) -> int:
    """The last entry to restore. Raises BackupError if the backup does not cover it."""
    first, last = earliest_index(backup), backup.manifest.last_index
    if seq is not None:
        index = _entry_of(backup, seq)
    elif time_ns is not None:
        for at, entry, _ in backup.entries(first, last):
            if decode_entry_head(entry).ts_ns > time_ns:
                break
            index = at
        if index is None:
            raise BackupError(
                f"{show_moment(time_ns)} is before entry {first}, the earliest restore point; "
                "choose a later time or an older backup"
            )
    if index is not None and not first <= index <= last:
        raise BackupError(f"cannot restore to entry {index}: the backup covers {first} to {last}")
    return index or last


def restore_node(
    backup: Backup, path: Path, last: int, *, cluster_id: str, key: str, halted: bool = False
) -> RestoreResult:
    """Create the data directory `path` with the entries up to `last`.

    Its first leadership forks the history, under a market-wide halt if `halted`.
    """
    manifest = backup.manifest
    snapshots = [info.log_index for info in backup.snapshots if info.log_index <= last]
    with DataDirectory.open(path, create=True, cluster_id=cluster_id, key=key) as data:
        epoch = manifest.epoch + PROMOTION_EPOCHS  # above what clients saw after the backup
        register = msgspec.json.encode(RegisterValue(cluster_id, epoch=epoch))
        promised = epoch.to_bytes(8, "little")
        facts = manifest.facts | halt_fact(epoch, halted=halted)
        data.meta.put_many({**facts, REGISTER_KEY: register, PROMISED_KEY: promised})
        _restore_log(backup, data, manifest.first_index if snapshots else 1, last)
        for index in snapshots:
            records = backup.records(f"{SNAPSHOTS}/{index}")
            description = next(records)
            for number, chunk in enumerate(records):
                data.snapshots.put_chunk(index, number, chunk)
            data.snapshots.adopt(description)
        history = EventIndex(data.events, EventBatchRecord, _raise)
        if manifest.first_index > 1:
            _load_perpetuals(data, history, last)
        if snapshots or manifest.first_index == 1:  # the replay below must agree with these
            rows = (row for row in backup.events() if row.log_index <= last)
            for group in _groups(rows, lambda row: len(row.payload)):
                history.replayed([EventBatch(unpack(row.payload)) for row in group])
        name = replay_engine(backup, max(snapshots, default=0), last).name
        engine, _ = recover_engine(name, data, history, last)
        if name != BUILT_ENGINES[-1]:
            _write_snapshot(data, engine)
        seq, digest = engine.next_event_seq - 1, engine.digest().hex()
        return RestoreResult(last, seq, engine.now_ns, digest, engine.rules_version)


def _write_snapshot(data: DataDirectory, engine: Engine) -> None:
    """Spare the node a replay, in which its own engine might differ."""
    data.snapshots.write(
        log_index=engine.applied_index,
        chain_digest=data.journal.chain_digest(engine.applied_index),
        state_digest=engine.digest(),
        next_event_seq=engine.next_event_seq,
        payload=engine.snapshot(),
        engine=engine.name,
    )


def _load_perpetuals(data: DataDirectory, history: EventIndex[EventBatchRecord], last: int) -> None:
    """The events that listed them may be gone, and their later trades must still be indexed."""
    if newest := data.snapshots.newest_verified(at_most=last)[0]:
        engine = build_engine(AUTO)
        engine.restore(newest[1])
        history.perpetuals.load(engine)


def _entry_of(backup: Backup, seq: int) -> int:
    """The event index is pruned, and lags the log of a running node, so a replay may be needed."""
    for batch in backup.events():
        if batch.first_seq <= seq <= batch.last_seq:
            return batch.log_index
    earlier = [info.log_index for info in backup.snapshots if info.next_event_seq <= seq]
    base = max(earlier, default=0)
    why = "the backup begins after it"
    has_start = bool(earlier) or earliest_index(backup) == 1
    if has_start and backup.oldest_index <= base + 1:
        engine = replay_engine(backup, base, backup.manifest.last_index)
        for index, entry, _ in backup.entries(engine.applied_index + 1, backup.manifest.last_index):
            count = EventBatch(engine.apply(entry)).head.event_count
            if engine.next_event_seq - count <= seq < engine.next_event_seq:
                return index
        why = f"the backup has no such event, and ends at seq {engine.next_event_seq - 1}"
    raise BackupError(
        f"cannot restore to seq {seq}: {why}; choose another, or use --to-index or --to-time"
    )


def _restore_log(backup: Backup, data: DataDirectory, first: int, last: int) -> None:
    if first > 1:
        following = next(backup.entries(first, first), None)
        digest = following[2] if following else backup.manifest.chain_digest
        data.journal.begin_after(first - 1, digest)
    for group in _groups(backup.entries(first, last), lambda row: len(row[1])):
        data.journal.append([row[:2] for row in group], committed=group[-1][0])
    for low, high, path in backup.segments + backup.gaps:
        if low < first and high <= last:
            data.archive_path.mkdir(exist_ok=True)
            copy_file(path, data.archive_path / path.name, backup.cipher, data.journal.cipher)


def _groups[T](rows: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    group: list[T] = []
    size = 0
    for row in rows:
        group.append(row)
        size += size_of(row)
        if size >= _WRITE_BYTES:
            yield group
            group, size = [], 0
    if group:
        yield group


def _raise(error: BaseException) -> None:
    raise error
