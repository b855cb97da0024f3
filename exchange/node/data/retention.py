"""Decide which log entries `[retention]` allows to be pruned.

Everything after the oldest kept valid snapshot stays, and so does the newest entry, which holds the
epoch.
"""

from __future__ import annotations

import shutil
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Final

from exchange.config.node_config import RetentionConfig
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.packed_batch import unpack
from exchange.model.store.histories import Fork, distance
from exchange.model.store.namespaces import CONSUMER_STEP_EVENTS
from exchange.model.wire.codec import decode_entry_head
from storage.data_directory import DataDirectory

DAY_NS: Final = 86_400 * 1_000_000_000

UNREPORTED_EVENTS: Final = 2 * CONSUMER_STEP_EVENTS
"""How far a consumer that keeps up can be past its report: it stores and reports in steps."""

SPARE: Final = 8
"""A log that has reached its limit of bytes is made shorter by an eighth of it, and old days go
whole, at midnight UTC: else every check would move a few entries to a file of their own."""


def first_needed(data: DataDirectory) -> int:
    """The first entry that recovery may need; `first_index` when nothing may go."""
    journal = data.journal
    if data.snapshots.oldest_index < journal.first_index:
        return journal.first_index  # pruned as far as can be: no need to read the snapshot again
    oldest = data.snapshots.oldest_verified()
    if (
        oldest is None
        or not journal.first_index <= oldest.log_index <= journal.last_index
        or journal.chain_digest(oldest.log_index) != oldest.chain_digest
    ):
        return journal.first_index
    return min(oldest.log_index + 1, journal.last_index)


def first_kept(data: DataDirectory, limits: RetentionConfig) -> int:
    """The first entry that stays; `first_index` = all stay.

    Ages are counted from the newest entry: a wall clock that jumps removes nothing.
    """
    journal = data.journal
    first, end = journal.first_index, journal.last_index + 1
    wanted = first

    def time_of(index: int) -> int:
        # A damaged entry counts as being as old as the next sound one.
        sound = next(filter(journal.sound_record, range(index, end)), index)
        return decode_entry_head(journal.read(sound)).ts_ns

    if limits.days and first < end:
        oldest_ns = (time_of(end - 1) // DAY_NS - limits.days) * DAY_NS
        wanted += bisect_left(range(first, end), oldest_ns, key=time_of)
    size, most = data.log_bytes(), _bytes_allowed(data, limits)
    if 0 < most < size:
        excess = size - most + most // SPARE
        wanted = max(wanted, first + -(-(end - first) * excess // size))
    # Last, because it reads a whole snapshot.
    return min(wanted, first_needed(data)) if wanted > first else first


def events_without_entries(data: DataDirectory) -> range:
    """The entries before the log whose events are stored, as after a copy from a peer."""
    events = data.events
    first = data.journal.first_index
    return range(events.entry_of(events.first_seq) if events.last_seq else first, first)


def first_kept_before_log(data: DataDirectory, limits: RetentionConfig, older: range) -> int:
    """The first of `events_without_entries` whose events stay; `older.stop` if none do.

    They are the oldest that the node has, so the limits take them before any entry.
    """
    events = data.events
    wanted = older.start

    def time_of(index: int) -> int:
        seq = min(events.first_seq_from(index), events.last_seq)
        return EventBatch(unpack(events.read_from(seq, 1)[0].payload)).head.ts_ns

    end = events.last_entry() + 1
    if limits.days:
        oldest_ns = (time_of(end - 1) // DAY_NS - limits.days) * DAY_NS
        wanted += bisect_left(older, oldest_ns, key=time_of)
    size = data.log_bytes()
    most = _bytes_allowed(data, limits)
    if 0 < most < size:
        excess = size - most + most // SPARE
        wanted = max(wanted, older.start + -(-(end - older.start) * excess // data.event_bytes()))
    return min(wanted, older.stop)


def damaged_before(data: DataDirectory, kept: int) -> list[int]:
    """The damaged entries that may be set aside: those that a sound one below `kept` follows."""
    journal = data.journal
    old = range(journal.first_index, kept)
    last_sound = next(filter(journal.sound_record, reversed(old)), 0)
    return [index for index in range(old.start, last_sound) if not journal.sound_record(index)]


def remote_location(limits: RetentionConfig, data: DataDirectory) -> tuple[str, str, str]:
    """The URL, endpoint and region of all nodes' archives on S3; the URL is "" without S3."""
    url = limits.archive_url and f"{limits.archive_url.rstrip('/')}/{data.marker.cluster_id}"
    return url, limits.archive_endpoint, limits.archive_region


def _bytes_allowed(data: DataDirectory, limits: RetentionConfig) -> int:
    """The lower of the two limits; 0 = none. The disk is measured each time, since it can grow."""
    percent = limits.disk_percent
    share = percent and shutil.disk_usage(data.path).total * percent // 100
    return min(filter(None, (limits.bytes, share)), default=0)


def held_for_consumers(
    data: DataDirectory,
    limits: RetentionConfig,
    kept: int,
    positions: Mapping[str, int],
    forks: Sequence[Fork] = (),
) -> tuple[int, str]:
    """Lower `kept` to what registered consumers still need; also return the alarm, or "".

    Args:
        positions: the last event that each consumer has stored.
        forks: of this history; the numbers that they skip are no events.
    """
    events, alarms, held = data.events, [], kept
    cut = events.first_seq_from(kept)
    bound = limits.consumer_events
    for name, stored in sorted(positions.items()):
        owed = distance(forks, stored, cut - 1)  # events that are kept only for this consumer
        if owed > bound or distance(forks, stored, events.first_seq - 1) > UNREPORTED_EVENTS:
            alarms.append(
                f"consumer {name} stopped at seq {stored} and its events are no longer kept "
                f"(retention.consumer_events = {bound}): rebuild or remove it"
            )
            continue
        if owed > 0:
            held = min(held, events.read_from(max(stored + 1, events.first_seq), 1)[0].log_index)
        # The cut can jump by a whole day, so the warning looks at the lag and not at `owed`.
        if 0 < bound < 2 * (lag := distance(forks, stored, events.last_seq)):
            alarms.append(
                f"consumer {name} is {lag} events behind; retention stops waiting for it beyond "
                f"retention.consumer_events = {bound}"
            )
    return held, "; ".join(alarms)
