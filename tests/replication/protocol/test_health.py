"""Flush times, health reports, and what a primary makes of them."""

from __future__ import annotations

import time

import pytest
from msgspec.structs import replace

from replication import flush_probe
from replication.flush_probe import FlushProbe, FlushTimes
from replication.protocol.effects import SendMessage, SetAlarm
from replication.protocol.health import HealthReadings
from replication.protocol.messages import Health
from replication.protocol.timing import MS
from tests.replication.lab import Lab
from tests.replication.link_desk import Node, settings_of
from tests.waiting import until

QUICK, SLOW = HealthReadings(MS, MS), HealthReadings(400 * MS, 400 * MS)
FULL = QUICK._replace(is_full=True, has_room=False)
REACHED, UNREACHED = QUICK._replace(hears_gateways=True), QUICK._replace(misses_gateways=True)


def live(lab, seconds, **vitals):
    for _ in range(4 * seconds):
        for name, own in vitals.items():
            lab[name].perform(lab[name].replica.on_vitals(lab.now, own))
        lab.run(250)


@pytest.mark.parametrize(
    ("primary", "standby", "leader"),
    [
        (FULL, SLOW, "b"),
        (SLOW, FULL, "a"),
        (SLOW, HealthReadings(), "a"),
        (FULL, QUICK._replace(has_room=False), "a"),
        (FULL._replace(hears_gateways=True), QUICK, "a"),
        (UNREACHED, REACHED, "b"),
        (UNREACHED, QUICK, "a"),
    ],
)
def test_the_lead_moves_only_to_a_lesser_trouble(primary, standby, leader):
    lab = Lab("a", "b").settle()
    lab.write(3)
    live(lab, 20, a=primary, b=standby)
    assert (lab.primary().name, lab["a"].roles().count("primary")) == (leader, 1)
    assert (len(lab.register.in_sync), lab["a"].answers()) == (2, [])


@pytest.mark.parametrize(("release", "is_sent"), [("0.4.0+rules.11", False), ("0.10.0", True)])
def test_reports_go_only_to_a_release_that_knows_them(release, is_sent):
    lab = Lab("a", "b")
    lab.cut("a", "b")
    for name, software in (("a", release), ("b", "0.5.0")):
        state = lab[name].replica._state  # noqa: SLF001
        state.me = replace(state.me, software=software)
    lab.link_all()
    live(lab.settle(), 1, b=QUICK)
    sent = {type(one.envelope.body) for one in lab["b"].told if isinstance(one, SendMessage)}
    assert (lab.primary().name, Health in sent) == ("a", is_sent)


@pytest.mark.parametrize(
    ("samples", "summary"),
    [
        ([400] * 4, (0, 0)),
        ([1, 1, 1, 1, 9_000], (1, 1)),
        ([1] + [400] * 4, (1, 400)),
        ([1] + [400] * 5, (400, 400)),
        ([1, 1, 900, 900, 900], (900, 900)),
    ],
)
def test_only_lasting_slowness_raises_the_minimum(samples, summary):
    times = FlushTimes()
    for one in samples:
        times.add(one * MS)
    assert times.summary == tuple(one * MS for one in summary)


def test_the_probe_reports_a_failure_recovers_and_leaves_no_file(tmp_path, monkeypatch):
    monkeypatch.setattr(flush_probe, "PERIOD_NS", MS)
    probe = FlushProbe(directory := tmp_path / "log")
    probe.start()
    try:
        until(lambda: str(directory) in probe.problem)
        directory.mkdir()
        until(lambda: all(probe.times.summary) and not probe.problem)
        assert list(directory.iterdir()) == []
    finally:
        probe.stop()


def test_waiting_for_a_cpu_is_not_flush_time(tmp_path, monkeypatch):
    monkeypatch.setattr(flush_probe, "PERIOD_NS", MS)
    monkeypatch.setattr(flush_probe, "_run_queue_ns", time.monotonic_ns)
    probe = FlushProbe(tmp_path)
    probe.start()
    try:
        until(lambda: probe.times.summary == (1, 1))
    finally:
        probe.stop()


@pytest.mark.usefixtures("link_clock")
def test_a_broken_link_is_dialled_again_before_the_retry_interval(monkeypatch):
    monkeypatch.setattr("replication.links.tls.WORKING_S", 0)
    n2 = Node(settings_of("n2", {"n1": 1}, None))
    n1 = Node(settings_of("n1", {"n2": n2.endpoint.port}, None, retry_s=3_600))
    try:
        for node in (n2, n1):
            node.start()
        until(lambda: n1.heard.ups() and n2.heard.ups())
        n2.links._peers["n1"].close("broken by the test")  # noqa: SLF001
        until(lambda: len(n1.heard.ups()) == 2)
    finally:
        for node in (n1, n2):
            node.endpoint.stop()


def test_a_handshake_delays_a_takeover_only_as_long_as_silence_would():
    lab = Lab("a", "b").settle()
    lab.kill("a")
    for role in ("standby", "primary"):
        for _ in range(60):
            lab["b"].perform(lab["b"].replica.on_relinking(lab.now))
            lab.run(10)
        assert lab["b"].roles()[-1] == role


def test_a_third_copy_leaves_and_joins_without_a_pause():
    lab = Lab("a", "b", "c", mode="pause").settle()
    lab["a"].told.clear()
    lab.cut("a", "c", seen=False)
    lab["c"].is_up = False
    lab.run(1_500)
    assert "c" not in lab.register.in_sync
    lab.restart("c")
    lab.run(500)
    assert "c" in lab.register.in_sync
    assert not [one for one in lab["a"].told if isinstance(one, SetAlarm) and "degrade" in one.text]
