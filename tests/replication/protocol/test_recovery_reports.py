"""Log recovery on one node: how it answers a Fetch, and what it concludes from the answers."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import effects as e
from replication.protocol import messages as m
from replication.protocol.follower import Follower
from replication.protocol.log_recovery import FetchResponder, LogRecovery
from replication.protocol.no_primary_alarm import why_nobody_leads
from storage.tail_doubt import TailDoubt
from tests.replication.lone_node import (
    OTHER_DIGEST,
    append,
    at,
    connect,
    digest_at,
    entry,
    node_state,
    receivers,
    sent,
    take,
)

FETCH = m.Fetch(1, 7, 5, digest_at(5), 5, wants_entries=True, promise=0)
TORN, LOST = TailDoubt(5), TailDoubt(5, durable_to=7)
ACCEPTED = replace(LOST, is_accepted=True)


class Recovering:
    """Node a, which has asked its peers once."""

    def __init__(self, peers="bd", doubt=LOST, **settings):
        self.state = node_state(**settings)
        self.state.doubt = doubt
        for name in peers:
            connect(self.state, name)
        self.follower = Follower(self.state)
        self.follower.sync_id = 1
        self.recovery = LogRecovery(self.state, self.follower)
        self.recovery.on_tick()
        self.state.out.clear()

    def hear(self, name, last=5, *, new=0, asked=FETCH, **fields):
        """A peer's log ends at `last`, and it sends `new` entries."""
        end = asked.last_index + new
        report = m.Fetched(
            asked, [entry(index) for index in range(asked.last_index + 1, end + 1)],
            digest_at(end) if end <= last else None, digest_at(5) if last >= 5 else None,
            last, digest_at(last), committed=0, doubt=None, promised=0, boot_id=1,
        )  # fmt: skip
        self.recovery.on_fetched(name, replace(report, **fields))
        return self

    def asks(self, ms, ns=0):
        at(self.state, ms, ns)
        self.recovery.on_tick()
        return dict(sent(self.state))


def donor():
    state = node_state("d")
    connect(state, "a")
    follower = Follower(state)
    follower.sync_id = 1
    return state, follower, FetchResponder(state, follower)


@pytest.mark.parametrize(
    ("ns", "promise", "is_given"), [(0, 4, False), (1, 4, True), (1, 3, False)]
)
def test_a_spare_promises_only_after_a_grace_without_a_primary(ns, promise, is_given):
    state, follower, responder = donor()
    at(state, 900, ns)
    responder.on_fetch("a", replace(FETCH, promise=promise))
    assert (state.promised, follower.sync_id) == ((4, 0) if is_given else (3, 1))


def test_a_single_entry_is_sent_from_memory_or_after_its_read():
    state, _, responder = donor()
    append(state)
    responder.on_fetch("a", FETCH)
    assert [report.entries for _, report in sent(state)] == [[entry(6)]]
    for first, answered in [(4, ""), (5, "a")]:
        responder.on_fetch("a", replace(FETCH, last_index=4, last_digest=digest_at(4)))
        (read,) = take(state)
        responder.on_entries_read(replace(read, first=first), [entry(5)])
        assert receivers(state, m.Fetched) == answered


def test_peers_are_asked_once_per_retry_interval_and_at_once_after_a_stop():
    node = Recovering()
    assert (node.asks(250, -1), list(node.asks(250))) == ({}, ["b", "d"])
    node.hear("b", promised=6).hear("d", promised=9)
    assert node.recovery.promised == 9
    node.recovery.stop()
    node.hear("b", promised=6)
    assert (node.recovery.promised, list(node.asks(250))) == (0, ["b", "d"])


def test_a_witnesss_entries_are_fetched_and_flushed_before_a_takeover():
    node = Recovering().hear("b", 7, asked=replace(FETCH, wants_entries=False))
    assert node.recovery.obstacle() == "it has not caught up with b"
    fetches = node.asks(0)
    assert (fetches["b"], fetches["d"].wants_entries) == (FETCH, False)
    node.hear("b", 7, new=2).hear("b", 7, new=2)
    assert take(node.state) == [e.WriteEntries([(6, entry(6)), (7, entry(7))], 0)]
    assert (node.follower.sync_id, node.asks(0)["b"].wants_entries) == (0, False)
    assert node.recovery.obstacle() == "it is flushing the entries it fetched"
    append(node.state, 0)
    assert node.recovery.obstacle() == ""


