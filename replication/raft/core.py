"""Run pysyncobj as a state machine without its own threads, sockets or files.

This is the only module that builds a `SyncObj`. It uses `journal.py` and `transport.py` and is
ticked by the caller. Commands are opaque bytes that go to `apply` once committed, without pickle.
Three internals are overridden: `createJournal`, and the private methods that apply and compact.

Compaction, dumps, batching delays and membership changes are off. A message holds up to 16 MiB, so
a resend fits in one. A leader steps down after 1 s without a majority. The preferred voter (the
arbiter) has the shortest election timeout and regains leadership once it is caught up and reaches
everyone (`lead.py`), so losing the primary normally needs no Raft election.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

import pysyncobj.syncobj
from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.journal import Journal

from replication.raft.journal import RaftHalted, RaftJournal
from replication.raft.lead import CandidacyPacer, LeadershipRequestPacer
from replication.raft.transport import REGULAR, RaftTransport

BATCH_BYTES: Final = 16 * 1024 * 1024
HEARTBEAT_S: Final = 0.08  # pysyncobj wants three of them within the shortest election time
FALLBACK_S: Final = 1.0
OFF: Final = 10**9

_create_journal = pysyncobj.syncobj.createJournal


def _journal_or_file(journal: object) -> object:
    return journal if isinstance(journal, Journal) else _create_journal(journal)


pysyncobj.syncobj.createJournal = _journal_or_file
pysyncobj.syncobj.PIPE_NOTIFIER_ENABLED = False  # it wakes pysyncobj's own thread; there is none


@dataclass(frozen=True, slots=True)
class VoterSettings:
    """Configuration of one Raft voter: the voters' names and its election timeouts.

    Attributes:
        node: this voter's name.
        voters: all three names, including this one.
        boot: random id of this run of the process.
        election_s: minimum and maximum election timeout.
        preferred: the preferred leader; "" = none.
        batch_bytes: most bytes of commands in one message.
    """

    node: str
    voters: tuple[str, ...]
    boot: int
    election_s: tuple[float, float]
    preferred: str = ""
    batch_bytes: int = BATCH_BYTES


class _BytesSyncObj(SyncObj):  # type: ignore[misc]  # pysyncobj is untyped
    """pysyncobj's `SyncObj`, changed to apply commands as bytes and never to compact its log.

    The register's state lives outside of it.
    """

    apply_bytes: Callable[[bytes], None]
    journal: RaftJournal

    def _SyncObj__doApplyCommand(self, command: bytes) -> None:  # noqa: N802  # the seam
        if command[0] != REGULAR:
            return
        try:
            self.apply_bytes(command[1:])
        except Exception as error:  # outermost: pysyncobj would apply it again for ever (E5)
            raise self.journal.halt(f"a committed command cannot be applied: {error!r}") from error

    def _SyncObj__tryLogCompaction(self) -> None:  # noqa: N802  # the seam
        """Never compact, whatever the configuration (E1, E2, E4 in test_raft_experiments.py)."""


class RaftCore:
    """One Raft voter as a state machine that its caller ticks and feeds with frames.

    Single-threaded. Every method may raise RaftHalted, after which nothing may be called.

    `send(peer, frame)` is called only with the journal durable. `apply(command)` gets each
    committed command in order, after a restart from the first one again, and must not raise.
    `is_command(origin, command)` says whether bytes may enter the log; origin "" = from a leader.
    """

    def __init__(
        self,
        settings: VoterSettings,
        journal: RaftJournal,
        *,
        send: Callable[[str, bytes], bool],
        apply: Callable[[bytes], None],
        is_command: Callable[[str, bytes], bool],
    ) -> None:
        self._settings = settings
        self._journal = journal
        self._preferred = settings.preferred if settings.preferred in settings.voters else ""
        self._wish = LeadershipRequestPacer(self.now())
        self._candidacy = CandidacyPacer(self.now(), max(settings.election_s))
        others = tuple(name for name in settings.voters if name != settings.node)
        self._transport = RaftTransport(
            journal,
            send,
            is_command,
            voters=settings.voters,
            boot=settings.boot,
            now=self.now,
        )
        nodes = self._transport.nodes
        self._raft = _BytesSyncObj(
            nodes[settings.node],
            [nodes[name] for name in others],
            conf=self._configuration(),
            transport=self._transport,
        )
        self._raft.apply_bytes = apply
        self._raft.journal = journal
        self._transport.bind(self._raft)
        self._others = others

    @staticmethod
    def now() -> float:
        """Seconds on the clock that pysyncobj runs by."""
        return float(pysyncobj.syncobj.monotonicTime())

    def on_up(self, peer: str) -> None:
        """Greet a voter that has connected."""
        self._transport.on_up(peer)

    def on_frame(self, peer: str, frame: bytes) -> None:
        """Handle a frame from a voter."""
        self._check()
        self._transport.on_frame(peer, frame)

    def on_down(self, peer: str) -> None:
        self._transport.on_down(peer)

    def submit(self, command: bytes) -> None:
        """Ask for a command to be put into the log; may be lost, so ask again until applied."""
        if not (self.is_leader and self._journal.is_full):
            self._raft._applyCommand(bytes((REGULAR,)) + command, None)  # noqa: SLF001

    def tick(self) -> None:
        """Elections, heartbeats, commitment, application; when `due_s` is over or after input."""
        self._check()
        transport = self._transport
        self._candidacy.on_tick(self.now(), is_leader=self.is_leader)
        if self._journal.is_on_probation:  # standing would only raise its term beyond the leader's
            self._stand_in(max(self._settings.election_s))
        elif not self.is_leader:
            self._postpone_if_patient()
            self._stand_for_one_left_out()
        term = self.term
        self._raft.doTick(0.0)
        if self.term > term:
            self._candidacy.on_stood(self.now(), transport.leader_heard_s, transport.prompted_s)
        self._journal.applied_index = self._raft.raftLastApplied
        self._hand_over()
        self._journal.sync()

    def due_s(self) -> float:
        """Seconds until the next heartbeat or election timeout."""
        raft = self._raft
        if self.is_leader:
            due = raft._SyncObj__newAppendEntriesTime  # noqa: SLF001  # no other way
        else:
            due = raft._SyncObj__raftElectionDeadline  # noqa: SLF001  # no other way
        return max(float(due) - self.now(), 0.0)

    def close(self) -> None:
        self._raft.destroy()

    @property
    def is_leader(self) -> bool:
        """Whether this voter thinks it leads; never derive authority from it."""
        return bool(self._raft._isLeader())  # noqa: SLF001  # its name for a public getter

    @property
    def leader(self) -> str:
        """Name of the leader it knows, "" = none."""
        leader = self._raft._getLeader()  # noqa: SLF001  # its name for a public getter
        return "" if leader is None else str(leader.id)

    @property
    def term(self) -> int:
        """Raft's current term."""
        return int(self._raft.raftCurrentTerm)

    @property
    def applied_index(self) -> int:
        """Index of the last applied entry."""
        return int(self._raft.raftLastApplied)

    @property
    def problems(self) -> list[str]:
        """What an operator should look at."""
        found = [problem for _, problem in sorted(self._transport.peers.problems.items())]
        own = [self._settings.node] if self._journal.is_on_probation else []
        lost = sorted([*own, *self._transport.peers.on_probation])
        if len(lost) > 1 and self.age_s() > FALLBACK_S:
            found.append(
                f"{' and '.join(lost)} have lost their register journals, and only they may have "
                "held the last change, so no leader is elected. Stop all three voters, move "
                "register.log away on each, and start them together: the longest order log leads"
            )
        elif own:
            found.append(
                "this voter's register journal is new or an old copy, and the others remember more "
                "(its disk was damaged, emptied, replaced or restored): it has no vote before it "
                "met both and is level"
            )
        if self._journal.is_filling_up:
            what = "full: no change is possible" if self._journal.is_full else "nearly full"
            found.append(f"the register's journal is {what}; a new generation begins a new one")
        return found

    def age_s(self) -> float:
        """Seconds since this voter heard a leader or, as leader, a majority; inf = never."""
        transport, needed = self._transport, (len(self._others) + 1) // 2
        answered_s = sorted(
            (transport.answered_s.get(peer, float("-inf")) for peer in self._others), reverse=True
        )
        led_s = answered_s[needed - 1] if needed else self.now()
        return self.now() - max(led_s, transport.leader_heard_s)

    def _check(self) -> None:
        if self._journal.halted:
            raise RaftHalted(self._journal.halted)

    def _stand_in(self, seconds: float) -> None:
        self._raft._SyncObj__raftElectionDeadline = self.now() + seconds  # noqa: SLF001  # no other way

    def _postpone_if_patient(self) -> None:
        transport = self._transport
        must_wait = self._candidacy.must_wait(
            self.now(),
            leader_heard_s=transport.leader_heard_s,
            linked_s=max(transport.linked_since_s.values(), default=float("-inf")),
            prompted_s=transport.prompted_s,
        )
        if must_wait and self.due_s() < HEARTBEAT_S:
            self._stand_in(HEARTBEAT_S)

    def _stand_for_one_left_out(self) -> None:
        transport = self._transport
        term = transport.left_out.term_to_pass(self.term, transport.leader_heard_s)
        if term is not None:
            transport.pass_term(term)
            self._stand_in(-1.0)

    # The lead goes to the preferred voter when that one asks for it and would be elected.
    def _hand_over(self) -> None:
        transport, journal, now = self._transport, self._journal, self.now()
        wants, transport.wants_lead = transport.wants_lead, ""
        if self.is_leader:
            is_level = transport.matched.get(wants) == journal.last_index
            if is_level and now - transport.answered_s.get(wants, 0.0) <= 2 * HEARTBEAT_S:
                self._raft.transferLeadership(transport.nodes[wants])
        elif (
            self._preferred == self._settings.node
            and self.leader
            and self._wish.is_due(now, self._others, transport.linked_since_s)
        ):
            transport.ask_for_lead(self.leader)

    def _configuration(self) -> Any:
        settings = self._settings
        shortest, longest = settings.election_s
        return SyncObjConf(
            autoTick=False,
            appendEntriesUseBatch=False,
            appendEntriesPeriod=HEARTBEAT_S,
            raftMinTimeout=shortest,
            raftMaxTimeout=longest,
            leaderFallbackTimeout=FALLBACK_S,
            connectionTimeout=1.0,
            connectionRetryTime=0.2,
            appendEntriesBatchSizeBytes=settings.batch_bytes,
            dynamicMembershipChange=False,
            logCompactionMinEntries=OFF,
            logCompactionMinTime=OFF,
            fullDumpFile=None,
            journalFile=self._journal,
            commandsWaitLeader=False,
            useFork=False,
        )
