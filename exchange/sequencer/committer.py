"""The committer's threads write the primary's log and drive the engine on every node.

Each entry becomes durable, committed, applied and delivered, strictly in that order. There are two
duties, writing (`writer.py`) and applying (`applier.py`). Each belongs to one thread at a time,
which preserves log order while the disk writes one entry and the engine applies another.

Two workers share the duties. The one that wrote an entry also applies it if the engine is free, so
low load needs no thread switch and high load keeps both disk and engine busy. A replication thread
that learns of a commit may apply a short entry itself (`_lend`). In a cluster that is the event
loop, which also drafts and sends entries (`send_inline`) and leaves only the flush to a worker.

One lock guards the state of all three modules: duty owners, queue, in-flight window, role and
applied index. It is never held during a wait, `log.append`, `engine.apply` or `deliver`.

Role changes take effect only while both duties are free. Every fault is fatal: `on_fault` must stop
the process, because its state cannot be trusted after a failed fsync or a broken invariant.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple, TypeVar

from exchange.engine.port import Engine
from exchange.errors import ExchangeError, NotServing
from exchange.model.wire.codec import decode_entry_head
from exchange.sequencer.applier import Applied, Applier
from exchange.sequencer.ports import PRIMARY, Clock, LogView, ReplicatedLog
from exchange.sequencer.sequencer import Draft, Sequencer
from exchange.sequencer.submission import Submission
from exchange.sequencer.workers import Workers
from exchange.sequencer.writer import Writer

T = TypeVar("T")

WORKERS = 2
"""One that writes and one that applies."""

LENT_COMMANDS = 256
"""Most commands that a replication thread applies inline; more would delay replication."""

INLINE_WRITE_NS = 2_000_000
"""After a slower write the next one is left to a worker, so that the event loop does not wait."""

GATHER_NS = 5_000_000
"""How long a small batch may wait for the entry in flight to commit.

Batching pays because each entry costs every node as much as a dozen orders.
"""

RUN_COMMANDS = 64
"""Entries read from the log are delivered in runs of about this many commands.

