"""The I/O shell of `Replica`: one node's replication threads, sockets and disk access.

It feeds the state machine from the exchange, operators, links and the clock; `guarded_replica.py`
performs the effects. It implements `ReplicatedLog` (`exchange/sequencer/ports.py`) for a cluster,
as `local_log.py` does for a single node.

    link threads, ticker, register ──▶ GuardedReplica
    committer thread: append ─▶ propose; flush here ─▶ durable ──▶ GuardedReplica

Under a grant, the thread that would write the log runs the native loop instead: a committer's on a
primary, the log writer's on a follower.

Threads: one thread at a time may call `append` and `grant`. Everything else is thread-safe.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Final, NamedTuple

from replication.guarded_replica import GuardedReplica
from replication.hooks import LinkRefused, ReplicationHooks
from replication.identity import ClusterPlan
from replication.lent_log import LentLog
from replication.links.port import Links
from replication.log_view import PRIMARY, EntryJournal, RoleView
from replication.native_port import GrantLoop, NativeWire
from replication.protocol import messages as m
from replication.protocol.digest_comparison import DIGEST_EVERY
from replication.protocol.disaster_recovery import LossBound
from replication.protocol.health import HealthReadings
from replication.protocol.native_grant import NativeGrant
from replication.protocol.replica import NotPrimaryError, Replica
from replication.protocol.replica_status import ReplicaStatus
from replication.protocol.timing import NS_PER_S
from replication.register import ConsensusRegister
from replication.snapshot_port import SnapshotPort
from storage.journal import LmdbJournal
from storage.platform import monotonic_ns

TICK_S: Final = 0.025
"""Tick interval. Each tick costs about 0.2 ms of CPU, and two per heartbeat are enough."""

OFFERED_RECHECK_S: Final = 0.002
"""Polling interval for an entry that waits for a planned switch to finish."""


class GrantResources(NamedTuple):
    """What a node needs in order to lend its log to the native loop.

    That is the journal, each peer's connection by link generation, and a factory of follower loops.
    """

    journal: LmdbJournal
    wire: Callable[[str, int], NativeWire | None]
    new_loop: Callable[[], GrantLoop]


class Replicator(GuardedReplica):
    """One node's replicated log: the threads, links and disk around the protocol state machine.

    `PublishedLog` has its lock-free attributes.

    Args:
        replica: the protocol state machine.
        journal: this node's log storage.
        links: connections to the other nodes; `start` starts them.
        register: the consensus register; `start` subscribes to it.
        snapshots: the store for snapshots to send and receive.
        hooks: callbacks into the node.
        clock_ns: a monotonic clock that keeps running during system suspend.
        lendable: None = this node gives no grants.
        is_greeting: whether a peer without a link may be in a handshake.
    """

    def __init__(
        self,
        replica: Replica,
        journal: EntryJournal,
        links: Links,
        register: ConsensusRegister,
        snapshots: SnapshotPort,
        *,
        hooks: ReplicationHooks,
        clock_ns: Callable[[], int] = monotonic_ns,
        lendable: GrantResources | None = None,
        is_greeting: Callable[[str], bool] = lambda _: False,
    ) -> None:
        super().__init__(
            replica, journal, links, register, snapshots, hooks=hooks, clock_ns=clock_ns
        )
        self._journal = journal
        self._lendable = lendable
        self._is_greeting = is_greeting
        self._lent: LentLog | None = None
        self._is_pruning = False
        self._applied = (0, b"")
        self._told_applied = 0
        self._vitals: deque[HealthReadings] = deque(maxlen=1)
        self._stopping = threading.Event()
        self._ticker = threading.Thread(target=self._tick_on, name="replica-ticker", daemon=True)

    # --- the port of the exchange ---------------------------------------------------------------

    @property
    def first_index(self) -> int:
        """Oldest entry kept."""
        return self._journal.first_index

    @property
    def last_index(self) -> int:
        """Newest entry that is durable here."""
        return self._journal.last_index

    @property
    def is_granted(self) -> bool:
        """Whether the native loop writes the log."""
        return self._lent is not None

    def grant(self, loop: GrantLoop) -> Callable[[], None] | None:
        """As primary: lend the log to a loop, and return what runs it; None if not now."""
        if not self._writer.hold(lambda: False):
            return None
        lent = self._give(loop, leads=True)
        if lent is None:
            self._writer.let_go()
            return None

        def run() -> None:
            try:
                self._serve(lent)
            finally:
                self._writer.let_go()

        return run

    def catch_up(self) -> None:
        """Adopt what the native loop has logged."""
        if self.is_granted:
            self._step(self._replica.catch_up)

    def append(self, entries: Sequence[tuple[int, bytes]]) -> bool:
        """As primary: send entries to the followers and write them here; durable on return.

        Returns:
            False: this node does not lead (any more); nothing was written or sent.
        """
        view = self.view
        if not (view.role == PRIMARY and self._writer.hold(lambda: self.view is view)):
            return False
        try:
            while not self._propose(view, entries):
                self._stopping.wait(OFFERED_RECHECK_S)
            self._send()
            self._journal.append(entries, committed=self.committed_index)
            place = self._journal.last_index, self._journal.last_chain_digest
        except NotPrimaryError:
            return False
        finally:
            self._writer.let_go()
        self._flushed(*place)
        return True

    def read(self, index: int) -> bytes:
        return self._journal.read(index)

    def scan(self, start: int, stop: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Entries start..stop (exclusive) in order; recent ones from memory, not from the disk."""
        end = self.last_index + 1 if stop is None else stop
        while start < end:
            with self._lock:
                recent = self._replica.recent(start, end - 1)
            if not recent:
                yield from self._journal.scan(start, end)
                return
            yield from recent
            start = recent[-1][0] + 1

    def delete_prefix(self, before: int) -> None:
        """Durably prune entries below `before`, except those a connected follower needs.

        Does nothing during a truncation, a snapshot install or shutdown; retry later.
        """
        lendable = self._lendable
        if self.is_granted and lendable and before <= lendable.journal.checkpointed_index:
            self._prune(before)
            return
        self._is_pruning = True
        try:
            self._step(partial(self._replica.recall, why="pruning"))
            if self._writer.hold(lambda: not (self._is_held_back or self._stopping.is_set())):
                try:
                    self._prune(before)
                finally:
                    self._writer.let_go()
        finally:
            self._is_pruning = False

    def applied(self, log_index: int, events_digest: bytes) -> None:
        """Record an applied entry. The replica learns of it at a digest checkpoint or tick."""
        self._applied = (log_index, events_digest)
        if not log_index % DIGEST_EVERY:
            self._tell_applied()

    # --- life and operators ---------------------------------------------------------------------

    def start(self) -> None:
        """Start the log writer, links and ticker, and subscribe to the register."""
        facts = self._snapshots.newest()
        if facts is not None:
            self._step(lambda now_ns: self._replica.on_snapshot(now_ns, facts))
        self._writer.start()
        self._register.watch(self._errands.tell)
        self._errands.tell(self._register.read())
        self._links.start(self)
        self._ticker.start()

    def stop(self) -> None:
        """Stop replicating and finish queued writes. Idempotent."""
        if self._stopping.is_set():
            return
        self._stopping.set()
        self._attention.set()
        if self._ticker.ident is not None:
            self._ticker.join()
        with self._lock:
            self._replica.grantor.recall("stopping")
        self._links.stop()
        self._errands.stop()
        self._writer.stop()

    def status(self) -> ReplicaStatus:
        """This node's replication status, for operators."""
        self.catch_up()
        with self._lock:
            return self._replica.status(self._clock_ns())

    @property
    def register(self) -> ConsensusRegister:
        return self._register

    def loss_bound(self) -> LossBound:
        """What a promotion of this DR node would lose."""
        self.catch_up()
        with self._lock:
            return self._replica.loss_bound(self._clock_ns())

    def has_heard_primary(self, within_ns: int) -> bool:
        """Whether a primary spoke that recently. A paused one does, and has no lease."""
        heard_ns = self._replica.heard_primary_ns
        return heard_ns is not None and self._clock_ns() - heard_ns < within_ns

    def ask(self, verb: str, subject: str = "", text: str = "") -> Future[tuple[bool, str]]:
        """Submit an operator's request (`Replica.request`); the future yields (ok, message).

        The future raises OutcomeUnknown if the request timed out but may still take effect.
        """
        return self._asked(
            lambda now_ns, number: self._replica.request(now_ns, number, verb, subject, text)
        )

    def why_not_promoted(self) -> str:
        """Why `promote_dr` would be refused now, "" if it would not."""
        self.catch_up()
        with self._lock:
            return self._replica.why_not_promoted(self._clock_ns())

    def promote_dr(self) -> Future[tuple[bool, str]]:
        """Begin a new generation on this DR node."""
        return self._asked(self._replica.promote_dr)

    def announce_rules(self, version: int) -> None:
        """Announce this rules version from now on, and refuse peers that cannot run it."""
        with self._lock:
            self._replica.announce_rules(version)

    def peer_rules(self) -> dict[str, int]:
        """The newest rules version of each unfenced peer with a log; 0 = not connected.

        Takes no lock, because the committer calls it under its own.
        """
        return self._replica.peer_rules()

    def set_clock(self, *, is_wrong: bool, is_unchecked: bool, is_outvoted: bool = False) -> None:
        """Report whether the other voters confirm this node's wall clock (rule 14)."""
        self._step(
            lambda now: self._replica.on_clock(
                now, is_wrong=is_wrong, is_unchecked=is_unchecked, is_outvoted=is_outvoted
            )
        )

    def set_vitals(self, vitals: HealthReadings) -> None:
        """Report this node's measurements (rules 16 and 17). Never blocks: a tick takes them."""
        self._vitals.append(vitals)

    def set_longer_histories(self, peers: Sequence[str]) -> None:
        """Name the peers that may have older events than this node. Never blocks."""
        self._replica.set_longer_histories(peers)

    def longest_histories(self, peers: list[str]) -> list[str]:
        """Those of some peers that have the longest event history."""
        with self._lock:
            return self._replica.longest_histories(peers)

    def ask_restart(self, *, is_needed: bool) -> bool:
        """Make or withdraw a request to restart for a repair; return whether to restart now."""
        self._step(partial(self._replica.ask_restart, is_needed=is_needed))
        with self._lock:
            return self._replica.may_restart

    def set_plan(self, plan: ClusterPlan) -> None:
        """Work with a changed node list."""
        self._step(lambda now_ns: self._replica.on_plan(now_ns, plan))

    def skip_damaged(self, index: int) -> None:
        """Send a snapshot to followers that need an entry which cannot be repaired."""
        with self._lock:
            self._replica.skip_damaged(index)

    def snapshot_stored(self) -> None:
        """Make the newest stored snapshot available to followers."""
        facts = self._snapshots.newest()
        if facts is not None:
            self._step(lambda now_ns: self._replica.on_snapshot(now_ns, facts))

    # --- links ----------------------------------------------------------------------------------

    def on_up(self, peer: str, generation: int) -> None:
        self._step(lambda now_ns: self._replica.on_link_up(now_ns, peer, generation))

    def on_frame(self, peer: str, generation: int, frame: bytes) -> None:
        """Handle a peer's frame. Raises LinkRefused, which closes the link."""
        try:
            envelope = m.decode(frame)
        except m.ProtocolError as error:
            raise LinkRefused(str(error)) from error
        body = envelope.body
        with self._lock:
            now_ns = self._clock_ns()
            self._take(self._replica.on_message(now_ns, peer, generation, envelope))
            if isinstance(body, (m.Append, m.Heartbeat)) and peer == self.view.primary:
                self._fresh.heard(now_ns, body.committed, self.committed_index)
        self._send()
        if type(body) is m.TransferOffer:
            self._tell_if_due()
        if self._refused and (peer, generation) in self._refused:
            self._refused.discard((peer, generation))
            raise LinkRefused(f"{peer} was refused")

    def on_down(self, peer: str, generation: int, why: str) -> None:
        self._step(lambda now_ns: self._replica.on_link_down(now_ns, peer, generation))
        self._attention.set()
        self._tell_if_due()

    # --- grants ---------------------------------------------------------------------------------

    # On the thread that may write the log.
    def _give(self, loop: GrantLoop, *, leads: bool) -> LentLog | None:
        if (lendable := self._lendable) is None:
            return None
        lent = LentLog(loop, lendable.journal)

        def start(grant: NativeGrant) -> LentLog | None:
            wires = [lendable.wire(*link) for link in grant.links]
            # The loop would find a gap where an Append is still on its way to the replica.
            if not leads and not all(wire.is_reader_idle() for wire in wires if wire):
                return None
            return lent.begin(grant, wires)

        with self._lock:
            is_busy = self._is_held_back or self._is_pruning or self._writer.has_queued
            if is_busy or self._stopping.is_set() or leads != (self._replica.role.role == PRIMARY):
                return None
            self._lent = lent if self._replica.grant(self._clock_ns(), start) else None
            return self._lent

    def _serve(self, lent: LentLog) -> None:
        unwritten = lent.run()
        with self._lock:
            self._take(self._replica.catch_up(self._clock_ns()))
            self._lent, self.why_no_grant = None, self._replica.grantor.why_not()
        self._send()
        lent.finish(unwritten)
        self._flushed(self._journal.last_index, self._journal.last_chain_digest)

    # Under load, a follower's log is at rest only just after a flush.
    def _flushed(self, index: int, digest: bytes) -> None:
        super()._flushed(index, digest)
        self._offer_to_follow()

    def _offer_to_follow(self) -> None:
        is_busy = self.is_granted or self.why_no_grant or self._writer.has_queued
        if self._lendable and not is_busy and self.view.role != PRIMARY:
            self._writer.put(partial(self._follow_natively, self._lendable))

    def _follow_natively(self, lendable: GrantResources) -> None:
        try:
            loop = lendable.new_loop()
        except OSError:
            self.why_no_grant = "no free file descriptor"
            return
        if lent := self._give(loop, leads=False):
            self._serve(lent)

    # At a tick, under the lock.
    def _review_grant(self) -> None:
        grantor, was_open = self._replica.grantor, not self.why_no_grant
        self.why_no_grant = grantor.why_not()
        if grantor.fresh:
            self._fresh.heard(*grantor.fresh, self.committed_index)
            grantor.fresh = None
        if not self.is_granted:
            self._writer.on_tick()
            self._offer_to_follow()
            if was_open == bool(self.why_no_grant):
                self._on_change()

    # --- inputs of the machine ------------------------------------------------------------------

    # Returns False while a transfer offer is outstanding; the caller retries.
    def _propose(self, view: RoleView, entries: Sequence[tuple[int, bytes]]) -> bool:
        with self._lock:
            if self._replica.is_offered:
                return False
            for index, entry in entries:
                self._take(self._replica.propose(self._clock_ns(), view.since, index, entry))
        return True

    def _prune(self, before: int) -> None:
        if not self._reshaping.acquire(blocking=False):
            return
        try:
            with self._lock:  # replica first, so that it requests no pruned entry
                before = self._replica.release_prefix(before)
            self._journal.delete_prefix(before)
        finally:
            self._reshaping.release()

    def _tell_applied(self) -> None:
        with self._lock:
            index, digest = self._applied
            if index != self._told_applied:
                self._told_applied = index
                self._take(self._replica.on_applied(self._clock_ns(), index, digest))
        self._send()

    def _tick_on(self) -> None:
        try:
            rest_s, problem = 0.0, ""
            cpu_ns = time.process_time_ns()
            while not self._stopping.is_set():
                if self._attention.wait(max(rest_s, TICK_S)):
                    self._attention.clear()
                self._tell_applied()
                register = self._register.status()
                if register.problem != problem:
                    problem = register.problem
                    self._hooks.alarm("REGISTER_VOTER", problem)
                with self._lock:
                    now_ns = self._clock_ns()
                    effects = self._replica.on_register_health(now_ns, healthy=register.healthy)
                    if self._is_greeting(self.view.primary):
                        effects += self._replica.on_relinking(now_ns)
                    if self._vitals:
                        effects += self._replica.on_vitals(now_ns, self._vitals.pop())
                    waits = self._lent.is_writing_durable_mark() if self._lent else False
                    waits |= self._writer.is_waited_for
                    busy_ns = time.process_time_ns() - cpu_ns
                    cpu_ns += busy_ns
                    effects += self._replica.on_tick(now_ns, write_waits=waits, busy_ns=busy_ns)
                    self._take(effects)
                    self._renew_lease()
                    self.pause = self._replica.pause
                    is_loaded = self._replica.grantor.fresh  # its laps wait for our checkpoints
                    rest_s = 0.0 if is_loaded else self._replica.rest_ns() / NS_PER_S
                    self._review_grant()
                self._send()
                if self._tell_in_time(now_ns):
                    rest_s = 0.0
        except BaseException as error:  # outermost: failure detection needs the ticker
            self._hooks.fault(error)
