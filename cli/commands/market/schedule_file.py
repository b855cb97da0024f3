"""Read and validate the input of `exctl schedule set`."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import click

from cli.framework import exit_codes
from cli.framework.output import warn
from exchange.files.text import read_bytes
from exchange.model.venue.editions import LIBRARY_EDITION

if TYPE_CHECKING:
    from exchange.model.enums import AssetClass, Phase
    from exchange.schedule.document import ScheduleFile
    from exchange.schedule.templates import SchedulePlan
    from exchange.schedule.timeline import Sessions

NAMED_MAX = 3
"""Instruments that a warning names; of more it tells how many."""


def load(path: str) -> ScheduleFile:
    """The document of a file, or of stdin for `-`. Raises UsageError."""
    from exchange.schedule.document import read_document
    from exchange.schedule.faults import ScheduleFault

    try:
        return read_document(read_bytes(path))
    except ScheduleFault as fault:
        raise click.UsageError(f"{path}: {fault}") from fault


def steps_of(texts: tuple[str, ...]) -> ScheduleFile:
    """The document of `--step TIME=PHASE[:CALL]`. Raises UsageError."""
    from exchange.schedule.document import FORMAT, PhaseStepEntry, ScheduleFile

    steps = []
    for text in texts:
        at, equals, rest = text.rpartition("=")
        if not equals:
            raise click.UsageError(f"--step {text!r} must be TIME=PHASE or TIME=PHASE:CALL")
        phase, _, call = rest.partition(":")
        steps.append(PhaseStepEntry(at, phase, call))
    return ScheduleFile(FORMAT, steps=steps)


@dataclass(frozen=True, slots=True)
class LoadedSchedule:
    """A trading schedule that `exctl schedule set` has read, with the instruments it applies to.

    Attributes:
        document: the file as it was read.
        whole: all its steps, also the past ones.
        plan: the steps that are sent.
        ends: the day ends that are sent; None leaves the present ones.
        symbol: the one instrument in scope, or "".
        asset_class: the class in scope, or None. With neither, the scope is the whole market.
        sessions: the trading sessions that are sent.
    """

    document: ScheduleFile
    whole: SchedulePlan
    plan: SchedulePlan
    ends: tuple[int, ...] | None
    symbol: str
    asset_class: AssetClass | None
    sessions: Sessions = ()

    @classmethod
    def of(
        cls, document: ScheduleFile, now_ns: int, edition: str = LIBRARY_EDITION, **asked: Any
    ) -> LoadedSchedule:
        """Read its times and its scope; `asked` are the options of the verb. Raises UsageError."""
        from exchange.schedule.faults import ScheduleFault
        from exchange.schedule.timeline import present_and_future
        from exchange.schedule.validation import still_to_come

        symbol, kind, market = asked["symbol"], asked["asset_class"], asked["market"]
        if bool(symbol) + bool(kind) + market > 1:
            raise click.UsageError("name one of --symbol, --asset-class and --market")
        try:
            whole, sessions = document.plan_with_sessions(now_ns, edition)
            scope = document.scope()
        except ScheduleFault as fault:
            raise click.UsageError(str(fault)) from fault
        if symbol or kind or market:
            from exchange.model.enums import AssetClass

            scope = (symbol, AssetClass[kind.upper()] if kind else None)
        elif scope == ("", None) and not document.calendar:
            raise click.UsageError(
                "the schedule has no scope; pass --symbol, --asset-class or --market"
            )
        plan = still_to_come(whole, now_ns) if asked["skip_past"] else whole
        if whole.steps and not plan.steps and not plan.day_ends_ns:
            raise click.UsageError("every step is in the past")
        kept = document.day_ends is not None and not asked["no_day_ends"]
        ends = plan.day_ends_ns if kept else None
        return cls(document, whole, plan, ends, *scope, present_and_future(sessions, now_ns))

    @property
    def scope_name(self) -> str:
        """What a person types to confirm."""
        return self.symbol or (self.asset_class.name.lower() if self.asset_class else "market")

    def is_for(self, class_name: str) -> bool:
        """Whether an instrument of that class is in scope, where no symbol is named."""
        return self.asset_class is None or self.asset_class.name.lower() == class_name

    def impact(self, instruments: int, day_ends: int) -> str:
        """What it changes, one sentence; the counts are of the exchange as it is."""
        what = f"replaces the schedule of {self.symbol}"
        if not self.symbol:
            what = f"replaces the schedules of {instruments} instruments"
        if self.ends is None:
            return what
        return f"{what}, and {day_ends} day ends of the market by {len(self.ends)}"

    def judge(self, now_ns: int, random_end_max_ns: int) -> None:
        """End the command with REFUSED, and why, if the exchange would refuse it."""
        from exchange.schedule.faults import ScheduleFault
        from exchange.schedule.validation import judge

        plan = self.plan._replace(day_ends_ns=self.ends or ())
        zone = self.document.local_zone()
        try:
            judge(
                plan,
                now_ns=now_ns,
                random_end_max_ns=random_end_max_ns,
                zone=zone,
                sessions=self.sessions,
            )
        except ScheduleFault as fault:
            hint = "; --skip-past skips past steps" if "IN_THE_PAST" in fault.reason else ""
            warn(f"{fault}{hint}")
            sys.exit(exit_codes.REFUSED)

    def misfits(self, phases: Mapping[str, Phase], now_ns: int) -> list[str]:
        """Warnings for instruments that are not in the scheduled phase, or will miss a step."""
        from exchange.model.enums import Phase
        from exchange.schedule.moments import show_moment
        from exchange.schedule.validation import passed_over, planned_phase

        planned = planned_phase(self.whole.steps, now_ns)
        found = []
        for phase in sorted(set(phases.values())):
            missed = passed_over(self.plan.steps, phase, self.sessions)
            if missed is None and planned in {None, phase}:
                continue
            names = [symbol for symbol, met in phases.items() if met == phase]
            told = ", ".join(names[:NAMED_MAX])
            if len(names) > NAMED_MAX:
                told += f" and {len(names) - NAMED_MAX} more"
            told += f" {'is' if len(names) == 1 else 'are'} {phase.name.lower()}"
            if planned not in {None, phase}:
                told += f", by the schedule {planned.name.lower()}"
            if missed is not None:
                step = Phase(missed.phase).name.lower()
                at = show_moment(missed.ts_ns, self.document.local_zone())
                way = Phase.CONTINUOUS if phase == Phase.CLOSED else Phase.CLOSED
                told += (
                    f": the step to {step} at {at} would be skipped as an invalid transition. "
                    f"Before it: exctl phase set {names[0]} {way.name.lower()}"
                )
            found.append(told)
        return found

    def summary(self, *, dry_run: bool) -> dict[str, Any]:
        """The fields that `exctl schedule set` prints."""
        from exchange.schedule.moments import show_moment

        zone = self.document.local_zone()
        steps = self.plan.steps
        return {
            "scope": self.scope_name,
            "steps": len(steps),
            **({"sessions": len(self.sessions)} if self.sessions else {}),
            "left_out": len(self.whole.steps) - len(steps),
            "first": show_moment(steps[0].ts_ns, zone) if steps else "none",
            "last": show_moment(steps[-1].ts_ns, zone) if steps else "none",
            "day_ends": "kept" if self.ends is None else len(self.ends),
            "sent": not dry_run,
        }
