"""The primary's measurement of lag, its alarm, and how long a node may sleep between ticks."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from replication.protocol import disaster_recovery
from replication.protocol.disaster_recovery import LagMeter, loss_bound
from replication.protocol.follower import Follower
from replication.protocol.messages import Heartbeat
from replication.protocol.tick_interval import rest_ns
from replication.protocol.timing import MS
from tests.replication.lone_node import ack, append, at, connect, lead, node_state


class Cluster:
    """A primary that commits alone, and a DR node that has five entries."""

    def __init__(self):
        self.state = node_state(in_sync="a")
        self.primary = lead(self.state, d=5)
        self.meter = LagMeter(self.state)

    def tick(self, ms, ns=0, commits=0):
        at(self.state, ms, ns)
        append(self.state, commits)
        self.primary.advance()
        self.primary.on_tick(write_waits=False)
        self.meter.on_tick(self.primary)
        return list(self.state.alarms)

    def lag_at(self, index):
        ack(self.state, self.primary, "d", index)
        return self.meter.lag(self.primary.peers["d"])


def test_lag_counts_from_the_first_commit_that_the_follower_lacks():
    cluster = Cluster()
    for ms in (10, 20, 30):
        cluster.tick(ms, commits=1)
    cluster.tick(50)
    lags = [cluster.lag_at(index) for index in (5, 6, 8)]
    assert lags == [(3, -1, 40 * MS), (2, 20, 30 * MS), (0, 0, 0)]


@pytest.mark.parametrize(("ns", "lag_ms"), [(0, 2000), (-1, 1000)])
def test_old_commit_times_are_kept_once_a_minute(monkeypatch, ns, lag_ms):
    monkeypatch.setattr(disaster_recovery, "SAMPLES_MAX", 2)
    cluster = Cluster()
    for ms in (0, 60_000):
        cluster.tick(ms, commits=1)
    cluster.tick(120_000, ns, commits=1)
    cluster.tick(121_000, commits=1)
    cluster.tick(122_000, commits=1)
    assert cluster.lag_at(7).ns == lag_ms * MS


def test_the_alarm_needs_over_100_ms_of_lag_for_a_whole_second():
    cluster = Cluster()
    cluster.tick(0, commits=1)
    assert [cluster.tick(100), cluster.tick(100, 1), cluster.tick(1100)] == [[]] * 3
    assert cluster.tick(1100, 1) == ["DR_LAG_d"]
    cluster.lag_at(6)
    assert [cluster.tick(1200, commits=1), cluster.tick(1400)] == [[], []]
    cluster.primary.on_link_down("d")
    assert cluster.tick(1400) == ["DR_LAG_d"]


def test_the_loss_bound_counts_from_the_last_heartbeat_under_a_lease():
    state = node_state("d")
    follower = Follower(state)
    for ms, version in [(10, 7), (20, 0)]:
        at(state, ms)
        follower.on_heartbeat(Heartbeat(0, 1, 0, 0, version), is_taking_snapshot=False)
    assert loss_bound(state, follower) == (0, 10 * MS, True)


def roles_of(primary=None, follower=None):
    idle = SimpleNamespace(is_idle=True, is_active=False)
    return SimpleNamespace(primary=primary, follower=follower, requests=idle, intake=idle)


def test_a_primary_sleeps_only_while_it_is_quiet_and_every_follower_is_served():
    state = node_state()
    append(state)
    primary = lead(state, b=6, d=6)
    rests = []
    for commits in (0, 0, 1, 0):
        append(state, commits)
        primary.on_tick(write_waits=False)
        rests.append(rest_ns(state, roles_of(primary)))
    assert rests == [0, 50 * MS, 0, 50 * MS]
    at(state, 51)
    assert rest_ns(state, roles_of(primary)) == 0
    at(state, 0)
    ack(state, primary, "b", 7)  # now d lacks a committed entry
    assert rest_ns(state, roles_of(primary)) == 0


@pytest.mark.parametrize(("ns", "rest"), [(0, 100 * MS), (1, 0)])
def test_a_follower_sleeps_while_its_primary_was_heard_within_two_beats(ns, rest):
    state = node_state("b")
    connect(state, "a")
    follower = Follower(state)
    follower.sync_id = 1
    at(state, 100, ns)
    assert rest_ns(state, roles_of(follower=follower)) == rest
