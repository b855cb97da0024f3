"""Keeps the log of a running node within its limits: old entries go to the archive, then away.

When, how fast, and what an operator is told. Which entries may go is
`exchange.node.data.retention`'s, how they get into the archive `storage.archive`'s. Event loop
thread, and one thread of its own.

The market goes on meanwhile: the archive is written by another process, and entries are deleted
few at a time, with a pause after each, because new ones wait for that (docs/internals/storage.md).
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, Final

from exchange.cancellation import cancel_until_done
from exchange.config.node_config import RetentionConfig
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.node.data.retention import (
    events_without_entries,
    first_kept,
    first_kept_before_log,
    first_needed,
    held_for_consumers,
    remote_location,
)
from exchange.sequencer.ports import ReplicatedLog
from storage.archive import ArchiveChild, ArchiveError, ArchivePageDamage, expire
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError
from storage.event_floor import EventFloor
from storage.log_table import DATABASE

log = logging.getLogger("lockstep.node")


CHECK_PERIOD_S = 60.0
"""How often it looks whether something may go."""

DELETE_ENTRIES = 256
"""Entries deleted in one transaction."""

PAUSES = 19
"""After each transaction it rests so many times as long as that took: whatever the disk, a new
entry finds it at work once in twenty times."""


FORGET_PAUSES = 9
"""The same for events, which no commit waits for; with 19 a node under full load grew."""


FOLLOWER_BEHIND: Final = (
    "the log cannot be kept within [retention]: a follower that is linked still has to be sent "
    "entry {}. Its link or its disk is too slow; stopped for two minutes, it comes back by a "
    "snapshot"
)

DAMAGED_ENTRY: Final = (
    "entry {0} is damaged. Start every node that may have a copy. If this alarm stays, stop this "
    "node and run `exctl journal prune --data {1} --skip-damaged`"
)


class Pruner:
    """Prunes the log of one node, from `start` to `stop`.

    Args:
        limits: beyond which entries go.
        data: of the node.
        replicated: its log, by which alone entries are deleted.
        history: its events, which go with their entries.
        alarm: is told why the log cannot be kept within its limits; "" = it can.
        on_fault: the node must stop.
        node_name: its folder in the S3 archive.
        consumers: gives the last event that each registered consumer has stored.
        floor: is raised before events go; by default that of `data`.
        peers_snapshot: gives the entry of the oldest snapshot on another node; 0 = not known.
        hold_events: lowers the first event to keep to the one that OUCH sessions need.
    """

    def __init__(
        self,
        limits: RetentionConfig,
        data: DataDirectory,
        replicated: ReplicatedLog,
        history: EventIndex[Any],
        *,
        alarm: Callable[[str], None],
        on_fault: Callable[[BaseException], None],
        node_name: str = "n1",
        consumers: Callable[[], Mapping[str, int]] = dict,
        floor: EventFloor | None = None,
        peers_snapshot: Callable[[], Awaitable[int]] | None = None,
        hold_events: Callable[[int], int] | None = None,
    ) -> None:
        self._floor = floor or EventFloor(data.meta)
        self._peers_snapshot = peers_snapshot
        self._hold_events = hold_events
        self._node_name = node_name
        self._consumers = consumers
        self._consumer_alarm = ""
        self._limits = limits
        self._data = data
        self._log = replicated
        self._history = history
        self._alarm = alarm
        self._on_fault = on_fault
        self._archive = ArchiveChild(data.path, data.note_page_damage)
        self._worker = ThreadPoolExecutor(1, "pruner")
        self._task: asyncio.Task[None] | None = None
        self._held_at = 0  # where the log began when it was to be pruned and did not let go
        self._damaged_before: set[int] = set()  # the damaged entries at the last failure

    def start(self) -> None:
        """Look now, and from now on."""
        if self._limits != RetentionConfig():
            self._task = asyncio.get_running_loop().create_task(self._run(), name="pruner")

    async def stop(self) -> None:
        """End; what is deleted just now is finished, a segment that is being written is not."""
        if self._task is not None:
            cancel_until_done(self._task)
            self._archive.stop()
            await asyncio.wait([self._task])
            if not self._task.cancelled():
                self._task.result()
            self._task = None
        await asyncio.to_thread(self._worker.shutdown)

    async def _run(self) -> None:
        while True:
            held_before = self._held_at
            try:
                await self.prune()
            except (ArchiveError, CorruptionError) as error:
                await self._report_failure(error)
            except UnreadableRecord as error:
                self._report(f"the log is kept for a consumer from before a fork: {error}")
            except Exception as error:  # outermost: of this task; a failed write stops the node
                self._on_fault(error)
                return
            else:
                self._damaged_before = set()
                is_held = 0 < self._held_at == held_before  # since the last look: not for a moment
                self._report(FOLLOWER_BEHIND.format(self._held_at) if is_held else "")
            await asyncio.sleep(CHECK_PERIOD_S)

    async def prune(self) -> None:
        """Remove what is beyond the limits and may go."""
        self._held_at = 0
        oldest_seq = self._history.first_seq  # a peer may send older ones meanwhile
        kept = await self._first_kept()
        positions = dict(self._consumers())
        for seq in positions.values():  # without its fork, a gap would count as events
            self._history.require_forks(seq)
        kept, self._consumer_alarm = await self._do(
            held_for_consumers, self._data, self._limits, kept, positions, self._history.forks
        )
        while self._log.first_index < kept:
            stop = await self._do(self._archive.write, kept)
            while await _rested(await self._do(self._delete_some, stop), PAUSES):
                pass
            if self._log.first_index < stop:
                self._held_at = self._log.first_index
                break  # the log wants to keep the rest for now
            log.info("entries before %d are in %s", stop, self._data.archive_path)
        seq = await self._history.first_seq_from(min(kept, self._log.first_index))
        if self._hold_events and seq > oldest_seq:
            seq = self._hold_events(seq)
        if seq > oldest_seq:
            await self._do(self._floor.raise_to, seq)
            while await _rested(await self._history.forget_some(seq), FORGET_PAUSES):
                pass
        await self._do(self._bound_archive)

    async def _first_kept(self) -> int:
        """The first entry that stays with its events. It lies before the log if older events stay.

        No limit takes the events after a node's oldest snapshot. While this node has only those
        since it joined, the peers' snapshots count too, so that it keeps what they keep.
        """
        data = self._data
        limits = self._limits
        older = await self._do(events_without_entries, data)
        if not older:
            return await self._do(first_kept, data, limits)
        kept = await self._do(first_kept_before_log, data, limits, older)
        is_due = kept > older.start
        if is_due and self._peers_snapshot and await self._do(first_needed, data) <= older.stop:
            kept = min(kept, await self._peers_snapshot() + 1)
        return kept if kept < older.stop else await self._do(first_kept, data, limits)

    async def _report_failure(self, error: ArchiveError | CorruptionError) -> None:
        """Damage that the node is about to repair is left to the alarm `damage`."""
        data = self._data
        is_page = isinstance(error, ArchivePageDamage)
        why = ("" if is_page else await self._do(self._damage_in_the_way)) or error
        log.warning("the log keeps its old entries: %s", why)
        damaged = data.journal.damaged.copy()
        damaged_before = self._damaged_before
        self._damaged_before = damaged
        # Peers can replace an entry while the node runs. All else takes a salvage.
        if isinstance(error, CorruptionError) and not (error.database == DATABASE and damaged):
            data.note_page_damage(f"{error.file}: {error.what}")
            is_page = True
        is_repairable = is_page or (damaged and not damaged & damaged_before)
        self._report("" if is_repairable else f"the log cannot be kept within [retention]: {why}")

    # Only the archive's process has met it so far. This read also starts the repair from peers.
    def _damage_in_the_way(self) -> str:
        journal = self._data.journal
        first = journal.first_index
        journal.sound_record(first)
        near = journal.damaged.intersection(range(first, first + DELETE_ENTRIES))
        return DAMAGED_ENTRY.format(min(near), self._data.path) if near else ""

    def _bound_archive(self) -> None:
        limits, before = self._limits, self._log.first_index
        if limits.archive_url:
            url, endpoint, region = remote_location(limits, self._data)
            self._archive.upload(before, f"{url}/{self._node_name}", endpoint, region)
        elif limits.archive_bytes:
            expire(self._data.archive_path, limits.archive_bytes, before)

    def _report(self, problem: str) -> None:
        self._alarm("; ".join(filter(None, (problem, self._consumer_alarm))))

    # How long the log was busy with it, seconds; 0 when nothing more can go.
    def _delete_some(self, stop: int) -> float:
        first = self._log.first_index
        before = min(first + DELETE_ENTRIES, stop)
        self._data.journal.check_prefix(before)
        began = time.monotonic()
        self._log.delete_prefix(before)
        return time.monotonic() - began if self._log.first_index > first else 0.0

    async def _do[**P, T](self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        call = partial(work, *args, **kwargs)
        return await asyncio.get_running_loop().run_in_executor(self._worker, call)


# Whether there was something to do, which took so many seconds; after a rest of some times that.
async def _rested(took: float, pauses: int) -> bool:
    await asyncio.sleep(took * pauses)
    return took > 0
