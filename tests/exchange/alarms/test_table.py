"""The table of alarms agrees with the source code and the manual."""

from __future__ import annotations

import re

import pytest

from exchange.alarms import table
from exchange.config.installed_services import service_names
from tests.exchange.alarms.raised_names import raised_in, raised_in_other_ways, shape
from tests.reference_pages import PROGRAMS, commands
from tests.tidy_source import ROOT, parse, sources


def declaration_of(source, name):
    """What the product finds for an alarm of this shape."""
    example = name.replace("{}", "x1")
    if source in {table.NODE, table.REPLICATION, table.REGISTRY}:
        return table.node_alarm(example)
    return table.service_alarm(source, example)


def test_the_table_has_exactly_the_alarms_that_the_source_raises():
    raised = {alarm for source in sources("exchange", "replication") for alarm in raised_in(source)}
    found = {alarm: declaration_of(*alarm) for alarm in {*raised, *raised_in_other_ways()}}
    undeclared = [
        (source, name)
        for (source, name), alarm in found.items()
        if alarm is table.UNDECLARED or (shape(alarm.name) == "{}" and name != "{}")
    ]
    unused = [
        (alarm.source, alarm.name)
        for alarm in table.alarms()
        if alarm.source != table.PROMETHEUS and alarm not in found.values()
    ]

    assert undeclared == [], "declare them in exchange/alarms/table.toml"
    assert unused == [], "nothing raises them"


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("ctx.alarm('new', text)", "new"),
        ("self._ctx.alarm(f'new {symbol}', text)", "new {}"),
        ("NAME = 'new'\nctx.alarm(NAME, text)", "new"),
        ("report = partial(ctx.alarm, 'new')", "new"),
    ],
)
def test_a_new_alarm_is_caught(code, name):
    assert list(raised_in(parse("exchange/services/funding/x.py", code))) == [("funding", name)]
    assert declaration_of("funding", name) is table.UNDECLARED


def test_a_name_that_cannot_be_read_is_caught():
    with pytest.raises(LookupError, match=r"names\[0\]"):
        list(raised_in(parse("exchange/node/x.py", "core.alarms.set(names[0], text)")))


@pytest.mark.parametrize(
    ("service", "name", "source", "severity"),
    [
        ("funding", "shortfall", "funding", "critical"),
        ("funding", "reconciliation", "funding", "warning"),
        ("clearing", "reconciliation", "clearing", "critical"),
        ("audit", "gap", "audit", "critical"),
        ("orders", "gap", "runtime", "critical"),
        ("orders", "gaps2", "runtime", "critical"),
        ("mirror", "s2", "mirror", "warning"),
        ("mirror", "shard s2", "runtime", "critical"),
        ("rewards", "went back", "runtime", "critical"),
        ("rewards", "shortfall", "", "warning"),
    ],
)
def test_an_alarm_is_found_by_its_service_and_name(service, name, source, severity):
    alarm = table.service_alarm(service, name)

    assert (alarm.source, alarm.severity) == (source, severity)


def test_sources_alerts_and_names_are_valid():
    general = {table.NODE, table.REPLICATION, table.REGISTRY, table.RUNTIME, table.PROMETHEUS}
    alerts = {alert.name for alert in table.alerts()}
    for alarm in table.alarms():
        assert alarm.source in {*general, *service_names()}, alarm
        assert alarm.alert in {"", *alerts}, alarm
        assert re.fullmatch(r"[\w {}-]+", alarm.name), "a pattern would need escapes"
        if alarm.source in {table.PROMETHEUS, table.REGISTRY}:
            assert bool(alarm.expression) == bool(alarm.alert), alarm
    for alert in table.alerts():
        assert len({alarm.severity for alarm in table.alarms_of_alert(alert)}) == 1, alert


def test_the_pages_and_commands_that_alarms_name_exist():
    verbs = {
        context.command_path: {flag for param in context.command.params for flag in param.opts}
        for program, group in PROGRAMS.items()
        for context in commands(group, program)
    }
    for alarm in table.alarms():
        page, _, anchor = alarm.page.partition("#")
        if page:
            titles = re.findall(r"(?m)^#+ (.*)", (ROOT / "docs" / page).read_text("utf-8"))
            anchors = {re.sub(r"[^\w -]", "", title).lower().replace(" ", "-") for title in titles}
            assert anchor in {"", *anchors}, alarm
        for line in re.findall(r"`((?:exctl|exchange) .*?)`", alarm.first_action):
            verb = max((verb for verb in verbs if f"{line} ".startswith(f"{verb} ")), key=len)
            assert " " in verb, line
            assert set(re.findall(r"--[\w-]+", line)) <= verbs[verb], line
            assert not re.match(r" [a-z]", line.removeprefix(verb)) or not any(
                other.startswith(f"{verb} ") for other in verbs
            ), line