@pytest.mark.parametrize(
    ("peer", "fields"),
    [
        ("d", {}),
        ("b", {"digest": OTHER_DIGEST}),
        ("b", {"boot_id": 2}),
        ("b", {"asked": replace(FETCH, boot_id=2)}),
        ("b", {"asked": replace(FETCH, register_version=6)}),
        ("b", {"asked": replace(FETCH, last_digest=OTHER_DIGEST)}),
    ],
)
def test_entries_of_an_outdated_report_or_a_mere_copy_are_not_taken(peer, fields):
    node = Recovering().hear(peer, 7, new=2, **fields)
    assert (node.state.out, node.asks(0)) == ([], {})


def test_no_entry_is_taken_during_a_takeover():
    node = Recovering()
    node.state.propose("takeover")
    assert node.hear("b", 7, new=2).state.tail.last_index == 5


def test_one_of_two_witnesses_is_proof_enough():
    node = Recovering("bc", nodes="abc", in_sync="abc").hear("b", 7).hear("c")
    assert node.recovery.obstacle() == ""


@pytest.mark.parametrize(
    ("b", "d", "obstacle"),
    [
        ({"doubt": TORN}, {}, ""),
        ({"doubt": LOST}, {"doubt": TORN}, "no copy proves what was acknowledged after entry 5"),
        ({"doubt": LOST}, None, "it waits to hear d"),
        ({"doubt": TORN}, {"last": 6}, "it has not been able to take the later entries of d"),
        ({"doubt": TORN}, {"last": 6, "digest_at_doubt": OTHER_DIGEST}, ""),
        ({"doubt": TORN}, {"last_digest": OTHER_DIGEST}, ""),
        ({"doubt": TORN, "committed": 5}, {"last": 6, "digest": OTHER_DIGEST}, ""),
        ({"doubt": TORN, "committed": 4}, {"last": 6, "digest": OTHER_DIGEST}, "it has not been"),
        ({"doubt": TORN, "committed": 5}, {"last": 6}, "it has not been"),
        ({"doubt": TORN, "committed": 5}, {"last": 6, "digest": None}, "it has not been"),
    ],
)
def test_without_a_witness_all_copies_are_heard_and_one_member_had_no_more(b, d, obstacle):
    node = Recovering().hear("b", **b)
    if d is not None:
        node.hear("d", **d)
    found = node.recovery.obstacle()
    assert (found[: len(obstacle)], bool(found)) == (obstacle, bool(obstacle))


@pytest.mark.parametrize(
    ("b", "d", "trusted"),
    [
        ({"doubt": TailDoubt(4, 9)}, {"doubt": TailDoubt(5, 9)}, 4),
        ({"doubt": TailDoubt(8, 9)}, {}, 5),
        ({"doubt": TailDoubt(0, 9)}, {"committed": 3}, 3),
        ({"doubt": TailDoubt(0, 9)}, {}, 0),
    ],
)
def test_a_log_is_proven_by_commits_and_by_the_intact_part_of_a_member(b, d, trusted):
    node = Recovering(doubt=TailDoubt(0, 9)).hear("b", **b).hear("d", **d)
    assert f"acknowledged after entry {trusted}." in node.recovery.obstacle()


@pytest.mark.parametrize(("last", "obstacle"), [(5, ""), (6, "b has other entries")])
def test_a_release_that_answers_no_fetch_counts_by_its_hello(last, obstacle):
    node = Recovering("", doubt=TORN, nodes="ab")
    connect(node.state, "b", last, software="0.4.0")
    assert node.recovery.obstacle().partition(":")[0] == obstacle


def test_an_accepted_loss_waits_one_round_and_for_commits_that_a_peer_reports():
    node = Recovering(doubt=ACCEPTED)
    assert node.recovery.obstacle() == "it first takes what the peers that answer have"
    node.asks(250)
    assert node.recovery.obstacle() == ""
    connect(node.state, "d", 6, committed=6)
    assert node.recovery.obstacle().startswith("it lacks the committed entries up to 6")
    node.hear("d", 6)
    assert node.recovery.obstacle() == "it first takes what the peers that answer have"
    node.recovery.stop()
    connect(node.state, "d", boot_id=2)
    node.asks(250)
    assert node.recovery.obstacle() == "it first takes what the peers that answer have"


@pytest.mark.parametrize(("promised", "obstacle"), [(3, "it has not caught up with d"), (4, "")])
def test_a_node_outside_the_set_needs_the_promise_of_the_spare(promised, obstacle):
    node = Recovering("d", None, in_sync="bd")
    assert (node.recovery.applies, node.recovery.obstacle()) == (
        True,
        "no spare with a whole log answers",
    )
    node.hear("d", promised=promised)
    assert (node.asks(0)["d"].promise, node.recovery.obstacle()) == (4, obstacle)


