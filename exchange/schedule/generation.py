"""Generate a schedule from a trading calendar and a template."""

from __future__ import annotations

from dataclasses import replace
from datetime import date, time
from typing import Any

from msgspec import structs

from exchange.schedule.document import ScheduleFile, document_of
from exchange.schedule.moments import zone_of
from exchange.schedule.session_entries import entries_of
from exchange.schedule.sessions import ALWAYS, read_sessions
from exchange.schedule.templates import CRYPTO, DAY_TEMPLATES, plan_always, plan_days, plan_sessions
from exchange.schedule.validation import judge


def usual_template(calendar: str) -> str:
    """The template of a calendar for which none is chosen."""
    return CRYPTO if calendar == ALWAYS else "equity"


def generate(
    calendar: str,
    days: tuple[date, date],
    template: str,
    *,
    zone: str = "",
    day_end: time | None = None,
    **changed: Any,
) -> ScheduleFile:
    """The steps and day ends from the first day to the last. Raises ScheduleFault.

    `changed` overrides fields of the template's `DayTemplate`.
    """
    found = read_sessions(calendar, *days)
    zone = zone or found.zone
    sessions = []
    if template == CRYPTO:
        plan = plan_always(found, zone=zone, day_end=day_end or time())
    else:
        day = replace(DAY_TEMPLATES[template], **changed)
        plan = plan_days(found, day, day_end=day_end, zone=zone)
        sessions = entries_of(plan_sessions(found, day), zone_of(zone))
    judge(plan, zone=zone_of(zone))
    document = document_of(plan, zone, calendar=calendar, template=template)
    return structs.replace(document, template_sessions=sessions)
