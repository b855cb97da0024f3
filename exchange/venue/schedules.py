"""Plan the `[[schedules]]` and `day_ends` of a venue file. Only future times are compared."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from exchange.errors import OperatorFault
from exchange.files.documents import load
from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.notation.spelling import choose
from exchange.model.versions.rules_version import RULES_12
from exchange.schedule.document import FORMAT, ScheduleFile
from exchange.schedule.faults import ScheduleFault
from exchange.schedule.moments import show_moment
from exchange.schedule.templates import SchedulePlan
from exchange.schedule.timeline import Sessions, present_and_future, would_change
from exchange.schedule.validation import judge, still_to_come
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan, existing
from exchange.venue.document import LoadedVenueFile, Schedule
from exchange.venue.fields import FieldError, Values, absolute
from exchange.venue.state import DEFAULT_RULES


def plan_schedules(changes: VenuePlan, source: LoadedVenueFile, now_ns: int) -> None:
    """Set each instrument's schedule, of which the last matching entry wins, and the day ends."""
    taken: set[str] = set()
    ends: set[tuple[int, ...]] = set()
    for index, entry in reversed(list(enumerate(source.venue.schedules))):
        try:
            document = ScheduleFile(FORMAT, entry.zone, steps=entry.steps, sessions=entry.sessions)
            if entry.file and (entry.steps or entry.sessions):
                raise FieldError({"file": "cannot be combined with steps or sessions"})
            if entry.file in source.schedule_files:
                document = source.schedule_files[entry.file]
            elif entry.file:
                document = load(source.path.parent / entry.file, ScheduleFile)
            plan, sessions = _future(document, now_ns, changes.state.edition)
            if sessions:
                changes.needs_rules(RULES_12, "sessions")
            _plan_steps(changes, entry, document, plan, taken, sessions=sessions, now_ns=now_ns)
            if document.day_ends is not None:
                ends.add(plan.day_ends_ns)
        except FieldError as error:
            source.complain("schedules", index, error.problems)
        except (ValueError, OperatorFault, ScheduleFault) as error:
            source.complain("schedules", index, {"file" if entry.file else "steps": str(error)})
    try:
        if source.venue.day_ends is not None:
            document = ScheduleFile(FORMAT, day_ends=source.venue.day_ends)
            plan, _ = _future(document, now_ns, changes.state.edition)
            judge(plan)
            ends = {plan.day_ends_ns}
        if len(ends) > 1:
            raise ValueError("the schedule files disagree; keep day ends in only one of them")
        if ends and not changes.state.instruments:
            raise ValueError("there is no instrument yet")
    except (ValueError, ScheduleFault) as error:
        source.errors.append(f"day_ends: {error}")
    old = tuple(ns for ns in changes.state.day_ends if ns > now_ns)
    for new in ends - {old}:
        send = partial(changes.client.set_day_ends, new)
        changes.items.append(
            PlannedChange(ApplyStage.SCHEDULES, "day_ends", "market", _span(old), _span(new), send)
        )


def _future(document: ScheduleFile, now_ns: int, edition: str) -> tuple[SchedulePlan, Sessions]:
    times = [step.at for step in document.steps]
    times += [session.at for session in document.sessions + document.template_sessions]
    for time in (*times, *(document.day_ends or ())):
        absolute(time)
    plan, sessions = document.plan_with_sessions(now_ns, edition)
    return still_to_come(plan, now_ns), present_and_future(sessions, now_ns)


def _plan_steps(
    changes: VenuePlan,
    entry: Schedule,
    document: ScheduleFile,
    plan: SchedulePlan,
    taken: set[str],
    *,
    sessions: Sessions,
    now_ns: int,
) -> None:
    state = changes.state
    symbol, kind = document.scope()
    named = [symbol] if symbol and entry.symbols is None else entry.symbols
    if entry.asset_class is not None:
        if entry.symbols is not None:
            raise FieldError({"symbols": "cannot be combined with asset_class"})
        named, kind = None, AssetClass[choose(entry.asset_class, AssetClass.__members__)]
    if named is None:
        scope = [
            name for name, row in state.instruments.items() if kind in {None, int(row.asset_class)}
        ]
    else:
        scope = [existing("symbols", name.upper(), state.instruments) for name in named]
    scope = [
        one for one in scope if state.instruments[one].status != InstrumentStatus.RETIRED.value
    ]
    own = [one for one in dict.fromkeys(scope) if one not in taken]
    taken.update(own)
    longest = max((state.rules.get(one, DEFAULT_RULES).random_end_max_ns for one in own), default=0)
    judge(
        plan,
        now_ns=now_ns,
        random_end_max_ns=longest,
        zone=document.local_zone(),
        sessions=sessions,
    )
    differing = {}
    for one in own:
        old_steps = tuple(step for step in state.steps.get(one, ()) if step.ts_ns > now_ns)
        old_sessions = state.sessions.get(one, ())
        if old_steps != plan.steps or would_change(old_sessions, sessions, now_ns):
            differing[one] = old_steps, old_sessions
    if differing and named is None and own == scope:  # one command does it for all
        differing = {"": next(iter(differing.values()))}
    for one, (old_steps, old_sessions) in differing.items():
        send = partial(
            changes.client.set_schedule,
            plan.steps,
            symbol=one,
            asset_class=None if one else kind,
            sessions=sessions,
        )
        name = one or (kind.name.lower() if kind else "market")
        before, after = (_span([step.ts_ns for step in steps]) for steps in (old_steps, plan.steps))
        if old_sessions or sessions:
            before["sessions"], after["sessions"] = len(old_sessions), len(sessions)
        changes.items.append(
            PlannedChange(ApplyStage.SCHEDULES, "schedule", name, before, after, send)
        )


def _span(times: Sequence[int]) -> Values:
    return {"count": len(times), "until": show_moment(times[-1]) if times else "none"}
