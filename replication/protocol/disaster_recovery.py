"""Disaster recovery: the DR node's lag, its loss bound, and its promotion by an operator.

The primary measures lag in entries, bytes and time. The DR node bounds what a promotion would lose.
A promotion is never automatic (rule 9). It begins a new generation, and nodes of older generations
refuse to serve.
"""

from __future__ import annotations

from collections import deque
from itertools import chain
from typing import Final, NamedTuple

import msgspec

from replication.identity import DR
from replication.protocol.effects import NewGeneration
from replication.protocol.follower import Follower
from replication.protocol.follower_progress import FollowerProgress
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.timing import MS, NS_PER_S

PROMOTION_EPOCHS: Final = 1_000
"""A promotion raises the epoch by this, to stay above later takeovers at the old site."""

LOSS_EPOCHS: Final = 100 * PROMOTION_EPOCHS
"""An accepted loss jumps the epoch by this, so that whichever node leads next halts the market."""

PROMOTE_SILENCE: Final = 3_000_000_000
"""A DR node refuses promotion if it heard the primary within this many nanoseconds."""

LATE_LASTS: Final = 1_000_000_000
"""How long DR lag must last to raise an alarm, in ns, so that load spikes cause no flapping."""

SAMPLES_MAX: Final = 4_096
COARSE_INTERVAL_NS: Final = 60_000_000_000
"""Sampling interval for older commit times, in ns, since lag may last for days."""


class ReplicationLag(NamedTuple):
    """How far a follower is behind the commit index, in entries, bytes and nanoseconds.

    `size` is -1 if the follower is further behind than the entries in memory reach.
    """

    entries: int
    size: int
    ns: int


class LossBound(NamedTuple):
    """An upper bound on what promoting this DR node now would lose, as far as it knows.

    Attributes:
        entries: entries missing here that a node reported as committed since this one started, or
            that a primary held at its Hello. The latter count because a new primary does not know
            how much its predecessor acknowledged.
        silent_ns: time since the last heartbeat of a primary with a register quorum and a lease;
            later commits are unknown. Any other primary may be deposed and does not count.
        heard: whether any such heartbeat has arrived since this node started.
    """

    entries: int
    silent_ns: int
    heard: bool


class _CommitSample(NamedTuple):
    """The primary's commit index and the tick at which it was first seen, for measuring lag."""

    time_ns: int
    committed: int


class LagMeter:
    """Measures the followers' replication lag on the primary, and raises the DR lag alarm."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._samples: deque[_CommitSample] = deque(maxlen=SAMPLES_MAX)
        self._coarse_samples: deque[_CommitSample] = deque(maxlen=SAMPLES_MAX)
        self._late_since_ns: dict[str, int] = {}  # by DR node

    def on_tick(self, primary: Primary) -> None:
        """Sample the commit index, and raise or clear the lag alarm of each DR node."""
        state = self._state
        if not self._samples or self._samples[-1].committed != state.committed:
            sample = _CommitSample(state.now_ns, state.committed)
            self._samples.append(sample)
            if (
                not self._coarse_samples
                or state.now_ns - self._coarse_samples[-1].time_ns >= COARSE_INTERVAL_NS
            ):
                self._coarse_samples.append(sample)
        for node in state.plan.nodes:
            if node.kind == DR and node.name != state.me.name:
                problem = self._lag_problem(node.name, primary.peers.get(node.name))
                text = f"DR node {node.name} {problem}" if problem else ""
                state.alarm(f"DR_LAG_{node.name}", text)

    def lag(self, peer: FollowerProgress) -> ReplicationLag:
        """How far a follower is behind the commit index."""
        state = self._state
        entries = max(state.committed - peer.match, 0)
        if not entries:
            return ReplicationLag(0, 0, 0)
        flushed_bytes = state.tail.total_at(peer.match)
        committed_bytes = state.tail.total_at(state.committed)
        size = -1
        if flushed_bytes is not None and committed_bytes is not None:
            size = committed_bytes - flushed_bytes
        behind_since_ns = state.now_ns
        # Search newest first, since followers are usually close to the end.
        for sample in chain(reversed(self._samples), reversed(self._coarse_samples)):
            if sample.committed <= peer.match:
                break
            behind_since_ns = min(behind_since_ns, sample.time_ns)
        return ReplicationLag(entries, size, state.now_ns - behind_since_ns)

    def _lag_problem(self, name: str, peer: FollowerProgress | None) -> str:
        if peer is None:
            return "is not connected: a promotion would lose what is committed meanwhile"
        limit_ns = self._state.timing.dr_lag_alarm
        if self.lag(peer).ns <= limit_ns:
            self._late_since_ns.pop(name, None)
            return ""
        late_since_ns = self._late_since_ns.setdefault(name, self._state.now_ns)
        if self._state.now_ns - late_since_ns < LATE_LASTS:
            return ""
        return f"is more than {limit_ns // MS} ms behind"


def loss_bound(state: NodeState, follower: Follower) -> LossBound:
    """Bound the loss of a promotion, from the last reports of the primary and other peers."""
    possibly_committed = max(state.committed_reported, follower.primary_end)
    entries = max(possibly_committed - follower.verified_index, 0)
    if follower.led_ns is None:
        return LossBound(entries, state.now_ns, heard=False)
    return LossBound(entries, state.now_ns - follower.led_ns, heard=True)


def why_not_promoted(state: NodeState, heard_ns: int | None) -> str:
    """Why a follower may not be promoted now; "" if it may."""
    if state.plan.kind(state.me.name) != DR:
        return "only a DR node is promoted"
    if heard_ns is None or state.now_ns - heard_ns >= PROMOTE_SILENCE:
        return ""
    silent_ms = (state.now_ns - heard_ns) // MS
    return (
        f"{state.primary or 'the primary'} is alive: it was heard {silent_ms} ms ago. Where the "
        "other site is to be left, stop its data nodes first; this node can lead "
        f"{PROMOTE_SILENCE // NS_PER_S} s after it heard the last of them"
    )


def promote(state: NodeState) -> None:
    """Begin a new generation with this node alone, under a register of its own."""
    generation = max(state.me.generation, state.plan.given_up) + 1
    epoch = max(state.promised, state.register.epoch, state.epoch) + PROMOTION_EPOCHS
    state.me = state.me.of_generation(generation)
    state.change.pending = None
    value = msgspec.structs.replace(
        state.register,
        generation=generation,
        version=state.register.version + 1,
        epoch=epoch,
        primary=state.me.name,
        in_sync={state.me.name: state.me.incarnation},
        on_single_copy="continue",
        single_copy_accepted=True,
        committed=state.committed,
    )
    state.promise(epoch)
    state.out.append(NewGeneration(value))
    state.register = value
    state.register_known = True
    state.register_healthy = True
    state.epoch = epoch
    state.primary = state.me.name
