"""The event history of a simulated node: the production index on a store in memory.

It belongs to the disk, so it outlives a process and is lost with the disk. Retention keeps a number
of events, and each node prunes at its own moments.
"""

from __future__ import annotations

from chaos.sim.disk import SimDisk
from chaos.sim.memory_stores import MemoryEventStore
from chaos.sim.node import SimNode
from chaos.sim.world import MS, World
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from storage.event_layout import EventBatchRecord


class NodeHistory:
    """Keeps and prunes the events of one simulated node.

    Args:
        kept_events: what retention keeps; 0 = all.

    Attributes:
        index: of the running process.
        pruned_before: retention has given up the events below it on this disk.
    """

    def __init__(self, world: World, node: SimNode, kept_events: int) -> None:
        self._world = world
        self.node = node
        self._kept_events = kept_events
        self._use(node.disk)
        node.on_engine = self._open
        node.on_batch = self._keep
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

    def _open(self) -> None:
        if self._disk is not self.node.disk:
            self._use(self.node.disk)
        self.index = EventIndex(self._store, EventBatchRecord, _fail)
        self.index.groups_keys = True
        self.index.begin_at(self.node.venue.engine.next_event_seq)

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
