"""Rule 17: a member is judged by its acknowledgements, and waits longer before each return."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from replication.penalty import Penalty
from replication.protocol import messages as m
from replication.protocol.effects import SendMessage
from replication.protocol.follower_progress import FollowerProgress
from replication.protocol.health import HealthReadings
from replication.protocol.lateness import AnswerTimer, LostTime
from replication.protocol.timing import MS
from tests.replication.lab import Lab
from tests.replication.lone_node import START, append, hello_of, node_state

HOUR_MS = 3_600_000


def three(mode="pause"):
    return Lab("a", "b", "c", mode=mode).settle()


def members(lab):
    return "".join(sorted(lab.register.in_sync))


def alarms(lab):
    return lab.primary().replica.status(lab.now).alarms


def trade(lab, ms, *, slow="", flush_ms=200):
    """Propose an entry every `flush_ms`, which the disks of `slow` take that long to flush."""
    for _ in range(0, ms, flush_ms):
        for name in slow:
            lab[name].disk_stuck = True
        lab.write(1)
        lab.run(flush_ms)
        for name in slow:
            lab[name].disk_stuck = False
            lab[name].flush()
        lab.deliver()


def ms_until_it_returns(lab, name):
    began_ns = lab.now
    while name not in lab.register.in_sync:
        assert lab.now - began_ns < 60_000 * MS
        lab.run(100)
    return (lab.now - began_ns) // MS


def crash(lab, name):
    lab.kill(name)
    lab.run(500)
    lab.restart(name)


@pytest.mark.promise("reference/cluster.md", "A late standby leaves the in-sync set")
def test_a_late_member_leaves_with_an_alarm_and_waits_longer_before_each_return():
    lab = three()
    for wait_s in (5, 10, 15):
        trade(lab, 600, slow="c")
        assert members(lab) == "abc"
        trade(lab, 2_000, slow="c")
        assert members(lab) == "ab"
        assert f"well for up to {wait_s} s" in alarms(lab)["SLOW_MEMBER_c"]
        assert ms_until_it_returns(lab, "c") == pytest.approx(1_000 * wait_s, abs=400)
        assert alarms(lab) == {}


def test_a_member_that_stays_late_stays_out_and_leaves_the_register_and_the_grant_alone():
    lab = three()
    trade(lab, 2_000, slow="c")
    version = lab.register.version
    trade(lab, 20_000, slow="c")
    assert (members(lab), lab.register.version) == ("ab", version)
    assert lab["a"].replica.grantor.why_not() == ""


@pytest.mark.parametrize(("slow", "late"), [("bc", ["b", "c"]), ("abc", [])])
def test_nobody_leaves_when_all_are_slow_alike(slow, late):
    lab = three()
    version = lab.register.version
    trade(lab, 5_000, slow=slow)
    assert sorted(alarms(lab)) == [f"SLOW_MEMBER_{name}" for name in late]
    trade(lab, 6_000)
    assert (lab.register.version, alarms(lab)) == (version, {})


def test_the_only_standby_stays_however_late_and_lasting_lateness_raises_the_alarm():
    lab = Lab("a", "b").settle()
    trade(lab, 1_600, slow="b")
    assert alarms(lab) == {}
    trade(lab, 3_000, slow="b")
    assert (members(lab), list(alarms(lab))) == ("ab", ["SLOW_MEMBER_b"])


@pytest.mark.parametrize("lost", ["a", "b"])
def test_a_late_node_returns_at_once_when_it_is_needed(lost):
    lab = three()
    trade(lab, 2_000, slow="c")
    lab.kill(lost)
    lab.run(500)
    assert members(lab) == "abc".replace(lost, "")


def test_a_recovered_node_soon_replaces_a_member_that_has_become_late():
    lab = three()
    for _ in range(4):
        ms_until_it_returns(lab, "c")
        trade(lab, 2_000, slow="c")
    assert "well for up to 20 s" in alarms(lab)["SLOW_MEMBER_c"]
    trade(lab, 8_000, slow="b")
    assert members(lab) == "ac"


@pytest.mark.parametrize("cure", ["unfence", "restart", "new disk"])
def test_an_operator_or_a_repair_ends_the_wait(cure):
    lab = three()
    trade(lab, 2_000, slow="c")
    if cure == "unfence":
        lab.ask("a", "unfence", "c")
    else:
        lab.kill("c")
        lab.restart("c", wiped=cure == "new disk")
    assert ms_until_it_returns(lab, "c") <= 100


@pytest.mark.parametrize(
    ("nodes", "waits_s"), [("abc", [0, 1, 2, 3]), ("ab", [0] * 11 + [1, 2])], ids=["three", "two"]
)
def test_a_node_in_a_crash_loop_waits_longer_each_time(nodes, waits_s):
    lab = Lab(*nodes).settle()
    for wait_s in waits_s:
        crash(lab, "b")
        assert ms_until_it_returns(lab, "b") == pytest.approx(1_000 * wait_s, abs=100)


def commits(lab):
    index = lab.primary().propose(b"entry")
    lab.deliver()
    return lab.primary().replica.committed_index == index


def restart_at_once(lab, name):
    """The node is back before the primary would remove it."""
    lab.kill(name)
    lab.run(100)
    lab.restart(name)
    lab.run(500)


def test_a_crash_loop_of_the_only_standby_stops_changing_a_paused_register():
    lab = Lab("a", "b", mode="pause").settle()
    for _ in range(20):
        restart_at_once(lab, "b")
    version = lab.register.version
    restart_at_once(lab, "b")
    assert lab.register.version == version
    assert "keeps restarting" in alarms(lab)["SLOW_MEMBER_b"]
    assert "degrade" in lab["a"].replica.pause
    lab.run(3_000)
    assert commits(lab)


def test_a_third_copy_that_restarts_too_quickly_to_be_missed_never_stops_commits():
    lab = three()
    for _ in range(20):
        restart_at_once(lab, "c")
        assert commits(lab)
    assert members(lab) == "ab"


def test_old_departures_delay_neither_a_needed_restart_nor_a_reconnect():
    lab = three()
    for _ in range(4):
        trade(lab, 2_000, slow="c")
        ms_until_it_returns(lab, "c")
    lab.cut("a", "c")
    lab.run(30)
    lab.link_all()
    lab.run(30)
    assert alarms(lab) == {}
    lab.kill("b")
    restart_at_once(lab, "c")
    assert commits(lab)


def test_a_single_pause_of_under_a_second_removes_nobody():
    lab = three()
    version = lab.register.version
    trade(lab, 950, slow="c", flush_ms=950)
    lab.run(100)
    assert (lab.register.version, alarms(lab)) == (version, {})


def test_a_joiner_that_never_catches_up_is_late_and_does_not_stand_against_a_grant():
    lab = three()
    crash(lab, "c")
    trade(lab, 3_000, slow="c")
    assert (members(lab), list(alarms(lab))) == ("ab", ["SLOW_MEMBER_c"])
    assert lab["a"].replica.grantor.why_not() == ""


def test_a_joiner_that_gains_ground_is_not_late():
    lab = three()
    crash(lab, "c")
    for flush_ms in (900, 600, 400, 250, 150):
        trade(lab, flush_ms, slow="c", flush_ms=flush_ms)
    assert ms_until_it_returns(lab, "c") <= 100


def test_a_primary_that_reads_late_blames_no_standby():
    """Each busy gap ends with a tick, before the answers that arrived in it are read."""
    lab = three()
    for _ in range(40):
        lab["a"].propose(b"entry")
        for gap_ms in (0, 120):
            lab.now += gap_ms * MS
            lab["a"].perform(lab["a"].replica.on_tick(lab.now, busy_ns=gap_ms * MS))
        lab.deliver()
        lab.run(100)
    assert alarms(lab) == {}


def test_a_year_of_the_fastest_flapping_fills_under_an_eighth_of_the_register():
    """Each repeat makes two of the register's 200,000 changes."""
    penalty = Penalty()
    now_ns = changes = 0
    while now_ns < 365 * 24 * HOUR_MS * MS:
        wait_ns = penalty.delay_ns(now_ns)
        penalty.add(now_ns)
        now_ns += wait_ns
        changes += 2
    assert changes < 25_000


