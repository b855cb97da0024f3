"""The DR node: how far its copy is behind, and its promotion by an operator.

Lag in entries, bytes and time, measured at the primary; the bound of what a promotion would lose,
measured at the DR node. A promotion is never automatic (rule 9): it begins a new generation, and
nodes of older generations refuse to serve.
"""

from __future__ import annotations

from collections import deque
from itertools import chain
from typing import Final, NamedTuple

import msgspec

from replication.identity import DR
from replication.protocol.effects import NewGeneration
from replication.protocol.follower import Follower
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.progress import Progress

PROMOTION_EPOCHS: Final = 1_000
"""A promotion jumps the epoch by this: above what takeovers at the old site reach meanwhile."""

LOSS_EPOCHS: Final = 100 * PROMOTION_EPOCHS
"""An accepted loss jumps the epoch by this, so that whichever node leads next halts the market."""

PROMOTE_SILENCE: Final = 3_000_000_000
"""A DR node that heard the primary within this is not promoted, ns."""

LATE_LASTS: Final = 1_000_000_000
"""How long DR lag must last to raise an alarm, in ns, so that load spikes cause no flapping."""

SAMPLES_MAX: Final = 4_096
COARSE: Final = 60_000_000_000
"""Sampling interval for older commit times, in ns, since lag may last for days."""


class Lag(NamedTuple):
    """How far a copy is behind what is committed. `size` in bytes, -1 = more than is known."""

    entries: int
    size: int
    ns: int


class LossBound(NamedTuple):
    """An upper bound on what promoting this node now would lose, as far as it knows.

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


class LagMeter:
    """Records commit times on the primary to measure follower lag."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._samples: deque[tuple[int, int]] = deque(maxlen=SAMPLES_MAX)  # (time, committed)
        self._coarse: deque[tuple[int, int]] = deque(maxlen=SAMPLES_MAX)
        self._late_since: dict[str, int] = {}  # by DR node

    def on_tick(self, primary: Primary) -> None:
        """Note the commit index; raise or end the alarm of each DR node."""
        committed = self._state.committed
        if not self._samples or self._samples[-1][1] != committed:
            self._samples.append((self._state.now_ns, committed))
            if not self._coarse or self._state.now_ns - self._coarse[-1][0] >= COARSE:
                self._coarse.append(self._samples[-1])
        for plan in self._state.plan.nodes:
            if plan.kind == DR and plan.name != self._state.me.name:
                text = self._trouble(plan.name, primary.peers.get(plan.name))
                self._state.alarm(f"DR_LAG_{plan.name}", text and f"DR node {plan.name} {text}")

    def lag(self, peer: Progress) -> Lag:
        """How far a follower is behind the commit index."""
        state = self._state
        entries = max(state.committed - peer.match, 0)
        if not entries:
            return Lag(0, 0, 0)
        there = state.tail.total_at(peer.match)
        here = state.tail.total_at(state.committed)
        size = -1 if there is None or here is None else here - there
        since = state.now_ns
        # Search newest first, since followers are usually close to the end.
        for ns, index in chain(reversed(self._samples), reversed(self._coarse)):
            if index <= peer.match:
                break
            since = min(since, ns)
        return Lag(entries, size, state.now_ns - since)

    def _trouble(self, name: str, peer: Progress | None) -> str:
        if peer is None:
            return "is not connected: a promotion would lose what is committed meanwhile"
        bound = self._state.timing.dr_lag_alarm
        if self.lag(peer).ns <= bound:
            self._late_since.pop(name, None)
            return ""
        since = self._late_since.setdefault(name, self._state.now_ns)
        lasts = self._state.now_ns - since >= LATE_LASTS
        return f"is more than {bound // 1_000_000} ms behind" if lasts else ""


def loss_bound(state: NodeState, follower: Follower) -> LossBound:
    """What a promotion would lose, by what primary and others said last."""
    entries = max(state.committed_told, follower.primary_end) - follower.held
    entries = max(entries, 0)
    if follower.led_ns is None:
        return LossBound(entries, state.now_ns, heard=False)
    return LossBound(entries, state.now_ns - follower.led_ns, heard=True)


def why_not_promoted(state: NodeState, heard_ns: int | None) -> str:
    """Why a node that follows is not to be promoted, "" if it may be."""
    if state.plan.kind(state.me.name) != DR:
        return "only a DR node is promoted"
    if heard_ns is None or state.now_ns - heard_ns >= PROMOTE_SILENCE:
        return ""
    return (
        f"{state.primary or 'the primary'} is alive: it was heard "
        f"{(state.now_ns - heard_ns) // 1_000_000} ms ago. Where the other site is to be left, "
        f"stop its data nodes first; this node can lead {PROMOTE_SILENCE // 1_000_000_000} s after "
        "it heard the last of them"
    )


def promote(state: NodeState) -> None:
    """Begin a new generation with this node alone; its register is its own from now on."""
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
    state.register_known = state.register_healthy = True
    state.epoch, state.primary = epoch, state.me.name
