"""The table of alarms and alerts, read from `table.toml`, and the look-up of a raised alarm."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import Any, Literal

import msgspec

CRITICAL: Literal["critical"] = "critical"
WARNING: Literal["warning"] = "warning"

NODE = "node"
REPLICATION = "replication"
RUNTIME = "runtime"
"""The source of the alarms that any service can have."""

REGISTRY = "registry"
"""The source of the alarms about a process that cannot report itself. They are in no metric."""

PROMETHEUS = "prometheus"
"""The source of the conditions that exist only as an expression over metrics."""

OTHER_CRITICAL_ALERT = "LockstepCriticalAlarm"
VARIABLE_PART = re.compile(r"\{\w*\}")


class Alert(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A Prometheus alert. Its expression and severity follow from the alarms that name it.

    Attributes:
        wait_s: how long the condition must last before it fires.
        hold_s: how long it keeps firing after the alarm has ended.
    """

    name: str
    summary: str
    wait_s: int = 0
    hold_s: int = 0


class Alarm(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The declaration of an alarm.

    Attributes:
        source: one of this module's sources, or the name of a service.
        name: as in logs and metrics. A part in braces stands for any text, which may be empty.
        page: where the manual says more, below `docs/`.
        alert: the alert that reports it, if it has one of its own.
        expression: the PromQL for that alert, in place of the alarm's own series.
        is_eased_by_copy: it is only a warning while another copy of the service runs.
    """

    source: str
    name: str
    severity: Literal["critical", "warning"]
    meaning: str
    first_action: str
    page: str = ""
    alert: str = ""
    expression: str = ""
    is_eased_by_copy: bool = False

    @property
    def pattern(self) -> str:
        """The name as a regular expression, for Python and Prometheus. Names need no escapes."""
        return VARIABLE_PART.sub(".*", self.name)

    @property
    def alert_name(self) -> str:
        """The alert that reports it; "" if only the general warning does, or none."""
        if not self.alert and self.severity == CRITICAL and self.source != REGISTRY:
            return OTHER_CRITICAL_ALERT
        return self.alert


UNDECLARED = Alarm(
    source="",
    name="",
    severity=WARNING,
    meaning="An alarm of a third-party service, or of another release.",
    first_action="Do what the alarm says. The log of that process has more.",
)


@cache
def _document() -> Mapping[str, Any]:
    return tomllib.loads(files("exchange.alarms").joinpath("table.toml").read_text("utf-8"))


@cache
def alarms() -> tuple[Alarm, ...]:
    """All declared alarms, in the table's order."""
    return tuple(
        msgspec.convert({"source": source, "name": name, **fields}, Alarm)
        for source, rows in _document()["alarms"].items()
        for name, fields in rows.items()
    )


def alerts() -> list[Alert]:
    """All alerts, in the table's order."""
    rows = _document()["alerts"].items()
    return [msgspec.convert({"name": name, **fields}, Alert) for name, fields in rows]


def alarms_of_alert(alert: Alert) -> list[Alarm]:
    """The alarms that an alert reports. They have one severity."""
    return [alarm for alarm in alarms() if alarm.alert_name == alert.name]


def declared(source: str, name: str) -> Alarm:
    """The declaration with exactly this source and name. Raises KeyError."""
    return _by_key()[source, name]


def node_alarm(name: str) -> Alarm:
    """The declaration of an alarm of a node, or UNDECLARED."""
    return _best_match((NODE, REPLICATION, REGISTRY), name)


def service_alarm(service: str, name: str) -> Alarm:
    """The declaration of an alarm that a service has raised, or UNDECLARED."""
    return _best_match((service, RUNTIME), name)


@cache
def _by_key() -> dict[tuple[str, str], Alarm]:
    return {(alarm.source, alarm.name): alarm for alarm in alarms()}


def _best_match(sources: tuple[str, ...], name: str) -> Alarm:
    """Of several that match, the one with the most fixed text; then that of the first source."""
    matches = [
        alarm
        for source in sources
        for alarm in alarms()
        if alarm.source == source and re.fullmatch(alarm.pattern, name)
    ]
    return max(matches, key=_fixed_length, default=UNDECLARED)


def _fixed_length(alarm: Alarm) -> int:
    return len(VARIABLE_PART.sub("", alarm.name))
