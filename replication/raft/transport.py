"""The Raft transport, which enforces the safety rules that pysyncobj omits.

The rules of Raft that pysyncobj does not keep itself. pysyncobj hands over dictionaries and is
handed dictionaries; on the links there are only the messages of `messages.py`.

| rule                                                | pysyncobj 0.3.17 by itself                 |
|-----------------------------------------------------|--------------------------------------------|
| the journal is synced before anything is sent       | answers for entries and votes that a power |
|                                                     | loss takes back                            |
| entries are cut only where they differ; what        | cuts all that follow, acknowledged and     |
| matches is kept and answered                        | applied ones too                           |
| the commit index handed over never passes what was  | commits entries that nobody else has       |
| compared                                            |                                            |
| answers count for the term and the process they     | counts what a former process had           |
| were given to                                       |                                            |
| a voter that hears a leader ignores other           | whoever comes back deposes a sound leader  |
| candidates; the leader does not, but gives way to   |                                            |
| one that reaches a voter it does not                |                                            |
| (`lead.py`)                                         |                                            |
| a vote counts once for each (term, voter)           | counts votes, not voters                   |
| an answer to what does not fit names the first      | goes back one entry a heartbeat            |
| entry of the foreign term, and only answers that go |                                            |
| further back count until one fits                   |                                            |
| only this schema, only from greeted voters; no      | unpickles what anybody sends, and obeys it |
| utility commands                                    |                                            |
| a second leader in one term stops the voter: some   | goes on                                    |
| vote was forgotten                                  |                                            |
| a journal that is new under an old name has no vote | votes again                                |
| before it is level (`peers.py`)                     |                                            |
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

import msgspec
from pysyncobj.node import Node
from pysyncobj.transport import Transport

from replication.raft.journal import LEVEL, RaftJournal
from replication.raft.lead import CutOffCandidateDetector
from replication.raft.messages import (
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
from replication.raft.peers import RaftPeers

REGULAR: Final = 0
NO_OP: Final = 1
"""First byte of a command, as pysyncobj has it; other kinds never enter the log."""

FIRST_SENT: Final = 2
"""Index 1 is an empty entry that every voter makes for itself."""

STICKY_S: Final = 0.2
"""A voter that heard the leader within this time ignores candidates (Raft thesis 4.2.3)."""

Dictionary = dict[str, Any]


class VoterNode(Node):  # type: ignore[misc]  # pysyncobj is untyped
    """A Raft voter's name as a pysyncobj node.

    Its hash is the same in every process, so sets of voters have one order.
    """

    def __hash__(self) -> int:
        return int.from_bytes(self.id.encode()[-7:], "big")

    def __eq__(self, other: object) -> bool:
        return isinstance(other, VoterNode) and bool(self.id == other.id)


class RaftTransport(Transport):  # type: ignore[misc]  # pysyncobj is untyped
    """Translates and validates one voter's Raft messages. Single-threaded."""

    def __init__(
        self,
        journal: RaftJournal,
        send: Callable[[str, bytes], bool],
        is_command: Callable[[str, bytes], bool],
        *,
        voters: tuple[str, ...],
        boot: int,
        now: Callable[[], float],
    ) -> None:
        super().__init__(None, None, [])
        self._journal = journal
        self._send = send
        self._is_command = is_command
        self.peers = RaftPeers(journal, voters=voters, boot=boot)
        self._now = now
        self._raft: Any = None
        self.nodes = {name: VoterNode(name) for name in voters}
        self._votes: dict[str, int] = {}
        self._went_back: dict[str, tuple[int, int]] = {}
        self._answer_index: int | None = None
        self.leader_heard_s = float("-inf")
        self.prompted_s = float("-inf")  # the last RequestVote or TimeoutNow
        self.answered_s: dict[str, float] = {}
        self.matched: dict[str, int] = {}
        self.linked_since_s: dict[str, float] = {}
        self.left_out = CutOffCandidateDetector()
        self.wants_lead = ""  # the voter that asked for the lead last
        self.dropped = 0

    def bind(self, raft: object) -> None:
        """Give it the pysyncobj object, once that is built."""
        self._raft = raft

    def on_up(self, peer: str) -> None:
        """Greet a new connection. pysyncobj learns of it once the peer has greeted too."""
        self._send(peer, pack_message(self.peers.greeting_for(peer)))

    def on_down(self, peer: str) -> None:
        self.linked_since_s.pop(peer, None)
        if self.peers.forget(peer):
            self._onNodeDisconnected(self.nodes[peer])

    def on_frame(self, peer: str, frame: bytes) -> None:
        """Decode and handle a voter's message. Raises RaftHalted."""
        try:
            message = unpack_message(frame)
        except msgspec.DecodeError as error:
            self._refuse(peer, f"{peer} sent a malformed message: {error}")
            return
        if isinstance(message, VoterGreeting):
            self._on_greeting(peer, message)
        elif self.peers.boot_of(peer) is None or message.to_boot != self.peers.own_boot:
            self.dropped += 1
        else:
            self._on_message(peer, self.nodes[peer], message)

    def ask_for_lead(self, leader: str) -> None:
        """Ask the leader to hand the leadership to this voter."""
        boot = self.peers.boot_of(leader)
        if boot is not None:
            self._send(leader, pack_message(RequestLeadership(boot)))

    def pass_term(self, term: int) -> None:
        """Adopt a newer term, with no vote cast and no known leader."""
        if term > self._raft.raftCurrentTerm:
            self._raft._SyncObj__setCurrentTerm(term, None)  # noqa: SLF001  # no other way
            self._raft._SyncObj__raftLeader = None  # noqa: SLF001  # the one of an older term

    # pysyncobj's side

    def send(self, node: Node, message: Dictionary) -> bool:
        """Send what pysyncobj wants to say, after the journal is durable. Raises RaftHalted."""
        boot = self.peers.boot_of(node.id)
        if boot is None:
            return False
        wire = self._outgoing(node.id, boot, message)
        if wire is None:
            return False
        self._journal.sync()
        return self._send(node.id, pack_message(wire))

    def _outgoing(self, peer: str, boot: int, message: Dictionary) -> AnyMessage | None:
        match message["type"]:
            case "append_entries" if message.get("prevLogIdx") is not None:
                entries = tuple(WireEntry(term, command) for command, _, term in message["entries"])
                previous = (message["prevLogIdx"], message["prevLogTerm"])
                return AppendEntries(
                    boot, message["term"], message["commit_index"], *previous, entries
                )
            case "next_node_idx":
                answer = self._answer_index
                index = message["next_node_idx"] if answer is None else answer
                is_reset, is_matched = message["reset"], message["success"]
                return AppendEntriesReply(
                    boot, self._raft.raftCurrentTerm, index, is_reset, is_matched
                )
            case "request_vote" if not self._journal.is_on_probation:
                last = (message["last_log_index"], message["last_log_term"])
                return RequestVote(boot, message["term"], *last)
            case "response_vote" if not self._journal.is_on_probation:
                return Vote(boot, message["term"])
            case "request_vote" | "response_vote":
                return None
            case "apply_command":
                return SubmitCommand(boot, message["command"])
            case "timeout_now":
                return TimeoutNow(boot, message["term"])
            case other:
                raise self._journal.halt(f"pysyncobj wants to send {other!r} to {peer}")

    # what comes in

    def _on_greeting(self, peer: str, greeting: VoterGreeting) -> None:
        self.on_down(peer)
        if self.peers.admit(peer, greeting):
            if self._journal.is_on_probation != self.peers.told_probation(peer):
                self.on_up(peer)  # greet again, with the present standing
            newest = self.peers.newest_term()
            if self._journal.is_on_probation and newest is not None:
                self.pass_term(newest)
            self._votes.pop(peer, None)
            self._went_back.pop(peer, None)
            self.linked_since_s[peer] = self._now()
            self._onNodeConnected(self.nodes[peer])

    def _on_message(self, peer: str, node: Node, message: AnyMessage) -> None:
        if self._journal.is_on_probation and self.peers.newest_term() is None:
            self.dropped += 1
            return
        term, is_leader = self._raft.raftCurrentTerm, self._raft._isLeader()  # noqa: SLF001
        self.peers.heard(peer, message)
        if isinstance(message, (RequestVote, TimeoutNow)):
            self.prompted_s = self._now()
        match message:
            case RequestVote():
                if is_leader or not self._hears_another_leader(peer):
                    self._onMessageReceived(node, _request_vote(message))
                else:
                    self.left_out.ignored(self._now(), term, message.term)
            case Vote():
                if message.term == term and self._votes.get(peer, -1) < term:
                    self._votes[peer] = term
                    self._onMessageReceived(node, {"type": "response_vote", "term": term})
            case AppendEntries():
                if message.term >= term:
                    self._on_append(peer, node, message)
            case AppendEntriesReply():
                if is_leader and message.term == term:
                    self._on_progress(peer, node, message)
            case SubmitCommand():
                self._on_submit(peer, node, message, is_leader=is_leader)
            case TimeoutNow():
                if message.term == term and not self._journal.is_on_probation:
                    self._onMessageReceived(node, {"type": "timeout_now", "term": term})
            case RequestLeadership():
                self.wants_lead = peer
            case VoterGreeting():
                raise AssertionError("greetings are taken before")

    def _hears_another_leader(self, peer: str) -> bool:
        leader = self._raft._getLeader()  # noqa: SLF001  # its name for a public getter
        if leader is None or leader.id == peer:
            return False
        return self._now() - self.leader_heard_s < STICKY_S

    def _on_submit(self, peer: str, node: Node, message: SubmitCommand, *, is_leader: bool) -> None:
        if not is_leader:
            self.dropped += 1  # the proposer sends it again
        elif message.command[0] != REGULAR or not self._is_command(peer, message.command[1:]):
            self._refuse(peer, f"{peer} submitted a malformed command")
        elif not self._journal.is_full:
            self._onMessageReceived(node, {"type": "apply_command", "command": message.command})

    def _on_progress(self, peer: str, node: Node, message: AppendEntriesReply) -> None:
        if not FIRST_SENT <= message.next_index <= self._journal.last_index + 1:
            self._refuse(peer, f"{peer} answers with index {message.next_index}")
            return
        self.answered_s[peer] = self._now()
        is_reset = message.is_reset
        if message.is_matched:
            self.matched[peer] = message.next_index - 1
            self._went_back.pop(peer, None)
        elif is_reset:
            # Rejections of later pipelined appends would keep undoing the back-off from the first.
            # So the next index only moves down until an append matches.
            term, lowest = self._went_back.get(peer, (0, 0))
            is_reset = term != message.term or message.next_index <= lowest
            if is_reset:
                self._went_back[peer] = (message.term, message.next_index)
        told = {
            "type": "next_node_idx",
            "next_node_idx": message.next_index,
            "reset": is_reset,
            "success": message.is_matched,
        }
        self._onMessageReceived(node, told)

    def _on_append(self, peer: str, node: Node, message: AppendEntries) -> None:
        wrong = self._wrong_entries(message)
        if wrong:
            self._refuse(peer, f"{peer} appends {wrong}")
            return
        leader = self._raft._getLeader()  # noqa: SLF001  # its name for a public getter
        if message.term == self._raft.raftCurrentTerm and leader not in {None, node}:
            raise self._journal.halt(
                f"{leader.id} and {peer} both lead term {message.term}: some voter forgot its vote"
            )
        told = self._compared(message)
        self.leader_heard_s = self._now()
        self._onMessageReceived(node, told)
        self._answer_index = None
        if self._journal.is_on_probation:
            self._end_probation(peer, message)

    def _wrong_entries(self, message: AppendEntries) -> str:
        term = message.prev_term
        for entry in message.entries:
            if not term <= entry.term <= message.term:
                return f"an entry of term {entry.term} after term {term} in term {message.term}"
            term = entry.term
            kind, body = entry.command[0], entry.command[1:]
            if not (kind == NO_OP and not body) and not (
                kind == REGULAR and self._is_command("", body)
            ):
                return f"an entry of kind {kind} that cannot be read"
        return ""

    # Strip the entries that already match and pass on the rest. Sets `_answer_index` where
    # pysyncobj would acknowledge uncompared entries, or back off too slowly.
    def _compared(self, message: AppendEntries) -> Dictionary:
        journal = self._journal
        index, term = message.prev_index, message.prev_term
        entries = list(message.entries)
        held = journal.term_at(index)
        if held == term:
            matched = 0
            while matched < len(entries):
                if journal.term_at(index + matched + 1) != entries[matched].term:
                    break
                matched += 1
            if matched:
                index, term = index + matched, entries[matched - 1].term
                del entries[:matched]
            if not entries and journal.last_index > index:
                self._answer_index = index + 1
                return self._append_dictionary(message, index, journal.last_index, [])
        elif held is not None:
            while index > FIRST_SENT and journal.term_at(index - 1) == held:
                index -= 1
            self._answer_index = max(index, FIRST_SENT)
            index = message.prev_index
        return self._append_dictionary(message, index + len(entries), index, entries, term=term)

    def _append_dictionary(
        self,
        message: AppendEntries,
        compared_index: int,
        prev_index: int,
        entries: list[WireEntry],
        *,
        term: int | None = None,
    ) -> Dictionary:
        return {
            "type": "append_entries",
            "term": message.term,
            "commit_index": min(message.commit_index, compared_index),
            "prevLogIdx": prev_index,
            "prevLogTerm": self._journal.term_at(prev_index) if term is None else term,
            "entries": [
                (entry.command, prev_index + number, entry.term)
                for number, entry in enumerate(entries, start=1)
            ],
        }

    # Probation ends once the journal holds all that the leader committed, including an entry of its
    # term. This term's vote is recorded for the leader, since any earlier vote is unknown.
    def _end_probation(self, peer: str, message: AppendEntries) -> None:
        journal = self._journal
        committed = message.commit_index
        if journal.term_at(committed) == message.term and journal.last_index >= committed:
            self._raft._SyncObj__setCurrentTerm(message.term, peer)  # noqa: SLF001  # no other way
            journal.set_standing(LEVEL)
            journal.sync()
            for linked in list(self.linked_since_s):
                self.on_up(linked)  # its own probation would wait for the end of this one

    def _refuse(self, peer: str, why: str) -> None:
        self.peers.problems[peer] = why
        self.dropped += 1


def _request_vote(message: RequestVote) -> Mapping[str, object]:
    return {
        "type": "request_vote",
        "term": message.term,
        "last_log_index": message.last_index,
        "last_log_term": message.last_term,
    }
