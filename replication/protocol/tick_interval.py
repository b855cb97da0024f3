"""Compute how long a healthy node may sleep between ticks, to save idle CPU."""

from __future__ import annotations

from typing import Final

from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.roles import RoleDispatcher

REST_MAX: Final = 125_000_000
"""Longest sleep between ticks, in ns, whatever the heartbeat interval.

A gap twice as long counts as a process pause and not as peer silence (`Replica.on_tick`).
"""

FOLLOWER_BEATS: Final = 2
"""Heartbeat intervals that a follower sleeps; it still ticks several times per timeout."""


def rest_ns(state: NodeState, roles: RoleDispatcher) -> int:
    """Nanoseconds until the next tick is needed if no input arrives; 0 = tick soon."""
    if state.is_halted or state.change.pending is not None or not roles.requests.is_idle:
        return 0
    if roles.primary is not None:
        return min(_primary_sleep_ns(state, roles.primary), REST_MAX)
    follower = roles.follower
    sleep_ns = FOLLOWER_BEATS * state.timing.heartbeat
    is_steady = (
        state.primary in state.links
        and follower.sync_id
        and state.now_ns - follower.heard_ns <= sleep_ns
        and not roles.intake.is_active
    )
    return min(sleep_ns, REST_MAX) if is_steady else 0


def _primary_sleep_ns(state: NodeState, primary: Primary) -> int:
    """The time until the next heartbeat if the primary is idle, else 0.

    A busy primary keeps ticking, because each tick sends the DR node the entries that it lacks.
    """
    is_idle = primary.is_quiet and not primary.is_stepping_aside
    if is_idle and all(map(primary.is_caught_up, primary.peers.values())):
        return max(primary.next_beat_ns - state.now_ns, 0)
    return 0