Delivering them singly would pass the GIL between two threads for each entry.
"""

STOP_GRACE_S = 3.0
"""How long `stop` waits for what was admitted to be committed; then its outcome is unknown."""

NOBODY = 0
"""Owner of a free duty; no thread has this id."""

ANY_WORKER = -1
"""Owner of the write duty while an entry sent by the event loop waits for a worker."""


class Handover(NamedTuple):
    """The committer's callbacks. They run on its threads and must not block.

    No callback runs concurrently with itself, and `deliver` is called in log order.

    Attributes:
        deliver: every entry, once it is committed and applied.
        abandon: submissions that this node will not answer, and why: never written (NotServing),
            or written and perhaps lost (OutcomeUnknown).
        follow: role or epoch changed.
        on_fault: what went wrong; called once. Nothing follows but what was being applied.
    """

    deliver: Callable[[Applied], None]
    abandon: Callable[[list[Submission], ExchangeError], None]
    follow: Callable[[LogView], None]
    on_fault: Callable[[BaseException], None]


class Committer:
    """Takes submissions through the log and the engine, and delivers the results.

    Args:
        to: callbacks for results, role changes and faults.
        first_of_epoch: builds the first submission of a new leadership.
    """

    def __init__(
        self,
        *,
        sequencer: Sequencer,
        log: ReplicatedLog,
        engine: Engine,
        clock: Clock,
        to: Handover,
        first_of_epoch: Callable[[int], Submission] | None = None,
    ) -> None:
        self._sequencer = sequencer
        self._log = log
        self._to = to
        self._lock = lock = threading.Lock()
        self._workers = Workers("committer", WORKERS, self._work, lock)
        self._applier = Applier(engine, log, lock, to.deliver)
        self._writer = Writer(
            sequencer, log, clock, lock, abandon=to.abandon, first_of_epoch=first_of_epoch
        )
        self._writing = self._applying = NOBODY  # identity of the thread that has the duty
        self._sent_ahead: Draft | None = None
        self._sender = NOBODY  # the thread that calls `send_inline`
        self._is_open = True
        self._has_failed = False
        self._has_timer_lapsed = False  # a worker rests without a timeout, relying on the writer
        self._stop_by = 0.0
        log.listen(self._look_again, self._lend)
        if self._writer.view.role == PRIMARY:
            self._writer.lead(applied_index=engine.applied_index, now_ns=engine.now_ns)

    def start(self) -> None:
        """Begin to write and apply entries."""
        self._workers.start()

    def submit(self, submission: Submission, *, wake: bool = True) -> None:
        """Queue a submission; any thread. Without `wake`, `commit_inline` or `send_inline` follows.

        Raises as `Sequencer.admit`; NotLeader on a node that does not lead, NotServing if closed.
        """
        with self._lock:
            if not self._is_open:
                raise NotServing("STOPPING", "this node is stopping and takes no more commands")
            self._writer.admit(submission)
            if wake and not self._writing:
                self._workers.call_one()

    def commit_inline(self) -> None:
        """Write and apply a short entry on this thread if all is idle, else wake a worker.

        Only for a log whose `append` waits for nothing but the local disk.
        """
        me, writer = threading.get_ident(), self._writer
        try:
            with self._lock:
                is_idle = (
                    self._is_open
                    and not (self._writing or self._applying)
                    and self._log.view is writer.view
                    and self._sequencer.pending_commands <= LENT_COMMANDS
                    and writer.last_write_ns < INLINE_WRITE_NS
                )
                draft = writer.draft(self._applier.timer_ns)[0] if is_idle else None
                if draft is None:
                    self._workers.call_one()
                    return
                self._writing = me
            writer.write(draft)
        except BaseException as error:  # outermost: any error stops the node
            self._fail(error)
            return
        with self._lock:
            self._lay_down(me)
            if self._has_timer_lapsed:
                self._has_timer_lapsed = False
                self._workers.call_one()
        self._lend()

    def send_inline(self) -> None:
        """Draft the next entry and send it to the followers on this thread; a worker flushes it.

        That flush overlaps the round trip, and this thread never waits for a disk. It must call
        again after each entry that is delivered while commands wait.
        """
        writer = self._writer
        try:
            with self._lock:
                if self._writing or self._is_gathering():
                    return  # the queue is rechecked after that write or commit
                is_ready = self._is_open and self._log.view is writer.view
                draft = writer.draft(self._applier.timer_ns)[0] if is_ready else None
                if draft is None:
                    self._workers.call_one()
                    return
                self._writing, self._sender = ANY_WORKER, threading.get_ident()
            self._log.send_ahead([(draft.log_index, draft.entry)])
        except BaseException as error:  # outermost: any error stops the node
            self._fail(error)
            return
        with self._lock:
            self._sent_ahead = draft
            self._workers.call_one()

    def release(self, applied: Applied) -> None:
        """Free the queue capacity of a delivered entry. Thread-safe."""
        with self._lock:
            self._sequencer.release(applied.draft)
            self._applier.release(applied)

    @property
    def pending_commands(self) -> int:
        """Commands admitted and not yet delivered."""
        return self._sequencer.pending_commands

    def query(self, read: Callable[[Engine], T]) -> T:
        """Run `read` between two entries; any thread but the committer's."""
        return self._applier.query(read)

    def stop(self) -> None:
        """Refuse new submissions, drain the queue and join the workers; safe before `start`."""
        with self._lock:
            self._stop_by = time.monotonic() + STOP_GRACE_S
            self._close()
        self._workers.join()
        self._log.listen(_nobody)  # the log outlives us and would keep the engine alive

    def _work(self) -> None:
        try:
            while (work := self._next()) is not None:
                if isinstance(work, Draft):
                    self._writer.write(work)
                else:
                    self._apply_up_to(work)
        except BaseException as error:  # outermost: whatever it is, the node must stop
            self._fail(error)

    # Wait for the next job: an index to apply up to, or a draft to write. Returns None once stopped
    # and drained. Applying committed entries has priority over drafting new ones.
    def _next(self) -> int | Draft | None:
        me = threading.get_ident()
        writer, applier, workers = self._writer, self._applier, self._workers
        with self._lock:
            self._lay_down(me)
            while not self._has_failed:
                if (sent := self._sent_ahead) is not None:
                    self._sent_ahead, self._writing = None, me
                    return sent
                committed = self._log.committed_index
                view = self._log.view  # after the index: see ReplicatedLog
                if view is not writer.view:
                    if self._writing or self._applying:
                        workers.rest(None)  # the last busy thread handles the role change
                        continue
                    writer.follow(view, applied_index=applier.applied_index, now_ns=applier.now_ns)
                    self._to.follow(view)  # last: answer sessions before dropping them
                    workers.call_one()
                if committed > applier.applied_index and not self._applying:
                    self._applying = me
                    self._call_writer()
                    return committed
                draft, timeout_s = None, None
                self._has_timer_lapsed = bool(self._writing)
                if not self._writing:
                    draft, timeout_s = writer.draft(applier.timer_ns, gathers=self._is_gathering())
                if draft is not None:
                    self._writing = me
                    return draft
                if not self._is_open and not (self._writing or self._applying):
                    left_s = self._stop_by - time.monotonic()
                    is_drained = writer.oldest is None and self._sequencer.delays.due_ns is None
                    if is_drained or left_s <= 0:
                        writer.give_up()
                        return None
                    timeout_s = left_s if timeout_s is None else min(timeout_s, left_s)
                workers.rest(timeout_s)
        return None

    # With the lock.
    def _is_gathering(self) -> bool:
        return (
            self._sender != NOBODY
            and (oldest := self._writer.oldest) is not None
            and self._is_open
            and self._sequencer.pending_commands <= LENT_COMMANDS
            and time.monotonic_ns() < oldest.times.sequenced + GATHER_NS
        )

    # With the lock: release this thread's duty.
    def _lay_down(self, me: int) -> None:
        if self._writing == me:
            self._writing = NOBODY
        if self._applying == me:
            self._applying = NOBODY
        if not self._is_open:
            self._workers.call_all()  # it may end now

    # With the lock: this thread is busy applying; another one may write meanwhile.
    def _call_writer(self) -> None:
        if self._sequencer.is_waiting and not self._writing:
            self._workers.call_one()

    # A primary has its own in-flight entries in memory; all others are read from the log.
    def _apply_up_to(self, committed: int) -> None:
        applier = self._applier
        while (index := applier.applied_index + 1) <= committed:
            with self._lock:
                own = self._writer.oldest
                if own is not None and own.log_index == index:
                    self._writer.take_oldest()
                    self._call_writer()
            if own is not None and own.log_index == index:
                applier.apply((own,))
                continue
            stop = committed + 1 if own is None else min(committed + 1, own.log_index)
            for run in _runs(self._log.scan(index, stop)):
                applier.apply(run)

    # Log listener, on any thread. The writing thread needs no wake-up: it rechecks after its write.
    def _look_again(self) -> None:
        with self._lock:
            if threading.get_ident() != self._writing:
                self._workers.call_one()

    # Called by the thread that learned of a commit. Applying a short entry of our own here saves
    # waking a worker. This must not block, because the caller also serves replication.
    def _lend(self) -> None:
        me = threading.get_ident()
        writer, applier = self._writer, self._applier
        with self._lock:
            committed = self._log.committed_index
            own = writer.oldest
            if (
                own is None
                or self._applying
                or not self._is_open
                or self._log.view is not writer.view
                or not own.log_index == applier.applied_index + 1 == committed
                or own.command_count > LENT_COMMANDS
                or not applier.claim()
            ):
                self._workers.call_one()
                return
            self._applying = me
            writer.take_oldest()
            if me != self._sender:
                self._call_writer()
            timer_ns = applier.timer_ns
        try:
            applier.apply_claimed((own,))
        except BaseException as error:  # outermost: any error stops the node
            self._fail(error)
            return
        with self._lock:
            self._lay_down(me)
            is_quiet = committed == self._log.committed_index and self._log.view is writer.view
            is_left = self._sequencer.is_waiting and me != self._sender
            if not is_quiet or is_left or timer_ns != applier.timer_ns:
                self._workers.call_one()

    def _fail(self, error: BaseException) -> None:
        with self._lock:
            is_first = not self._has_failed
            self._has_failed = True
            self._close()
        if is_first:
            self._to.on_fault(error)

    # With the lock.
    def _close(self) -> None:
        self._is_open = False
        self._applier.hurry()
        self._workers.call_all()


def _runs(entries: Iterable[tuple[int, bytes]]) -> Iterator[list[Draft]]:
    run: list[Draft] = []
    commands = 0
    for log_index, entry in entries:
        head = decode_entry_head(entry)
        run.append(Draft(log_index, head.ts_ns, entry, head.command_count, []))
        commands += max(head.command_count, 1)
        if commands >= RUN_COMMANDS:
            yield run
            run, commands = [], 0
    yield run


def _nobody() -> None:
    """No-op listener, installed after `stop`."""
