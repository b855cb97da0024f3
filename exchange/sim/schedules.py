"""A schedule file as commands of a simulated market."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from exchange.engine.port import Engine
from exchange.errors import OperatorFault
from exchange.files.documents import convert, load
from exchange.model.command import Command
from exchange.model.market.auction_command import SetDayEnds, SetSchedule
from exchange.model.market.trading_rules import DayEnd
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.versions.rules_version import RULES_12
from exchange.schedule.document import FORMAT, ScheduleFile
from exchange.schedule.faults import ScheduleFault
from exchange.schedule.timeline import present_and_future
from exchange.schedule.validation import judge, still_to_come
from exchange.sim.edition import edition_of
from exchange.sim.log import OPERATOR


def schedule_commands(
    schedule: str | Path | Mapping[str, Any],
    engine: Engine,
    now_ns: int,
    instrument_id: Callable[[str | None], int],
) -> list[Command]:
    """The commands that set what is still to come of it. Raises ValueError."""
    try:
        if isinstance(schedule, Mapping):
            document = convert({"format": FORMAT, **schedule}, ScheduleFile)
        else:
            document = load(Path(schedule), ScheduleFile)
        symbol, kind = document.scope()
        plan, sessions = document.plan_with_sessions(now_ns, edition_of(engine))
        plan, sessions = still_to_come(plan, now_ns), present_and_future(sessions, now_ns)
        judge(plan, random_end_max_ns=0, zone=document.local_zone(), sessions=sessions)
    except (OperatorFault, ScheduleFault) as fault:
        raise ValueError(f"schedule: {fault}") from None
    if sessions and engine.rules_version < RULES_12:
        raise ValueError(
            f"schedule: sessions need rules version {RULES_12} and this market runs version "
            f'{engine.rules_version}; create it with edition="{NEWEST_EDITION}"'
        )
    scope = instrument_id(symbol or None), int(kind or 0)
    commands: list[Command] = [SetSchedule(*scope, plan.steps, "", OPERATOR, sessions)]
    if document.day_ends is not None:
        commands.append(SetDayEnds(tuple(map(DayEnd, plan.day_ends_ns)), "", OPERATOR))
    return commands
