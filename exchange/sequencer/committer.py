"""The committer's threads write the primary's log and drive the engine on every node.

Each entry becomes durable, committed, applied and delivered, strictly in that order. There are two
duties, writing (`writer.py`) and applying (`applier.py`). Each belongs to one thread at a time,
which preserves log order while the disk writes one entry and the engine applies another.

Two workers share the duties. The one that wrote an entry also applies it if the engine is free, so
low load needs no thread switch and high load keeps both disk and engine busy. Under a grant, one
worker holds both duties and runs the native loop (`granted.py`).

One lock guards the state of all three modules: duty owners, queue, in-flight window, role and
applied index. It is never held during a wait, `log.append`, `engine.apply` or `deliver`.

Role changes take effect only while both duties are free. Every fault is fatal: `on_fault` must stop
the process, because its state cannot be trusted after a failed fsync or a broken invariant.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.errors import ExchangeError, NotServing
from exchange.model.wire.codec import decode_entry_head
from exchange.sequencer.applier import AppliedEntry, Applier
from exchange.sequencer.granted import GrantSubmissions, NativeSide
from exchange.sequencer.ports import PRIMARY, Clock, LogView, ReplicatedLog
from exchange.sequencer.sequencer import Draft, Sequencer
from exchange.sequencer.submission import Submission
from exchange.sequencer.workers import WorkerPool
from exchange.sequencer.writer import EntryWriter

WORKERS = 2
"""One that writes and one that applies."""

BULK_BYTES, BULK_S = 48 << 10, 1.0
"""Released names, without effect: the native loop takes large batches too."""

RETRY_S = 0.1
"""After a grant, or an attempt at one."""

RUN_COMMANDS = 256
"""Entries read from the log are delivered in runs of about this many commands.

