"""A voter's response to each Raft message (Raft paper, section 5)."""

from __future__ import annotations

import re
from collections.abc import Iterator

import msgspec
import pytest

from replication.raft.core import RaftCore, VoterSettings
from replication.raft.journal import LEVEL, ON_PROBATION, RaftHalted, RaftJournal
from replication.raft.messages import (
    RAFT_PROTOCOL,
    AnyMessage,
    AppendEntries,
    AppendEntriesReply,
    RequestLeadership,
    RequestVote,
    SubmitCommand,
    TimeoutNow,
    Vote,
    VoterGreeting,
    WireEntry,
    pack_message,
    unpack_message,
)
from tests.replication.raft_cluster import Clock, Disk, simulated

OWN_BOOT, PEER_BOOT = 7, 9
NO_OP = b"\1"


class Bench:
    """One voter, b, whose peers are played by the test."""

    def __init__(
        self,
        clock: Clock,
        disk: Disk | None = None,
        voters: str = "abc",
        greeted: str | None = None,
    ) -> None:
        self.clock = clock
        self.disk = disk or Disk()
        self.sent: list[tuple[str, AnyMessage]] = []
        self.applied: list[bytes] = []
        self.journal = RaftJournal(self.disk, cluster=bytes(16), node="b", store_id=5)
        settings = VoterSettings("b", tuple(voters), OWN_BOOT, election_s=(0.25, 0.5))
        self.core = RaftCore(
            settings,
            self.journal,
            send=self._send,
            apply=self.applied.append,
            is_command=lambda origin, command: origin in {"", command[:1].decode()},
        )
        for peer in voters.replace("b", "") if greeted is None else greeted:
            self.core.on_up(peer)
            self.hear(peer, VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 0, 0, tuple(voters)))
        self.sent.clear()

    def _send(self, peer: str, frame: bytes) -> bool:
        assert not self.journal._pending, "told before it was durable"
        self.sent.append((peer, unpack_message(frame)))
        return True

    def hear(self, peer: str, message: AnyMessage) -> list[AnyMessage]:
        """Deliver a message and return the voter's replies."""
        self.sent.clear()
        self.core.on_frame(peer, pack_message(message))
        return [said for _, said in self.sent]

    def append(
        self,
        term: int,
        prev: tuple[int, int],
        terms: list[int],
        *,
        commit: int = 1,
        peer: str = "a",
    ) -> list[AnyMessage]:
        """Send an Append with an entry of each of `terms`."""
        entries = tuple(
            WireEntry(one, b"\0a%d.%d" % (prev[0] + number, one))
            for number, one in enumerate(terms, start=1)
        )
        return self.hear(peer, AppendEntries(OWN_BOOT, term, commit, *prev, entries))

    def terms(self) -> list[int]:
        """Terms of the entries from index 2 on."""
        return [term for _, _, term in self.journal[1:]]

    def tick(self, seconds: float = 0.01) -> list[AnyMessage]:
        """Let time pass."""
        self.sent.clear()
        self.clock.now += seconds
        self.core.tick()
        return [said for _, said in self.sent]


@pytest.fixture
def clock() -> Iterator[Clock]:
    with simulated(1) as clock:
        yield clock


@pytest.fixture
def bench(clock: Clock) -> Bench:
    return Bench(clock)


def answer(index: int, term: int, *, is_matched: bool = True) -> list[AppendEntriesReply]:
    return [AppendEntriesReply(PEER_BOOT, term, index, not is_matched, is_matched)]


def test_entries_are_stored_and_acknowledged(bench: Bench) -> None:
    assert bench.append(1, (1, 0), [1, 1, 1]) == answer(5, 1)
    assert bench.terms() == [1, 1, 1]


def test_a_repeated_prefix_cuts_nothing(bench: Bench) -> None:
    """Raft 5.3: entries are deleted only on conflict."""
    bench.append(1, (1, 0), [1, 1, 1])
    assert bench.append(1, (1, 0), [1]) == answer(3, 1)
    assert bench.append(1, (2, 1), []) == answer(3, 1)
    assert bench.terms() == [1, 1, 1]


def test_the_commit_index_never_passes_what_was_compared(bench: Bench) -> None:
    bench.append(1, (1, 0), [1, 1, 1])
    assert bench.append(2, (2, 1), [], commit=4) == answer(3, 2)
    bench.tick()
    assert bench.applied == [b"a2.1"]


def test_a_conflict_replaces_from_the_first_entry_that_differs(bench: Bench) -> None:
    bench.append(1, (1, 0), [1, 1, 1, 1])
    assert bench.append(3, (2, 1), [1, 3]) == answer(5, 3)
    assert bench.terms() == [1, 1, 3]


