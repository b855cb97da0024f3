"""How long a gRPC stream may be idle before it sends a heartbeat."""

from __future__ import annotations

from contextvars import ContextVar

HEARTBEAT_S = 5.0
FAST_HEARTBEAT_S = 1.0
HEARTBEAT_KEY = "lockstep-heartbeat"
"""The metadata that asks for fast heartbeats under an edition that does not have them."""

HAS_FAST_HEARTBEATS: ContextVar[bool] = ContextVar("has_fast_heartbeats", default=False)
"""Whether the stream that the current task serves has them. The dispatcher sets it."""


def heartbeat_period_s(usual_s: float = HEARTBEAT_S) -> float:
    """The idle time before a heartbeat on the stream that the current task serves."""
    return min(usual_s, FAST_HEARTBEAT_S) if HAS_FAST_HEARTBEATS.get() else usual_s
