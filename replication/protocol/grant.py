"""Rule 15: lend the steady state to a native state machine, and take it back.

Under a grant that machine sends Appends and commits on a primary, or takes Appends and acknowledges
them on a follower. The replica keeps heartbeats, timeouts and the uncounted followers, and adopts
the machine's progress before each of its inputs.

Between two inputs its view is stale. So every input that could change who leads or counts recalls
the grant first, and so do a promise and a proposal to the register. A recall waits for no flush:
the shell still writes the machine's last entries, and reports them with `on_durable`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple, Protocol

from replication.identity import DATA
from replication.protocol import messages as m
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.roles import Roles
from replication.protocol.timing import MS

PAUSE_NS: Final = 100 * MS
"""Between two grants, so that the replica has a few ticks to deal with what ended the first."""

_FROM_GRANTED: Final = (m.Heartbeat, m.DigestReport, m.Health)
_FROM_UNCOUNTED: Final = (m.Ack, m.DigestReport, m.ProbeReply, m.SnapshotPull, m.Health)


class Grant(NamedTuple):
    """Where the machine starts, and with whom it may speak.

    Attributes:
        envelope: the bytes of every frame up to its body; empty on a node without a cluster.
        links: name and link generation of each counted member, or of a follower's primary.
        sync_ids: of the same peers.
    """

    leads: bool
    envelope: bytes
    links: list[tuple[str, int]]
    sync_ids: list[int]
    last_index: int
    last_digest: bytes
    committed: int


class Advance(NamedTuple):
    """What the machine has done since it was last asked.

    Attributes:
        committed_told: on a follower, the highest commit index that the primary named.
        heard: for each peer, the fields of its newest Ack; None if it has sent nothing.
        ended: why the grant is over, or "".
    """

    entries: list[bytes]
    digests: list[bytes]
    durable_index: int
    committed: int
    committed_told: int
    heard: list[tuple[int, int, bytes, int, int] | None]
    ended: str


class Machine(Protocol):
    """The native state machine. No method blocks."""

    def take(self) -> Advance:
        """Its progress. The journal has all that this calls durable."""

    def end(self, why: str, /) -> None:
        """From now on it sends, takes and commits nothing."""

    def renew(self, lease_until_ns: int, echo_ns: int, applied_index: int, /) -> None:
        """A primary's lease, and the fields that a follower's Acks repeat."""


class Grantor:
    """Gives, follows and ends the grants of one replica.

    Attributes:
        fresh: on a follower, a time and the primary's commit index at or after it.
    """

    def __init__(self, state: NodeState, roles: Roles) -> None:
        self._state, self._roles = state, roles
        self.fresh: tuple[int, int] | None = None
        self._machine: Machine | None = None
        self._peers: dict[str, int] = {}
        self._ended = ""
        self._not_before_ns = self._taken_ns = 0

    @property
    def is_granted(self) -> bool:
        """Whether a machine serves, as of the last input."""
        return self._machine is not None

    def why_not(self) -> str:
        """What stands against a grant, apart from entries in flight; "" if nothing does."""
        state, roles = self._state, self._roles
        if state.is_halted:
            return "the node has stopped"
        if state.change.pending is not None or not roles.requests.is_idle:
            return "the cluster is changing"
        why = self._why_not_lead(roles.primary) if roles.primary else self._why_not_follow()
        return why or (self._ended if state.now_ns < self._not_before_ns else "")

    def give(self, start: Callable[[Grant], Machine]) -> bool:
        """Start a machine, unless something stands against it or is in flight."""
        state, tail, leads = self._state, self._state.tail, self._roles.primary is not None
        is_settled = tail.is_settled and (not leads or state.committed == tail.last_index)
        if self._machine or not is_settled or self.why_not():
            return False
        self._peers, self._taken_ns = self._sync_ids(), state.now_ns
        self._machine = start(
            Grant(
                leads,
                m.encode_head(*self._authority()),
                [(name, state.links[name].generation) for name in self._peers],
                list(self._peers.values()),
                tail.last_index,
                tail.last_digest,
                state.committed if leads else self._roles.follower.committed_known,
            )
        )
        self.review()
        return True

    def is_routine(self, peer: str, envelope: m.Envelope) -> bool:
        """Whether the replica can handle a message while the grant goes on."""
        kinds = _FROM_GRANTED if peer in self._peers else _FROM_UNCOUNTED
        sent_under = envelope.cluster, envelope.generation, envelope.epoch, envelope.primary
        return type(envelope.body) in kinds and sent_under == self._authority()

    def adopt(self) -> None:
        """Bring the replica up to date with the machine."""
        if self._machine is None:
            return
        state, tail, advance = self._state, self._state.tail, self._machine.take()
        if advance.ended:
            self._machine, self._ended = None, advance.ended
            self._not_before_ns = state.now_ns + PAUSE_NS
        tail.extend(advance.entries, advance.digests)
        if advance.durable_index > tail.durable_index:
            tail.flushed(advance.durable_index, tail.digest(advance.durable_index) or b"")
        if self._roles.primary is not None:
            self._adopt_as_primary(self._roles.primary, advance)
        else:
            self._adopt_as_follower(advance)
        self._taken_ns = state.now_ns

    def recall(self, why: str) -> bool:
        """End the grant and adopt the rest; False if there was none."""
        if self._machine is None:
            return False
        self._machine.end(why)
        self.adopt()
        return True

    def review(self) -> None:
        """After an input, renew the grant or recall it."""
        if self._machine is None:
            return
        roles = self._roles
        if why := self.why_not():
            self.recall(why)
        else:
            until_ns = roles.primary.lease_until_ns() if roles.primary else 0
            self._machine.renew(until_ns, roles.follower.echo_ns, self._state.applied_index)

    def _authority(self) -> tuple[int, int, int, str]:
        state = self._state
        return state.cluster_hash, state.me.generation, state.epoch, state.primary

    def _sync_ids(self) -> dict[str, int]:
        primary = self._roles.primary
        if primary is None:
            return {self._state.primary: self._roles.follower.sync_id}
        return {name: primary.peers[name].sync_id for name in primary.counted()}

    def _why_not_lead(self, primary: Primary) -> str:
        state, counted = self._state, primary.counted()
        if state.committed <= primary.began_at or primary.lease_until_ns() <= state.now_ns:
            return "no lease"
        if not primary.may_commit or any(primary.match_of(n) < state.committed for n in counted):
            return "waiting for a second copy"
        if primary.bump_to > state.epoch:
            return "the cluster is changing"
        for name, peer in primary.peers.items():  # it must reach a commit index that stands still
            is_outside = peer.kind == DATA and name not in counted and not primary.is_too_slow(name)
            if is_outside and name not in state.register.fenced and not primary.is_answerless(peer):
                return "a node is joining"
        return ""

    def _why_not_follow(self) -> str:
        state, follower = self._state, self._roles.follower
        is_heard = state.now_ns - follower.heard_ns < state.timing.suspect
        if not is_heard or state.primary not in state.links or state.promised > state.epoch:
            return "no primary"
        is_synced = follower.sync_id and state.links[state.primary].hello and not follower.why_lost
        return "" if is_synced and not self._roles.intake.is_active else "catching up"

    # The replica applies rule 1 to the same acknowledgements, which checks the machine's commits.
    def _adopt_as_primary(self, primary: Primary, advance: Advance) -> None:
        state = self._state
        if advance.entries:
            size = sum(map(len, advance.entries))
            for name in self._peers:
                primary.peers[name].sent(state.tail.last_index, size, state.now_ns)
        for name, ack in zip(self._peers, advance.heard, strict=True):
            if ack is not None:
                state.last_heard[name] = state.now_ns
                primary.on_ack(name, m.Ack(*ack))
        primary.advance()
        if state.committed != advance.committed:
            state.halt(
                "NATIVE_COMMIT_DIFFERS",
                f"the native path committed up to entry {advance.committed}, and the "
                f'acknowledgements allow {state.committed}. Restart with order_path = "python"',
            )

    def _adopt_as_follower(self, advance: Advance) -> None:
        state, roles = self._state, self._roles
        if any(advance.heard):
            state.last_heard[state.primary] = roles.heard_primary_ns = state.now_ns
            state.committed_told = max(state.committed_told, advance.committed_told)
            roles.takeover.heard()
            self.fresh = self._taken_ns, advance.committed_told
        roles.follower.learn(advance.committed)