def test_applied_entries_that_differ_stop_the_voter(bench: Bench) -> None:
    """Truncating them would undo committed changes."""
    bench.append(1, (1, 0), [1, 1, 1], commit=4)
    bench.tick()
    with pytest.raises(RaftHalted, match="are applied"):
        bench.append(2, (2, 1), [2])
    with pytest.raises(RaftHalted):
        bench.tick()


def test_a_rejection_skips_the_whole_conflicting_term(bench: Bench) -> None:
    """The reply names the first entry of the conflicting term."""
    bench.append(1, (1, 0), [1, 1])
    bench.append(2, (3, 1), [2] * 50)
    assert bench.append(4, (40, 3), [4]) == answer(4, 4, is_matched=False)
    assert bench.append(4, (90, 3), [4]) == answer(54, 4, is_matched=False)


def test_a_second_leader_in_a_term_stops_the_voter(bench: Bench) -> None:
    bench.append(1, (1, 0), [1])
    with pytest.raises(RaftHalted, match="a and c both lead term 1"):
        bench.append(1, (1, 0), [1], peer="c")


def test_a_vote_outlives_a_restart(bench: Bench, clock: Clock) -> None:
    """Raft 5.2: one vote per term."""
    asked = RequestVote(OWN_BOOT, 5, 1, 0)
    assert bench.hear("a", asked) == [Vote(PEER_BOOT, 5)]
    again = Bench(clock, bench.disk)
    assert again.hear("c", asked) == []
    assert again.hear("c", msgspec.structs.replace(asked, term=6)) == [Vote(PEER_BOOT, 6)]


def test_a_voter_with_a_live_leader_ignores_other_candidates(bench: Bench) -> None:
    """Raft thesis 4.2.3."""
    bench.append(1, (1, 0), [1])
    candidate = RequestVote(OWN_BOOT, 9, 100, 8)
    assert bench.hear("c", candidate) == []
    assert bench.core.term == 1
    assert bench.hear("a", candidate) == [Vote(PEER_BOOT, 9)]


def test_a_candidate_is_heard_again_when_the_leader_is_silent(bench: Bench, clock: Clock) -> None:
    bench.append(1, (1, 0), [1])
    clock.now += 0.22
    assert bench.hear("c", RequestVote(OWN_BOOT, 9, 100, 8)) == [Vote(PEER_BOOT, 9)]


def led(bench: Bench) -> int:
    """Make b the leader; its term."""
    stood = bench.tick(1.0)
    assert any(isinstance(said, RequestVote) for said in stood)
    bench.hear("a", Vote(OWN_BOOT, bench.core.term))
    assert bench.core.is_leader
    return bench.core.term


def test_a_leader_steps_down_for_a_newer_candidate(bench: Bench) -> None:
    term = led(bench)
    assert bench.hear("c", RequestVote(OWN_BOOT, term + 5, 100, term)) == [
        Vote(PEER_BOOT, term + 5)
    ]
    assert not bench.core.is_leader


def test_the_same_vote_counts_once(clock: Clock) -> None:
    """Uses five voters, so that one peer's vote is not a majority."""
    bench = Bench(clock, voters="abcde")
    bench.tick(1.0)
    term = bench.core.term
    for _ in range(3):
        bench.hear("a", Vote(OWN_BOOT, term))
    assert not bench.core.is_leader
    bench.hear("c", Vote(OWN_BOOT, term))
    assert bench.core.is_leader


def test_answers_of_old_terms_and_processes_do_not_count(bench: Bench) -> None:
    """Nor does an acknowledgement beyond the end of the leader's log."""
    term = led(bench)
    bench.core.submit(b"b-1")
    bench.tick()
    last = bench.journal.last_index
    for stale in (
        AppendEntriesReply(OWN_BOOT, term - 1, last + 1, is_reset=False, is_matched=True),
        AppendEntriesReply(OWN_BOOT + 1, term, last + 1, is_reset=False, is_matched=True),
        AppendEntriesReply(OWN_BOOT, term, last + 2, is_reset=False, is_matched=True),
    ):
        bench.hear("a", stale)
        bench.tick()
        assert bench.applied == []
    bench.hear("a", AppendEntriesReply(OWN_BOOT, term, last + 1, is_reset=False, is_matched=True))
    bench.tick()
    assert bench.applied == [b"b-1"]


def test_a_command_with_a_false_origin_or_kind_is_refused(bench: Bench) -> None:
    term = led(bench)
    bench.hear("a", SubmitCommand(OWN_BOOT, b"\0c-1"))
    bench.hear("a", SubmitCommand(OWN_BOOT, b"\2pickled"))
    bench.tick()
    assert bench.journal.last_index == 2  # its own first entry
    assert "submitted a malformed command" in bench.core.problems[0]
    bench.hear("a", SubmitCommand(OWN_BOOT, b"\0a-1"))
    bench.tick()
    assert bench.journal[-1] == (b"\0a-1", 3, term)


