"""Automatic hand-over: how long each trouble must last, who gets the lead, and how often."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import messages as m
from replication.protocol.health import HealthMonitor, HealthReadings, is_much_slower
from replication.protocol.timing import MS
from tests.replication.lone_node import (
    START,
    ack,
    append,
    at,
    connect,
    digest_at,
    lead,
    node_state,
    receivers,
    sent,
)

WELL = m.Health(MS, MS, has_room=True, hears_gateways=True, may_lead=True, rest_ns=0)
QUICK = HealthReadings(MS, MS)
SLOW = HealthReadings(400 * MS, 400 * MS)
FULL = QUICK._replace(is_full=True)


class Cluster:
    """A primary whose standbys answer, and repeat their health reports, before every check."""

    def __init__(self, vitals=QUICK, nodes=None, **reports):
        self.reports = reports or {"b": WELL}
        names = "a" + "".join(self.reports)
        self.state = node_state(nodes=nodes or names, in_sync=names)
        self.health = HealthMonitor(self.state)
        self.health.own = vitals
        self.primary = lead(self.state, self.health, **dict.fromkeys(self.reports, 5))

    def check(self, ms, ns=0, *, flushed=5, is_switching=False):
        at(self.state, ms, ns)
        for name, report in self.reports.items():
            ack(self.state, self.primary, name, flushed)
            if report:
                self.health.on_report(name, report)
        return self.primary.check_hand_over(is_switching=is_switching)

    def successor_at(self, ms):
        """The node that gets the lead at this time, but not before."""
        assert self.check(ms, -1) == ""
        return self.check(ms)


@pytest.mark.parametrize(
    ("vitals", "flag", "patience_ms", "reason"),
    [
        (QUICK, "repair", 1000, "needs a restart"),
        (SLOW, "", 250, "much slower"),
        (QUICK, "clock", 3000, "clock"),
        (FULL, "", 1500, "nearly full"),
        (QUICK._replace(misses_gateways=True), "", 2000, "gateways"),
    ],
)
def test_a_trouble_must_last_before_the_lead_moves(vitals, flag, patience_ms, reason):
    cluster = Cluster(vitals)
    cluster.health.needs_restart = flag == "repair"
    cluster.state.is_clock_outvoted = flag == "clock"
    cluster.check(0)
    assert cluster.state.alarms == {}
    assert cluster.successor_at(patience_ms) == "b"
    assert reason in cluster.state.alarms["HAND_OVER"]


def test_the_alarm_names_the_worst_trouble_not_counting_a_pause():
    cluster = Cluster(SLOW._replace(is_full=True))
    cluster.check(0)
    at(cluster.state, 200)
    cluster.primary.on_resume(100 * MS)
    for ns, reason in [(-1, "much slower"), (0, "nearly full")]:
        cluster.check(1600, ns)
        assert reason in cluster.state.alarms["HAND_OVER"]


def test_a_standby_must_be_better_off_for_as_long_as_the_trouble():
    cluster = Cluster(FULL, b=replace(WELL, has_room=False))
    cluster.check(0)
    cluster.reports["b"] = WELL
    cluster.check(700)
    assert cluster.successor_at(700 + 1500) == "b"


@pytest.mark.parametrize(
    ("vitals", "reports", "successor"),
    [
        (FULL, {"b": replace(WELL, may_lead=False)}, ""),
        (FULL, {"b": None}, ""),
        (FULL, {"d": WELL}, ""),
        (FULL, {"b": WELL, "c": replace(WELL, needs_restart=True)}, "b"),
        (
            FULL,
            {"b": WELL, "c": replace(WELL, least_flush_ns=99 * MS, usual_flush_ns=99 * MS)},
            "b",
        ),
        (FULL, {"b": WELL, "c": replace(WELL, hears_gateways=False)}, "b"),
        (FULL, {"b": replace(WELL, hears_gateways=False), "c": replace(WELL, has_room=False)}, ""),
        (SLOW, {"b": WELL, "c": replace(WELL, usual_flush_ns=100 * MS)}, "b"),
    ],
)
def test_the_standby_with_the_least_trouble_gets_the_lead(vitals, reports, successor):
    cluster = Cluster(vitals, **reports)
    cluster.check(0)
    assert cluster.check(1500) == successor


@pytest.mark.parametrize(
    ("release", "vitals", "successor"),
    [("0.4.0", QUICK, "b"), ("0.5.0", QUICK, ""), ("0.4.0", FULL, "")],
)
def test_a_release_without_reports_is_offered_the_lead_only_for_a_clock(release, vitals, successor):
    cluster = Cluster(vitals, b=None)
    connect(cluster.state, "b", software=release)
    cluster.state.is_clock_outvoted = True
    cluster.check(0)
    assert cluster.check(3000) == successor


@pytest.mark.parametrize(
    ("nodes", "reports"),
    [("abc", {"b": WELL}), ("abc", {"b": WELL, "c": replace(WELL, needs_restart=True)})],
)
def test_a_primary_is_repaired_only_after_the_other_nodes(nodes, reports):
    cluster = Cluster(QUICK, nodes, **reports)
    cluster.health.needs_restart = True
    assert (cluster.check(0), cluster.check(1000), cluster.state.alarms) == ("", "", {})


def test_no_switch_begins_during_another_or_during_a_register_change():
    cluster = Cluster(FULL)
    cluster.check(0)
    assert cluster.check(1500, is_switching=True) == ""
    cluster.state.propose("a change")
    assert cluster.check(1500) == ""


@pytest.mark.parametrize(("ns", "next_rest_s"), [(0, 40), (1, 10)])
def test_the_rest_doubles_up_to_forty_seconds_until_five_minutes_were_calm(ns, next_rest_s):
    cluster = Cluster(SLOW, b=WELL, c=WELL)
    cluster.check(0)
    successors = [cluster.successor_at(250 + 1000 * s) for s in (0, 10, 30, 70)]
    assert "".join(successors) in {"bcbc", "cbcb"}
    assert cluster.check(250 + 1000 * (110 + 300), ns)
    assert cluster.health.rest_until_ns == cluster.state.now_ns + next_rest_s * 1000 * MS


def test_without_a_register_the_lead_is_offered_once_per_retry_interval():
    cluster = Cluster()
    cluster.state.register_healthy = False
    offers = [("b", m.TransferOffer(5, digest_at(5), keeps_me=True))]
    for ms, ns, expected in [(0, 0, []), (1000, -1, []), (1000, 0, offers), (1250, 0, [])]:
        cluster.check(ms, ns)
        assert sent(cluster.state) == expected
    cluster.check(1250, 1, is_switching=True)
    assert sent(cluster.state) == []
    cluster.check(1250, 1)
    assert sent(cluster.state) == offers
    append(cluster.state, flush=False)
    cluster.primary.on_proposed()
    cluster.check(2000, flushed=6)
    assert sent(cluster.state, m.TransferOffer) == []  # entry 6 is not committed


@pytest.mark.parametrize(
    ("unflushed", "flushed", "offered"), [(2, 5, ""), (2, 6, "bc"), (0, 5, "bc")]
)
def test_a_stalled_primary_steps_aside_once_for_those_who_are_ahead(unflushed, flushed, offered):
    cluster = Cluster(b=WELL, c=WELL)
    append(cluster.state, unflushed, flush=False)
    cluster.primary.on_proposed()
    cluster.primary.is_stalled = True
    cluster.check(0, flushed=flushed)
    cluster.check(1, flushed=flushed)
    offer = m.TransferOffer(5 + unflushed, digest_at(5 + unflushed), keeps_me=False)
    assert sent(cluster.state, m.TransferOffer) == [(name, offer) for name in offered]
    assert ("DISK_STALLED" in cluster.state.alarms) == bool(offered)


@pytest.mark.parametrize(("other_ns", "limit_ns"), [(1, 50 * MS), (20 * MS, 80 * MS)])
def test_much_slower_means_above_fifty_ms_and_four_times_the_other(other_ns, limit_ns):
    assert [is_much_slower(limit_ns + ns, other_ns) for ns in (0, 1)] == [False, True]


def test_the_slow_disk_alarm_rises_with_the_minimum_and_ends_with_the_median():
    state = node_state()
    health = HealthMonitor(state)
    for least, usual, is_raised in [(0, 1, False), (1, 1, True), (0, 1, True), (0, 0, False)]:
        health.on_vitals(HealthReadings(100 * MS + least, 100 * MS + usual))
        assert ("SLOW_DISK" in state.alarms) == is_raised


def test_a_report_counts_for_two_seconds_and_one_leadership():
    state = node_state()
    health = HealthMonitor(state)
    slow = m.Health(99 * MS, 99 * MS, *[True] * 3, rest_ns=7, needs_restart=True)
    health.on_report("b", replace(WELL, rest_ns=9))
    health.on_report("c", slow)
    assert health.rest_until_ns == START + 9
    at(state, 2000, 1)
    assert health.reports() == {}
    at(state, 2000)
    assert health.reports() == {"b": replace(WELL, rest_ns=9), "c": slow}
    health.forget_peers()
    assert (health.reports(), health.restart_requests) == ({}, set())


@pytest.mark.parametrize(
    ("field", "value", "rest_ns"),
    [("register_healthy", False, 5), ("is_clock_wrong", True, 0), ("is_clock_unchecked", True, 0)],
)
def test_a_report_says_that_the_node_would_refuse_the_lead(field, value, rest_ns):
    state = node_state("b")
    connect(state, "a")
    health = HealthMonitor(state)
    health.rest_until_ns = rest_ns and START + rest_ns
    setattr(state, field, value)
    health.on_vitals(QUICK._replace(hears_gateways=True))
    assert sent(state) == [("a", replace(WELL, may_lead=False, rest_ns=rest_ns))]


def test_a_permission_to_restart_lasts_half_a_second_and_one_request():
    state = node_state("b")
    health = HealthMonitor(state)
    health.on_may_restart()
    health.ask_restart(is_needed=True)
    assert not health.may_restart
    health.on_may_restart()
    at(state, 500)
    assert not health.may_restart
    at(state, 500, -1)
    health.ask_restart(is_needed=True)
    assert health.may_restart
    health.ask_restart(is_needed=False)
    health.ask_restart(is_needed=True)
    assert not health.may_restart


@pytest.mark.parametrize(("name", "asked"), [("d", "a"), ("r", "")])
def test_only_a_read_replica_restarts_without_asking(name, asked):
    state = node_state(name)
    connect(state, "a")
    health = HealthMonitor(state)
    health.on_vitals(QUICK)
    assert not health.may_restart
    health.ask_restart(is_needed=True)
    assert (receivers(state, m.Health), health.may_restart) == (asked, not asked)


def test_a_trouble_that_ends_takes_the_standbys_advantage_with_it():
    cluster = Cluster(FULL)
    cluster.check(0)
    cluster.health.own = QUICK
    cluster.check(1000)
    cluster.health.own = FULL
    cluster.check(1100)
    assert cluster.successor_at(1100 + 1500) == "b"


def test_one_standby_that_hears_gateways_is_enough():
    deaf = replace(WELL, hears_gateways=False)
    cluster = Cluster(QUICK._replace(misses_gateways=True), b=WELL, c=deaf)
    cluster.check(0)
    assert cluster.check(2000) == "b"
