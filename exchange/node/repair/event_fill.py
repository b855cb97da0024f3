"""Give a running node the events that its peers keep (`replication.repair.event_copier`)."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.refdata.directory import Directory
from exchange.model.store.namespaces import GIVEN_UP_EVENTS
from exchange.node.repair.while_running import PeerRepair
from replication.repair.copies import Ask, EventPage, RepairReply, RepairRequest
from replication.repair.event_copier import EventCopier
from replication.replicator import Replicator
from storage.data_directory import DataDirectory
from storage.event_floor import EventFloor
from storage.snapshot_layout import decode_manifest

log = logging.getLogger("lockstep.node")

PAUSES: Final = 2
"""After each page it rests so many times as long as that took, which spares both nodes' orders."""

RETRY_MIN_S: Final = 0.05
RETRY_MAX_S: Final = 2.0
SETTLED_S: Final = 15.0
"""Between two questions while no peer has a page to give, or the disk has no room for one."""

SPARE_BYTES: Final = 128 << 20
"""Left free beside the node's disk reserve, so that the node can still be given the lead."""

LACKING: Final = "this node's event history is shorter than its peers': it lacks {}, and {}"
HOLDING: Final = (
    ". Members that resume from there wait. If those events are lost for good, give them up with "
    "`exctl {shard}record put {namespace} {first_seq} REASON`"
)


