"""Rank the candidates for the lead by their event history.

A node that joined by a snapshot copies the older events from its peers for a while. Until then,
members that resume from before the snapshot would have to wait for it, so other nodes go first.
This only orders the candidates: it never keeps the last one from leading.

Each node names the peers that have events which it lacks and wants. It does not want what it has
pruned, so nodes that prune at different moments rank alike.
"""

from __future__ import annotations

from typing import Final

from replication.identity import DATA
from replication.protocol.messages import LongerHistories
from replication.protocol.node_state import NodeState
from replication.protocol.timing import MS

DEFERENCE_NS: Final = 400 * MS
"""Covers the stagger between standbys, their different last heartbeats and a register change."""

TURNS: Final = 3
"""Every third offer goes to a shorter history, in case the longer ones keep refusing."""


def announce(state: NodeState) -> None:
    """Tell each data node of a change in which peers have a longer history than this node."""
    if state.me.kind != DATA or not (state.longer_histories or state.histories_sent):
        return
    names = tuple(
        name for name in state.longer_histories if state.understands(name, LongerHistories)
    )
    for peer, link in state.links.items():
        is_due = _on_link(state, state.histories_sent, peer) != names
        if is_due and state.plan.kind(peer) == DATA and state.understands(peer, LongerHistories):
            state.histories_sent[peer] = link.generation, names
            state.send(peer, LongerHistories(names))


def on_announcement(state: NodeState, peer: str, message: LongerHistories) -> None:
    """Record a peer's announcement, which lasts as long as its link."""
    state.histories_heard[peer] = state.links[peer].generation, message.names


def _on_link(
    state: NodeState, announcements: dict[str, tuple[int, tuple[str, ...]]], peer: str
) -> tuple[str, ...]:
    """The names of an announcement, unless it belongs to an earlier link."""
    link = state.links.get(peer)
    generation, names = announcements.get(peer, (-1, ()))
    return names if link and link.generation == generation else ()


def takeover_delay_ns(state: NodeState) -> int:
    """How much longer this node waits, because a better one can take over."""
    register = state.register
    for name in state.longer_histories:
        link = state.links.get(name)
        if link is None or link.hello is None or name == register.primary:
            continue
        can_lead = link.hello.kind == DATA and register.in_sync.get(name) == link.hello.incarnation
        # An earlier release does not say where its events begin, but they go with its entries.
        is_known = state.understands(name, LongerHistories)
        if can_lead and (is_known or link.hello.base_index < state.tail.base_index):
            return DEFERENCE_NS
    return 0


def longest(state: NodeState, names: list[str]) -> list[str]:
    """Those of some peers whose history the fewest of the others exceed."""

    def exceeded_by(name: str) -> int:
        return len(set(_on_link(state, state.histories_heard, name)).intersection(names))

    fewest = min(map(exceeded_by, names), default=0)
    return [name for name in names if exceeded_by(name) == fewest]


def choose(state: NodeState, names: list[str], turn: int) -> str:
    """The peer that gets a primary's offer number `turn`, from 1."""
    best = longest(state, names)
    others = [name for name in names if name not in best]
    if others and turn % TURNS == 0:
        return others[turn // TURNS % len(others)]
    return best[turn % len(best)]
