"""Read and write schedule files in TOML or JSON. Times carry their UTC offset."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import tzinfo
from typing import Annotated

import msgspec

from exchange.errors import OperatorFault
from exchange.files.documents import convert, parse
from exchange.files.text import decode
from exchange.model.enums import AssetClass, Phase
from exchange.model.market.trading_rules import ScheduleStep, SessionStep
from exchange.model.notation.spelling import choose
from exchange.model.venue.editions import default_of
from exchange.schedule.faults import ScheduleFault, TimeFault
from exchange.schedule.moments import parse_length, parse_moment, show_length, show_moment, zone_of
from exchange.schedule.session_entries import SessionEntry, band_percent, parse_entries, parse_kind
from exchange.schedule.templates import SchedulePlan
from exchange.schedule.timeline import (
    SessionOverride,
    Sessions,
    no_cancel_period,
    overlay,
    with_early_trading,
)

FORMAT = 1
TOML, JSON = "toml", "json"
PHASES = {phase.name.lower(): phase for phase in Phase}
_LISTS = ("steps", "sessions", "template_sessions")
_TEMPLATE_NOTE = """
# The sessions below apply from edition 0.5. A pre_open step in an extended one then trades.
# If you move a step, move its sessions too."""


class PhaseStepEntry(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A phase change in a schedule file: its time, the phase, and the length of a call.

    `session` and `band_factor` hold until the next step. `no_cancel_period` ends the call.
    """

    at: str
    phase: str
    call: str = ""
    session: str = ""
    band_factor: float | str | None = None
    no_cancel_period: str = ""

    def periods(self, parsed: ScheduleStep, next_ns: int | None) -> Iterator[SessionOverride]:
        """What it changes of the session. Raises ValueError or TimeFault."""
        if self.session:
            yield SessionOverride(parsed.ts_ns, next_ns, "is_extended", parse_kind(self.session))
        if self.band_factor is not None:
            yield SessionOverride(
                parsed.ts_ns, next_ns, "band_percent", band_percent(self.band_factor)
            )
        length_ns = parse_length(self.no_cancel_period) if self.no_cancel_period else 0
        if length_ns > parsed.call_ns:
            raise ValueError(
                f"no_cancel_period {self.no_cancel_period} needs an auction whose call is at "
                f"least as long; this step's call is {self.call or 'missing'}"
            )
        if length_ns:
            yield no_cancel_period(parsed, length_ns, next_ns)


class ScheduleFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A trading schedule file: phase steps, sessions and day ends.

    Attributes:
        format: 1.
        zone: in which local times without an offset are, and in which the schedule is shown;
            absent = UTC to show, and local times are refused.
        calendar: where it came from; for people.
        template: how it was made; for people.
        symbol: whose schedule it is; or
        asset_class: of all instruments of a class; neither = of all.
        day_ends: when the trading day of the whole market ends; absent = not touched.
        steps: of the schedule, rising.
        sessions: changes of the session at any time, rising. A step's own keys override them.
        template_sessions: in place of `sessions`, for a venue whose edition has that default.
    """

    format: Annotated[int, msgspec.Meta(ge=FORMAT, le=FORMAT)]
    zone: str = ""
    calendar: str = ""
    template: str = ""
    symbol: str = ""
    asset_class: str = ""
    day_ends: list[str] | None = None
    steps: list[PhaseStepEntry] = []
    sessions: list[SessionEntry] = []
    template_sessions: list[SessionEntry] = []

    def scope(self) -> tuple[str, AssetClass | None]:
        """Symbol and class. Raises ScheduleFault for both at once or an unknown class."""
        if self.symbol and self.asset_class:
            raise ScheduleFault("FILE_INVALID", "give a symbol or an asset class, not both")
        if not self.asset_class:
            return self.symbol, None
        try:
            return "", AssetClass[
                choose(self.asset_class, [kind.name.lower() for kind in AssetClass]).upper()
            ]
        except ValueError as error:
            raise ScheduleFault("FILE_INVALID", f"asset class {error}") from None

    def plan(self, now_ns: int) -> SchedulePlan:
        """Its steps and day ends; `now_ns` is what `+10m` counts from. Raises ScheduleFault."""
        zone = self.local_zone() if self.zone else None
        steps = []
        for number, step in enumerate(self.steps, 1):
            try:
                phase = PHASES[choose(step.phase, PHASES)]
                ts_ns = parse_moment(step.at, now_ns=now_ns, zone=zone)
                call_ns = parse_length(step.call) if step.call else 0
            except (ValueError, TimeFault) as fault:
                raise ScheduleFault("FILE_INVALID", f"step {number}: {fault}") from fault
            steps.append(ScheduleStep(ts_ns, phase.value, call_ns))
        ends = tuple(parse_moment(at, now_ns=now_ns, zone=zone) for at in self.day_ends or ())
        return SchedulePlan(tuple(steps), ends)

    def plan_with_sessions(self, now_ns: int, edition: str) -> tuple[SchedulePlan, Sessions]:
        """What a venue of that edition gets. Raises ScheduleFault."""
        if self.sessions and self.template_sessions:
            why = "sessions and template_sessions cannot be combined; put all entries in one list"
            raise ScheduleFault("FILE_INVALID", why)
        plan = self.plan(now_ns)
        zone = self.local_zone() if self.zone else None
        has_template = self.template_sessions and default_of(edition, "template_sessions")
        entries = self.template_sessions if has_template else self.sessions
        sessions = overlay(parse_entries(entries, now_ns, zone), self._periods(plan))
        if sessions and not entries and plan.steps[0].ts_ns < sessions[0].ts_ns:
            sessions = (SessionStep(plan.steps[0].ts_ns), *sessions)
        if has_template:
            plan = plan._replace(steps=with_early_trading(plan.steps, sessions))
        return plan, sessions

    def _periods(self, plan: SchedulePlan) -> list[SessionOverride]:
        periods: list[SessionOverride] = []
        for number, (step, parsed) in enumerate(zip(self.steps, plan.steps, strict=True), 1):
            next_ns = plan.steps[number].ts_ns if number < len(plan.steps) else None
            try:
                periods += step.periods(parsed, next_ns)
            except (ValueError, TimeFault) as fault:
                raise ScheduleFault("FILE_INVALID", f"step {number}: {fault}") from fault
        return periods

    def local_zone(self) -> tzinfo:
        """The zone in which it is shown. Raises TimeFault."""
        return zone_of(self.zone or "UTC")


def document_of(
    plan: SchedulePlan, zone: str, *, with_day_ends: bool = True, **about: str
) -> ScheduleFile:
    """A plan as a document; `about` are `calendar`, `template`, `symbol`, `asset_class`."""
    local = zone_of(zone)
    steps = [
        PhaseStepEntry(
            show_moment(step.ts_ns, local),
            Phase(step.phase).name.lower(),
            show_length(step.call_ns) if step.call_ns else "",
        )
        for step in plan.steps
    ]
    ends = [show_moment(ns, local) for ns in plan.day_ends_ns] if with_day_ends else None
    return ScheduleFile(
        FORMAT, zone, day_ends=ends, steps=steps, sessions=[], template_sessions=[], **about
    )


def read_document(text: bytes, form: str = "") -> ScheduleFile:  # noqa: ARG001
    """Parse a TOML or JSON schedule. `form` is ignored: it is detected. Raises ScheduleFault."""
    try:
        return convert(parse(decode(text)), ScheduleFile)
    except OperatorFault as error:
        raise ScheduleFault("FILE_INVALID", str(error)) from error


def write_document(document: ScheduleFile, form: str) -> str:
    """The content of a file."""
    if form == JSON:
        return msgspec.json.format(msgspec.json.encode(document), indent=2).decode() + "\n"
    scope = document.symbol or document.asset_class or "all instruments"
    lines = [f"# The schedule of {scope}: {len(document.steps)} steps."]
    built = msgspec.to_builtins(document)
    for name, value in built.items():
        if name == "day_ends":
            lines += ["day_ends = [", *(f"  {json.dumps(at)}," for at in value), "]"]
        elif name not in _LISTS:
            lines.append(f"{name} = {json.dumps(value)}")
    for name in _LISTS:
        if name == "template_sessions" and name in built:
            lines.append(_TEMPLATE_NOTE)
        for entry in built.get(name, ()):
            lines += ["", f"[[{name}]]"]
            lines += [f"{key} = {json.dumps(value)}" for key, value in entry.items()]
    return "\n".join(lines) + "\n"