@pytest.mark.parametrize(
    ("committed", "promised", "digest", "last"),
    [(4, 3, OTHER_DIGEST, 4), (5, 3, OTHER_DIGEST, 5), (4, 4, OTHER_DIGEST, 5), (4, 3, None, 5)],
)
def test_only_an_uncommitted_last_entry_yields_to_the_spare(committed, promised, digest, last):
    node = Recovering("d", None, in_sync="bd", committed=committed)
    node.state.promised = promised
    node.hear("d", 6, digest=digest, last_digest=OTHER_DIGEST)
    assert (node.state.tail.last_index, node.state.is_halted) == (last, False)
    assert node.follower.sync_id == (1 if last == 5 else 0)


@pytest.mark.parametrize(
    ("own", "peer", "knows", "accepts"),
    [(TORN, LOST, True, False), (TORN, TORN, False, False), (LOST, ACCEPTED, False, True)],
)
def test_one_copy_can_prove_or_accept_a_loss_before_a_new_register(own, peer, knows, accepts):
    node = Recovering(doubt=own, version=0, epoch=0)
    node.hear("b", doubt=peer, asked=replace(FETCH, register_version=0))
    assert (node.recovery.knows_of_a_loss, node.recovery.accepts_loss) == (knows, accepts)
    assert ("no copy proves" in why_nobody_leads(node.state, node.recovery)) == knows


@pytest.mark.parametrize(
    ("generation", "b_last", "lacks"), [(1, 5, True), (1, 6, False), (2, 5, False)]
)
def test_commits_that_only_dr_has_stop_the_first_register(generation, b_last, lacks):
    node = Recovering("", None, version=0, generation=generation)
    for name, last in [("b", b_last), ("d", 6), ("e", 0)]:
        connect(node.state, name, last, committed=last)
    assert node.recovery.lacks_commits_of_dr == lacks
    assert ("the dr node has" in why_nobody_leads(node.state, node.recovery)) == lacks


@pytest.mark.parametrize(
    ("settings", "flags", "text"),
    [
        ({}, {"register_healthy": False, "doubt": LOST}, "the register has no quorum here"),
        ({}, {"is_clock_wrong": True, "doubt": LOST}, "this node's clock differs"),
        ({"version": 0, "in_sync": ""}, {"is_clock_wrong": True}, "this node's clock differs"),
        ({}, {"doubt": LOST}, "may have lost entries after 5, and it waits to hear b, d."),
        ({"in_sync": "b"}, {"is_clock_wrong": True}, "b has everything"),
        ({"in_sync": "cd"}, {}, "If that takes too long, start c,"),
        ({"version": 0, "nodes": "abc"}, {}, "begins once c is heard"),
        ({"version": 0, "generation": 2, "nodes": "abce"}, {}, "c and e is heard: in generation 2"),
    ],
)
def test_the_alarm_names_the_obstacle(settings, flags, text):
    node = Recovering(doubt=None, **settings)
    vars(node.state).update(flags)
    assert text in why_nobody_leads(node.state, node.recovery)


@pytest.mark.parametrize(
    ("settings", "dr_last", "text"),
    [
        ({}, 5, "no leader"),
        ({"in_sync": ""}, 5, "no leader"),
        ({"version": 0, "generation": 2}, 5, "no leader"),
        ({"version": 0, "generation": 2}, 6, "no leader: the dr node d has the longest log"),
    ],
)
def test_the_alarm_blames_nothing_without_a_reason(settings, dr_last, text):
    state = node_state(**settings)
    state.me = replace(state.me, began_generation=True)
    connect(state, "b", 6)
    connect(state, "d", dr_last)
    assert why_nobody_leads(state).partition(": `")[0] == text


@pytest.mark.parametrize(
    ("own", "peer", "promised", "knows"),
    [
        (0, {}, 0, False),
        (5, {}, 0, True),
        (0, {"doubt": LOST}, 0, True),
        (0, {"promised": 1}, 0, True),
        (0, {}, 1, True),
    ],
    ids=["new", "entries", "known-loss", "peers-promise", "own-promise"],
)
def test_damage_is_a_loss_once_anything_shows_that_a_node_has_led(own, peer, promised, knows):
    node = Recovering(doubt=TailDoubt(0, is_unbounded=True), entries=own, version=0, epoch=promised)
    node.hear("b", asked=replace(FETCH, register_version=0), **peer)
    assert node.recovery.knows_of_a_loss == knows


@pytest.mark.parametrize(("in_sync", "applies"), [("b", False), ("d", True)])
def test_a_node_outside_the_set_recovers_only_from_a_spare(in_sync, applies):
    assert Recovering(doubt=None, in_sync=in_sync).recovery.applies == applies


def test_a_promoted_node_waits_only_for_its_own_members():
    assert not Recovering("", TORN, name="d", primary="d", in_sync="d").recovery.obstacle()
