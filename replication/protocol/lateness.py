"""Measure the time that a node costs trading (rules 16 and 17).

A follower is timed by its acknowledgements, so a slow disk, a starved process and a lossy link all
count alike. Two delays are not its fault and do not count: the round trip to a distant site, and a
flush that is about as slow on the primary.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from replication.protocol.follower_progress import FollowerProgress
from replication.protocol.log_tail import LogTail
from replication.protocol.timing import MS

SLOW_NS: Final = 50 * MS
SLOW_FACTOR: Final = 4
"""An answer or a flush is slow if it takes this long, and this many times another node's flush."""

BUDGET_NS: Final = 800 * MS
TOLERATED_PERCENT: Final = 1
"""A node is late once it has cost BUDGET_NS more than this share of the time."""

WAIT_MAX_NS: Final = BUDGET_NS * 3 // 4
"""The most that one wait counts, so that a single hiccup makes no node late."""

RELAPSE_NS: Final = BUDGET_NS // 4
"""The budget of a node that is already late. Each time that it is spent, the node stays late."""

RECOVERED_NS: Final = 5_000 * MS
"""A late node has recovered once it has kept within its budget for this long."""

LASTING_NS: Final = 2_500 * MS
"""Lateness that has cost this much is no single hiccup."""


class LostTime:
    """A leaky bucket of the time that one node has cost, which says whether that node is late.

    Attributes:
        level_ns: the content of the bucket.
        late_ns: when it last overflowed; None = the node is not late.
    """

    def __init__(self) -> None:
        self.level_ns = 0
        self.late_ns: int | None = None
        self._updated_ns = 0
        self._lost_while_late_ns = 0

    @property
    def is_late(self) -> bool:
        """Whether the bucket has overflowed since the node last recovered."""
        return self.late_ns is not None

    @property
    def is_lasting(self) -> bool:
        """Whether the node is late, and has been so repeatedly."""
        return self._lost_while_late_ns >= LASTING_NS

    def add(self, now_ns: int, lost_ns: int) -> bool:
        """Add lost time. Returns whether the bucket has overflowed, which empties it."""
        leaked_ns = (now_ns - self._updated_ns) * TOLERATED_PERCENT // 100
        self._updated_ns = now_ns
        self.level_ns = max(self.level_ns - leaked_ns, 0) + min(lost_ns, WAIT_MAX_NS)
        if self.level_ns < (RELAPSE_NS if self.is_late else BUDGET_NS):
            return False
        self._lost_while_late_ns += self.level_ns
        self.level_ns = 0
        self.late_ns = now_ns
        return True

    def recover(self) -> None:
        """End the lateness."""
        self.late_ns = None
        self._lost_while_late_ns = 0


@dataclass(slots=True)
class _AwaitedAnswer:
    """An answer that a follower owes.

    Attributes:
        index: the entry that it must acknowledge; 0 = any answer to a heartbeat will do.
        own_flush_ns: how long the primary took to flush that entry, or has taken so far.
        counted_ns: the part of the wait that was reported as lost.
    """

    since_ns: int
    index: int
    own_flush_ns: int = 0
    counted_ns: int = 0


class AnswerTimer:
    """Times one follower's answers, one at a time.

    It looks only at ticks, so it costs nothing per entry and works under a native grant.
    """

    def __init__(self) -> None:
        self._awaited: _AwaitedAnswer | None = None
        self._last_wait_ns: int | None = None

    def reset(self) -> None:
        """Stop waiting for the present answer, and forget the last."""
        self._awaited = None
        self._last_wait_ns = None

    def lost_ns(
        self,
        now_ns: int,
        peer: FollowerProgress,
        tail: LogTail,
        usual_flush_ns: int,
        *,
        is_joining: bool = False,
    ) -> int:
        """The time lost since the last call.

        Args:
            usual_flush_ns: of the primary's disk.
            is_joining: it may be catching up, so it loses no time while its waits get shorter.
        """
        awaited = self._awaited
        if awaited is None or _has_answered(peer, awaited):
            if awaited is not None and awaited.index:
                self._last_wait_ns = now_ns - awaited.since_ns
            self._awaited = _next_answer(now_ns, peer, tail)
            return 0
        waited_ns = now_ns - awaited.since_ns
        if tail.durable_index < awaited.index:
            awaited.own_flush_ns = waited_ns
        own_flush_ns = max(awaited.own_flush_ns, usual_flush_ns)
        delay_ns = waited_ns - peer.round_trip_ns
        if delay_ns <= max(SLOW_NS, SLOW_FACTOR * own_flush_ns):
            return 0
        if is_joining and (self._last_wait_ns is None or waited_ns < self._last_wait_ns * 9 // 10):
            return 0
        lost_ns = min(delay_ns, WAIT_MAX_NS) - awaited.counted_ns
        awaited.counted_ns += lost_ns
        return lost_ns


def _has_answered(peer: FollowerProgress, awaited: _AwaitedAnswer) -> bool:
    if awaited.index:
        return peer.match >= awaited.index
    return peer.heard_ns > awaited.since_ns or peer.echo_ns >= awaited.since_ns


def _next_answer(now_ns: int, peer: FollowerProgress, tail: LogTail) -> _AwaitedAnswer | None:
    if peer.match < tail.last_index:
        return _AwaitedAnswer(now_ns, tail.last_index)
    if peer.echo_ns < peer.beat_ns:
        return _AwaitedAnswer(now_ns, 0)
    return None
