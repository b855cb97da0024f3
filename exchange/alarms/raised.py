"""Raised alarms as the status RPCs report them: with their name, severity and first action."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from exchange.alarms import table
from exchange.alarms.table import Alarm
from exchange.api.v1.cluster_service_pb2 import NodeStatus
from exchange.api.v1.common_pb2 import RaisedAlarm
from exchange.api.v1.runtime_service_pb2 import ServiceStatus

_ALARM_OF_STATE = {
    "lost": (table.REGISTRY, "lost"),
    "absent": (table.REGISTRY, "absent"),
    "failed": (table.RUNTIME, "failed"),
}
STOPPED_STATES = frozenset(_ALARM_OF_STATE)


def raised(alarm: Alarm, name: str, text: str) -> RaisedAlarm:
    """The report of an alarm. `name` has the declaration's variable parts filled in."""
    return RaisedAlarm(
        name=name, severity=alarm.severity, text=text, first_action=alarm.first_action
    )


def raised_by_service(service: str, texts: Mapping[str, str]) -> list[RaisedAlarm]:
    """The reports of a service's own alarms, from their texts by name."""
    return [raised(table.service_alarm(service, name), name, text) for name, text in texts.items()]


def raised_by_node(name: str, text: str) -> RaisedAlarm:
    """The report of an alarm in a node's row, which may be another node's finding about it."""
    return raised(table.node_alarm(name), name, text)


def add_node_alarm(node: NodeStatus, name: str, text: str) -> None:
    """Add an alarm to a node's row, in both of its fields."""
    node.alarms.append(text)
    node.raised_alarms.append(raised_by_node(name, text))


def alarms_of_node(node: NodeStatus) -> list[RaisedAlarm]:
    """A node's alarms, each text once. Older releases, and redacted rows, have only the texts."""
    by_text = {alarm.text: alarm for alarm in node.raised_alarms}
    return [
        by_text.get(text) or raised_by_node("" if node.connected else "no-link", text)
        for text in dict.fromkeys(node.alarms)  # two nodes may refuse it in the same words
    ]


def alarms_of_service(service: ServiceStatus, listed: Sequence[ServiceStatus]) -> list[RaisedAlarm]:
    """A service's alarms, given the other services of its shard.

    Where its row has only texts, or none because the caller is not staff, its state decides.
    """
    by_text = {alarm.text: alarm for alarm in service.raised_alarms}
    state_key = _ALARM_OF_STATE.get(service.state)
    if state_key is None:
        return [by_text.get(text) or raised(table.UNDECLARED, "", text) for text in service.alarms]
    state_alarm = table.declared(*state_key)
    has_running_copy = any(row.name == service.name and row.state == "running" for row in listed)
    reports = []
    for text in service.alarms or [service.state]:
        report = by_text.get(text)
        if report is None or report.name == state_alarm.name:
            report = raised(state_alarm, state_alarm.name, text)
            if state_alarm.is_eased_by_copy and has_running_copy:
                report.severity = table.WARNING
        reports.append(report)
    return reports


def has_critical_alarm(services: Sequence[ServiceStatus]) -> bool:
    """Whether any of one shard's services has a critical alarm, which includes having stopped."""
    reports = (report for service in services for report in alarms_of_service(service, services))
    return any(report.severity == table.CRITICAL for report in reports)
