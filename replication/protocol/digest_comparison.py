"""Compare event digests between nodes every 1,000 entries.

A follower that differs from the primary stops and reports the range in which it diverged (rule 11).
Memory is bounded to HISTORY local digests and one pending report per follower.
"""

from __future__ import annotations

from typing import Final

from replication.protocol.messages import DigestReport, DigestVerdict
from replication.protocol.node_state import NodeState

DIGEST_EVERY: Final = 1_000
"""Digests are compared at every multiple of this log index."""

DIGESTS_KEPT: Final = 256
"""Digests kept; a follower may be this many multiples behind and still be compared."""


class DigestComparer:
    """Detects state divergence by comparing the followers' event digests with the primary's."""

    def __init__(self, state: NodeState, every: int = DIGEST_EVERY) -> None:
        self._state = state
        self._every = every
        self._own_digests: dict[int, bytes] = {}  # by log index, oldest first
        self._pending_reports: dict[str, DigestReport] = {}  # by follower
        self._last_equal: dict[str, int] = {}  # the newest index that matched, by follower
        self.compared = 0

    def on_applied(self, index: int, digest: bytes) -> DigestReport | None:
        """At a checkpoint index, record the digest and return the report to send."""
        if index % self._every:
            return None
        self._own_digests[index] = digest
        while len(self._own_digests) > DIGESTS_KEPT:
            oldest_index = next(iter(self._own_digests))
            del self._own_digests[oldest_index]
        return DigestReport(index, digest)

    def newest(self) -> DigestReport | None:
        """The newest report, to send after syncing with a primary."""
        if not self._own_digests:
            return None
        index, digest = next(reversed(self._own_digests.items()))
        return DigestReport(index, digest)

    def clear(self) -> None:
        """Discard the recorded digests, because a snapshot or a replay replaced the state."""
        self._own_digests.clear()

    def on_report(self, peer: str, report: DigestReport) -> None:
        """As primary, compare a follower's report now, or once its entry is applied here."""
        self._pending_reports[peer] = report
        self.compare()

    def compare(self) -> None:
        """As primary, check the pending reports whose index has been applied here."""
        for peer, report in list(self._pending_reports.items()):
            own_digest = self._own_digests.get(report.index)
            if own_digest is None and report.index > self._state.applied_index:
                continue  # The report waits until this node has applied that entry.
            del self._pending_reports[peer]
            if own_digest is None:
                continue  # This node no longer keeps a digest that old.
            self.compared += 1
            last_equal = self._last_equal.get(peer, 0)
            if own_digest == report.digest:
                self._last_equal[peer] = max(report.index, last_equal)
                continue
            text = f"{peer} differs from this node at entry {report.index}"
            self._state.alarm(f"STATE_DIFFERS_{peer}", text)
            self._state.send(peer, DigestVerdict(report.index, own_digest, last_equal))

    def on_verdict(self, verdict: DigestVerdict) -> None:
        """As follower, halt if the primary's digest differs from the one recorded here."""
        own_digest = self._own_digests.get(verdict.index)
        if own_digest is None or own_digest == verdict.expected:
            return
        self._state.halt(
            "STATE_DIFFERS",
            f"after entry {verdict.index} the events digest here is {own_digest.hex()}, that of "
            f"the primary {verdict.expected.hex()}; the last that were equal were at "
            f"{verdict.last_equal} (0 = none compared). The first differing entry lies between: "
            "`exctl digest --diff` finds it",
        )
