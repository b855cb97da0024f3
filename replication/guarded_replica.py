"""Run the `Replica` under a lock and perform its effects in order.

    input ──▶ lock ─▶ Replica ─▶ effects ─▶ links, log writer, errands, register, hooks

A barrier on the log writer (truncation or snapshot install) holds back all later effects until it
completes. Thread-safe.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future

from replication.background_io import BackgroundIo
from replication.hooks import ReplicationHalt, ReplicationHooks
from replication.links.port import Links
from replication.log_view import JOINING, PRIMARY, EntryJournal, RoleView
from replication.log_writer import LogWriter
from replication.protocol import effects as fx
from replication.protocol import messages as m
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.replica import Replica
from replication.published_log import PublishedLog
from replication.register import ConsensusRegister, OutcomeUnknown
from replication.snapshot_port import SnapshotPort

Effects = list[fx.Effect]


class GuardedReplica(PublishedLog):
    """Runs a node's replication state machine under a lock, and performs its effects.

    Thread-safe. `Replicator` documents the arguments.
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
        clock_ns: Callable[[], int],
    ) -> None:
        super().__init__(
            RoleView(JOINING, replica.role.epoch, ""), replica.committed_index, clock_ns
        )
        self._replica = replica
        self._links = links
        self._register = register
        self._snapshots = snapshots
        self._hooks = hooks
        self.clear_doubt: Callable[[], None] = lambda: None  # a hook, for a replica with a doubt
        self._lock = threading.Lock()
        self._reshaping = threading.Lock()  # keeps pruning apart from truncation and install
        self._todo: deque[fx.Effect] = deque()
        self._outbox: deque[fx.SendMessage] = deque()
        self._sending = threading.Lock()
        self._is_held_back = False  # by a barrier at the log's writer, or for good by a fault
        self._view_no = 0
        self._answers: dict[int, Future[tuple[bool, str]]] = {}
        self._requests = 0
        self._attention = threading.Event()  # wakes the ticker early
        self._refused: set[tuple[str, int]] = set()
        self._writer = LogWriter(journal, self._flushed, hooks.fault)
        self._errands = BackgroundIo(replica, journal, snapshots, self._step, hooks.fault)

    def _step(self, give: Callable[[int], Effects]) -> None:
        with self._lock:
            self._take(give(self._clock_ns()))
        self._send()

    def _flushed(self, index: int, digest: bytes) -> None:
        self._step(lambda now_ns: self._replica.on_durable(now_ns, index, digest))

    def _asked(self, give: Callable[[int, int], Effects]) -> Future[tuple[bool, str]]:
        answer: Future[tuple[bool, str]] = Future()
        answer.set_running_or_notify_cancel()  # a caller that leaves cannot cancel the request
        with self._lock:
            self._requests += 1
            number = self._requests
            self._answers[number] = answer
            self._take(give(self._clock_ns(), number))
        self._send()
        self._attention.set()
        return answer

    # Runs outside the lock so that links can deliver meanwhile. One thread drains the whole outbox.
    def _send(self) -> None:
        while self._outbox and self._sending.acquire(blocking=False):
            try:
                while self._outbox:
                    send = self._outbox.popleft()
                    self._links.send(send.peer, m.encode(send.envelope))
            finally:
                self._sending.release()

    # --- effects; under the lock ----------------------------------------------------------------

    # Later effects depend on earlier ones, so none runs after a failure. The fault hook stops the
    # node; an exception alone could end a link thread unnoticed.
    def _take(self, effects: Effects) -> None:
        self._todo.extend(effects)
        try:
            while self._todo and not self._is_held_back:
                self._perform(self._todo.popleft())
        except BaseException as error:
            self._is_held_back = True
            self._hooks.fault(error)
            raise

    # Fast path for the three effects on every entry's commit path; `match` is slower.
    def _perform(self, effect: fx.Effect) -> None:
        if type(effect) is fx.SendMessage:
            self._outbox.append(effect)
        elif type(effect) is fx.WriteEntries:
            self._writer.put(effect)
        elif type(effect) is fx.Committed:
            self.committed_index = effect.index
            if not self._lease_until_ns and self.view.role == PRIMARY:
                self._renew_lease()  # the lease starts with a leadership's first commit
            self._tell_commit()
        else:
            self._perform_rare(effect)

    def _perform_rare(self, effect: fx.Effect) -> None:
        match effect:
            case fx.RoleChanged(role, epoch, primary):
                self._turn(RoleView(role, epoch, primary, epoch))
            case fx.HoldSequencing(on):
                self._renew_lease()
                self._hold(on)
            case fx.StorePromise(epoch):
                self._hooks.promise(epoch)
            case fx.ClearDoubt():
                self.clear_doubt()
            case fx.CompareAndSet():
                self._errands.change(self._register, effect)
            case fx.TruncateLog():
                self._barrier(lambda: self._cut(effect))
            case fx.InstallSnapshot():
                self._barrier(lambda: self._install(effect))
            case fx.StoreChunk(log_index, chunk, data):
                self._writer.put(lambda: self._snapshots.store_chunk(log_index, chunk, data))
            case fx.ReadEntries():
                self._errands.read_entries(effect)
            case fx.ReadChunk():
                self._errands.read_chunk(effect)
            case fx.ReadPrunedDigests():
                self._errands.read_pruned_digests(effect)
            case fx.MembershipChanged(value, what):
                self.pause = self._replica.pause
                self._hooks.membership(value, what)
            case fx.NewGeneration(value):
                self._register = self._hooks.new_generation(value)
            case fx.AnswerOperator(request, is_open=True, text=text):
                self._answers.pop(request).set_exception(OutcomeUnknown(text))
            case fx.AnswerOperator(request, ok, text):
                self._answers.pop(request).set_result((ok, text))
            case fx.SetAlarm(name, text):
                self._hooks.alarm(name, text)
            case fx.CloseLink(peer, link):
                self._refused.add((peer, link))
            case fx.HaltNode(code, text):
                self._hooks.fault(ReplicationHalt(code, text))
            case _:
                self._hooks.fault(ReplicationHalt("UNKNOWN_EFFECT", repr(effect)))

    # Publish a role change. A new primary waits until all queued writes are in the log.
    def _turn(self, view: RoleView) -> None:
        self._view_no += 1
        number = self._view_no
        self._set_lease(0, 0)
        self.is_held = False
        self.pause = self._replica.pause
        if view.role == PRIMARY:
            self._writer.put(lambda: self._publish(view, number))
        else:
            self._publish(view, number)

    def _publish(self, view: RoleView, number: int) -> None:
        if number == self._view_no:
            self._follow(view)

    def _renew_lease(self) -> None:
        now_ns = self._clock_ns()
        serves = self.view.role == PRIMARY and self._replica.may_serve(now_ns)
        self._set_lease(self._replica.lease_until_ns(now_ns) if serves else 0, now_ns)
        self.is_cut_off = self._replica.is_cut_off

    def _barrier(self, work: Callable[[], None]) -> None:
        def alone() -> None:
            with self._reshaping:
                work()

        self._is_held_back = True
        self._writer.put(alone)

    # --- what other threads do ------------------------------------------------------------------

    def _cut(self, effect: fx.TruncateLog) -> None:
        self._hooks.cut(effect.first_removed, effect.reason)
        self._done_with(lambda ns: self._replica.on_truncated(ns, effect.first_removed))

    def _install(self, effect: fx.InstallSnapshot) -> None:
        why = self._hooks.install(
            lambda: self._snapshots.install(
                effect.log_index, effect.chain_digest, effect.manifest, effect.common
            )
        )
        if why:
            self._done_with(lambda ns: self._replica.on_install_failed(ns, why))
        else:
            index, digest = effect.log_index, effect.chain_digest
            self._done_with(lambda ns: self._replica.on_installed(ns, index, digest))
            # If this node leads before it takes another, a follower needs this one.
            installed = SnapshotDescriptor(index, digest, effect.chunk_count, effect.manifest)
            self._step(lambda ns: self._replica.on_snapshot(ns, installed))

    def _done_with(self, report: Callable[[int], Effects]) -> None:
        with self._lock:
            self._is_held_back = False
            self._take([])
            self._take(report(self._clock_ns()))
        self._send()