class EventFiller:
    """Copies older events from the peers in the background, while this node's history has a gap.

    It also reports to replication which peers have the longer history. Event loop thread.

    Args:
        reserve_bytes: the node's disk reserve.
        peers: gives the names of the other data and DR nodes.
        alarm: gets the text that names the missing events; "" = none.

    Attributes:
        floor: the events below it are not wanted.
    """

    def __init__(
        self,
        data: DataDirectory,
        replicator: Replicator,
        *,
        reserve_bytes: int,
        peers: Callable[[], list[str]],
        alarm: Callable[[str], None],
    ) -> None:
        self._data = data
        self._replicator = replicator
        self.floor = EventFloor(data.meta)
        self.floor.adopt(data.events.first_seq)
        self._reserve_bytes = reserve_bytes
        self._peers = peers
        self._alarm = alarm
        self._copier = EventCopier(peers())
        self._repair: PeerRepair | None = None
        self._history: EventIndex[Any] | None = None
        self._directory = Directory()
        self._changed = asyncio.Event()
        self._storing = asyncio.Lock()

    def attach(self, history: EventIndex[Any], directory: Directory) -> None:
        """Fill the history of a market that is opening, and let its readers wait for that."""
        self._history = history
        self._directory = directory
        self._copier = EventCopier(self._peers())
        history.expect = self._expected_from
        if self._has_gap(history):
            self._replicator.set_longer_histories(self._peers())
        self._changed.set()

    async def detach(self) -> None:
        """Stop writing to the history, whose market closes."""
        async with self._storing:
            self._history = None

    def snapshot_installed(self) -> None:
        """Announce the gap that a peer's snapshot leaves, before this node gets in sync."""
        self._replicator.set_longer_histories(self._peers())
        self._alarm(LACKING.format("those before the snapshot that it was sent", "is copying them"))

    async def peers_snapshot(self) -> int:
        """The entry of the oldest snapshot that a peer keeps; 0 if none answers."""
        return await self._repair.with_peers(self._oldest_snapshot) if self._repair else 0

    async def run(self, repair: PeerRepair, on_fault: Callable[[BaseException], None]) -> None:
        """Fill the history now and whenever the market has opened again, until cancelled."""
        self._repair = repair
        retry_s = RETRY_MIN_S
        try:
            while True:
                if self._changed.is_set():
                    self._changed.clear()
                    retry_s = RETRY_MIN_S
                began_s = time.monotonic()
                pause_s: float | None
                if self._history and await self._copy_page(repair, self._history):
                    pause_s = PAUSES * (time.monotonic() - began_s)
                    retry_s = RETRY_MIN_S
                elif not (self._history and self._has_gap(self._history)):
                    pause_s = None
                elif self._copier.problems or self._copier.unknown_peers():
                    pause_s = retry_s
                    retry_s = min(1.5 * retry_s, RETRY_MAX_S)
                else:
                    pause_s = SETTLED_S
                with suppress(TimeoutError):
                    async with asyncio.timeout(pause_s):
                        await self._changed.wait()
        except Exception as error:  # outermost: a failed write to the index stops the node
            on_fault(error)

    def _has_gap(self, history: EventIndex[Any]) -> bool:
        return history.first_seq > self.floor.seq

    def _expected_from(self, first_seq: int) -> int:
        if self._is_given_up(first_seq):
            return first_seq
        return max(self._copier.expected_from(first_seq), self.floor.seq)

    def _is_given_up(self, first_seq: int) -> bool:
        """The record names the event, so it counts again only for a join by the same snapshot."""
        return bool(self._directory.records.version(GIVEN_UP_EVENTS, str(first_seq)))

    async def _copy_page(self, repair: PeerRepair, history: EventIndex[Any]) -> bool:
        """Copy the next page, if one is wanted and to be had, and report what is left."""
        copier = self._copier
        first_seq = history.first_seq
        page = None
        if self._has_gap(history):
            page = await repair.with_peers(partial(self._fetch, copier, first_seq))
        async with self._storing:
            if history is not self._history:
                return False
            problem = "; ".join(f"{peer}: {why}" for peer, why in copier.problems.items())
            if page and self._has_gap(history) and history.first_seq == first_seq:
                problem = await self._store(history, page)
            if self._has_gap(history) and copier.is_complete(history.first_seq):
                # Readers then wait for no peer after the next start.
                await asyncio.to_thread(self.floor.raise_to, history.first_seq)
            self._report(history, problem)
        return page is not None and not problem

    async def _store(self, history: EventIndex[Any], page: EventPage) -> str:
        """Add a page to the history; return why that was not possible, or ""."""
        needed = self._reserve_bytes + SPARE_BYTES
        if self._data.free_bytes() < needed:
            return f"{self._data.path} has less than {needed >> 20} MiB free; grow that disk"
        first_seq = history.first_seq
        try:
            await history.add_older(page.payloads, page.listings)
        except ValueError as error:
            return f"a peer sent other events than those: {error}"
        log.debug("events %d to %d were copied", history.first_seq, first_seq - 1)
        return ""

    def _report(self, history: EventIndex[Any], problem: str) -> None:
        copier = self._copier
        first_seq = history.first_seq
        has_gap = self._has_gap(history)
        self._replicator.set_longer_histories(
            copier.possibly_longer_peers(first_seq) if has_gap else []
        )
        self._alarm(self._alarm_text(history, problem) if has_gap else "")

    def _alarm_text(self, history: EventIndex[Any], problem: str) -> str:
        """A peer that only may have older events is no cause for alarm until a reader waits."""
        copier = self._copier
        first_seq = history.first_seq
        awaited = {} if self._is_given_up(first_seq) else copier.awaited_peers(first_seq)
        longer = [name for name in copier.longer_peers(first_seq) if name in awaited]
        if longer and not problem:  # without the position, which would log each page
            return LACKING.format(f"some of {' and '.join(longer)}", "is copying them")
        is_holding = bool(awaited) and history.has_held_a_reader
        if not (longer or is_holding):
            return ""
        problem = problem or f"{' and '.join(awaited)}: it is down, or runs release 0.5.0 or older"
        text = LACKING.format(f"those before {first_seq}", f"cannot copy them: {problem}")
        if is_holding:
            own = self._directory.shards.own
            shard = f"--shard {own} " if own else ""
            text += HOLDING.format(shard=shard, namespace=GIVEN_UP_EVENTS, first_seq=first_seq)
        return text

    # The repair thread, as all that follows.
    def _fetch(
        self, copier: EventCopier, first_seq: int, asks: Mapping[str, Ask]
    ) -> EventPage | None:
        return copier.fetch(first_seq, self._sources(asks))

    def _oldest_snapshot(self, asks: Mapping[str, Ask]) -> int:
        replies = filter(None, (ask(RepairRequest([])) for ask in self._sources(asks).values()))
        manifests = (manifest for reply in replies for manifest in reply.snapshots)
        return min((decode_manifest(one).log_index for one in manifests), default=0)

    def _sources(self, asks: Mapping[str, Ask]) -> dict[str, Ask]:
        """The peers to ask: standbys first, then DR nodes, which are far, and the primary last.

        A peer whose Hello was never accepted may hold another history, and counts as down.
        """
        status = self._replicator.status()
        names = self._peers()
        peers = [peer for peer in status.peers if peer.name in names and peer.name in asks]
        peers.sort(key=lambda peer: (peer.name == status.role.primary, peer.kind != "data"))
        return {
            peer.name: asks[peer.name] if peer.heard_ns_ago >= 0 else _no_answer for peer in peers
        }


def _no_answer(_: RepairRequest) -> RepairReply | None:
    return None
