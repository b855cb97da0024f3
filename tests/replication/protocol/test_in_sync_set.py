"""The changes to the in-sync set that a primary proposes, its alarms, and restart permissions."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import messages as m
from replication.protocol.effects import StorePromise
from replication.protocol.health import HealthMonitor
from replication.protocol.in_sync_set import InSyncSetManager
from tests.replication.lone_node import (
    ack,
    at,
    connect,
    lead,
    members,
    node_state,
    proposed,
    receivers,
)

HOUR_MS = 3_600_000


class Cluster:
    def __init__(self, followers, mode="continue", *, last=5, **settings):
        self.state = node_state(on_single_copy=mode, **settings)
        self.health = HealthMonitor(self.state)
        self.primary = lead(self.state, self.health, **dict.fromkeys(followers, last))
        self.manager = InSyncSetManager(self.state, self.primary)

    def tick(self, ms=0, ns=0, answering=""):
        """The proposed in-sync set, if any."""
        at(self.state, ms, ns)
        for name in answering:
            ack(self.state, self.primary, name, 5)
        self.manager.on_tick()
        return "".join(proposed(self.state).in_sync) if proposed(self.state) else None

    def win(self):
        old, pending = self.state.register, self.state.change.pending
        self.state.register, self.state.change.pending = pending.new, None
        self.manager.on_register_changed(old, pending.what)


@pytest.mark.parametrize(("linked", "limit_ms"), [("b", 1000), ("", 400)])
def test_a_silent_member_leaves_after_shrink_and_a_disconnected_one_sooner(linked, limit_ms):
    cluster = Cluster(linked)
    assert (cluster.tick(limit_ms), cluster.tick(limit_ms, 1)) == (None, "a")
    cluster.win()
    assert "the next loss of a disk" in cluster.state.alarms["COPIES"]
    assert (cluster.state.committed, cluster.manager.pause) == (5, "")


@pytest.mark.parametrize(
    ("mode", "in_sync", "proposal", "is_paused"),
    [("continue", "ab", "a", False), ("pause", "abc", "ac", False), ("pause", "ab", None, True)],
)
def test_a_silent_member_pauses_commits_only_if_it_is_needed(mode, in_sync, proposal, is_paused):
    cluster = Cluster(in_sync[1:], mode, nodes=in_sync, in_sync=in_sync)
    assert (cluster.tick(), cluster.manager.pause, cluster.state.alarms) == (None, "", {})
    assert cluster.tick(1001, answering=in_sync[2:]) == proposal
    assert "is silent" in cluster.state.alarms["COPIES"]
    assert bool(cluster.manager.pause) == is_paused


@pytest.mark.parametrize(("nodes", "alarms"), [("ad", []), ("abd", ["COPIES"])])
def test_one_copy_is_an_alarm_only_with_another_data_node(nodes, alarms):
    cluster = Cluster("", "pause", nodes=nodes, in_sync="a")
    cluster.tick()
    assert (list(cluster.state.alarms), bool(cluster.manager.pause)) == (alarms, bool(alarms))


@pytest.mark.parametrize(
    ("name", "is_accepted", "warns"), [("d", False, True), ("d", True, False), ("a", False, False)]
)
def test_a_promoted_node_warns_that_it_would_not_restart_alone(name, is_accepted, warns):
    cluster = Cluster("", name=name, primary=name, in_sync=name, single_copy_accepted=is_accepted)
    cluster.tick()
    assert ("Should it start again" in cluster.state.alarms["COPIES"]) == warns


@pytest.mark.parametrize(
    ("name", "in_sync", "after"), [("a", "acd", "acb"), ("d", "d", "db"), ("a", "a", "ab")]
)
def test_a_joiner_replaces_a_spare_and_ends_a_single_copy_permission(name, in_sync, after):
    settings = {"name": name, "primary": name, "in_sync": in_sync, "single_copy_accepted": True}
    cluster = Cluster("b" + in_sync[1:], nodes="abcd", **settings)
    assert cluster.tick() == after
    assert not proposed(cluster.state).single_copy_accepted
    cluster.win()
    assert not any(
        peer.gets_uncommitted for peer in cluster.primary.peers.values() if peer.kind == "dr"
    )


@pytest.mark.parametrize(
    ("settings", "is_spare", "proposal"),
    [
        ({"mode": "spare"}, True, "ad"),
        ({"mode": "spare", "last": 4}, True, None),
        ({"mode": "spare", "fenced": {"d": "why"}}, False, None),
        ({"mode": "spare", "single_copy_accepted": True}, False, None),
        ({"mode": "pause"}, False, None),
    ],
    ids=str,
)
def test_only_an_unfenced_dr_node_with_the_whole_log_joins_as_a_spare(settings, is_spare, proposal):
    cluster = Cluster("rd", nodes="abdr", in_sync="a", **settings)
    assert (cluster.tick(), cluster.primary.peers["d"].gets_uncommitted) == (proposal, is_spare)


def test_nothing_is_proposed_without_a_quorum_or_during_an_offer():
    cluster = Cluster("b", in_sync="a")
    cluster.manager.on_tick(is_offered=True)
    cluster.state.register_healthy = False
    assert cluster.tick() is None


def test_a_higher_epoch_is_won_and_promised_before_the_waiting_peers_are_greeted():
    cluster = Cluster("b", nodes="abcd")
    state = cluster.state
    cluster.primary.on_hello("c", connect(state, "c", promised=8))
    connect(state, "d")
    assert (cluster.tick(), proposed(state).epoch) == ("ab", 9)
    cluster.win()
    assert (state.epoch, StorePromise(9) in state.out) == (9, True)
    assert (receivers(state, m.Hello), cluster.tick()) == ("cd", None)


def test_the_commit_index_is_noted_an_hour_after_the_last_change():
    cluster = Cluster("b")
    state = cluster.state
    at(state, 7)
    cluster.manager.on_register_changed(state.register, "a change")
    assert cluster.tick(HOUR_MS + 7, -1, answering="b") is None
    assert (cluster.tick(HOUR_MS + 7), proposed(state).committed) == ("ab", 5)
    state.out.clear()
    cluster.win()
    assert state.out == []


@pytest.mark.parametrize(
    ("mode", "nodes", "followers", "remaining"),
    [
        ("pause", "abc", "bc", "ac"),
        ("pause", "abd", "bd", None),
        ("continue", "abc", "b", None),
        ("continue", "abde", "bde", "a"),
        ("continue", "abde", "bd", None),
        ("spare", "abde", "be", "ae"),
        ("spare", "abde", "b", None),
    ],
)
def test_a_member_leaves_for_a_restart_only_if_it_can_be_spared(mode, nodes, followers, remaining):
    in_sync = "a" + followers.strip("de")
    cluster = Cluster(followers, mode, nodes=nodes, in_sync=in_sync)
    cluster.health.restart_requests.add("b")
    assert cluster.tick() == remaining
    assert receivers(cluster.state, m.MayRestart) == ""


def test_a_permission_to_restart_is_repeated_and_binding_until_the_request_ends():
    cluster = Cluster("bde", nodes="abde")
    cluster.health.restart_requests.add("e")
    for ms, ns, permitted in [(0, 0, "e"), (250, 0, ""), (250, 1, "e")]:
        cluster.tick(ms, ns)
        assert receivers(cluster.state, m.MayRestart) == permitted
        cluster.health.restart_requests.add("d")
    cluster.health.restart_requests.remove("e")
    cluster.tick(251)
    assert receivers(cluster.state, m.MayRestart) == "d"


def test_a_member_with_a_new_disk_joins_under_its_new_incarnation():
    cluster = Cluster("b")
    cluster.state.register = replace(cluster.state.register, in_sync={**members("a"), "b": 1})
    cluster.tick()
    assert proposed(cluster.state).in_sync == members("ab")
