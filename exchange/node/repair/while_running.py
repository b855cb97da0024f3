"""Repair a running cluster node from its peers, and serve their repairs."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from exchange.cancellation import TaskGroup
from exchange.feeds.index.perpetual_keys import stored_listings
from exchange.node.repair.history import record_repair
from exchange.node.repair.restart import may_restart
from exchange.node.repair.scrub import Scrubber
from replication.links.port import Links
from replication.log_view import PRIMARY
from replication.repair.copies import (
    Ask,
    RepairReply,
    RepairRequest,
    SegmentPart,
    answer,
    repair_from,
)
from replication.repair.event_exports import EventExports
from replication.repair.link import RepairLink
from replication.repair.segment_exports import SegmentExports
from replication.repair.segments import JournalWithArchive, repair_segment
from replication.replicator import Replicator
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError, DiskFaultError
from storage.event_floor import EventFloor
from storage.salvage.meta_copy import keep_meta_copy
from storage.tail_doubt import clear_doubt

log = logging.getLogger("lockstep.node")

LOOK_PERIOD_S: Final = 0.25
PATIENCE_S: Final = 3.0
"""After this, a follower that needs a damaged entry gets a snapshot instead."""

FETCH_PAUSE_MAX_S: Final = 30.0
SEGMENT_PAUSE_S: Final = 60.0


class FetchBackoff:
    """Back-off for requests of good copies from peers, until the damage or the peers change."""

    def __init__(self) -> None:
        self._asked: tuple[set[int], set[str]] = set(), set()
        self._pause_s = self._due_s = 0.0

    def take_turn(self, now_s: float, damaged: set[int], peers: set[str]) -> bool:
        """Whether to ask now."""
        if (damaged, peers) != self._asked:
            self._asked, self._pause_s, self._due_s = (damaged, peers), LOOK_PERIOD_S, now_s
        if not damaged or now_s < self._due_s:
            return False
        self._due_s = now_s + self._pause_s
        self._pause_s = min(2 * self._pause_s, FETCH_PAUSE_MAX_S)
        return True


class PeerRepair:
    """Repairs a running node's damaged data from its peers, and serves their repairs.

    Start `link` on `links`, then `run`.

    Args:
        restart: asks for an orderly restart of the node; None if it cannot restart itself.
        voters: the links to the other voters; None if this node has no vote.
    """

    def __init__(
        self,
        data: DataDirectory,
        replicator: Replicator,
        links: Links,
        scrub: Scrubber,
        restart: Callable[[], None] | None,
        *,
        voters: Links | None,
    ) -> None:
        self._data, self._replicator, self._scrub, self._restart = data, replicator, scrub, restart
        self.link = RepairLink(links, self._serve)
        self._whole_log = JournalWithArchive(data)
        self._exports = SegmentExports(data)
        self._events = EventExports(
            data.events,
            partial(stored_listings, data.events),
            lambda: EventFloor(data.meta).proven_seq,
        )
        self._links, self._voters = links, voters
        self._backoff = FetchBackoff()
        self._segments_s = 0.0
        self._worker = ThreadPoolExecutor(1, "repair")

    async def run(self, on_fault: Callable[[BaseException], None]) -> None:
        """Repair what reads and the scrub find, until cancelled."""
        try:
            async with TaskGroup() as group:
                group.create_task(self._repair_on())
                if self._restart:
                    group.create_task(self._restart_when_permitted(self._restart))
        except ExceptionGroup as errors:  # outermost: a failed write stops the node
            on_fault(errors.exceptions[0])

    async def ask(self, peer: str, want: RepairRequest) -> RepairReply | None:
        """Send a peer one request between those of the repairs; None if it does not answer."""
        return await asyncio.wrap_future(self._worker.submit(self.link.peers()[peer], want))

    async def with_peers[T](self, work: Callable[[Mapping[str, Ask]], T]) -> T:
        """Run work that asks the peers, between the requests of the repairs."""
        return await asyncio.wrap_future(self._worker.submit(work, self.link.peers()))

    def clear_doubt(self) -> None:
        """The log is whole again, perhaps in a new history. Under the replica's lock."""
        data = self._data
        if data.snapshots.delete_foreign(data.journal, data.journal.last_index):
            self._scrub.wants_snapshot = True  # so that followers are offered a new one
        clear_doubt(data.meta)
        keep_meta_copy(data.path, data.meta.items())

    def close(self) -> None:
        """Wait for a repair that is under way; the links must have stopped."""
        self._exports.close()
        self._worker.shutdown()

    async def _repair_on(self) -> None:
        journal, whole_s = self._data.journal, time.monotonic()
        while True:
            await asyncio.sleep(LOOK_PERIOD_S)
            linked = {name for name, one in self._links.peers().items() if one.connected}
            if self._backoff.take_turn(time.monotonic(), journal.damaged.copy(), linked) and (
                count := await asyncio.wrap_future(self._worker.submit(self._fetch))
            ):
                record_repair(self._data.path, f"entries repaired from peers: {count}")
            if not (last_damaged := max(journal.damaged.copy(), default=0)):
                whole_s = time.monotonic()
            elif time.monotonic() - whole_s > PATIENCE_S:
                await asyncio.to_thread(self._replicator.skip_damaged, last_damaged)
            if time.monotonic() > self._segments_s:
                await self._repair_segments()
                self._segments_s = time.monotonic() + SEGMENT_PAUSE_S

    async def _repair_segments(self) -> None:
        self._whole_log.forget()
        peers, scrub = self.link.peers().values(), self._scrub
        for file in scrub.segments:
            job = self._worker.submit(repair_segment, self._data, Path(file), peers)
            try:
                if await asyncio.wrap_future(job):
                    record_repair(self._data.path, f"{file} was repaired from peers")
                    scrub.segments = [other for other in scrub.segments if other != file]
            except (DiskFaultError, OSError) as error:  # the node does not need its archive
                log.warning("%s cannot be repaired: %s", file, error)

    def _fetch(self) -> int:
        journal = self._data.journal
        for known in journal.damaged.copy():  # a run is repaired from its end, so find that
            if journal.sound_record(known):
                journal.damaged.discard(known)
            for index in range(known + 1, journal.last_index + 1):
                if index in journal.damaged or journal.sound_record(index):
                    break
        try:
            return sum(repair_from(journal, ask)[0] for ask in self.link.peers().values())
        except CorruptionError:
            if not self._data.page_damage:  # for which the scrub requests a restart
                raise
            return 0

    def _serve(self, peer: str, want: RepairRequest) -> RepairReply:
        data, status = self._data, self._replicator.status()
        if want.events and peer not in status.register.fenced:
            return RepairReply([], events=self._events.part(peer, want.events))
        if peer in status.register.fenced:
            return RepairReply([], segment=SegmentPart(problem=f"{peer} is fenced"))
        if want.segment:
            return RepairReply([], segment=self._exports.part(peer, *want.segment))
        have = answer(self._whole_log, data.snapshots, want)
        is_whole = max(data.journal.damaged.copy(), default=-1) < data.snapshots.newest_index
        leads = status.role.role == PRIMARY and status.register_healthy and is_whole
        return replace(have, leads=status.register.generation if leads else 0)

    async def _restart_when_permitted(self, restart: Callable[[], None]) -> None:
        is_needed = is_permitted = False
        while not is_permitted:
            await asyncio.sleep(LOOK_PERIOD_S)
            was_needed = is_needed
            is_needed = bool(self._scrub.needs_restart) and may_restart() and self._has_all_voters()
            if is_needed or was_needed:
                ask = self._replicator.ask_restart
                is_permitted = await asyncio.to_thread(ask, is_needed=is_needed)
        restart()

    # With another voter away, a restart could cost the register its majority.
    def _has_all_voters(self) -> bool:
        return not self._voters or all(one.connected for one in self._voters.peers().values())
