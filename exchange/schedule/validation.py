"""Validate a schedule with the engine's own rules before sending it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, tzinfo
from itertools import pairwise

from exchange.engine.reference.control.phase_table import AFTER_CALL, TRANSITIONS
from exchange.engine.reference.control.schedule_validation import (
    ends_early_trading,
    refuse_day_ends,
    refuse_order,
    refuse_sessions,
    refuse_steps,
)
from exchange.model.enums import Phase
from exchange.model.layout import LIST_MAX
from exchange.model.market.schedule_size import size_fault
from exchange.model.market.trading_rules import MINUTE_NS, ScheduleStep
from exchange.model.reject import TEXT, RejectReason
from exchange.schedule.faults import ScheduleFault
from exchange.schedule.moments import show_moment
from exchange.schedule.templates import SchedulePlan
from exchange.schedule.timeline import Sessions, session_at

RANDOM_END_NS = MINUTE_NS // 2


def judge(
    plan: SchedulePlan,
    *,
    now_ns: int = 0,
    random_end_max_ns: int = RANDOM_END_NS,
    zone: tzinfo = UTC,
    sessions: Sessions = (),
) -> None:
    """Raise ScheduleFault, with the engine's reason and the step at fault, unless it makes sense.

    Args:
        plan: steps and day ends.
        now_ns: what lies in the past of it is refused; 0 = nothing is past.
        random_end_max_ns: of the instruments it is for; RULEBOOK R2 has 30 s.
        zone: in which moments are told.
        sessions: that are sent with the steps.
    """
    for name, count in (("steps", len(plan.steps)), ("day ends", len(plan.day_ends_ns))):
        if count > LIST_MAX:
            raise ScheduleFault("TOO_LONG", f"{count} {name}; at most {LIST_MAX} fit")
    verdict = refuse_steps(plan.steps)
    if not verdict.reason:
        verdict = refuse_order(plan.steps, now_ns=now_ns, random_end_max_ns=random_end_max_ns)
    if not verdict.reason:
        verdict = refuse_day_ends(plan.day_ends_ns, now_ns=now_ns)
    if verdict.reason:
        reason = RejectReason(verdict.reason)
        where = _tell(verdict.detail, plan, zone)
        raise ScheduleFault(reason.name, f"{where}: {TEXT[reason]}")
    _judge_sessions(plan, sessions, zone)


def _judge_sessions(plan: SchedulePlan, sessions: Sessions, zone: tzinfo) -> None:
    if fault := size_fault(len(plan.steps), len(sessions)):
        raise ScheduleFault("TOO_LONG", fault)
    verdict = refuse_sessions(sessions)
    if verdict.reason:
        reason = RejectReason(verdict.reason)
        raise ScheduleFault(reason.name, f"{verdict.detail}: {TEXT[reason]}")
    for number, (former, step) in enumerate(pairwise(plan.steps), 2):
        phase = AFTER_CALL.get(former.phase, former.phase)
        if ends_early_trading(phase, step.phase) and not _follows_extended(step, sessions):
            where = _tell(f"steps[{number}]", plan, zone)
            why = 'trading before an opening call needs session = "extended"'
            reason = RejectReason.SCHEDULE_TRANSITION
            raise ScheduleFault(reason.name, f"{where}: {TEXT[reason]}; {why}")


def _follows_extended(step: ScheduleStep, sessions: Sessions) -> bool:
    return bool(session_at(sessions, step.ts_ns - 1).is_extended)


def still_to_come(plan: SchedulePlan, now_ns: int) -> SchedulePlan:
    """Without what lies at or before `now_ns`."""
    return SchedulePlan(
        tuple(step for step in plan.steps if step.ts_ns > now_ns),
        tuple(ns for ns in plan.day_ends_ns if ns > now_ns),
    )


def planned_phase(steps: Sequence[ScheduleStep], now_ns: int) -> Phase | None:
    """The phase that the schedule has an instrument in at `now_ns`; None = before its first step.

    A call counts as over when its length has passed; its random extension is not foreseen.
    """
    past = [step for step in steps if step.ts_ns <= now_ns]
    if not past:
        return None
    last = past[-1]
    is_over = last.call_ns and last.ts_ns + last.call_ns <= now_ns
    return AFTER_CALL[last.phase] if is_over else Phase(last.phase)


def passed_over(
    steps: Sequence[ScheduleStep], phase: Phase, sessions: Sessions = ()
) -> ScheduleStep | None:
    """The first step, if the exchange will pass it over as it cannot follow `phase`, else None."""
    if not steps or steps[0].phase == phase:
        return None
    if ends_early_trading(phase, steps[0].phase) and _follows_extended(steps[0], sessions):
        return None
    later = AFTER_CALL.get(phase, phase)
    return None if steps[0].phase in TRANSITIONS[phase] | TRANSITIONS[later] else steps[0]


def _tell(detail: str, plan: SchedulePlan, zone: tzinfo) -> str:
    name, _, rest = detail.partition("[")
    number = int(rest.partition("]")[0])
    if name == "ends":
        return f"day end {number}, {show_moment(plan.day_ends_ns[number - 1], zone)}"
    step = plan.steps[number - 1]
    known = {phase.value: phase.name.lower() for phase in Phase}
    phase = known.get(step.phase, str(step.phase))
    return f"step {number}, {phase} at {show_moment(step.ts_ns, zone)}"
