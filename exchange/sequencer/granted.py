"""The committer's side of one grant, during which the native loop drafts, writes and applies.

The sequencer still admits and counts Python's submissions. They pass to the loop in order, so an
entry only has to say how many of them it took.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import TYPE_CHECKING, Protocol

from exchange.sequencer.ports import Clock
from exchange.sequencer.sequencer import Draft, StageTimes
from exchange.sequencer.submission import Submission
from storage.platform import monotonic_ns

if TYPE_CHECKING:
    from exchange.native._loop import DraftRow, Loop, MarketContext

READING_NS, READINGS = 50_000, 4
"""A slower reading of the clock was interrupted, and is repeated."""

UNTIMED = StageTimes()
"""Of entries with the loop's own sessions alone, whose latencies it measures itself."""


class GrantSubmissions:
    """Tracks the submissions that Python has handed to the native loop during one grant.

    A grant is a period in which the native loop writes and applies the log.
    """

    def __init__(self, loop: Loop, clock: Clock) -> None:
        self.loop, self._clock = loop, clock
        self._handed: deque[Submission] = deque()  # the event loop pops the answered ones
        self._handed_count = 0

    def set_clock(self) -> None:
        """Give the loop the log's time, which it continues with the monotonic clock."""
        for tries in range(1, READINGS + 1):
            before_ns, now_ns, after_ns = monotonic_ns(), self._clock.now_ns(), monotonic_ns()
            if after_ns - before_ns < READING_NS or tries == READINGS:
                self.loop.set_clock(now_ns - after_ns)
                return

    def hand(self, submissions: Iterable[Submission]) -> None:
        """Queue submissions in the loop. With the committer's lock."""
        self.set_clock()
        for one in submissions:
            self._handed.append(one)
            self._handed_count += 1
            self.loop.submit(one.body, one.command_count)

    def answered(self, row: DraftRow) -> Draft:
        """The next entry of the ring. Event loop thread."""
        index, ts_ns, entry, count, taken, times = row
        if not taken:
            return Draft(index, ts_ns, entry, count, [], UNTIMED)
        submissions = _placed([self._handed.popleft() for _ in range(taken)])
        return Draft(index, ts_ns, entry, count, submissions, StageTimes(*times))

    def take_back(self, native: NativeSide) -> tuple[Draft | None, list[Submission], int]:
        """After the grant: the entry in flight, what was never drafted, and the log's time."""
        drafted, last_ts_ns, row, origins = self.loop.remainder()
        waiting = self._newest(self._handed_count - drafted)
        if row is None:
            return None, waiting, last_ts_ns
        index, ts_ns, entry, count, taken, times = row
        submissions = _placed([*self._newest(taken), native.stand_in(origins)])
        draft = Draft(index, ts_ns, entry, count, submissions, StageTimes(*times))
        return draft, waiting, last_ts_ns

    def _newest(self, count: int) -> list[Submission]:
        return [self._handed.pop() for _ in range(count)][::-1]


class NativeSide(Protocol):
    """The node's native path, as the committer's threads call it. No call blocks."""

    @property
    def market(self) -> MarketContext:
        """What outlasts a grant, with the lock of the engine."""

    @property
    def closed_gate(self) -> str:
        """The first admission gate that is closed, or ""."""

    def new_loop(self) -> Loop:
        """The driver of the next grant. Raises OSError."""

    def begun(self, granted: GrantSubmissions) -> None:
        """Its ring has the entries that follow those delivered so far."""

    def ended(self, granted: GrantSubmissions) -> None:
        """Its ring has the last ones before those that the committer delivers next."""

    def stand_in(self, origins: bytes) -> Submission:
        """An empty submission for the sessions that have commands in the entry in flight."""


def _placed(submissions: list[Submission]) -> list[tuple[Submission, int]]:
    placed, first = [], 0
    for one in submissions:
        placed.append((one, first))
        first += one.command_count
    return placed