@pytest.mark.parametrize(
    "entries",
    [
        (WireEntry(9, b"\0a"),),  # of a term to come
        (WireEntry(2, b"\0a"), WireEntry(1, b"\0a")),  # back in term
        (WireEntry(1, b"\2membership"),),
        (WireEntry(1, b"\3version"),),
        (WireEntry(1, b"\1with a body"),),
    ],
)
def test_invalid_entries_are_refused(bench: Bench, entries: tuple[WireEntry, ...]) -> None:
    assert bench.hear("a", AppendEntries(OWN_BOOT, 2, 1, 1, 0, entries)) == []
    assert bench.terms() == []
    assert "a appends" in bench.core.problems[0]


def test_messages_before_the_greeting_are_ignored(bench: Bench) -> None:
    bench.core.on_down("a")
    assert bench.append(1, (1, 0), [1]) == []
    assert bench.terms() == []


def test_a_greeting_of_another_protocol_is_refused(bench: Bench) -> None:
    bench.core.on_down("a")
    bench.hear("a", VoterGreeting(RAFT_PROTOCOL + 1, PEER_BOOT, 1, 0, 0, 0, ("a", "b", "c")))
    assert bench.append(1, (1, 0), [1]) == []
    assert "register protocol" in bench.core.problems[0]


def test_a_new_journal_is_admitted_only_once_it_announces_probation(bench: Bench) -> None:
    """Otherwise a crash before probation is durable would let it vote undetected."""
    bench.core.on_down("a")
    new = VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 2, 0, 0, 0, ("a", "b", "c"))
    bench.hear("a", new)
    assert bench.append(1, (1, 0), [1]) == []
    assert bench.journal.store_of("a") == 1
    bench.hear("a", msgspec.structs.replace(new, standing=ON_PROBATION))
    assert bench.append(1, (1, 0), [1]) == answer(3, 1)
    assert bench.journal.store_of("a") == 2


def test_a_voter_on_probation_waits_for_the_terms_of_both_peers(clock: Clock) -> None:
    """It may have voted for c in term 9, and must not form a majority with a in term 8."""
    bench = Bench(clock, greeted="")
    voters = ("a", "b", "c")
    bench.hear("a", VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 77, 8, voters))
    assert bench.append(8, (1, 0), [8], commit=2) == []
    bench.hear("c", VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 77, 9, voters))
    assert bench.append(8, (1, 0), [8], commit=2) == []
    assert bench.terms() == []
    assert bench.append(9, (1, 0), [8, 9], peer="c") == answer(4, 9)


def test_a_voter_on_probation_acknowledges_but_neither_votes_nor_stands(bench: Bench) -> None:
    bench.core.on_down("a")
    voters = ("a", "b", "c")
    again = bench.hear("a", VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 77, 3, voters))
    assert again == [VoterGreeting(RAFT_PROTOCOL, OWN_BOOT, 5, ON_PROBATION, 1, 0, voters, 1)]
    assert bench.hear("a", RequestVote(OWN_BOOT, 4, 9, 3)) == []
    for _ in range(10):
        assert not any(isinstance(said, RequestVote) for said in bench.tick(0.3))
    assert bench.append(4, (1, 0), [1, 3]) == answer(4, 4)
    assert "it has no vote" in bench.core.problems[0]
    bench.append(4, (3, 3), [4], commit=4)  # the leader's own first entry is committed
    assert bench.core.problems == []
    assert bench.hear("c", RequestVote(OWN_BOOT, 4, 9, 4)) == []  # it may have voted in this term
    bench.clock.now += 0.3
    assert bench.hear("c", RequestVote(OWN_BOOT, 5, 9, 4)) == [Vote(PEER_BOOT, 5)]


@pytest.mark.parametrize("seen", [(3, 5), (5, 0)])
def test_a_restored_journal_puts_the_voter_on_probation(
    bench: Bench, seen: tuple[int, int]
) -> None:
    """Its journal is an old copy: it may have promised and acknowledged what is not in it."""
    bench.append(3, (1, 0), [1, 1, 1])
    voters = ("a", "b", "c")
    bench.hear("a", VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 5, 4, voters, 4, 3, 4))
    assert bench.core.problems == []
    bench.core.on_up("a")
    told = bench.hear("a", VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 5, 4, voters, 4, *seen))
    assert [said.standing for said in told if isinstance(said, VoterGreeting)] == [ON_PROBATION]
    assert bench.hear("a", RequestVote(OWN_BOOT, 9, 9, 4)) == []


