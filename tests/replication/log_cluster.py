"""Whole replicators in one process: real threads and machines, links and register in memory.

Journals are in-memory twins; a restart is a new replicator on the old journal. Nothing of the
protocol is replaced; the register is one value behind a lock, as linearizable as the real one, and
can be cut off from a node.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Self

from replication.hooks import ReplicationHooks
from replication.identity import ClusterPlan, PeerPlan, ReplicaIdentity
from replication.links.memory import MemoryNetwork
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.node_state import StoredReplicaState
from replication.protocol.replica import Replica
from replication.register import (
    ConsensusRegister,
    RegisterError,
    RegisterStatus,
    RegisterValue,
)
from replication.replicator import TICK_S, Replicator
from storage.memory import MemoryJournal
from tests.clock import Clock
from tests.waiting import until

CLUSTER = "test-cluster"


class SharedRegister:
    """The register of all nodes; `seen_by` gives each its own view of it."""

    def __init__(self) -> None:
        self.value = RegisterValue(CLUSTER)
        self.cut_off: set[str] = set()
        self.problem = ""
        self.lock = threading.Lock()
        self.views: list[RegisterOf] = []

    def seen_by(self, node: str) -> RegisterOf:
        """The register as one node reaches it."""
        view = RegisterOf(self, node)
        self.views.append(view)
        return view


class RegisterOf:
    """Fulfils `ConsensusRegister` for one node."""

    def __init__(self, shared: SharedRegister, node: str) -> None:
        self._shared = shared
        self.node = node
        self.watchers: list[Callable[[RegisterValue], None]] = []
        self._known = shared.value

    def read(self) -> RegisterValue:
        """The newest value that reached this node."""
        if self.node not in self._shared.cut_off:
            self._known = self._shared.value
        return self._known

    def compare_and_set(self, expected_version: int, new: RegisterValue) -> bool:
        """Store `new` if the version matches. Raises RegisterError while cut off."""
        shared = self._shared
        if self.node in shared.cut_off:
            raise RegisterError("no quorum is reached from here")
        with shared.lock:
            if shared.value.version != expected_version:
                return False
            shared.value = new
        for view in list(shared.views):
            if view.node not in shared.cut_off:
                for on_change in view.watchers:
                    on_change(new)
        return True

    def watch(self, on_change: Callable[[RegisterValue], None]) -> None:
        """Call `on_change` after each change, unless this node is cut off."""
        self.watchers.append(on_change)

    def status(self) -> RegisterStatus:
        """Healthy unless cut off."""
        healthy = self.node not in self._shared.cut_off
        problem = self._shared.problem
        return RegisterStatus(healthy=healthy, voters=3, leader="arbiter", problem=problem)

    def close(self) -> None:
        """Unsubscribe from the shared register."""
        self._shared.views.remove(self)


class NoSnapshots:
    """A node without snapshots."""

    def newest(self) -> SnapshotDescriptor | None:
        """There is never a snapshot."""
        return None

    def read_chunk(self, log_index: int, chunk: int) -> bytes:
        """Fail the test, since no snapshot was offered."""
        raise AssertionError(f"chunk {chunk} of {log_index} was never offered")

    def store_chunk(self, log_index: int, chunk: int, data: bytes) -> None:
        """Fail the test, since no snapshot was requested."""
        raise AssertionError(f"chunk {chunk} of {log_index} was never pulled")

    def install(self, log_index: int, chain_digest: bytes, manifest: bytes, common: int) -> str:
        """Fail the test, since no snapshot was requested."""
        raise AssertionError(f"snapshot {log_index} was never pulled")


class LogNode:
    """One node: its disk outlives `stop`; `start` is another boot of it."""

    def __init__(self, cluster: LogCluster, name: str, kind: str, incarnation: int) -> None:
        self.cluster = cluster
        self.name = name
        self.kind = kind
        self.incarnation = incarnation
        self.journal = MemoryJournal()
        self.promised = 0
        self.boots = 0
        self.memberships: list[str] = []
        self.alarms: dict[str, str] = {}
        self.faults: list[BaseException] = []
        self.log: Replicator

    def start(self) -> None:
        """Start a new replicator on the existing journal."""
        self.boots += 1
        cluster = self.cluster
        identity = ReplicaIdentity(
            CLUSTER, 1, self.name, self.kind, self.incarnation, self.boots, "0.1.0"
        )
        peers = [plan.name for plan in cluster.plan.nodes if plan.name != self.name]
        stored = StoredReplicaState(self.promised, self.journal.committed_index)
        now_ns = cluster.clock.monotonic_ns()
        replica = Replica(identity, cluster.plan, self.journal, stored, now_ns)
        self.log = Replicator(
            replica,
            self.journal,
            cluster.network.links(self.name, peers),
            cluster.register.seen_by(self.name),
            NoSnapshots(),
            hooks=ReplicationHooks(
                promise=self._promise,
                cut=self._cut,
                install=lambda work: work(),
                new_generation=self._new_generation,
                membership=lambda _, what: self.memberships.append(what),
                alarm=self._alarm,
                fault=self.faults.append,
            ),
            clock_ns=cluster.clock.monotonic_ns,
        )
        self.log.start()

    def stop(self) -> None:
        """The process ends."""
        self.log.stop()
        self.log.register.close()

    @property
    def role(self) -> str:
        """The node's published role."""
        return self.log.view.role

    def append(self, *entries: bytes) -> bool:
        """One write of the primary."""
        first = self.log.last_index + 1
        return self.log.append(list(enumerate(entries, start=first)))

    def _promise(self, epoch: int) -> None:
        assert epoch > self.promised
        self.promised = epoch

    def _cut(self, first_removed: int, reason: str) -> None:
        path = self.cluster.quarantine / self.name
        self.journal.truncate_suffix(first_removed, path, reason)

    def _new_generation(self, value: RegisterValue) -> ConsensusRegister:
        own = SharedRegister()
        own.value = value
        return own.seen_by(self.name)

    def _alarm(self, name: str, text: str) -> None:
        if text:
            self.alarms[name] = text
        else:
            self.alarms.pop(name, None)


