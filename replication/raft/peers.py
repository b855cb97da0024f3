"""Voter greetings, and probation for voters with a lost or restored journal.

Every connection starts with a greeting in each direction, and a voter is ignored until its greeting
is admitted. Voters durably record each other's journal store ids. One that returns with a new id
has lost its disk and its record of votes. It learns this from a peer's greeting and goes on
probation: it accepts entries but neither votes nor stands until it holds everything committed.

It accepts no entries until both peers have greeted it and it has adopted their newest term. It may
have voted in that term, and must not form a majority with an older leader. Peers record the new id
only once its greeting shows that probation is durable, since a crash could otherwise erase that. So
a voter that lost state never elects a leader, and if too many did, none is elected. The term
of a peer that is on probation too does not count: the two may have elected a leader and forgotten.

A journal restored from an old copy keeps its id. To detect that, voters also record each peer's
newest term and its log position in that term. A voter that is behind this record goes on probation
too. The restore goes undetected if the only peer with a newer record is lost at the same time.
"""

from __future__ import annotations

from replication.raft.journal import FRESH, ON_PROBATION, RaftJournal
from replication.raft.messages import (
    RAFT_PROTOCOL,
    AnyMessage,
    AppendEntries,
    AppendEntriesReply,
    RequestVote,
    Vote,
    VoterGreeting,
)


class RaftPeers:
    """Validates the other Raft voters' greetings, and detects lost or restored journals.

    Single-threaded.

    Attributes:
        own_boot: this process's boot id.
        problems: a message for the operator, by peer.
        on_probation: the peers whose last greeting said so.
    """

    def __init__(self, journal: RaftJournal, *, voters: tuple[str, ...], boot: int) -> None:
        self._journal = journal
        self._voters = tuple(sorted(voters))
        self.own_boot = boot
        self.problems: dict[str, str] = {}
        self.on_probation: set[str] = set()
        self._boots: dict[str, int] = {}
        self._terms: dict[str, int] = {}
        self._told: dict[str, int] = {}  # own standing in the last greeting

    def greeting_for(self, peer: str) -> VoterGreeting:
        """Flush the journal and build the greeting for a peer."""
        self._journal.sync()
        self._told[peer] = self._journal.standing
        seen_term, seen_index = self._journal.seen_of(peer)
        return VoterGreeting(
            RAFT_PROTOCOL,
            self.own_boot,
            self._journal.store_id,
            self._journal.standing,
            self._journal.store_of(peer),
            self._journal.getCurrentTerm(),
            self._voters,
            self._journal.last_index,
            seen_term,
            seen_index,
        )

    def told_probation(self, peer: str) -> bool:
        """Whether our last greeting to this peer announced probation."""
        return self._told.get(peer) == ON_PROBATION

    def is_stranger_to(self, greeting: VoterGreeting) -> bool:
        """Whether the sender remembers a different store id for this voter."""
        return greeting.remembered not in {0, self._journal.store_id}

    def has_forgotten(self, greeting: VoterGreeting) -> bool:
        """Whether the sender remembers this journal at a later position, implying a restore."""
        journal = self._journal
        seen = (greeting.seen_term, greeting.seen_index)
        own = (journal.getCurrentTerm(), journal.last_index)
        return greeting.remembered == journal.store_id and seen > own

    def heard(self, peer: str, message: AnyMessage) -> None:
        """Record the term and log position that a peer's message reveals."""
        match message:
            case AppendEntries():
                told = (message.term, message.prev_index + len(message.entries))
            case AppendEntriesReply():
                told = (message.term, message.next_index - 1 if message.is_matched else 0)
            case RequestVote() | Vote():
                told = (message.term, 0)
            case _:
                return
        if told > self._journal.seen_of(peer):
            self._journal.see(peer, *told)

    def newest_term(self) -> int | None:
        """The newest term among all others, once each has greeted with a vote; else None."""
        if self.on_probation or len(self._terms) < len(self._voters) - 1:
            return None
        return max(self._terms.values())

    def boot_of(self, peer: str) -> int | None:
        """The boot id admitted on the current connection, or None."""
        return self._boots.get(peer)

    def forget(self, peer: str) -> bool:
        """The connection ended; whether its voter had been admitted."""
        return self._boots.pop(peer, None) is not None

    def admit(self, peer: str, greeting: VoterGreeting) -> bool:
        """Validate a greeting. On True, the resulting journal changes are durable."""
        if greeting.protocol != RAFT_PROTOCOL:
            self.problems[peer] = f"{peer} speaks register protocol {greeting.protocol}"
            return False
        if greeting.voters != self._voters:
            told = ", ".join(greeting.voters)
            self.problems[peer] = f"{peer} counts {told} as voters: make the configurations equal"
            return False
        journal = self._journal
        known = journal.store_of(peer)
        if known not in {0, greeting.store_id} and greeting.standing == FRESH:
            return False  # our greeting puts it on probation, and it then greets again
        if known != greeting.store_id:
            journal.remember_store(peer, greeting.store_id)
        if greeting.standing == ON_PROBATION:
            journal.see(peer, greeting.term, 0)
        elif journal.seen_of(peer) > (greeting.term, greeting.last_index):
            return False  # likewise for a restored journal
        if (self.is_stranger_to(greeting) and journal.standing == FRESH) or (
            self.has_forgotten(greeting) and not journal.is_on_probation
        ):
            journal.set_standing(ON_PROBATION)
        journal.sync()
        self.problems.pop(peer, None)
        self._boots[peer] = greeting.boot
        self._terms[peer] = greeting.term
        self.on_probation.discard(peer)
        if greeting.standing == ON_PROBATION:
            self.on_probation.add(peer)
        return True
