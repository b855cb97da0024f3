"""The Prometheus alert rules of a venue, as the text of a rule file.

Rules select alarms by name, not by the severity label, so they also cover older releases.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from exchange.alarms import table
from exchange.alarms.table import Alarm, Alert

_HEAD = """\
# Generated from Lockstep's table of alarms; see docs/reference/alarms.md.
# Scrape each cluster as one job whose name starts with "lockstep", and Patroni as
# "lockstep-postgresql".
groups:
  - name: lockstep
    rules:
"""
_NODE_SOURCES = table.NODE, table.REPLICATION


def rules_yaml() -> str:
    """The rule file for Prometheus' `rule_files`."""
    lines = [line for alert in table.alerts() for line in _rule(alert)]
    return _HEAD + "".join(f"      {line}\n" for line in lines)


def duration(seconds: int) -> str:
    """A duration as Prometheus writes it."""
    return f"{seconds}s" if seconds % 60 else f"{seconds // 60}m"


def _rule(alert: Alert) -> list[str]:
    alarms = table.alarms_of_alert(alert)
    expression = "\nor ".join(_conditions(alert, alarms))
    return [
        f"- alert: {alert.name}",
        "  expr: |-",
        *(f"    {line}" for line in expression.splitlines()),
        *([f"  for: {duration(alert.wait_s)}"] if alert.wait_s else []),
        f"  labels: {{severity: {alarms[0].severity}}}",
        "  annotations:",
        f"    summary: {json.dumps(alert.summary)}",
        "    first_action: |-",
        *(f"      {line}" for line in _first_action(alarms)),
        f"    runbook: docs/reference/monitoring.md#{alert.name.lower()}",
    ]


def _conditions(alert: Alert, alarms: Sequence[Alarm]) -> list[str]:
    """The alarms' own expressions, then one comparison for each source of the others."""
    conditions = [alarm.expression for alarm in alarms if alarm.expression]
    patterns_by_source: dict[str, list[str]] = {}
    for alarm in alarms:
        if not alarm.expression:
            patterns_by_source.setdefault(alarm.source, []).append(alarm.pattern)
    for source, patterns in patterns_by_source.items():
        series = _selector(source, "|".join(patterns))
        if alert.hold_s:
            series = f"max_over_time({series}[{duration(alert.hold_s)}])"
        conditions.append(f"{series} == 1")
    return conditions


def _selector(source: str, pattern: str) -> str:
    if source in _NODE_SOURCES:
        return f'exchange_alarm{{alarm=~"{pattern}"}}'
    if source == table.RUNTIME:
        return f'lockstep_service_alarm{{alarm=~"{pattern}"}}'
    return f'lockstep_service_alarm{{service="{source}", alarm=~"{pattern}"}}'


def _first_action(alarms: Sequence[Alarm]) -> list[str]:
    """The lines of a template that gives the first action of the alarm that fired."""
    if len({alarm.first_action for alarm in alarms}) == 1:
        return [alarms[0].first_action]
    lines: list[str] = []
    for alarm in alarms:
        keyword = "else if" if lines else "if"
        lines.append(f"{{{{- {keyword} {_template_test(alarm)} }}}}{alarm.first_action}")
    return [*lines, "{{- end }}"]


def _template_test(alarm: Alarm) -> str:
    has_name = f'(match "^{alarm.pattern}$" $labels.alarm)'
    if alarm.source in _NODE_SOURCES:
        return f'and (eq $labels.service "") {has_name}'
    if alarm.source == table.RUNTIME:
        return has_name
    return f'and (eq $labels.service "{alarm.source}") {has_name}'
