"""Voter greetings, and probation for voters with a lost or restored journal.

Every connection begins with one in both directions; only a voter whose greeting was admitted is
heard. Each voter remembers, durably, the store id of the others' journals. One that comes back with
another store has lost its disk and with it its votes. It learns that from the others' greeting, and
is on probation until it holds everything that is committed: it takes entries and acknowledges them,
but neither votes nor stands for election. And not even that before both others greeted it and it
took over the newest of their terms: it may have promised that term to one of them, and must not
make a majority with a leader of an older one. The others take its new store id for the known one
only when it greets as one that knows: before that a crash could make it forget again. So however
many disks are emptied, nobody is elected by a voter that forgot what it held; where too many are,
nobody is.

An old copy of a journal under its old store id has forgotten as well. Each voter remembers the
newest term it heard from the others, and how far their logs went with the leader of that term. Who
greets with less, or is told of more, is on probation likewise. (Only a voter that was there can
tell: restore a copy, and at once lose the one that was, and nobody knows.)
"""

from __future__ import annotations

from replication.raft.journal import FRESH, ON_PROBATION, RaftJournal
from replication.raft.messages import (
    RAFT_PROTOCOL,
    AnyMessage,
    Append,
    Greeting,
    Progress,
    RequestVote,
    Vote,
)


class RaftPeers:
    """One voter's acquaintance with the others. One thread.

    Attributes:
        own_boot: of this process.
        problems: peer -> what an operator should look at.
    """

    def __init__(self, journal: RaftJournal, *, voters: tuple[str, ...], boot: int) -> None:
        self._journal = journal
        self._voters = tuple(sorted(voters))
        self.own_boot = boot
        self.problems: dict[str, str] = {}
        self._boots: dict[str, int] = {}
        self._terms: dict[str, int] = {}
        self._told: dict[str, int] = {}  # own standing in the last greeting

    def greeting_for(self, peer: str) -> Greeting:
        """What to say first; the journal is durable then."""
        self._journal.sync()
        self._told[peer] = self._journal.standing
        seen_term, seen_index = self._journal.seen_of(peer)
        return Greeting(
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
        """Whether the last greeting was that of one who knows that it has no vote."""
        return self._told.get(peer) == ON_PROBATION

    def is_stranger_to(self, greeting: Greeting) -> bool:
        """Whether the sender of a greeting remembers another store of this voter."""
        return greeting.remembered not in {0, self._journal.store_id}

    def has_forgotten(self, greeting: Greeting) -> bool:
        """Whether the sender of a greeting heard more of this very store than it holds."""
        journal = self._journal
        seen = (greeting.seen_term, greeting.seen_index)
        own = (journal.getCurrentTerm(), journal.last_index)
        return greeting.remembered == journal.store_id and seen > own

    def heard(self, peer: str, message: AnyMessage) -> None:
        """A voter tells its term, and perhaps how far its log goes with the leader of that."""
        match message:
            case Append():
                told = (message.term, message.prev_index + len(message.entries))
            case Progress():
                told = (message.term, message.next_index - 1 if message.is_matched else 0)
            case RequestVote() | Vote():
                told = (message.term, 0)
            case _:
                return
        if told > self._journal.seen_of(peer):
            self._journal.see(peer, *told)

    def newest_term(self) -> int | None:
        """The newest term among all others, once each of them greeted this process; else None."""
        if len(self._terms) < len(self._voters) - 1:
            return None
        return max(self._terms.values())

    def boot_of(self, peer: str) -> int | None:
        """The process that was admitted on the present connection; None = not (yet)."""
        return self._boots.get(peer)

    def forget(self, peer: str) -> bool:
        """The connection ended; whether its voter had been admitted."""
        return self._boots.pop(peer, None) is not None

    def admit(self, peer: str, greeting: Greeting) -> bool:
        """Judge a greeting; durable on True."""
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
            return False  # it is told by our greeting, and greets again once that is durable
        if known != greeting.store_id:
            journal.remember_store(peer, greeting.store_id)
        if greeting.standing == ON_PROBATION:
            journal.see(peer, greeting.term, 0)
        elif journal.seen_of(peer) > (greeting.term, greeting.last_index):
            return False  # as above
        if (self.is_stranger_to(greeting) and journal.standing == FRESH) or (
            self.has_forgotten(greeting) and not journal.is_on_probation
        ):
            journal.set_standing(ON_PROBATION)
        journal.sync()
        self.problems.pop(peer, None)
        self._boots[peer] = greeting.boot
        self._terms[peer] = greeting.term
        return True