class LogCluster:
    """Two data nodes and a DR node by default; leaving the block stops all that run."""

    def __init__(self, tmp_path: Path, *, mode: str = "continue") -> None:
        self.quarantine = tmp_path / "quarantine"
        self.network = MemoryNetwork(seed=1, delay_ns=(50_000, 200_000))
        self.clock = Clock(longest_step_s=2 * TICK_S)
        self.register = SharedRegister()
        kinds = {"n1": "data", "n2": "data", "dr1": "dr"}
        plans = tuple(PeerPlan(name, kind) for name, kind in kinds.items())
        self.plan = ClusterPlan(plans, mode)
        self.nodes = {
            name: LogNode(self, name, kind, 100 + number)
            for number, (name, kind) in enumerate(kinds.items())
        }
        self.running: set[str] = set()

    def __enter__(self) -> Self:
        self.network.start_clock()
        return self

    def __exit__(self, *_: object) -> None:
        for name in sorted(self.running):
            self.nodes[name].stop()
        self.network.stop_clock()

    def start(self, *names: str) -> None:
        """Boot nodes."""
        for name in names or self.nodes:
            self.nodes[name].start()
            self.running.add(name)

    def stop(self, name: str) -> None:
        """End a node's process."""
        self.running.discard(name)
        self.nodes[name].stop()

    def primary(self, *, other_than: str = "") -> LogNode:
        """Wait for a running node to be primary, and return it."""

        def leads(name: str) -> bool:
            return name != other_than and self.nodes[name].role == "primary"

        until(lambda: any(leads(name) for name in self.running), "a primary")
        return next(self.nodes[name] for name in sorted(self.running) if leads(name))

    def until_level(self, index: int, *names: str) -> None:
        """Wait until nodes know everything up to `index` as committed."""
        for name in names:
            node = self.nodes[name]
            until(
                lambda node=node: node.log.committed_index >= index,  # type: ignore[misc]
                f"{name} to commit {index}; it is at {node.log.committed_index}, {node.role}",
            )

    def until_in_sync(self, *names: str) -> None:
        """Wait until the register lists exactly these nodes."""
        wanted = set(names)
        until(
            lambda: set(self.register.value.in_sync) == wanted,
            f"{wanted} in sync, not {self.register.value}",
        )