@pytest.mark.parametrize(("percent", "is_late"), [(1, False), (2, True)])
def test_a_node_may_cost_one_percent_of_the_time(percent, is_late):
    lost = LostTime()
    for second in range(600):
        lost.add(second * 1_000 * MS, 10 * percent * MS)
    assert lost.is_late == is_late


@pytest.mark.parametrize(
    ("round_trip_ms", "own_flush_ms", "allowed_ms"),
    [(0, 0, 50), (80, 0, 130), (900, 0, 150), (0, 30, 120)],
)
def test_distance_and_an_equally_slow_disk_are_no_lateness(round_trip_ms, own_flush_ms, allowed_ms):
    state = node_state()
    peer = FollowerProgress("b", "data", 1, hello_of("b"), START)
    peer.echoed(START - round_trip_ms * MS, START)
    append(state)
    timer = AnswerTimer()
    lost = [
        timer.lost_ns(START + ns, peer, state.tail, own_flush_ms * MS)
        for ns in (0, allowed_ms * MS, allowed_ms * MS + 1)
    ]
    assert [ns > 0 for ns in lost] == [False, False, True]


def stutter(lab, seconds, *, busy_ms=0, reporting="bc"):
    """Node a has a tick only every 250 ms, while the standbys report as usual."""
    for _ in range(4 * seconds):
        lab["a"].is_up = False
        lab.run(250)
        lab["a"].is_up = True
        for name in reporting:
            lab[name].perform(lab[name].replica.on_vitals(lab.now, HealthReadings(MS, MS)))
        lab["a"].perform(lab["a"].replica.on_tick(lab.now, busy_ns=busy_ms * MS))
        lab.deliver()


@pytest.mark.parametrize(
    ("busy_ms", "reporting", "leads"), [(0, "bc", False), (200, "bc", True), (0, "b", True)]
)
def test_a_primary_that_does_not_run_hands_over_but_a_busy_one_stays(busy_ms, reporting, leads):
    lab = three()
    stutter(lab, 13, busy_ms=busy_ms, reporting=reporting)
    assert all(value.primary == "a" for value in lab.history) == leads


def test_a_primary_of_release_0_5_gets_the_report_that_it_knows():
    lab = three()
    for name, software in (("a", "0.5.0"), ("b", "0.6.0"), ("c", "0.6.0")):
        state = lab[name].replica._state  # noqa: SLF001
        state.me = replace(state.me, software=software)
    for pair in ("ab", "ac", "bc"):
        lab.cut(*pair)
    lab.link_all()
    stutter(lab, 11, busy_ms=250)
    frames = [
        msgspec.msgpack.decode(m.encode(one.envelope))
        for one in lab["b"].told
        if isinstance(one, SendMessage) and one.peer == "a" and type(one.envelope.body) is m.Health
    ]
    assert frames[-1][-1] == [16, MS, MS, True, False, True, 0, False]
