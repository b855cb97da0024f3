"""What a voter concludes from its peers' greetings and messages, and when it wants the lead."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.raft import messages as m
from replication.raft.journal import LEVEL, ON_PROBATION, RaftJournal
from replication.raft.lead import CutOffCandidateDetector, LeadershipRequestPacer
from replication.raft.peers import RaftPeers
from tests.replication.raft_cluster import Disk

GREETING = m.VoterGreeting(m.RAFT_PROTOCOL, 9, 1, 0, 0, term=3, voters=("a", "b", "c"))


def voter(disk=None):
    journal = RaftJournal(disk or Disk(), cluster=bytes(16), node="b", store_id=5)
    return journal, RaftPeers(journal, voters=("c", "b", "a"), boot=7)


@pytest.mark.parametrize(
    ("message", "seen"),
    [
        (m.AppendEntries(7, 3, 0, 4, 3, (m.WireEntry(3, b"\1"),)), (3, 5)),
        (m.AppendEntriesReply(7, 3, 5, is_reset=False, is_matched=True), (3, 4)),
        (m.AppendEntriesReply(7, 3, 5, is_reset=True, is_matched=False), (3, 0)),
        (m.RequestVote(7, 3, 9, 2), (3, 0)),
    ],
)
def test_a_peers_position_is_what_it_is_known_to_hold_in_its_newest_term(message, seen):
    journal, peers = voter()
    peers.heard("a", message)
    peers.heard("a", m.Vote(7, 2))
    assert journal.seen_of("a") == seen


@pytest.mark.parametrize("fields", [{"protocol": 2}, {"voters": ("a", "b", "d")}], ids=str)
def test_a_refused_greeting_is_a_problem_until_a_good_one_is_stored(fields):
    _, peers = voter(disk := Disk())
    assert not peers.admit("a", replace(GREETING, **fields))
    assert (list(peers.problems), peers.boot_of("a")) == (["a"], None)
    assert peers.admit("a", GREETING)
    assert (peers.problems, voter(disk)[0].store_of("a")) == ({}, 1)


@pytest.mark.parametrize("fields", [{"store_id": 2}, {"last_index": 3}], ids=["new", "restored"])
def test_a_peer_that_lost_state_has_no_term_that_counts_until_it_is_level(fields):
    journal, peers = voter()
    for name in "ac":
        peers.admit(name, GREETING)
    journal.see("a", 3, 4)
    greeting = replace(replace(GREETING, last_index=4), **fields)
    assert not peers.admit("a", greeting)
    assert peers.admit("a", replace(greeting, standing=ON_PROBATION))
    assert (journal.seen_of("a"), peers.newest_term()) == ((3, 0), None)
    assert peers.admit("a", replace(greeting, standing=LEVEL, term=4))
    assert peers.newest_term() == 4


def test_a_candidate_is_cut_off_if_the_leader_goes_on_after_its_first_request():
    detector = CutOffCandidateDetector()
    for now_s, term in [(0.0, 4), (0.1, 6), (0.1, 5)]:
        detector.ignored(now_s, 3, term)
    assert [detector.term_to_pass(3, heard_s) for heard_s in (0.149, 0.15, 1)] == [None, 6, None]


def test_a_new_leader_voids_the_ignored_requests():
    detector = CutOffCandidateDetector()
    detector.ignored(0.0, 3, 4)
    assert [detector.term_to_pass(term, 1) for term in (4, 3)] == [None, None]
    detector.ignored(0.0, 3, 9)
    detector.ignored(0.0, 4, 5)
    assert detector.term_to_pass(4, 1) == 5


def test_the_lead_is_asked_for_two_seconds_after_the_last_link_or_request():
    pacer = LeadershipRequestPacer(10)
    assert not pacer.is_due(20, "ac", {"a": 10})
    due = [pacer.is_due(now_s, "ac", {"a": 10, "c": 20}) for now_s in (21.9, 22, 23.9, 24)]
    assert due == [False, True, False, True]