Delivering them singly would pass the GIL between two threads for each entry.
"""

STOP_GRACE_S = 3.0
"""How long `stop` waits for what was admitted to be committed; then its outcome is unknown."""

NOBODY = 0
"""Owner of a free duty; no thread has this id."""


class CommitterCallbacks(NamedTuple):
    """The committer's callbacks. They run on its threads and must not block.

    No callback runs concurrently with itself, and `deliver` is called in log order.

    Attributes:
        deliver: consecutive entries, once they are committed and applied.
        abandon: submissions that this node will not answer, and why: never written (NotServing),
            or written and perhaps lost (OutcomeUnknown).
        follow: role or epoch changed.
        on_fault: what went wrong; called once. Nothing follows but what was being applied.
    """

    deliver: Callable[[list[AppliedEntry]], None]
    abandon: Callable[[list[Submission], ExchangeError], None]
    follow: Callable[[LogView], None]
    on_fault: Callable[[BaseException], None]


class Committer:
    """Takes submissions through the log and the engine, and delivers the results.

    Args:
        to: callbacks for results, role changes and faults.
        first_of_epoch: builds the first submission of a new leadership.
        native: None = the Python path always serves.
    """

    def __init__(
        self,
        *,
        sequencer: Sequencer,
        log: ReplicatedLog,
        engine: Engine,
        clock: Clock,
        to: CommitterCallbacks,
        first_of_epoch: Callable[[int], Submission] | None = None,
        native: NativeSide | None = None,
    ) -> None:
        self._sequencer = sequencer
        self._log = log
        self._to = to
        self._lock = lock = threading.Lock()
        self._workers = WorkerPool("committer", WORKERS, self._work, lock)
        market = native.market if native else None
        self._applier = Applier(
            engine, log, lock, to.deliver, market, apply_natively=market.apply if market else None
        )
        self._writer = EntryWriter(
            sequencer, log, clock, lock, abandon=to.abandon, first_of_epoch=first_of_epoch
        )
        self._writing = self._applying = NOBODY  # identity of the thread that has the duty
        self._native, self._clock = native, clock
        self._granted: GrantSubmissions | None = None
        self._python_until_s, self._python_because = 0.0, ""
        self._is_open = True
        self._has_failed = False
        self._stop_by = 0.0
        log.listen(self.look_again)
        if self._writer.view.role == PRIMARY:
            self._writer.lead(applied_index=engine.applied_index, now_ns=engine.now_ns)

    def start(self) -> None:
        """Begin to write and apply entries."""
        self._workers.start()

    def submit(self, submission: Submission) -> None:
        """Queue a submission; any thread.

        Raises as `Sequencer.admit`; NotLeader on a node that does not lead, NotServing if closed.
        """
        with self._lock:
            if not self._is_open:
                raise NotServing("STOPPING", "this node is stopping and takes no more commands")
            self._writer.admit(submission)
            if self._granted is not None:
                self._granted.hand(self._sequencer.take_waiting())
            elif not self._writing:
                self._workers.call_one()

    def why_no_grant(self) -> str:
        """What keeps a primary on the Python path, apart from entries in flight."""
        if self._native is None or not self._is_open:
            return "stopping"
        own = self._python_because if time.monotonic() < self._python_until_s else ""
        return self._native.closed_gate or self._log.why_no_grant or own

    def count(self, run: Sequence[AppliedEntry]) -> None:
        """Take note of entries from the native loop's ring; `release` follows. Thread-safe."""
        with self._lock:
            self._applier.count(run)
        self._applier.report(run)

    def release(self, *run: AppliedEntry) -> None:
        """Free the queue capacity of delivered entries. Thread-safe."""
        with self._lock:
            for applied in run:
                self._sequencer.release(applied.draft)
            self._applier.release(run)

    @property
    def pending_commands(self) -> int:
        """Commands admitted and not yet delivered."""
        return self._sequencer.pending_commands

    def query[T](self, read: Callable[[Engine], T]) -> T:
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
                work()
        except BaseException as error:  # outermost: whatever it is, the node must stop
            self._fail(error)

    # Wait for the next job; None once stopped and drained. Applying committed entries has priority
    # over drafting new ones. For a grant, drafting pauses until nothing is in flight.
    def _next(self) -> Callable[[], None] | None:
        me = threading.get_ident()
        writer, applier, workers = self._writer, self._applier, self._workers
        with self._lock:
            self._lay_down(me)
            while not self._has_failed:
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
                    return partial(self._apply_up_to, committed)
                draft, timeout_s = None, None
                if self._writing:
                    pass
                elif view.role != PRIMARY or self._native is None or self.why_no_grant():
                    draft, timeout_s = writer.draft(applier.timer_ns)
                elif writer.oldest is None and not self._applying:
                    self._writing = self._applying = me
                    return partial(self._serve, self._native)
                if draft is not None:
                    self._writing = me
                    return partial(writer.write, draft)
                if not self._is_open and not (self._writing or self._applying):
                    left_s = self._stop_by - time.monotonic()
                    is_drained = writer.oldest is None and self._sequencer.delays.due_ns is None
                    if is_drained or left_s <= 0:
                        writer.give_up()
                        return None
                    timeout_s = left_s if timeout_s is None else min(timeout_s, left_s)
                workers.rest(timeout_s)
        return None

    # With both duties.
    def _serve(self, native: NativeSide) -> None:
        sequencer, applier = self._sequencer, self._applier
        try:
            loop = native.new_loop()
        except OSError:
            with self._lock:
                self._stay_in_python("no free file descriptor", RETRY_S)
            return
        loop.lead(native.market, sequencer.epoch, sequencer.last_ts_ns)
        run = self._log.grant(loop)
        with self._lock:
            if run is None:
                self._stay_in_python("the log is busy", RETRY_S)
                return
            self._granted = granted = GrantSubmissions(loop, self._clock)
            granted.hand(sequencer.take_waiting())
            native.begun(granted)
            if why := self.why_no_grant():
                loop.end(why)
        run()
        with self._lock:
            self._granted = None
            native.ended(granted)
            in_flight, waiting, ts_ns = granted.take_back(native)
            applier.resume()
            next_index = applier.applied_index + 1 + (in_flight is not None)
            sequencer.resume(next_index=next_index, last_ts_ns=ts_ns, waiting=waiting)
            if in_flight is not None:
                self._writer.track(in_flight)
            self._stay_in_python("a grant has just ended", RETRY_S)

    # With the lock.
    def _stay_in_python(self, why: str, seconds: float) -> None:
        if (until_s := time.monotonic() + seconds) > self._python_until_s:
            self._python_until_s, self._python_because = until_s, why
        if self._granted is not None:
            self._granted.loop.end(why)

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

    def look_again(self) -> None:
        """Wake a worker; any thread. One that is writing rechecks by itself afterwards."""
        with self._lock:
            if threading.get_ident() != self._writing and self._granted is None:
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
        self._stay_in_python("stopping", RETRY_S)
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
