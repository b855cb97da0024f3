"""Recover the engine and event index up to the commit index, on a worker thread."""

from __future__ import annotations

import logging
from typing import Any

from exchange.engine.build import AUTO, EXTENSION, build_engine, prefault_memory
from exchange.engine.port import Engine
from exchange.errors import check
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from exchange.native.built_from import why_absent
from exchange.sequencer.recovery import RecoveryReport, recover
from storage.data_directory import DataDirectory
from storage.errors import LOG_IS_BEHIND
from storage.log_records import last_hole

log = logging.getLogger("lockstep.node")

REPLAY_STORE_BYTES = 4 << 20
"""Replayed events that go to the event index together. More would all be in memory at one moment,
which has to be found first: that took longer than the replay."""


def known_committed(data: DataDirectory) -> int:
    """Newest entry of the journal that is certainly committed.

    Snapshots and events are made of committed entries only, so they prove it as well as the
    journal's own note does. But a snapshot that was being taken over when the node died may be of
    another log than the one that is still here.
    """
    floor = max(data.journal.committed_index, data.events.last_entry())
    floor = max(floor, data.snapshots.newest_of(data.journal.chain_digest))
    return min(floor, data.journal.last_index)


def _start_of_rebuild(data: DataDirectory, oldest: int, newest: int) -> int:
    """The snapshot from which a replay restores the most missing events; 0 = the first entry."""
    usable = [info for info in data.snapshots.all_sound() if oldest <= info.log_index <= newest]
    for info in usable:
        if info.next_event_seq <= data.events.last_seq + 1:  # an earlier rebuild got this far
            return info.log_index
    return min((info.log_index for info in usable), default=newest) if oldest else 0


def recover_engine(
    implementation: str, data: DataDirectory, history: EventIndex[Any], committed: int
) -> tuple[Engine, RecoveryReport]:
    """Make an engine and bring it, and `history`, to entry `committed`.

    Raises InvariantViolation when log, snapshot and events do not fit each other.
    """
    journal = data.journal
    indexed = data.events.last_entry()
    check(
        indexed <= journal.last_index,
        "EVENT_INDEX_IS_AHEAD_OF_THE_LOG",
        indexed_entry=indexed,
        last_index=journal.last_index,
        what_to_do=LOG_IS_BEHIND,
    )
    engine = build_engine(implementation)
    why = why_absent(EXTENSION) if implementation == AUTO else ""
    log.info("engine: %s%s", engine.name, f" ({why})" if why else "")
    oldest_start = max(journal.first_index - 1, hole + 1 if (hole := last_hole(data.meta)) else 0)
    newest, refused = data.snapshots.newest_verified(at_most=committed)
    if newest is not None and newest[0].next_event_seq > data.events.last_seq + 1:
        start = _start_of_rebuild(data, oldest_start, newest[0].log_index)
        if start != newest[0].log_index:
            log.warning("rebuilding the events from entry %d on", start + 1)
            newest = data.snapshots.read(start) if start else None
    for snapshot in refused:
        log.error("snapshot at log index %d is refused: %s", snapshot.log_index, snapshot.why)
    if newest is not None:
        history.begin_at(newest[0].next_event_seq)
    waiting: list[EventBatch] = []
    size, knows_perpetuals = 0, newest is None

    def keep(batch: EventBatch) -> None:
        nonlocal size, knows_perpetuals
        if not knows_perpetuals:
            history.perpetuals.load(engine)
            knows_perpetuals = True
        if batch.head.event_count:
            waiting.append(batch)
            size += len(batch.raw)
        if size >= REPLAY_STORE_BYTES:
            history.replayed(waiting)
            waiting.clear()
            size = 0

    report = recover(engine, journal, newest, journal.chain_digest, keep, last_index=committed)
    history.replayed(waiting)
    if not knows_perpetuals:
        history.perpetuals.load(engine)
    check(
        history.last_seq == engine.next_event_seq - 1,
        "EVENTS_DO_NOT_END_WITH_THE_LOG",
        indexed_seq=history.last_seq,
        replayed_seq=engine.next_event_seq - 1,
        what_to_do="`exctl journal verify`; if the log is sound, `exctl journal rebuild-index`",
    )
    log.info(
        "recovered to log index %d: snapshot at %d, %d entries with %d commands in %.2f s",
        report.last_index,
        report.snapshot_index,
        report.replayed_entries,
        report.replayed_commands,
        report.seconds,
    )
    prefault_memory(engine)  # only now: a replay would overtake the thread
    return engine, report
