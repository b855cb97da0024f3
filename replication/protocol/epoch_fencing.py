"""Epoch fencing (rule 4): refuse epochs below the promise; stop on two primaries in one."""

from __future__ import annotations

from enum import IntEnum

from replication.protocol.messages import Envelope
from replication.protocol.node_state import NodeState


class Standing(IntEnum):
    """How a primary's message compares with this node's promised and current epoch."""

    CURRENT = 1
    """From the primary that this node follows, in its epoch."""
    NEWER = 2
    """From a primary, or in an epoch, that this node is to follow from now on."""
    STALE = 3
    """From an epoch that this node has given up: refuse it."""
    CONFLICT = 4
    """From another primary in the same epoch: stop."""


def standing(state: NodeState, peer: str, envelope: Envelope) -> Standing:
    """Classify the epoch of a message that `peer` sent as primary."""
    if envelope.epoch < max(state.promised, state.epoch):
        return Standing.STALE
    if envelope.epoch > state.epoch:
        return Standing.NEWER
    if state.primary == peer:
        return Standing.CURRENT
    return Standing.CONFLICT if state.primary else Standing.NEWER
