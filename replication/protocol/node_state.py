"""State and pending effects shared by a replica's roles."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from replication.identity import DATA, DR, ClusterPlan, ReplicaIdentity, release_of
from replication.protocol.effects import (
    ClearDoubt,
    Effect,
    HaltNode,
    SendMessage,
    SetAlarm,
    StorePromise,
)
from replication.protocol.log_tail import JournalView, LogTail
from replication.protocol.messages import SINCE_RELEASE, Body, Envelope, Hello, Message
from replication.protocol.register_change import RegisterProposer
from replication.protocol.timing import ReplicationTiming
from replication.register import RegisterValue
from storage.tail_doubt import TailDoubt

PRIMARY_ALARMS = (
    "COPIES",
    "DISK_STALLED",
    "DR_LAG_",
    "HAND_OVER",
    "LOG_DIFFERS_",
    "LONGER_HISTORY_",
    "NO_SNAPSHOT_FOR_",
    "REGISTER",
    "SLOW_MEMBER_",
    "STATE_DIFFERS_",
)
"""Name prefixes of the alarms that only a primary raises."""

Chance = Callable[[str], bool]
"""Fault injection: True = do the rarer of two things that are both allowed. Simulator only."""


def never(_point: str) -> bool:
    """The production `Chance`, which never injects a fault."""
    return False


class StoredReplicaState(NamedTuple):
    """The promised epoch and commit index that a node had on disk when it started.

    Attributes:
        promised: the lowest epoch it listens to, 0 = none promised.
        committed: newest entry that was stored as committed.
    """

    promised: int = 0
    committed: int = 0


class LinkHandshake(NamedTuple):
    """The handshake state of the live replication link to one peer.

    Attributes:
        generation: assigned by the transport; rises with every reconnect.
        up_ns: when the link came up.
        hello: the peer's latest accepted Hello, if any.
        hello_sent_ns: when ours was last sent.
        refused: why the peer was rejected. Closing is delayed so that the peer gets the reason.
        is_answered: the peer replied to our Hello and so accepts this node. Its first Hello does
            not show that, because it is sent unconditionally.
    """

    generation: int
    up_ns: int
    hello: Hello | None
    hello_sent_ns: int
    refused: str = ""
    is_answered: bool = False


class NodeState:
    """One node's replication state, shared by its roles: log, register, links and epoch.

    `now_ns` is the time of the input being handled, and `out` collects that input's effects.
    """

    def __init__(
        self,
        identity: ReplicaIdentity,
        plan: ClusterPlan,
        log: JournalView,
        stored: StoredReplicaState,
        *,
        timing: ReplicationTiming,
        now_ns: int,
        chance: Chance,
    ) -> None:
        self.me = identity
        self.cluster_hash = identity.cluster_hash
        self.plan = plan
        self.tail = LogTail(log)
        self.timing = timing
        self.chance = chance
        self.now_ns = now_ns
        self.register = RegisterValue(identity.cluster_id, generation=identity.generation)
        self.register_known = False
        self.register_healthy = False
        self.change = RegisterProposer()
        self.promised = stored.promised
        self.committed = min(stored.committed, self.tail.last_index)
        self.committed_reported = 0  # highest commit index that a peer or the register reported
        self.doubt: TailDoubt | None = None  # the log may have lost entries at its end
        self.applied_index = 0
        self.longer_histories: tuple[str, ...] = ()  # the peers that may have older events
        # The last `LongerHistories` to and from each peer, with the generation of its link.
        self.histories_sent: dict[str, tuple[int, tuple[str, ...]]] = {}
        self.histories_heard: dict[str, tuple[int, tuple[str, ...]]] = {}
        self.links: dict[str, LinkHandshake] = {}
        self.boots_at_takeover: dict[str, int] = {}  # the peers' boot ids at the last takeover
        self.failed_primary = ""  # the node that the last takeover replaced, unless it was planned
        self.last_heard: dict[str, int] = {}  # the time of each peer's last message
        self.alarms: dict[str, str] = {}  # the text of each raised alarm, by name
        self.out: list[Effect] = []  # the effects of the input being handled
        # Ends a native grant, and returns whether there was one. `Replica` sets it.
        self.recall: Callable[[str], bool] = never
        self.is_halted = False
        self.is_clock_wrong = False
        self.is_clock_unchecked = False
        self.is_clock_outvoted = False
        # The primary and epoch as this node knows them.
        self.primary = ""
        self.epoch = 0

    @property
    def may_lead(self) -> bool:
        """Whether this is a data node that is not fenced."""
        return self.me.kind == DATA and self.me.name not in self.register.fenced

    @property
    def is_promoted(self) -> bool:
        """Whether this is a promoted DR node, which leads through a register of its own."""
        me = self.me
        is_dr = self.plan.kind(me.name) == DR
        return is_dr and (me.kind == DATA or self.register.primary == me.name)

    @property
    def is_in_sync(self) -> bool:
        """Whether the in-sync set lists this node with its current incarnation."""
        return self.register.in_sync.get(self.me.name) == self.me.incarnation

    @property
    def one_copy_is_enough(self) -> bool:
        """Whether a primary may commit without a second copy (rule 8)."""
        register = self.register
        return (
            register.on_single_copy == "continue"
            or register.single_copy_accepted
            or len(self.plan.data_nodes()) == 1
        )

    @property
    def lacks_committed(self) -> bool:
        """Whether the log ends before a known commit; on an in-sync node, a restored disk."""
        return self.tail.last_index < self.committed_reported

    @property
    def may_initialize_register(self) -> bool:
        """Whether this node's log may initialize a new register.

        After a promotion, only the promoted node's directory is sure to hold every acknowledged
        entry. Other non-empty logs qualify only once an operator sets `given_up`.
        """
        me = self.me
        is_log_empty = not self.tail.last_index
        return not self._awaits_promoted_node or me.began_generation or is_log_empty

    @property
    def _awaits_promoted_node(self) -> bool:
        """Whether this generation began with a DR promotion that no operator has given up."""
        return self.me.generation > max(self.plan.given_up, 1)

    def required_peers(self) -> list[str]:
        """The peers whose Hello is required before a new register gets its first primary."""
        names = self.plan.data_nodes()
        if self._awaits_promoted_node:
            names += [node.name for node in self.plan.nodes if node.kind == DR]
        return [name for name in names if name != self.me.name]

    def diverges_from(self, hello: Hello) -> bool:
        """Whether the peer's log diverges from ours at the peer's last index."""
        own_digest = self.tail.digest(hello.last_index)
        return own_digest is not None and own_digest != hello.last_digest

    def understands(self, peer: str, kind: type[Message]) -> bool:
        """Whether a peer is linked, has greeted, and runs a release that knows a message."""
        return self.runs_release(peer, SINCE_RELEASE.get(kind, (0, 0)))

    def runs_release(self, peer: str, oldest: tuple[int, int]) -> bool:
        """Whether a peer is linked, has greeted, and runs this release or a later one."""
        link = self.links.get(peer)
        if link is None or link.hello is None:
            return False
        return release_of(link.hello.software) >= oldest

    def send(self, peer: str, body: Body) -> None:
        """Send a message stamped with the known epoch and primary; dropped without a link."""
        if peer in self.links:
            generation = self.me.generation
            envelope = Envelope(self.cluster_hash, generation, self.epoch, self.primary, body)
            self.out.append(SendMessage(peer, envelope))

    def promise(self, epoch: int) -> None:
        """Promise to reject lower epochs. The promise is durable before any later effect."""
        self.recall("a new epoch")
        if epoch > self.promised:
            self.promised = epoch
            self.out.append(StorePromise(epoch))

    def clear_doubt(self) -> None:
        """Record that the log holds every committed entry that it ever had (rule 18)."""
        if self.doubt is not None:
            self.doubt = None
            self.out.append(ClearDoubt())

    def propose(self, what: str, **fields: object) -> None:
        """Propose a change to the last known register value, including the commit index."""
        self.recall("the cluster is changing")
        fields.setdefault("committed", max(self.committed, self.register.committed))
        compare_and_set = self.change.propose(self.register, self.now_ns, what, **fields)
        self.out.append(compare_and_set)

    def alarm(self, name: str, text: str) -> None:
        """Raise or update an alarm, or clear it with "". Only changes emit an effect."""
        if self.alarms.get(name, "") != text:
            self.out.append(SetAlarm(name, text))
            if text:
                self.alarms[name] = text
            else:
                del self.alarms[name]

    def clear_primary_alarms(self) -> None:
        """Clear the primary-only alarms after losing leadership."""
        for name in list(self.alarms):
            if name.startswith(PRIMARY_ALARMS):
                self.alarm(name, "")

    def halt(self, code: str, text: str) -> None:
        """Stop the node (fail-stop). Only the first reason is reported."""
        if not self.is_halted:
            self.is_halted = True
            self.out.append(HaltNode(code, text))
