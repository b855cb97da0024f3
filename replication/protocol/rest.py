"""Compute how long a healthy node may sleep between ticks, to save idle CPU."""

from __future__ import annotations

from typing import Final

from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.roles import Roles

REST_MAX: Final = 125_000_000
"""Longest rest, ns, however slow the heartbeats are. A node whose ticks are twice as far apart
stood still, and blames nobody for being silent (`Replica.on_tick`)."""

FOLLOWER_BEATS: Final = 2
"""Heartbeats that a follower rests: it still looks several times before it may suspect anybody."""


def rest_ns(state: NodeState, roles: Roles) -> int:
    """How long nothing is to be done unless something comes in, ns; 0 = look again soon."""
    if state.is_halted or state.change.pending is not None or not roles.requests.is_idle:
        return 0
    if roles.primary is not None:
        return min(_until_beat(state, roles.primary), REST_MAX)
    follower = roles.follower
    patience = FOLLOWER_BEATS * state.timing.heartbeat
    is_well = (
        state.primary in state.links
        and follower.sync_id
        and state.now_ns - follower.heard_ns <= patience
        and not roles.intake.is_active
    )
    return min(patience, REST_MAX) if is_well else 0


def _until_beat(state: NodeState, primary: Primary) -> int:
    is_well = primary.is_quiet and not primary.is_stepping_aside
    if is_well and all(map(primary.is_level, primary.peers.values())):
        return max(primary.next_beat_ns - state.now_ns, 0)
    return 0  # while orders come, what DR lacks is sent at each tick