def test_a_peer_with_a_rolled_back_journal_is_ignored(bench: Bench, clock: Clock) -> None:
    """It is admitted again once its greeting announces probation."""
    bench.append(3, (1, 0), [1, 1, 1])
    bench = Bench(clock, bench.disk, greeted="")  # it remembers that over a restart
    voters = ("a", "b", "c")
    less = VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 1, 0, 5, 3, voters, 3)
    bench.hear("a", less)
    assert bench.append(3, (4, 1), [3]) == []
    bench.hear("a", msgspec.structs.replace(less, standing=ON_PROBATION))
    assert bench.append(3, (4, 1), [3]) == answer(6, 3)
    bench.hear("a", msgspec.structs.replace(less, last_index=5))
    assert bench.append(3, (5, 3), [3]) == answer(7, 3)


def elected(bench):
    """Make b the leader of term 1, with its empty entry at index 2."""
    bench.tick(0.6)
    bench.hear("a", Vote(OWN_BOOT, 1))
    assert (bench.core.is_leader, bench.journal.last_index) == (True, 2)
    return bench


def holds(next_index):
    return AppendEntriesReply(OWN_BOOT, 1, next_index, is_reset=False, is_matched=True)


@pytest.mark.parametrize(("index", "is_refused"), [(1, True), (2, False), (3, False), (4, True)])
def test_a_reply_must_name_an_entry_that_the_leader_could_send(bench, index, is_refused):
    elected(bench).hear("a", holds(index))
    assert bench.core.problems == [f"a answers with index {index}"] * is_refused


@pytest.mark.parametrize(
    ("next_index", "silent_s", "hands_over"), [(3, 0.15, True), (3, 0.17, False), (2, 0, False)]
)
def test_the_lead_goes_to_a_voter_that_asks_if_it_is_level_and_answers(
    bench, next_index, silent_s, hands_over
):
    elected(bench).hear("a", holds(next_index))
    bench.hear("a", RequestLeadership(OWN_BOOT))
    assert (TimeoutNow(PEER_BOOT, 1) in bench.tick(silent_s)) == hands_over


@pytest.mark.parametrize(("term", "stands"), [(1, False), (2, True)])
def test_only_the_current_leader_can_ask_for_an_election(bench, term, stands):
    bench.append(2, (1, 0), [])
    said = bench.hear("a", TimeoutNow(OWN_BOOT, term)) + bench.tick()
    assert any(isinstance(message, RequestVote) for message in said) == stands


def test_the_next_timer_is_an_election_or_else_a_heartbeat(bench):
    assert 0.25 <= bench.core.due_s() <= 0.5
    elected(bench).tick(0.1)
    assert bench.core.due_s() == pytest.approx(0.08)
    bench.clock.now += 1
    assert bench.core.due_s() == 0


def test_a_leaders_age_counts_from_the_newest_answer(bench):
    assert elected(bench).core.age_s() == float("inf")
    for peer in "ac":
        bench.hear(peer, holds(3))
        bench.clock.now += 0.25
    assert bench.core.age_s() == pytest.approx(0.25)


def test_a_journal_that_fills_up_is_a_problem_and_then_takes_no_command(bench, monkeypatch):
    monkeypatch.setattr("replication.raft.journal.ENTRIES_MAX", 5)
    elected(bench)
    for last, problems in [(3, []), (4, ["nearly full"]), (5, ["full"]), (5, ["full"])]:
        bench.core.submit(b"b")
        bench.tick()
        words = [re.search("is ([a-z ]+)", text)[1] for text in bench.core.problems]
        assert (bench.journal.last_index, words) == (last, problems)


@pytest.mark.parametrize(
    ("lost", "silent_s", "advice"),
    [("a", 1.5, "Stop all three"), ("a", 0.5, "no vote"), ("", 1.5, "no vote")],
)
def test_two_lost_journals_need_an_operator_once_no_leader_is_heard(bench, lost, silent_s, advice):
    bench.append(2, (1, 0), [])
    bench.journal.set_standing(ON_PROBATION)
    for peer in lost:
        bench.hear(
            peer, VoterGreeting(RAFT_PROTOCOL, PEER_BOOT, 2, ON_PROBATION, 0, 0, tuple("abc"))
        )
    bench.clock.now += silent_s
    (problem,) = bench.core.problems
    assert advice in problem


def test_the_end_of_probation_is_durable_announced_and_counts_as_a_vote(bench):
    bench.journal.set_standing(ON_PROBATION)
    said = bench.append(2, (1, 0), [2], commit=2)
    assert [one.standing for one in said if isinstance(one, VoterGreeting)] == [LEVEL, LEVEL]
    assert bench.journal.getVotedForNodeId() == "a"


def test_a_halted_voter_neither_ticks_nor_listens(bench):
    bench.journal.halt("the disk failed")
    with pytest.raises(RaftHalted):
        bench.core.on_frame("a", b"")
    with pytest.raises(RaftHalted):
        bench.tick(0.6)
    assert bench.core.term == 0
