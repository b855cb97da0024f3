"""Errors in calendars, times and schedule files."""

from __future__ import annotations

from exchange.errors import OperatorFault


class ScheduleFault(OperatorFault):
    """No trading schedule can be made from this calendar, range, template or file.

    Args:
        reason: UPPER_SNAKE word; that of the engine (`SCHEDULE_OVERLAPS`) where it would refuse.
        message: what is wrong and how to mend it.
    """

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(f"{reason}: {message}")
        self.reason = reason


class TimeFault(ScheduleFault):
    """A text cannot be read as a time or a duration."""

    def __init__(self, message: str) -> None:
        super().__init__("TIME_INVALID", message)
