"""The event history of a simulated node: the production index on a store in memory.

It belongs to the disk, so it outlives a process and is lost with the disk. Retention keeps a number
of events, and each node prunes at its own moments. The production copier fills a gap.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from chaos.sim.disk import SimDisk
from chaos.sim.memory_stores import MemoryEventStore
from chaos.sim.network import Network
from chaos.sim.node import SimNode
from chaos.sim.world import MS, World
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from replication.repair.copies import RepairReply, RepairRequest
from replication.repair.event_copier import EventCopier
from replication.repair.event_exports import EventExports
from storage.event_layout import EventBatchRecord

PAGE_BYTES = 1_000
PART_BYTES = 700
"""So small that a copy takes seconds, and faults strike during it."""


class NodeHistory:
    """Keeps, prunes and copies the events of one simulated node.

    Args:
        kept_events: what retention keeps; 0 = all.
        histories: of all nodes, by name.

    Attributes:
        index: of the running process.
        pruned_before: retention has given up the events below it on this disk.
    """

    def __init__(
        self,
        world: World,
        node: SimNode,
        network: Network,
        kept_events: int,
        histories: Mapping[str, NodeHistory],
    ) -> None:
        self._world = world
        self._network = network
        self._histories = histories
        self.node = node
        self._kept_events = kept_events
        self._use(node.disk)
        node.on_engine = self._open
        node.on_batch = self._keep
        self._copy()
        if kept_events:
            self._prune()

    @property
    def stored(self) -> range:
        """The events on the node's disk."""
        if self._disk is not self.node.disk or not self._store.last_seq:
            return range(0)
        return range(self._store.first_seq, self._store.last_seq + 1)

    def _use(self, disk: SimDisk) -> None:
        self._disk = disk
        self._store = MemoryEventStore()
        self.pruned_before = 1
        self._floor = 1  # the copy was complete there

    @property
    def _wanted_from(self) -> int:
        return max(self.pruned_before, self._floor)

    def _open(self) -> None:
        if self._disk is not self.node.disk:
            self._use(self.node.disk)
        self.index = EventIndex(self._store, EventBatchRecord, _fail)
        self.index.groups_keys = True
        self.index.begin_at(self.node.venue.engine.next_event_seq)
        self._exports = EventExports(
            self._store, dict, lambda: self._wanted_from, PAGE_BYTES, PART_BYTES
        )
        self._copier = EventCopier(self._peers())
        self.index.expect = lambda first_seq: max(
            self._copier.expected_from(first_seq), self._wanted_from
        )
        self._report()

    @property
    def is_running(self) -> bool:
        """Whether the node's process is up and not paused."""
        return self.node.is_up and self.node.paused_until <= self._world.now

    def _peers(self) -> list[str]:
        return [name for name in self._histories if name != self.node.name]

    def _copy(self) -> None:
        self._world.after(self._world.between(20, 200) * MS, self._copy)
        if not self.is_running:
            return
        if self.index.first_seq > self._wanted_from:
            asks = {name: partial(self._ask, self._histories[name]) for name in self._peers()}
            if page := self._copier.fetch(self.index.first_seq, asks):
                self.index.prepend(page.payloads, page.listings)
            elif self._copier.is_complete(self.index.first_seq):
                self._floor = self.index.first_seq
        self._report()

    def _report(self) -> None:
        first_seq = self.index.first_seq
        longer = self._copier.possibly_longer_peers(first_seq)
        self.node.replica.set_longer_histories(longer if first_seq > self._wanted_from else [])

    def _ask(self, peer: NodeHistory, want: RepairRequest) -> RepairReply | None:
        ends = self.node.name, peer.node.name
        is_linked = self._network.reaches(*ends) and self._network.reaches(*ends[::-1])
        if not (want.events and is_linked and peer.is_running) or self._world.odds(2):
            return None
        return RepairReply([], events=peer._exports.part(self.node.name, want.events))

    def _keep(self, batch: EventBatch) -> None:
        if batch.head.event_count:
            self.index.replayed([batch])

    def _prune(self) -> None:
        self._world.after(self._world.between(200, 3_000) * MS, self._prune)
        before = self._store.last_seq + 1 - self._kept_events
        if self.node.is_up and before > self._store.first_seq:
            self.pruned_before = max(self.pruned_before, before)
            self._store.delete_before(before)


def _fail(error: BaseException) -> None:
    raise error
