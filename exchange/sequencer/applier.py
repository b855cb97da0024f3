"""Apply committed entries to the engine and deliver their events, with backpressure.

Threads: one thread at a time calls `apply`, without the committer's lock, which
preserves log order. Any other thread may call `query`. All other calls need the committer's lock.
The lock order is engine, then committer.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager

import msgspec

from exchange.engine.port import Engine
from exchange.errors import InvariantViolation
from exchange.model.batches.batch import EventBatch
from exchange.model.wire.codec import BatchStatus
from exchange.sequencer.ports import ReplicatedLog
from exchange.sequencer.sequencer import Draft

NativeApply = Callable[[tuple[bytes, ...]], list[tuple[bytes, bytes, int]]]

UNDELIVERED_ENTRIES = 4096
UNDELIVERED_BYTES = 64 << 20
"""Applying blocks when undelivered events reach either limit.

A follower that is catching up would otherwise outrun its subscribers.
"""


class AppliedEntry(msgspec.Struct, frozen=True):
    """A log entry that is committed and applied to the engine, with its events."""

    draft: Draft
    batch: EventBatch
    events_digest: bytes
    rules_version: int


class Applier:
    """Feeds committed entries to the engine and passes on their events.

    Args:
        deliver: takes consecutive entries with their events; must not block.
        engine_lock: the native loop's, if the node has one.
        apply_natively: applies several entries in one call, as `MarketContext.apply`.

    Attributes:
        applied_index: newest entry applied.
        timer_ns: when the engine's next timer falls due; None = there is none.

    Only the applying thread sets these attributes, under the lock. It may read them without it.
    """

    def __init__(
        self,
        engine: Engine,
        log: ReplicatedLog,
        lock: threading.Lock,
        deliver: Callable[[list[AppliedEntry]], None],
        engine_lock: AbstractContextManager[object] | None = None,
        *,
        apply_natively: NativeApply | None = None,
    ) -> None:
        self._apply_natively = apply_natively
        self.applied_index = engine.applied_index
        self.timer_ns = engine.next_timer_ns()
        self._engine = engine
        self._engine_lock = engine_lock or threading.Lock()
        self._log = log
        self._lock = lock
        self._deliver = deliver
        self._released = threading.Condition(lock)
        self._waits = True
        self._undelivered = 0
        self._undelivered_bytes = 0

    def query[T](self, read: Callable[[Engine], T]) -> T:
        """Run `read` between two entries."""
        with self._engine_lock:
            return read(self._engine)

    @property
    def now_ns(self) -> int:
        """Time of the newest entry applied; only while nobody applies."""
        return self._engine.now_ns

    def release(self, run: Sequence[AppliedEntry]) -> None:
        """Remove delivered entries from the backpressure counts."""
        if self._is_full():
            self._released.notify()
        self._undelivered -= len(run)
        self._undelivered_bytes -= _size(run)

    def hurry(self) -> None:
        """Disable backpressure for shutdown."""
        self._waits = False
        self._released.notify_all()

    def count(self, run: Sequence[AppliedEntry]) -> None:
        """Add applied entries to the backpressure counts."""
        self._undelivered += len(run)
        self._undelivered_bytes += _size(run)

    def resume(self) -> None:
        """Note where the engine stands; only on the thread that has applied."""
        self.applied_index, self.timer_ns = self._engine.applied_index, self._engine.next_timer_ns()

    def _is_full(self) -> bool:
        return (
            self._undelivered >= UNDELIVERED_ENTRIES or self._undelivered_bytes >= UNDELIVERED_BYTES
        )

    def apply(self, drafts: Sequence[Draft]) -> None:
        """Apply the next entries, then deliver them; waits for readers and queries."""
        while drafts:
            with self._lock:
                while self._waits and self._is_full():
                    self._released.wait()
                run = drafts[: max(UNDELIVERED_ENTRIES - self._undelivered, 1)]
            self._apply_run(run)
            drafts = drafts[len(run) :]

    # Delivering under the lock means that no query sees a state ahead of the delivered events.
    def _apply_run(self, drafts: Sequence[Draft]) -> None:
        with self._engine_lock:
            run = self._feed_all(drafts)
            with self._lock:
                self.resume()
                self.count(run)
            self._deliver(run)
        self.report(run)

    def report(self, run: Sequence[AppliedEntry]) -> None:
        """Give the log the digests, which the nodes compare. Without the committer's lock."""
        for applied in run:
            self._log.applied(applied.draft.log_index, applied.events_digest)

    def _feed_all(self, drafts: Sequence[Draft]) -> list[AppliedEntry]:
        """Entries from the log need no stage times, so the engine gets them in one call."""
        if self._apply_natively is None or any(draft.submissions for draft in drafts):
            return list(map(self._feed, drafts))
        try:
            rows = self._apply_natively(tuple(draft.entry for draft in drafts))
        except RuntimeError as error:
            raise InvariantViolation("NATIVE_ENGINE", what=str(error)) from error
        return [_checked(draft, *row) for draft, row in zip(drafts, rows, strict=True)]

    def _feed(self, draft: Draft) -> AppliedEntry:
        draft.times.committed = time.monotonic_ns()
        raw = self._engine.apply(draft.entry)
        draft.times.matched = time.monotonic_ns()
        return _checked(draft, raw, self._engine.events_digest(), self._engine.rules_version)


def _checked(draft: Draft, raw: bytes, events_digest: bytes, rules_version: int) -> AppliedEntry:
    batch = EventBatch(raw)
    head = batch.head
    if head.status != BatchStatus.APPLIED or head.log_index != draft.log_index:
        raise InvariantViolation("ENTRY_NOT_APPLIED", log_index=draft.log_index, status=head.status)
    return AppliedEntry(draft, batch, events_digest, rules_version)


def _size(run: Sequence[AppliedEntry]) -> int:
    return sum(len(applied.batch.raw) for applied in run)
