"""A week as a list of steps. Its text has lines like `Tue 10:37:05 sell alice ABC 99.12 30%`."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime, time, timedelta
from typing import NamedTuple

DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat")
MONDAY = datetime(2040, 2, 27, tzinfo=UTC)
"""The month ends on Wednesday night, when interest is posted."""

EXPIRY_TIME = "21:00"
FAILURES = ("stop", "kill", "rewind")
OUTAGE_VERBS = frozenset({*FAILURES, "backup", "start"})


class Step(NamedTuple):
    """One timed step of an outage schedule: a request, or the failure or start of a service.

    Its verb is a method of `Requests`, or one of the `OUTAGE_VERBS`.
    """

    at: datetime
    verb: str
    args: tuple[str, ...] = ()

    def __str__(self) -> str:
        return " ".join([DAYS[self.at.weekday()], f"{self.at:%H:%M:%S}", self.verb, *self.args])


def moment(day: str, clock: str = "00:00") -> datetime:
    """A time of the week. Raises ValueError."""
    if day not in DAYS:
        raise ValueError(f"{day!r} is not one of {', '.join(DAYS)}")
    date = MONDAY + timedelta(days=DAYS.index(day))
    return datetime.combine(date, time.fromisoformat(clock), UTC)


RECOVERED = moment("Sat", "10:00")
"""By then every service runs again. A later request must get the calm venue's answer."""


def in_order(steps: Iterable[Step]) -> list[Step]:
    """By time. Steps of the same time keep their order."""
    return sorted(steps, key=lambda step: step.at)


def parse(text: str) -> list[Step]:
    """The steps of a text, in which `#` starts a comment. Raises ValueError."""
    steps = []
    for number, line in enumerate(text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if not words:
            continue
        try:
            day, clock, verb, *args = words
            steps.append(Step(moment(day, clock), verb, tuple(args)))
        except ValueError as error:
            raise ValueError(f"line {number} is not DAY TIME VERB ARGUMENTS: {error}") from None
    return in_order(steps)


def due_times(steps: Iterable[Step]) -> list[datetime]:
    """A second after each midnight, expiry and end of an expiry delay."""
    times = {moment(day) for day in DAYS[1:]}
    for step in steps:
        if step.verb in {"option", "future"}:
            expiry = moment(step.args[-1], EXPIRY_TIME)
            times |= {expiry, expiry + timedelta(minutes=30)}
    return [at + timedelta(seconds=1) for at in sorted(times)]
