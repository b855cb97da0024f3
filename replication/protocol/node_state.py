"""State and pending effects shared by a replica's roles."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from replication.identity import DATA, DR, ClusterPlan, Identity, release_of
from replication.protocol.effects import Alarm, ClearDoubt, Effect, Halt, Promise, Send
from replication.protocol.messages import SINCE_RELEASE, Body, Envelope, Hello, Message
from replication.protocol.register_change import RegisterChange
from replication.protocol.tail import LogView, Tail
from replication.protocol.timing import Timing
from replication.register import RegisterValue
from storage.tail_doubt import TailDoubt

PRIMARY_ALARMS = (
    "COPIES",
    "DISK_STALLED",
    "DR_LAG_",
    "HAND_OVER",
    "LOG_DIFFERS_",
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


class StoredFacts(NamedTuple):
    """What the node's meta store and journal held at the start.

    Attributes:
        promised: the lowest epoch it listens to, 0 = none promised.
        committed: newest entry that was stored as committed.
    """

    promised: int = 0
    committed: int = 0


class Link(NamedTuple):
    """The live link to a peer.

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
    """One node's protocol state. `now_ns` is the time of the input being handled."""

    def __init__(
        self,
        identity: Identity,
        plan: ClusterPlan,
        log: LogView,
        stored: StoredFacts,
        *,
        timing: Timing,
        now_ns: int,
        chance: Chance,
    ) -> None:
        self.me = identity
        self.cluster_hash = identity.cluster_hash
        self.plan = plan
        self.tail = Tail(log)
        self.timing = timing
        self.chance = chance
        self.now_ns = now_ns
        self.register = RegisterValue(identity.cluster_id, generation=identity.generation)
        self.register_known = False
        self.register_healthy = False
        self.change = RegisterChange()
        self.promised = stored.promised
        self.committed = min(stored.committed, self.tail.last_index)
        self.committed_told = 0  # newest entry that any node, or the register, called committed
        self.doubt: TailDoubt | None = None  # the log may have lost entries at its end
        self.applied_index = 0
        self.links: dict[str, Link] = {}
        self.boots_at_takeover: dict[str, int] = {}  # of the peers, when it was proposed
        self.last_heard: dict[str, int] = {}
        self.alarms: dict[str, str] = {}
        self.out: list[Effect] = []
        self.recall: Callable[[str], bool] = never  # `Grantor.recall`
        self.is_halted = False
        self.is_clock_wrong = self.is_clock_unchecked = self.is_clock_outvoted = False
        # The primary and epoch as this node knows them.
        self.primary = ""
        self.epoch = 0

    @property
    def may_lead(self) -> bool:
        """A data node that is not fenced."""
        return self.me.kind == DATA and self.me.name not in self.register.fenced

    @property
    def is_promoted(self) -> bool:
        """A DR node that an operator promoted: it leads by a register of its own."""
        me = self.me
        is_dr = self.plan.kind(me.name) == DR
        return is_dr and (me.kind == DATA or self.register.primary == me.name)

    @property
    def is_in_sync(self) -> bool:
        """Whether the in-sync set lists this node with its current incarnation."""
        return self.register.in_sync.get(self.me.name) == self.me.incarnation

    @property
    def lacks_committed(self) -> bool:
        """Whether the log ends before a known commit; on an in-sync node, a restored disk."""
        return self.tail.last_index < self.committed_told

    @property
    def may_begin(self) -> bool:
        """Whether this node's log may initialize a new register.

        After a promotion, only the promoted node's directory is sure to hold every acknowledged
        entry. Other non-empty logs qualify only once an operator sets `given_up`.
        """
        me = self.me
        is_told = me.generation <= max(self.plan.given_up, 1)
        return is_told or me.began_generation or not self.tail.last_index

    def heard_first(self) -> list[str]:
        """The peers whose Hello is required before a new register gets its first primary."""
        names = self.plan.data_nodes()
        if self.me.generation > max(self.plan.given_up, 1):
            names += [node.name for node in self.plan.nodes if node.kind == DR]
        return [name for name in names if name != self.me.name]

    def parts_from(self, hello: Hello) -> bool:
        """Whether the peer's log diverges from ours at the peer's last index."""
        digest = self.tail.digest(hello.last_index)
        return digest not in {None, hello.last_digest}

    def understands(self, peer: str, kind: type[Message]) -> bool:
        """Whether a peer is linked, has greeted, and runs a release that knows a message."""
        link = self.links.get(peer)
        if link is None or link.hello is None:
            return False
        return release_of(link.hello.software) >= SINCE_RELEASE.get(kind, (0, 0))

    def send(self, peer: str, body: Body) -> None:
        """Send a message stamped with the known epoch and primary; dropped without a link."""
        if peer in self.links:
            generation = self.me.generation
            envelope = Envelope(self.cluster_hash, generation, self.epoch, self.primary, body)
            self.out.append(Send(peer, envelope))

    def promise(self, epoch: int) -> None:
        """Promise to reject lower epochs. The promise is durable before any later effect."""
        self.recall("a new epoch")
        if epoch > self.promised:
            self.promised = epoch
            self.out.append(Promise(epoch))

    def clear_doubt(self) -> None:
        """The log is known to hold every committed entry that it ever had."""
        if self.doubt is not None:
            self.doubt = None
            self.out.append(ClearDoubt())

    def propose(self, what: str, **fields: object) -> None:
        """Propose a change to the last known register value, including the commit index."""
        self.recall("the cluster is changing")
        fields.setdefault("committed", max(self.committed, self.register.committed))
        self.out.append(self.change.propose(self.register, self.now_ns, what, **fields))

    def alarm(self, name: str, text: str) -> None:
        """Raise or update an alarm, or clear it with "". Only changes emit an effect."""
        if self.alarms.get(name, "") != text:
            self.out.append(Alarm(name, text))
            if text:
                self.alarms[name] = text
            else:
                del self.alarms[name]

    def end_alarms_of_a_primary(self) -> None:
        """Clear the primary-only alarms after losing leadership."""
        for name in list(self.alarms):
            if name.startswith(PRIMARY_ALARMS):
                self.alarm(name, "")

    def halt(self, code: str, text: str) -> None:
        """Fail-stop; the first reason counts."""
        if not self.is_halted:
            self.is_halted = True
            self.out.append(Halt(code, text))
