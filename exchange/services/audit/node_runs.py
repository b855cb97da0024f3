"""Detect a node that has lost access events together with its own record of the loss."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping

import msgspec

from exchange.api.v1.runtime_service_pb2 import SubscribeAccessEventsResponse
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment


class NodeRun(msgspec.Struct, frozen=True):
    """The last run of a node that the audit service has read from.

    Attributes:
        log_id: "" for a node up to release 0.4.0.
        read_at_s: the Unix time at which the service had last read all of its events.
        has_stopped: the node has announced a clean stop.
    """

    log_id: str
    read_at_s: int
    has_stopped: bool = False


class NodeRuns:
    """Tracks each node's run, and describes the gaps between runs.

    A node that keeps its disk reports a loss itself, at its next start. For the others, `runs` is
    stored with the trail, so a standby knows of a node that was destroyed with the active copy.
    """

    def __init__(self, stored: Mapping[str, NodeRun]) -> None:
        self.runs = dict(stored)
        self._answered_at: dict[str, float] = {}

    def is_news(self, message: SubscribeAccessEventsResponse) -> bool:
        """Whether a message begins or ends a run."""
        known, run = self.runs.get(message.header.node), message.run
        return known is None or (known.log_id, known.has_stopped) != (run.log_id, run.stopping)

    def observe(self, message: SubscribeAccessEventsResponse, cursors: Mapping[str, int]) -> str:
        """Note a message whose events are in `cursors`. Returns the gap before its run, or ""."""
        name, run = message.header.node, message.run
        known = self.runs.get(name)
        is_caught_up = cursors.get(run.log_id, 0) >= message.last_number
        read_at_s = known.read_at_s if known and not is_caught_up else int(time.time())
        self.runs[name] = NodeRun(run.log_id, read_at_s, run.stopping)
        if known is None or not run.log_id or known.log_id in {"", run.log_id}:
            return ""
        if run.previous_log_id != known.log_id:
            return _gap_text(name, known, "has no record of how its last known run ended")
        unstored = run.previous_delivered - cursors.get(known.log_id, 0)
        if unstored > 0:
            return _gap_text(name, known, f"sent {unstored} events that were read but not stored")
        return ""

    def drop_silent(self, answering: Collection[str], silent_s: float) -> list[str]:
        """Forget the nodes that vanished without a clean stop. Returns a gap for each."""
        now = time.monotonic()
        gaps = []
        for name, run in list(self.runs.items()):
            if name in answering or name not in self._answered_at:
                self._answered_at[name] = now
            elif not run.has_stopped and now - self._answered_at[name] > silent_s:
                del self.runs[name], self._answered_at[name]
                gaps.append(_gap_text(name, run, "stopped answering"))
        return gaps


def _gap_text(name: str, run: NodeRun, cause: str) -> str:
    since = show_moment(run.read_at_s * NS_PER_S)
    return f"node {name} {cause}; its access events since about {since} may be lost"
