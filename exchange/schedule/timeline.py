"""The timeline of trading sessions that runs beside a schedule's phase steps."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from exchange.model.enums import Phase
from exchange.model.market.trading_rules import RANDOM_END_MAX_NS, ScheduleStep, SessionStep

Sessions = tuple[SessionStep, ...]
REGULAR = SessionStep()


class SessionOverride(NamedTuple):
    """An interval in which one field of the trading session has another value.

    The field is one of `SessionStep`. An `end_ns` of None means no end.
    """

    begin_ns: int
    end_ns: int | None
    field: str
    value: int


def session_at(sessions: Sequence[SessionStep], ts_ns: int) -> SessionStep:
    """The terms in force at a time, with a `ts_ns` of 0. Before the first entry: regular."""
    begun = bisect_right(sessions, ts_ns, key=attrgetter("ts_ns"))
    return replace(sessions[begun - 1], ts_ns=0) if begun else REGULAR


def present_and_future(sessions: Sessions, now_ns: int) -> Sessions:
    """Without the sessions that have ended."""
    begun = bisect_right(sessions, now_ns, key=attrgetter("ts_ns"))
    return sessions[max(begun - 1, 0) :]


def would_change(old: Sessions, new: Sessions, now_ns: int) -> bool:
    """Whether sending `new` changes the present session or one to come."""
    old_future, new_future = ([one for one in both if one.ts_ns > now_ns] for both in (old, new))
    if old_future != new_future:
        return True
    keeps_present = bool(new) and new[0].ts_ns > now_ns
    return not keeps_present and session_at(old, now_ns) != session_at(new, now_ns)


def no_cancel_period(
    call: ScheduleStep, length_ns: int, next_step_ns: int | None
) -> SessionOverride:
    """The last `length_ns` of a call, and the longest random end that it can have."""
    call_end_ns = call.ts_ns + call.call_ns
    end_ns = call_end_ns + RANDOM_END_MAX_NS
    return SessionOverride(
        call_end_ns - length_ns, min(end_ns, next_step_ns or end_ns), "no_cancels", 1
    )


def overlay(sessions: Sessions, periods: Sequence[SessionOverride]) -> Sessions:
    """`sessions`, changed during the periods. Periods of one field must not overlap."""
    if not periods:
        return sessions
    changes: dict[int, dict[str, int | None]] = {one.ts_ns: {} for one in sessions}
    for period in periods:
        changes.setdefault(period.begin_ns, {})[period.field] = period.value
        if period.end_ns is not None:
            changes.setdefault(period.end_ns, {}).setdefault(period.field, None)
    active: dict[str, int | None] = {}
    merged: list[SessionStep] = []
    for ts_ns, changed in sorted(changes.items()):
        active |= changed
        values = {field: value for field, value in active.items() if value is not None}
        session = replace(session_at(sessions, ts_ns), ts_ns=ts_ns, **values)
        if not merged or replace(merged[-1], ts_ns=ts_ns) != session:
            merged.append(session)
    return tuple(merged)


def with_early_trading(
    steps: Sequence[ScheduleStep], sessions: Sessions
) -> tuple[ScheduleStep, ...]:
    """The steps, with continuous trading in place of each pre-open in an extended session."""
    changed = []
    was_early = False
    for step in steps:
        is_early = step.phase == Phase.PRE_OPEN and session_at(sessions, step.ts_ns).is_extended
        if is_early:
            changed.append(replace(step, phase=Phase.CONTINUOUS.value))
        elif not (was_early and step.phase == Phase.CONTINUOUS):
            changed.append(step)
        was_early = bool(is_early)
    return tuple(changed)
