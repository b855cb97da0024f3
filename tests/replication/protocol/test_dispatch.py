"""One replica with scripted inputs: which of them count, and how it changes its role."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import effects as e
from replication.protocol import messages as m
from replication.protocol.disaster_recovery import ReplicationLag
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.node_state import StoredReplicaState
from replication.protocol.replica import Replica
from replication.protocol.replica_status import PeerStatus
from replication.protocol.timing import MS, ReplicationTiming
from replication.register import CasOutcome
from storage.tail_doubt import TailDoubt
from tests.replication.lone_node import (
    START,
    digest_at,
    entry,
    hello_of,
    identity_of,
    journal_of,
    plan_of,
    register_of,
)

SYNC = m.Sync(4, 5, digest_at(5), 5, digest_at(5))
OFFER = m.SnapshotOffer(8, 20, digest_at(20), 1, b"", 5, 5, digest_at(5))
SNAPSHOT = SnapshotDescriptor(4, digest_at(4), 1, b"")


def bodies(effects, kind=m.Message):
    messages = [one.envelope.body for one in effects if isinstance(one, e.SendMessage)]
    return [body for body in messages if isinstance(body, kind)]


def of_kind(effects, kind):
    return [one for one in effects if isinstance(one, kind)]


class Node:
    """A replica with five entries, of a cluster that a leads in epoch 3."""

    def __init__(self, name, **options):
        self.now, self.identity, self.journal = START, identity_of(name), journal_of(5)
        stored = StoredReplicaState(3, 0)
        self.replica = Replica(
            self.identity, plan_of("abd"), self.journal, stored, START, **options
        )
        self.replica.on_register(START, register_of())
        self.replica.on_register_health(START, healthy=True)

    def receive(self, peer, body, *, epoch=3, primary="a", link=1, generation=1, cluster=None):
        envelope = m.Envelope(
            cluster or self.identity.cluster_hash, generation, epoch, primary, body
        )
        return self.replica.on_message(self.now, peer, link, envelope)

    def greet(self, peer, last=5, **fields):
        self.replica.on_link_up(self.now, peer, 1)
        return self.receive(peer, hello_of(peer, last, **fields))

    def tick(self, ms, ns=0):
        """Tick often enough on the way that no gap counts as a pause."""
        effects, end = [], START + ms * MS + ns
        while True:
            self.now = min(self.now + 250 * MS, end)
            effects += self.replica.on_tick(self.now)
            if self.now == end:
                return effects

    @property
    def status(self):
        return self.replica.status(self.now)


def follower(name="b", **options):
    node = Node(name, **options)
    node.greet("a", is_primary=True)
    node.receive("a", SYNC)
    return node


def candidate(**options):
    """Node a after a restart, and its takeover in epoch 4."""
    node = Node("a", **options)
    node.greet("b")
    (change,) = of_kind(node.tick(0), e.CompareAndSet)
    return node, change


def leader(**options):
    node, change = candidate(**options)
    node.replica.on_cas_result(node.now, change.token, CasOutcome.WON)
    return node


def stream_to_b(node, last=5):
    (sync,) = bodies(node.receive("b", hello_of("b", last)), m.Sync)
    return node.receive("b", m.Ack(sync.sync_id, last, digest_at(last), node.now, 2), epoch=4)


def test_a_new_replica_knows_no_quorum_and_has_applied_nothing():
    replica = Replica(identity_of("d"), plan_of("abd"), journal_of(5), StoredReplicaState(3, 9), 0)
    status = replica.status(0)
    assert (status.register_healthy, status.applied_index) == (False, 0)
    assert (status.epoch, status.committed_index, replica.loss_bound(7)) == (3, 5, (0, 7, False))
    assert replica.on_tick(8) == [e.RoleChanged("dr", 3, "")]


def test_a_won_takeover_announces_the_role_once_and_before_any_commit():
    node, change = candidate()
    assert node.replica.on_cas_result(START, change.token + 1, CasOutcome.WON) == []
    effects = node.replica.on_cas_result(START, change.token, CasOutcome.WON)
    assert effects[:3] == [
        e.RoleChanged("primary", 4, "a"),
        e.MembershipChanged(change.new, "took over"),
        e.Committed(5),
    ]
    assert len(of_kind(effects, e.RoleChanged)) == 1
    assert [(one.is_primary, one.wants_reply) for one in bodies(effects)] == [(True, True)]


def test_a_change_of_unknown_outcome_is_retried_at_a_tick():
    node, change = candidate()
    node.replica.on_cas_result(START, change.token, CasOutcome.UNKNOWN)
    assert [one.new for one in of_kind(node.tick(250), e.CompareAndSet)] == [change.new]


@pytest.mark.parametrize(("epoch", "primary"), [(4, "b"), (5, "b"), (3, "")])
def test_a_candidate_that_lost_follows_a_winner_in_its_epoch_or_above(epoch, primary):
    node, _ = candidate()
    node.replica.on_register(START, register_of(version=8, epoch=epoch, primary="b"))
    assert (node.replica.role.primary, node.replica.promised) == (primary, max(epoch, 4))


def test_a_primary_serves_from_its_own_first_commit_and_keeps_recent_entries():
    node = leader()
    replica = node.replica
    replica.propose(START, 4, 6, entry(6))
    assert (replica.may_serve(START), replica.recent(6, 6)) == (False, [])
    assert replica.on_durable(START, 6, digest_at(6)) == [e.Committed(6)]
    assert (replica.may_serve(START), replica.recent(6, 6)) == (True, [(6, entry(6))])
    assert (replica.recent(5, 6), replica.recent(6, 7)) == ([], [])
    assert replica.lease_until_ns(START + 7) == START + 7 + 600 * MS
    assert replica.lease_until_ns(START) == START + 7 + 600 * MS  # time never goes back


def test_a_deposed_primary_clears_only_the_alarms_of_a_primary():
    node = leader()
    node.replica.on_register_health(START, healthy=False)
    node.greet("d", schema=1)
    assert set(node.status.alarms) == {"COPIES", "REGISTER", "SCHEMA_VERSION_d"}
    node.replica.on_register_health(START, healthy=True)
    assert "REGISTER" not in node.status.alarms
    effects = node.replica.on_register(START, register_of("b", version=9, epoch=5, primary="b"))
    assert effects == [
        e.SetAlarm("COPIES", ""),
        e.StorePromise(5),
        e.RoleChanged("joining", 5, "b"),
    ]
    assert (node.replica.lease_until_ns(START), node.replica.pause) == (0, "")
    cut = m.Sync(1, 4, digest_at(4), 5, digest_at(5))
    assert of_kind(node.receive("b", cut, epoch=5, primary="b"), e.HaltNode)  # it committed 5


def test_the_status_shows_what_is_known_of_each_peer():
    node = leader()
    stream_to_b(node)
    node.now += 7
    assert node.status.peers == [
        PeerStatus("b", "data", True, "streaming", 5, 2, ReplicationLag(0, 0, 0), 7, False),
        PeerStatus("d", "dr", False, "", -1, -1, None, -1, False),
    ]


@pytest.mark.parametrize("envelope", [{"epoch": 3}, {"epoch": 4, "primary": "b"}], ids=str)
def test_an_ack_counts_only_in_this_primarys_epoch(envelope):
    node = leader()
    node.receive("b", hello_of("b"))
    node.receive("b", m.Ack(1, 5, digest_at(5), 0, 0), **envelope)
    assert node.status.peers[0].stage == "syncing"


def test_a_stale_epoch_refusal_makes_the_primary_raise_its_epoch():
    node = leader()
    node.receive("b", m.Refused("STALE_EPOCH", "", 6))
    (change,) = of_kind(node.tick(0), e.CompareAndSet)
    node.replica.on_register(START, change.new)
    assert (node.status.epoch, node.replica.role) == (7, e.RoleChanged("primary", 4, "a"))


@pytest.mark.parametrize("how", ["refused", "relinked"])
def test_a_follower_that_is_refused_or_relinked_loses_its_stream(how):
    node = leader()
    stream_to_b(node)
    if how == "refused":
        (refusal,) = bodies(node.receive("b", m.Probe(1), cluster=1))
        assert refusal.code == "WRONG_CLUSTER"
    else:
        node.replica.on_link_up(START, "b", 2)
    assert node.status.peers[0].stage == ""


def test_a_snapshot_from_before_the_takeover_is_offered_and_read_for_the_live_link_only():
    node, change = candidate(snapshot_gap=2)
    node.replica.on_snapshot(START, SNAPSHOT)
    node.replica.on_register(START, change.new)
    assert bodies(node.receive("b", hello_of("b", 1)), m.SnapshotOffer)
    for link, chunks in [(0, 0), (1, 1)]:
        assert len(node.replica.on_chunk_read(START, e.ReadChunk("b", link, 4, 0), b"x")) == chunks


def test_entries_that_were_read_for_an_older_link_are_dropped():
    node = leader()
    stream_to_b(node, 4)
    for link, appends in [(0, 0), (1, 1)]:
        read = e.ReadEntries("b", link, 5, 5, 99)
        assert len(node.replica.on_entries_read(START, read, [entry(5)])) == appends


@pytest.mark.parametrize(
    ("snapshot", "damaged", "base"), [(None, 2, 0), (4, 4, 0), (4, 3, 4), (5, 2, 3), (6, 2, 0)]
)
def test_a_damaged_entry_is_given_up_only_if_a_snapshot_covers_it(snapshot, damaged, base):
    node = Node("b")
    if snapshot:
        node.replica.on_snapshot(START, SNAPSHOT._replace(log_index=snapshot))
    node.replica.skip_damaged(damaged)
    (hello,) = bodies(node.replica.on_link_up(START, "a", 1))
    assert hello.base_index == base


@pytest.mark.parametrize("envelope", [{"link": 0}, {"generation": 2}, {"primary": "d"}], ids=str)
def test_a_message_of_another_link_generation_or_primary_is_ignored(envelope):
    assert follower().receive("a", m.Probe(5), **envelope) == []


def test_late_link_events_are_ignored_and_nothing_counts_before_a_hello():
    node = follower()
    assert [node.replica.on_link_up(START, "a", link) for link in (0, 1)] == [[], []]
    node.replica.on_link_down(START, "a", 0)
    assert bodies(node.receive("a", m.Probe(5))) == [m.ProbeReply(5, digest_at(5))]
    assert len(node.replica.on_link_up(START, "d", 0)) == 1
    node.replica.on_link_up(START, "a", 2)
    assert node.receive("a", m.Probe(5), link=2) == []


def test_a_node_that_sees_a_newer_generation_in_the_register_does_nothing_more():
    node = follower()
    effects = node.replica.on_register(START, register_of(generation=2))
    assert [one.code for one in of_kind(effects, e.HaltNode)] == ["GENERATION_OLD"]
    assert (node.receive("a", m.Probe(5)), node.tick(2000)) == ([], [])
    assert node.replica.rest_ns() == 0


def test_a_stale_primary_learns_the_promise_and_gets_time_to_raise_its_epoch():
    node = follower()
    assert bodies(node.receive("a", m.Probe(5), epoch=2)) == [m.Refused("STALE_EPOCH", "", 3)]
    assert of_kind(node.tick(1100, -1), e.CompareAndSet) == []
    assert of_kind(node.tick(1100), e.CompareAndSet)


@pytest.mark.parametrize(("ns", "is_pause"), [(0, False), (1, True)])
def test_a_gap_of_over_250_ms_between_ticks_is_not_the_primarys_silence(ns, is_pause):
    node = follower()
    node.now += 250 * MS + ns
    node.replica.on_tick(node.now)
    assert bool(of_kind(node.tick(500), e.CompareAndSet)) != is_pause


def test_a_refusal_is_an_alarm_until_the_peer_speaks_again():
    node = follower()
    node.receive("a", m.Refused("FENCED", "why", 0))
    assert node.status.alarms == {"REFUSED_BY_a": "FENCED: why"}
    node.receive("a", m.Probe(5))
    assert node.status.alarms == {}


def test_only_a_silent_link_is_greeted_again_and_a_refused_one_closed_after_a_heartbeat():
    node = follower("d")
    node.greet("b", schema=1)
    assert node.tick(50) == []
    assert [one.peer for one in of_kind(node.tick(50, 1), e.CloseLink)] == ["b"]
    assert node.tick(550, 1) == []
    assert [(one.peer, one.envelope.body.wants_reply) for one in node.tick(550, 2)] == [("b", True)]
    assert node.tick(1000) == []


def test_a_lost_append_ends_the_sync_with_one_hello():
    node = follower()
    (hello,) = bodies(node.receive("a", m.Heartbeat(4, 1, 6, 0, 7)))
    assert (hello.wants_reply, hello.why) == (False, "entries up to 6 were sent and did not come")
    assert node.receive("a", m.Append(4, 5, digest_at(5), [entry(6)], digest_at(6), 0)) == []


@pytest.mark.parametrize(
    "report",
    [
        lambda node, index: node.receive("a", hello_of("a", is_primary=True, committed=index)),
        lambda node, index: node.receive("a", m.Heartbeat(4, 1, 5, index, 7)),
        lambda node, index: node.receive("a", m.Append(0, 0, b"", [], b"", index)),
        lambda node, index: node.replica.on_register(
            START, register_of(version=20 - index, committed=index)
        ),
    ],
    ids=["hello", "heartbeat", "append", "register"],
)
def test_the_highest_reported_commit_bounds_the_loss(report):
    node = follower("d")
    for index in (9, 7):
        report(node, index)
    node.receive("a", SYNC)
    assert node.replica.loss_bound(START).entries == 4


@pytest.mark.parametrize(("jump", "entries"), [(999, 4), (1000, 0)])
def test_an_epoch_jump_of_a_promotion_voids_the_reported_commits(jump, entries):
    node = Node("b")
    node.replica.on_register(START, register_of(version=8, committed=9))
    node.replica.on_register(START, register_of(version=9, epoch=3 + jump))
    assert node.replica.loss_bound(START).entries == entries


def test_a_completed_truncation_acknowledges_the_entries_written_before_it():
    node = follower()
    node.receive("a", m.Append(4, 5, digest_at(5), [entry(6), entry(7)], digest_at(7), 0))
    node.receive("a", m.Sync(5, 6, digest_at(6), 7, digest_at(7)))
    assert bodies(node.replica.on_truncated(START, 7)) == [m.Ack(5, 6, digest_at(6), 0, 0)]


@pytest.mark.parametrize(
    ("interrupt", "goes_on"),
    [
        (lambda node: node.replica.on_register(START, register_of(version=8, epoch=4)), True),
        (
            lambda node: node.replica.on_register(
                START, register_of(version=8, epoch=4, primary="b")
            ),
            False,
        ),
        (lambda node: (node.replica.on_link_up(START, "a", 2), node.greet("a")), False),
        (lambda node: node.receive("a", SYNC), False),
    ],
    ids=["epoch", "primary", "link", "sync"],
)
def test_a_download_ends_with_its_primary_its_link_or_a_sync(interrupt, goes_on):
    node = follower("d")
    node.receive("a", OFFER)
    interrupt(node)
    assert bool(bodies(node.tick(1001), m.SnapshotPull)) == goes_on


def test_the_newest_digest_is_reported_at_each_sync_until_a_snapshot_replaces_the_state():
    node = follower(digest_every=2)
    for index in (2, 4, 5):
        node.replica.on_applied(START, index, b"%d" % index)
    assert node.status.applied_index == 5
    assert bodies(node.receive("a", SYNC), m.DigestReport) == [m.DigestReport(4, b"4")]
    for verdict in (m.DigestVerdict(4, b"4", 0), m.DigestVerdict(6, b"6", 0)):
        assert node.receive("a", verdict) == []
    node.replica.on_installed(START, 5, digest_at(5))
    assert bodies(node.receive("a", SYNC), m.DigestReport) == []


def test_the_primary_compares_a_report_with_its_last_256_digests():
    node = leader(digest_every=1)
    for index in range(1, 258):
        node.replica.on_applied(START, index, b"own")
    assert node.receive("b", m.DigestReport(1, b"other"), epoch=4) == []
    verdicts = bodies(node.receive("b", m.DigestReport(2, b"other"), epoch=4))
    assert (verdicts, "STATE_DIFFERS_b" in node.status.alarms) == (
        [m.DigestVerdict(2, b"own", 0)],
        True,
    )


def test_dr_is_promoted_three_seconds_after_it_last_heard_the_primary():
    node = follower("d", doubt=TailDoubt(5))
    replica = node.replica
    assert "it was heard 2999 ms ago" in replica.why_not_promoted(START + 3000 * MS - 1)
    effects = replica.promote_dr(START + 3000 * MS, 1)
    value = register_of(
        "d", generation=2, version=8, epoch=1003, primary="d", single_copy_accepted=True
    )
    assert effects[:3] == [e.StorePromise(1003), e.NewGeneration(value), e.ClearDoubt()]
    assert replica.why_not_promoted(START) == "this node leads already"
    assert Node("b").replica.why_not_promoted(START) == "only a DR node is promoted"


def test_suspect_may_be_exactly_three_heartbeats_and_a_time_one_nanosecond():
    assert ReplicationTiming(heartbeat=1, suspect=3).suspect == 3
    with pytest.raises(ValueError, match="three heartbeats"):
        ReplicationTiming(heartbeat=2, suspect=5)


def test_the_rules_of_unfenced_peers_with_a_log_are_known_from_their_hellos():
    node = Node("a")
    node.replica.on_plan(START, plan_of("abxder"))
    node.replica.on_register(START, register_of(version=8, fenced={"r": "why"}))
    node.replica.announce_rules(2)
    (hello,) = bodies(node.replica.on_link_up(START, "d", 1))
    node.greet("b", software="1.0.0+rules.3", engine_version=2)
    assert (hello.engine_version, node.replica.peer_rules()) == (2, {"b": 3, "d": 0, "e": 0})


def test_the_alarms_about_a_peer_end_when_it_is_removed():
    node = Node("a")
    for peer in "bd":
        node.greet(peer, schema=1)
    assert node.replica.on_plan(START, plan_of("ab")) == [e.SetAlarm("SCHEMA_VERSION_d", "")]


@pytest.mark.parametrize("flag", ["is_wrong", "is_unchecked"])
def test_a_node_takes_over_only_once_its_clock_is_confirmed(flag):
    node, confirmed = follower(), {"is_wrong": False, "is_unchecked": False}
    node.replica.on_clock(START, **confirmed | {flag: True})
    assert of_kind(node.tick(3001), e.CompareAndSet) == []
    node.replica.on_clock(node.now, **confirmed)
    (change,) = of_kind(node.tick(3001), e.CompareAndSet)
    assert e.SetAlarm("NO_PRIMARY", "") in node.replica.on_register(node.now, change.new)


def test_an_outvoted_clock_makes_a_primary_look_for_a_successor():
    node = leader()
    node.replica.on_clock(START, is_wrong=False, is_unchecked=False, is_outvoted=True)
    node.tick(0)
    node.tick(3000)
    assert "clock" in node.status.alarms["HAND_OVER"]


def test_a_promoted_node_leads_in_its_new_epoch_under_a_register_of_its_own():
    node = Node("d")
    node.replica.on_register_health(START, healthy=False)
    node.replica.promote_dr(START, 1)
    assert (node.status.register_healthy, node.replica.role) == (
        True,
        e.RoleChanged("primary", 1003, "d"),
    )
    assert "DR_LAG_d" not in {one.name for one in of_kind(node.tick(0), e.SetAlarm)}


def test_a_primary_and_a_downloading_node_answer_no_fetch():
    fetch = m.Fetch(1, 7, 5, digest_at(5), 0, wants_entries=False, promise=0)
    node = follower("d")
    assert len(bodies(node.receive("a", fetch), m.Fetched)) == 1
    node.receive("a", OFFER)
    assert (node.receive("a", fetch), leader().receive("b", fetch)) == ([], [])


def test_a_primarys_hello_is_followed_and_makes_its_log_the_loss_bound():
    node = Node("d")
    node.replica.on_link_up(START, "b", 1)
    effects = node.receive("b", hello_of("b", 9, is_primary=True), epoch=4, primary="b")
    assert effects == [e.StorePromise(4), e.RoleChanged("dr", 4, "b")]
    assert node.replica.loss_bound(START).entries == 9


@pytest.mark.parametrize(
    ("fields", "envelope", "halts", "refusals"),
    [
        ({}, {}, ["GENERATION_OLD"], []),
        ({}, {"cluster": 1}, [], ["WRONG_CLUSTER"]),
        ({"name": "d"}, {}, [], ["NAME_MISMATCH"]),
    ],
    ids=["peer", "other-cluster", "other-name"],
)
def test_only_a_real_peer_of_a_newer_generation_stops_a_node(fields, envelope, halts, refusals):
    node = Node("b")
    node.replica.on_link_up(START, "a", 1)
    effects = node.receive("a", replace(hello_of("a"), **fields), generation=2, **envelope)
    assert [one.code for one in of_kind(effects, e.HaltNode)] == halts
    assert [one.code for one in bodies(effects)] == refusals


@pytest.mark.parametrize(
    ("fields", "halts"),
    [({"promised": 1003}, False), ({"promised": 1004}, True), ({"is_primary": True}, True)],
    ids=str,
)
def test_a_promoted_node_stops_if_its_generation_went_on_without_it(fields, halts):
    node = Node("d")
    node.replica.promote_dr(START, 1)
    node.replica.on_link_up(START, "a", 1)
    effects = node.receive("a", hello_of("a", **fields), generation=2)
    assert [one.code for one in of_kind(effects, e.HaltNode)] == ["GENERATION_GIVEN_UP"] * halts
    assert bool(bodies(effects)) != halts


def test_a_second_primary_of_the_epoch_gets_no_answer():
    node = follower("d")
    node.greet("b")
    effects = node.receive("b", m.Probe(5), primary="b")
    assert [type(one) for one in effects] == [e.HaltNode, e.RoleChanged]


def test_a_sync_does_not_outlast_its_link():
    node = follower()
    node.replica.on_link_up(START, "a", 2)
    node.receive("a", hello_of("a", is_primary=True), link=2)
    append = m.Append(4, 5, digest_at(5), [entry(6)], digest_at(6), 0)
    assert node.receive("a", append, link=2) == []


def test_a_primary_steps_down_for_a_newer_epoch_that_names_it_but_is_not_its_own_change():
    node = leader()
    node.replica.on_register(START, register_of("a", version=9, epoch=5))
    assert node.replica.role == e.RoleChanged("standby", 5, "")


def test_a_switch_is_offered_as_soon_as_the_primarys_own_flush_commits_the_log():
    node = leader()
    stream_to_b(node)
    (join,) = of_kind(node.tick(0), e.CompareAndSet)
    node.replica.on_register(START, join.new)
    node.replica.propose(START, 4, 6, entry(6))
    node.receive("b", m.Ack(1, 6, digest_at(6), START, 0), epoch=4)
    assert node.replica.request(START, 1, "transfer", "b") == [e.HoldSequencing(on=True)]
    effects = node.replica.on_durable(START, 6, digest_at(6))
    assert bodies(effects) == [m.TransferOffer(6, digest_at(6), keeps_me=True)]
