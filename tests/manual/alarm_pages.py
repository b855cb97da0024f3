"""The manual's pages that are generated from the table of alarms."""

from __future__ import annotations

import re
from itertools import groupby

from exchange.alarms import table
from exchange.alarms.prometheus_rules import duration
from tests.tidy_source import ROOT

INTRODUCTION = """\
# Alarms

Generated from `exchange/alarms/table.toml` by `make docs`. An alarm's text says what is wrong in
this case; this page says what its name means and what to do first.

| | Critical | Warning |
|---|---|---|
| `exctl doctor` | `SERIOUS`, exits with 5 | `warning` |
| `exctl status` | adds the first action, exits with 5 | exits with 5 for a node, 0 for a service |
| `exctl service list` | adds the first action, exits with 5 | exits with 5 |
| [Prometheus](../reference/monitoring.md#runbook) | the alert below | the alert below, if any, \
and `LockstepUnhealthy` after five minutes |

`GetStatus` and `ListServices` give staff each alarm's name, severity and first action in
`raised_alarms`, and so does `exctl -o json status`. A part of a name in braces varies. An alarm
that is not listed here, such as one of a third-party service, is a warning."""

SECTIONS = {
    table.NODE: ("Nodes", ""),
    table.REPLICATION: ("Replication", "Nodes report these too."),
    table.REGISTRY: (
        "Stopped processes",
        "The nodes and `exctl` report these for a process that cannot. Alarm metrics lack them.",
    ),
    table.RUNTIME: (
        "Any service",
        "These names keep their severity in a third-party service, so its own alarms need others.",
    ),
    table.PROMETHEUS: (
        "Conditions on metrics",
        "No process raises these. Doctor checks `backup-age` too, and `disk-filling` as serious.",
    ),
}


def _section(source):
    return SECTIONS.get(source, (f"Service {source}", ""))


def _row(alarm):
    name = f"[`{alarm.name}`](../{alarm.page})" if alarm.page else f"`{alarm.name}`"
    severity = alarm.severity + "; a warning while another copy runs" * alarm.is_eased_by_copy
    alert = alarm.alert_name and f"`{alarm.alert_name}`"
    return f"| {name} | {severity} | {alarm.meaning} | {alarm.first_action} | {alert} |"


def alarms_page():
    lines = [INTRODUCTION]
    for source, alarms in groupby(table.alarms(), key=lambda alarm: alarm.source):
        title, note = _section(source)
        lines += ["", f"## {title}", "", *([note, ""] if note else [])]
        lines += ["| Name | Severity | Meaning | First action | Alert |", "|---|---|---|---|---|"]
        lines += map(_row, alarms)
    return "\n".join(lines) + "\n"


def _runbook_entry(alert):
    alarms = table.alarms_of_alert(alert)
    when = f"after {duration(alert.wait_s)}" if alert.wait_s else "at once"
    head = f"{alert.summary}: {alarms[0].severity} {when}."
    if alert.name == table.OTHER_CRITICAL_ALERT:
        advice = [f"{head} Look up its label `alarm` under [alarms](../reference/alarms.md)."]
    elif len({alarm.first_action for alarm in alarms}) == 1:
        advice = [f"{head} {_action(alarms[0])}"]
    else:
        items = (f"- `{alarm.name}` ({_owner(alarm)}): {_action(alarm)}" for alarm in alarms)
        advice = [head, "", *items]
    return ["", f"### {alert.name}", "", *advice]


def _owner(alarm):
    return "any service" if alarm.source == table.RUNTIME else alarm.source


def _action(alarm):
    return alarm.first_action + (f" [Details](../{alarm.page})." if alarm.page else "")


def monitoring_page():
    """The page as it is written, with the runbook between its two comments."""
    page = (ROOT / "docs/reference/monitoring.md").read_text("utf-8")
    before, start, _, end, after = re.split(r"(<!--.*-->)", page)
    entries = [line for alert in table.alerts() for line in _runbook_entry(alert)]
    return "\n".join([before + start, *entries, "", end + after])
