"""Grants (rule 15): lend steady-state replication to the native path, and take it back.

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
from replication.protocol.roles import RoleDispatcher
from replication.protocol.timing import MS

PAUSE_NS: Final = 100 * MS
"""Between two grants, so that the replica has a few ticks to deal with what ended the first."""

# The messages that the replica handles without recalling the grant, by the kind of their sender.
_FROM_ANY: Final = (m.DigestReport, m.Health, m.LongerHistories)
_FROM_GRANTED: Final = (m.Heartbeat, *_FROM_ANY)
_FROM_UNCOUNTED: Final = (m.Ack, m.ProbeReply, m.SnapshotPull, *_FROM_ANY)


class NativeGrant(NamedTuple):
    """The log position and peers from which the native log machine takes over replication.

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


class GrantProgress(NamedTuple):
    """The native log machine's progress since the last `take`: entries, Acks and commits.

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


class NativeLogMachine(Protocol):
    """Interface of the C++ state machine that replicates the log under a grant.

    No method blocks.
    """

    def take(self) -> GrantProgress:
        """Return the progress since the last call. The journal has all that it calls durable."""

    def end(self, why: str, /) -> None:
        """End the grant. From now on the machine sends, accepts and commits nothing."""

    def renew(self, lease_until_ns: int, echo_ns: int, applied_index: int, /) -> None:
        """Update a primary's lease, and the fields that a follower's Acks repeat."""


class _Authority(NamedTuple):
    """The fields of a replication envelope that say under which leadership it is sent."""

    cluster: int
    generation: int
    epoch: int
    primary: str


class GrantManager:
    """Lends a replica's steady-state replication to the native path, and recalls it.

    Attributes:
        fresh: on a follower, a time and the primary's commit index at or after it.
    """

    def __init__(self, state: NodeState, roles: RoleDispatcher) -> None:
        self._state = state
        self._roles = roles
        self.fresh: tuple[int, int] | None = None
        self._machine: NativeLogMachine | None = None
        self._granted_sync_ids: dict[
            str, int
        ] = {}  # by the name of each peer that the machine serves
        self._end_reason = ""  # why the last grant ended
        self._not_before_ns = 0  # the earliest time for the next grant
        self._adopted_ns = 0  # when the machine's progress was last adopted

    @property
    def is_granted(self) -> bool:
        """Whether a machine serves, as of the last input."""
        return self._machine is not None

    def why_not(self) -> str:
        """Why no grant may be given or continued, apart from entries in flight; "" if one may."""
        state = self._state
        roles = self._roles
        if state.is_halted:
            return "the node has stopped"
        if state.change.pending is not None or not roles.requests.is_idle:
            return "the cluster is changing"
        reason = self._why_not_lead(roles.primary) if roles.primary else self._why_not_follow()
        if reason:
            return reason
        return self._end_reason if state.now_ns < self._not_before_ns else ""

    def give(self, start: Callable[[NativeGrant], NativeLogMachine | None]) -> bool:
        """Start a native machine, unless `why_not` or `start` objects, or entries are in flight."""
        state = self._state
        tail = state.tail
        leads = self._roles.primary is not None
        is_settled = tail.is_settled and (not leads or state.committed == tail.last_index)
        if self._machine or not is_settled or self.why_not():
            return False
        self._granted_sync_ids = self._current_sync_ids()
        self._adopted_ns = state.now_ns
        grant = NativeGrant(
            leads=leads,
            envelope=m.encode_head(*self._authority()),
            links=[(name, state.links[name].generation) for name in self._granted_sync_ids],
            sync_ids=list(self._granted_sync_ids.values()),
            last_index=tail.last_index,
            last_digest=tail.last_digest,
            committed=state.committed if leads else self._roles.follower.committed_known,
        )
        self._machine = start(grant)
        has_started = self._machine is not None
        self.review()
        return has_started

    def is_routine(self, peer: str, envelope: m.Envelope) -> bool:
        """Whether the replica can handle a message while the grant goes on."""
        routine_types = _FROM_GRANTED if peer in self._granted_sync_ids else _FROM_UNCOUNTED
        if type(envelope.body) not in routine_types:
            return False
        sent_under = (envelope.cluster, envelope.generation, envelope.epoch, envelope.primary)
        return sent_under == self._authority()

    def adopt(self) -> None:
        """Bring the replica up to date with the native machine."""
        if self._machine is None:
            return
        state = self._state
        tail = state.tail
        progress = self._machine.take()
        if progress.ended:
            self._machine = None
            self._end_reason = progress.ended
            self._not_before_ns = state.now_ns + PAUSE_NS
        tail.extend(progress.entries, progress.digests)
        if progress.durable_index > tail.durable_index:
            durable_digest = tail.digest(progress.durable_index) or b""
            tail.flushed(progress.durable_index, durable_digest)
        if self._roles.primary is not None:
            self._adopt_as_primary(self._roles.primary, progress)
        else:
            self._adopt_as_follower(progress)
        self._adopted_ns = state.now_ns

    def recall(self, why: str) -> bool:
        """End the grant and adopt its last progress; False if there was no grant."""
        if self._machine is None:
            return False
        self._machine.end(why)
        self.adopt()
        return True

    def review(self) -> None:
        """After an input, renew the grant or recall it."""
        if self._machine is None:
            return
        reason = self.why_not()
        if reason:
            self.recall(reason)
            return
        roles = self._roles
        lease_until_ns = roles.primary.lease_until_ns() if roles.primary else 0
        self._machine.renew(lease_until_ns, roles.follower.echo_ns, self._state.applied_index)

    def _authority(self) -> _Authority:
        state = self._state
        return _Authority(state.cluster_hash, state.me.generation, state.epoch, state.primary)

    def _current_sync_ids(self) -> dict[str, int]:
        primary = self._roles.primary
        if primary is None:
            return {self._state.primary: self._roles.follower.sync_id}
        return {name: primary.peers[name].sync_id for name in primary.counted_members()}

    def _why_not_lead(self, primary: Primary) -> str:
        state = self._state
        counted = primary.counted_members()
        has_own_commit = state.committed > primary.inherited_index
        if not has_own_commit or primary.lease_until_ns() <= state.now_ns:
            return "no lease"
        if not primary.may_commit or any(
            primary.match_of(name) < state.committed for name in counted
        ):
            return "waiting for a second copy"
        if primary.required_epoch > state.epoch:
            return "the cluster is changing"
        # A joiner must reach the commit index, and can do so only while that stands still.
        for name, peer in primary.peers.items():
            if (
                peer.kind == DATA
                and name not in counted
                and not primary.is_too_slow(name)
                and name not in state.register.fenced
                and not primary.is_unresponsive(peer)
            ):
                return "a node is joining"
        return ""

    def _why_not_follow(self) -> str:
        state = self._state
        follower = self._roles.follower
        hears_primary = state.now_ns - follower.heard_ns < state.timing.suspect
        if not hears_primary or state.primary not in state.links or state.promised > state.epoch:
            return "no primary"
        is_synced = (
            follower.sync_id and state.links[state.primary].hello and not follower.resync_reason
        )
        if not is_synced or self._roles.intake.is_active:
            return "catching up"
        return ""

    def _adopt_as_primary(self, primary: Primary, progress: GrantProgress) -> None:
        """Apply rule 1 to the Acks that the machine saw, which also checks its commit index."""
        state = self._state
        if progress.entries:
            sent_bytes = sum(map(len, progress.entries))
            for name in self._granted_sync_ids:
                primary.peers[name].sent(state.tail.last_index, sent_bytes, state.now_ns)
        for name, ack_fields in zip(self._granted_sync_ids, progress.heard, strict=True):
            if ack_fields is not None:
                state.last_heard[name] = state.now_ns
                primary.on_ack(name, m.Ack(*ack_fields))
        primary.advance()
        if state.committed != progress.committed:
            state.halt(
                "NATIVE_COMMIT_DIFFERS",
                f"the native path committed up to entry {progress.committed}, and the "
                f'acknowledgements allow {state.committed}. Restart with order_path = "python"',
            )

    def _adopt_as_follower(self, progress: GrantProgress) -> None:
        state = self._state
        roles = self._roles
        if any(progress.heard):
            state.last_heard[state.primary] = state.now_ns
            roles.heard_primary_ns = state.now_ns
            state.committed_reported = max(state.committed_reported, progress.committed_told)
            roles.takeover.on_primary_heard()
            # The messages arrived at some time after the previous adoption.
            self.fresh = (self._adopted_ns, progress.committed_told)
        roles.follower.advance_commit(progress.committed)
