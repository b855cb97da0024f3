"""Replace a damaged index by one with its sound snapshots. Recovery replays the events."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from storage import snapshots
from storage.data_directory import INDEX_DATABASES, environment_paths
from storage.durable import DAMAGED
from storage.env import LmdbEnv, open_environment
from storage.errors import CorruptionError, StorageError
from storage.format import u64_key
from storage.pages import DATA_FILE
from storage.presence import glob
from storage.salvage.raw_lmdb import RawLmdb
from storage.salvage.replacement import has_sound_pages, replacing
from storage.snapshots import LmdbSnapshotStore
from storage.verify_content import Findings, StorageFault, run_stage

log = logging.getLogger("lockstep.node")

_KEY_BYTES = {snapshots.DATABASE: 8, snapshots.CHUNK_DATABASE: 12}


def is_index_sound(directory: Path) -> bool:
    """Whether its pages and events are. A damaged snapshot is only skipped."""
    if not has_sound_pages(environment_paths(directory)[1]):
        return False
    reports: list[dict[str, Any]] = []
    run_stage(directory, "events", Findings(reports.append))
    faults = [StorageFault(**report["fault"]) for report in reports if "fault" in report]
    for fault in faults:
        if not fault.file:  # no damage: a key is out of reach, for example
            raise StorageError(fault.what)
    return not faults


def drop_events(directory: Path) -> None:
    """Replace the index by one without events."""
    path = environment_paths(directory)[1]
    foreign = {u64_key(index) for index in snapshots.deleted_as_foreign(path)}
    with closing(RawLmdb(path)) as raw, replacing(path, INDEX_DATABASES) as env:
        for name, key_bytes in _KEY_BYTES.items():
            _copy(raw.records(raw.tree(name)), env, name)
            # A damaged branch hides sound pages. The manifest's digest rules out stale chunks.
            nodes = (node for _, node in raw.all_leaves() if len(node.key) == key_bytes)
            own = (node for node in nodes if node.key not in foreign)
            _copy(((node.key, raw.value(node)) for node in own), env, name)
        LmdbSnapshotStore(env).delete_damaged()


def discard_damaged_index(directory: Path) -> None:
    """Free the space of the replaced files."""
    for file in glob(environment_paths(directory)[1], f"{DATA_FILE}*{DAMAGED}"):
        file.unlink()


def open_index(directory: Path) -> LmdbEnv:
    """Open the index, after replacing it if it is damaged."""
    if not is_index_sound(directory):
        log.warning("the index is damaged; its events are rebuilt from the log")
        drop_events(directory)
    return open_environment(environment_paths(directory)[1], INDEX_DATABASES)


def _copy(records: Iterable[tuple[bytes, bytes]], env: LmdbEnv, name: str) -> None:
    for key, record in records:
        with suppress(CorruptionError):  # damaged, or of another database
            env.records.unseal(name, key, record, file=env.file, name="")
            with env.write() as txn:
                txn.put(key, record, overwrite=False, db=env.database(name))
