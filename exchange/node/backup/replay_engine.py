"""Choose the engine for a replay of a backup. Before rules version 11 they can differ (R6.2)."""

from __future__ import annotations

from itertools import islice

from exchange.engine.build import AUTO, BUILT_ENGINES, build_engine
from exchange.engine.port import Engine
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.packed_batch import unpack
from exchange.model.versions.rules_version import RULES_11
from exchange.node.backup.layout import SNAPSHOTS, Backup


def replay_engine(backup: Backup, base: int, last: int) -> Engine:
    """The engine that wrote the entries up to `last`, at the snapshot `base`; 0 is the start.

    The stored events decide. Where they do not, it is the engine of the nearest snapshot.
    """
    engine = _restored(backup, AUTO, base)
    if base == last or (base and engine.rules_version >= RULES_11) or len(BUILT_ENGINES) == 1:
        return engine
    if not base and _first_rules(backup) >= RULES_11:
        return engine
    nearest = min(backup.snapshots, key=lambda info: abs(info.log_index - last), default=None)
    likely = nearest.engine if nearest else engine.name
    for name in sorted(BUILT_ENGINES, key=lambda name: name != likely):
        if _gives_stored_events(backup, _restored(backup, name, base), last):
            return _restored(backup, name, base)
    return engine  # a restore then names the event that differs


def _restored(backup: Backup, name: str, base: int) -> Engine:
    engine = build_engine(name)
    if base:
        engine.restore(b"".join(islice(backup.records(f"{SNAPSHOTS}/{base}"), 1, None)))
    return engine


def _first_rules(backup: Backup) -> int:
    engine = build_engine(AUTO)
    for _, entry, _ in backup.entries(1, 1):
        engine.apply(entry)
    return engine.rules_version


def _gives_stored_events(backup: Backup, engine: Engine, last: int) -> bool:
    first = engine.applied_index + 1
    rows = (row for row in backup.events() if row.log_index >= first)
    stored = next(rows, None)
    for index, entry, _ in backup.entries(first, last):
        if stored is None:
            break
        batch = EventBatch(engine.apply(entry))
        if stored.log_index == index:
            if batch.raw != unpack(stored.payload):
                return False
            stored = next(rows, None)
    return True
