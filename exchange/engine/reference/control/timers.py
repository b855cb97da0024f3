"""Timers on log time.

The agenda, in the order in which timers fire: time, then kind, then id. A timer fires at the first
entry whose time is at or past it, before the entry's commands. Each rule module has kinds of its
own; who acts on which is in `timer_actions.py`.
"""

from __future__ import annotations

from enum import IntEnum

from sortedcontainers import SortedList


class TimerKind(IntEnum):
    """The kinds of the engine's timers.

    The number is the second key of the firing order, and stands in snapshots.
    """

    EX_DATE = 0  # before an opening at the same time
    GOOD_TILL_DATE = 1
    CALL_END = 2
    CALL_UNCROSS = 3
    SCHEDULE_STEP = 4
    REOPENING = 5
    DAY_END = 6
    FENCE = 7
    MARGIN_SWEEP = 20
    LIQUIDATION = 21
    DARK_CROSS = 30
    DARK_HOLD = 31

    EXPIRY = 40
    MARK_EXPIRY = 41
    PRICE_BAND = 42
    FUNDING = 43
    PERPETUAL_SLICE = 44
    BACKSTOP = 45
    MARGIN_WARNING = 46
    GUARD_REVIEW = 47
    FOLLOW_BAND = 48


TIMER_MAX_NS = (1 << 64) - 1


def later(now_ns: int, length_ns: int) -> int:
    """`length_ns` after now, at most the last time that the log can hold."""
    return min(now_ns + length_ns, TIMER_MAX_NS)


def drawn_after(due_ns: int, longest_ns: int, entry_hash: int, target_id: int) -> int:
    """A random time after `due_ns`, by at most `longest_ns`: nobody can aim at it.

    It comes from the hash of the log entry at which it is noticed that something is due: every
    replica draws the same, and nobody knows it before.
    """
    return later(due_ns, (entry_hash ^ target_id) % (longest_ns + 1))


Timer = tuple[int, int, int]
"""(ts_ns, kind, id of what it is about)."""


class Timers:
    """The engine's pending timers in firing order.

    It is a sorted list: insertion and removal take O(log n), the next timer O(1).
    """

    __slots__ = ("_agenda",)

    def __init__(self) -> None:
        self._agenda: SortedList = SortedList()

    def add(self, ts_ns: int, kind: TimerKind, target_id: int) -> None:
        self._agenda.add((ts_ns, kind.value, target_id))

    def discard(self, ts_ns: int, kind: TimerKind, target_id: int) -> None:
        """Drop a timer; one that is not scheduled (it never was, or it just fired) is fine."""
        self._agenda.discard((ts_ns, kind.value, target_id))

    def pop_due(self, now_ns: int) -> Timer | None:
        """Take the next timer that is due at `now_ns` (inclusive)."""
        if not self._agenda or self._agenda[0][0] > now_ns:
            return None
        timer: Timer = self._agenda.pop(0)
        return timer

    def next_ns(self) -> int | None:
        """When the next timer falls due."""
        return self._agenda[0][0] if self._agenda else None

    def in_order(self) -> list[Timer]:
        """All timers, in firing order."""
        return list(self._agenda)
