"""The primary role alone: commit rule, lease, heartbeats and failure timeouts at their limits."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import messages as m
from replication.protocol import primary as primary_module
from replication.protocol.effects import Committed
from replication.protocol.follower_progress import Stage
from replication.protocol.health import HealthMonitor
from replication.protocol.timing import MS
from tests.replication.lone_node import (
    OTHER_DIGEST,
    START,
    ack,
    append,
    at,
    connect,
    lead,
    members,
    node_state,
    receivers,
    sent,
    take,
)


def tick(state, primary, ms, ns=0, *, write_waits=False):
    at(state, ms, ns)
    primary.on_tick(write_waits=write_waits)


def test_the_slowest_member_sets_the_commit_index_and_each_is_announced_once():
    state = node_state(nodes="abc", in_sync="abc")
    primary = lead(state, b=5, c=5)
    append(state, 2)
    primary.on_proposed()
    for name, index in [("b", 7), ("c", 6), ("c", 6), ("c", 7), ("c", 7)]:
        ack(state, primary, name, index)
    assert take(state, Committed) == [Committed(6), Committed(7)]


def test_a_proposed_member_counts_for_commits():
    state = node_state(in_sync="a")
    primary = lead(state, b=5)
    state.propose("b joined", in_sync=members("ab"))
    append(state)
    primary.on_proposed()
    primary.advance()
    assert state.committed == 5
    ack(state, primary, "b", 6)
    assert state.committed == 6


@pytest.mark.parametrize(
    ("settings", "committed"),
    [({}, 0), ({"single_copy_accepted": True}, 5), ({"nodes": "ad"}, 5)],
)
def test_with_pause_one_copy_commits_only_if_accepted_or_the_only_data_node(settings, committed):
    state = node_state(in_sync="a", on_single_copy="pause", **settings)
    lead(state).begin()
    assert state.committed == committed


def test_an_absent_syncing_or_replaced_member_has_flushed_nothing():
    state = node_state()
    primary = lead(state)
    assert primary.match_of("b") == 0
    primary.on_hello("b", connect(state, "b", incarnation=1))
    assert (primary.match_of("b"), primary.peers["b"].match) == (0, 0)
    ack(state, primary, "b", 5)
    assert (primary.match_of("b"), primary.is_silent("b"), state.committed) == (0, True, 0)


@pytest.mark.parametrize(("is_pending", "counts_from"), [(False, 8), (True, 9)])
def test_a_restarted_member_counts_from_the_next_change_proposed(is_pending, counts_from):
    state = node_state()
    primary = lead(state)
    if is_pending:
        state.propose("a change")
    primary.on_hello("b", connect(state, "b", boot_id=2))
    ack(state, primary, "b", 5)
    state.register = replace(state.register, version=counts_from - 1)
    assert primary.needs_confirmation
    assert (primary.match_of("b"), primary.lease_until_ns()) == (0, 0)
    state.register = replace(state.register, version=counts_from)
    assert (primary.needs_confirmation, primary.match_of("b")) == (False, 5)


def test_the_required_epoch_is_one_above_the_highest_promise():
    state = node_state()
    primary = lead(state)
    primary.on_refused_epoch(3)
    assert primary.required_epoch == 0
    primary.on_refused_epoch(6)
    primary.on_refused_epoch(4)
    primary.on_hello("b", connect(state, "b", promised=5))
    assert primary.required_epoch == 7
    primary.on_hello("b", connect(state, "b", promised=8))
    assert (primary.required_epoch, sent(state)) == (9, [])


def test_an_arbiter_is_no_follower():
    state = node_state(nodes="abx")
    primary = lead(state)
    primary.on_hello("x", connect(state, "x"))
    primary.on_ack("x", m.Ack(0, 0, b"", 0, 0))
    assert (primary.peers, state.out) == ({}, [])


def test_an_ack_with_another_digest_raises_an_alarm_until_the_next_sync():
    state = node_state()
    primary = lead(state, b=4)
    primary.on_ack("b", m.Ack(primary.peers["b"].sync_id, 5, OTHER_DIGEST, 0, 0))
    assert (state.committed, list(state.alarms), primary.peers) == (4, ["LOG_DIFFERS_b"], {})
    ((peer, hello),) = sent(state)
    assert (peer, hello.wants_reply, hello.is_primary) == ("b", True, True)
    primary.on_hello("b", connect(state, "b"))
    ack(state, primary, "b", 5)
    assert state.alarms == {}


def test_the_lease_runs_from_the_oldest_heartbeat_that_a_member_answered():
    state = node_state(nodes="abc", in_sync="abc")
    primary = lead(state, b=5, c=5)
    at(state, 100)
    ack(state, primary, "b", 5)
    assert primary.lease_until_ns() == START + 600 * MS
    state.register_healthy = False
    at(state, 600, -1)
    assert (primary.lease_until_ns(), primary.is_cut_off) == (0, False)
    at(state, 600)
    assert primary.is_cut_off


@pytest.mark.parametrize(("ns", "version"), [(-1, 7), (0, 0)])
def test_a_heartbeat_names_the_register_version_only_under_a_lease(ns, version):
    state = node_state()
    primary = lead(state, b=5)
    tick(state, primary, 600, ns)
    assert sent(state) == [("b", m.Heartbeat(1, state.now_ns, 5, 5, version))]


def test_a_syncing_follower_gets_a_heartbeat_at_once_that_names_no_entry():
    state = node_state()
    lead(state).on_hello("b", connect(state, "b"))
    assert sent(state, m.Heartbeat) == [("b", m.Heartbeat(1, START, 0, 0, 0))]


@pytest.mark.parametrize(("append_ms", "due_ms"), [(0, 50), (30, 80), (140, 150)])
def test_an_append_postpones_the_heartbeat_by_at_most_two_intervals(append_ms, due_ms):
    state = node_state()
    primary = lead(state, b=5)
    at(state, append_ms)
    append(state)
    primary.on_proposed()
    tick(state, primary, due_ms, -1)
    assert receivers(state, m.Heartbeat) == ""
    tick(state, primary, due_ms)
    assert receivers(state, m.Heartbeat) == "b"


def test_the_next_beat_is_that_of_the_follower_that_is_due_first():
    state = node_state()
    primary = lead(state)
    assert primary.next_beat_ns == 0
    for ms, name in [(0, "b"), (20, "d")]:
        at(state, ms)
        primary.on_hello(name, connect(state, name))
    assert primary.next_beat_ns == START + 50 * MS


def test_a_peer_that_is_no_follower_yet_is_greeted_once_per_retry_interval():
    state = node_state()
    primary = lead(state, b=5)
    connect(state, "d")
    for ms, ns, greeted in [(250, -1, ""), (250, 0, "d"), (500, -1, ""), (500, 0, "d")]:
        tick(state, primary, ms, ns)
        assert receivers(state, m.Hello) == greeted


def test_an_unanswered_sync_restarts_after_two_retry_intervals():
    state = node_state()
    primary = lead(state)
    primary.on_hello("b", connect(state, "b"))
    for ms, ns, greeted in [(500, 0, ""), (500, 1, "b"), (1000, 1, ""), (1000, 2, "b")]:
        tick(state, primary, ms, ns)
        assert receivers(state, m.Hello) == greeted


@pytest.mark.parametrize("pause_ms", [0, 300])
@pytest.mark.parametrize("log_ends", [{}, {"b": 5}], ids=["never-linked", "linked"])
def test_a_member_is_silent_after_shrink_not_counting_a_pause_here(log_ends, pause_ms):
    state = node_state()
    primary = lead(state, **log_ends)
    at(state, 400)
    primary.on_resume(pause_ms * MS)
    for ns, is_silent in [(0, False), (1, True)]:
        at(state, 1000 + pause_ms, ns)
        assert primary.is_silent("b") == is_silent
        assert primary.answering_members() == ({} if is_silent else log_ends)


def test_a_member_is_gone_after_suspect_only_without_a_link():
    state = node_state()
    primary = lead(state, b=5)
    at(state, 100)
    ack(state, primary, "b", 5)
    at(state, 500, 1)
    assert not primary.is_gone("b")
    del state.links["b"]
    assert primary.is_gone("b")
    at(state, 500)
    assert not primary.is_gone("b")


def test_answers_without_progress_do_not_keep_a_lagging_member():
    state = node_state()
    primary = lead(state, b=4)
    at(state, 1000, 1)
    ack(state, primary, "b", 4)
    assert primary.is_silent("b")
    assert primary.is_unresponsive(primary.peers["b"])


@pytest.mark.parametrize(("incarnation", "is_same_disk"), [(ord("d"), True), (1, False)])
def test_a_new_hello_keeps_the_progress_record_only_of_the_same_disk(incarnation, is_same_disk):
    state = node_state()
    primary = lead(state, d=5)
    primary.peers["d"].gets_uncommitted = True
    at(state, 1000, 1)
    primary.on_hello("d", connect(state, "d", incarnation=incarnation))
    peer = primary.peers["d"]
    assert (peer.gets_uncommitted, primary.is_unresponsive(peer)) == (is_same_disk, is_same_disk)


@pytest.mark.parametrize("pause_ms", [0, 50])
@pytest.mark.parametrize("write_waits", [False, True])
def test_the_disk_is_stalled_from_stall_after_its_last_flush_to_the_next(write_waits, pause_ms):
    state = node_state()
    primary = lead(state)
    append(state)
    append(state, 0 if write_waits else 1, flush=False)
    tick(state, primary, 100, write_waits=write_waits)
    at(state, 200)
    primary.on_resume(pause_ms * MS)
    for ns, is_stalled in [(0, False), (1, True)]:
        tick(state, primary, 1100 + pause_ms, ns, write_waits=write_waits)
        assert primary.is_stalled == is_stalled
    primary.is_stepping_aside = True
    state.alarm("DISK_STALLED", "stepping aside")
    assert primary.lease_until_ns() == 0
    append(state)
    tick(state, primary, 1200, write_waits=write_waits)
    assert (primary.is_stalled, primary.is_stepping_aside, state.alarms) == (False, False, {})


def test_a_primary_that_steps_aside_sends_nothing():
    state = node_state()
    primary = lead(state, b=5)
    primary.is_stepping_aside = True
    tick(state, primary, 100, write_waits=True)
    assert sent(state) == []


@pytest.mark.parametrize(("lazy_bytes", "served"), [(20, "d"), (21, "")])
def test_dr_is_sent_a_backlog_at_once_from_the_limit_on(monkeypatch, lazy_bytes, served):
    monkeypatch.setattr(primary_module, "LAZY_BYTES", lazy_bytes)
    state = node_state(in_sync="a")
    append(state)
    primary = lead(state, d=6)
    append(state, 2)
    primary.on_proposed()
    assert sent(state) == []
    primary.advance()
    assert receivers(state, m.Append) == served


def test_pruning_waits_for_followers_that_are_syncing_or_streaming():
    state = node_state()
    primary = lead(state)
    assert primary.stream_from == 6
    primary.on_hello("b", connect(state, "b", 2))
    primary.on_hello("d", connect(state, "d", promised=9))
    assert (primary.peers["d"].stage, primary.stream_from) == (Stage.WAITING, 3)


def test_restart_requests_put_members_last_and_end_with_the_link():
    state = node_state()
    health = HealthMonitor(state)
    primary = lead(state, health, b=5, d=5)
    health.restart_requests.update("bd")
    assert primary.needing_restart() == ["d", "b"]
    primary.on_link_down("d")
    assert (primary.needing_restart(), list(primary.peers)) == (["b"], ["b"])


def test_a_joiner_needs_the_inherited_log_and_then_every_commit():
    state = node_state()
    primary = lead(state, b=4)
    assert (state.committed, primary.join_index) == (4, 5)
    state.committed = 7
    assert primary.join_index == 7


def test_a_spare_that_reconnects_is_sent_uncommitted_entries():
    state = node_state(in_sync="ad")
    primary = lead(state, d=5)
    append(state)
    primary.on_proposed()
    assert receivers(state, m.Append) == "d"


def test_an_idle_member_that_answers_stays_responsive():
    state = node_state()
    primary = lead(state, b=5)
    at(state, 900)
    ack(state, primary, "b", 5)
    at(state, 1900)
    assert primary.answering_members() == {"b": 5}


@pytest.mark.parametrize(("name", "at_ack", "at_tick"), [("b", "b", ""), ("d", "", "d")])
def test_a_member_is_served_at_its_ack_and_dr_at_the_next_tick(name, at_ack, at_tick):
    state = node_state(in_sync="a")
    append(state, 2)
    primary = lead(state)
    primary.begin()
    primary.on_hello(name, connect(state, name, 6))
    peer = primary.peers[name]
    ack(state, primary, name, 6)
    assert (receivers(state, m.Append), primary.is_caught_up(peer)) == (at_ack, bool(at_ack))
    tick(state, primary, 0)
    assert (receivers(state, m.Append), primary.is_caught_up(peer)) == (at_tick, True)


def test_dr_that_is_behind_the_entries_in_memory_is_served_at_its_ack():
    state = node_state(in_sync="a", committed=5)
    primary = lead(state, d=2)
    assert primary.peers["d"].is_reading
