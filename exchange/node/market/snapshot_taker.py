"""Snapshots of a running market: captured between two entries, waited for, stored.

One after another, whoever asks; what becomes of those in flight when the node stops. The engine
goes on while a snapshot is made and stored (`exchange.engine.capture`). Where the capture is lost,
the engine is held for another one if somebody asked for it, and the log says so; for one that
merely fell due no market stands still: an operator is told. Event loop thread.

One that fell due is left to a follower process if there is one, which spares the node the fork
(`exchange.node.snapshot_follower`). One that somebody asks for is of the node's own state, and ends
that process.

A crash in the middle leaves what was stored before: a snapshot is none until its manifest is
written (`storage.snapshots`), and a child process that captures holds nothing but its memory.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple, Protocol

from exchange.engine.capture import Capture, Captured, CaptureLost, HeldCapture, SnapshotBytes
from exchange.engine.port import Engine, digest_of
from exchange.errors import NotServing
from exchange.node.market.snapshot_pace import SnapshotPace
from exchange.rpc.ports import DigestResult, SnapshotResult

log = logging.getLogger("lockstep.node")

NONE_TAKEN = (
    "a snapshot was due and could not be taken during trading ({lost}): the next start will "
    "replay more of the log; give the node memory and processes, or run `exctl snapshot create` "
    "when trading is quiet"
)


class EngineQuery(Protocol):
    """Runs a function on the engine between two entries, off the event loop thread."""

    async def __call__[T](self, read: Callable[[Engine], T]) -> T:
        """What `read` returns."""


class Follower(Protocol):
    """Rebuilds the engine's state from the log, in another process."""

    async def capture(self) -> Captured | None:
        """The state after the newest entry applied; None if the engine has to capture it."""

    def abandon(self, why: str) -> None:
        """Make a `capture` in progress end soon."""


class SnapshotTaker:
    """Takes and stores snapshots of a running engine, one at a time; `stop` ends it.

    Args:
        query: see `EngineQuery`.
        settle: returns once the event index holds what was delivered before.
        store: stores (log_index, next_event_seq, payload); runs on a thread of its own.
        pace: is told of each that is taken.
        alarm: takes what an operator should know; "" = it is over.
        on_fault: a snapshot could not be stored; the node must stop.

    Attributes:
        follower: is tried first for a snapshot that fell due.
        newest_index: log index of the newest stored snapshot; 0 if there is none.
    """

    def __init__(
        self,
        *,
        query: EngineQuery,
        settle: Callable[[], Awaitable[None]],
        store: Callable[[int, int, SnapshotBytes], SnapshotResult],
        pace: SnapshotPace,
        alarm: Callable[[str], None],
        on_fault: Callable[[BaseException], None],
    ) -> None:
        self._query = query
        self._settle = settle
        self._store = store
        self._pace = pace
        self._alarm = alarm
        self._on_fault = on_fault
        self.follower: Follower | None = None
        self.newest_index = 0
        self._following = asyncio.Lock()
        self._is_due = False
        self._ending = 0  # how many callers wait for the follower's end
        self._capturing = asyncio.Lock()
        self._capture: Capture | None = None
        self._task: asyncio.Task[SnapshotResult] | None = None
        self._open = True
        self._worker = ThreadPoolExecutor(1, "snapshot")

    async def create(self) -> SnapshotResult:
        """Take and store a snapshot; whoever asks while one is taken gets the same.

        Raises NotServing before the first entry, and when the node stops.
        """
        await self._end_follower("a snapshot was requested")
        try:
            return await self._shared(may_hold=True)
        except CaptureLost:  # of one that was due, and would not hold the engine
            return await self.create()

    async def create_when_due(self, *, may_hold: bool) -> None:
        """As `create`, for nobody in particular; `may_hold`: no trading waits for the engine."""
        try:
            if may_hold:
                await self.create()
            elif not await self._left_to_follower():
                await self._shared(may_hold=False)
        except CaptureLost as lost:
            self._alarm(NONE_TAKEN.format(lost=lost))
        except NotServing as reason:
            log.info("no snapshot is taken: %s", reason)

    async def digest(self) -> DigestResult:
        """Digests of the state and of all events so far."""
        found = await self.captured()
        digest = await asyncio.to_thread(_digest_and_release, found)
        return DigestResult(found.log_index, digest, found.events_digest)

    async def captured(self, *, may_hold: bool = True) -> Captured:
        """The state after the newest entry applied; one capture at a time. `release` it.

        Raises:
            CaptureLost: it would take holding the engine.
            NotServing: the node stops.
        """
        async with self._capturing:
            self._refuse_when_stopping()
            began = time.perf_counter()
            try:
                begun = await self._query(_begin)
                payload = await self._payload(begun.capture)
            except CaptureLost as lost:
                self._refuse_when_stopping()
                if not may_hold:
                    raise
                log.warning("a snapshot is taken with the engine held, for: %s", lost)
                begun = await self._query(_hold)
                payload = begun.capture.wait()
            log.info(
                "captured the state after entry %d: %d bytes in %.3f s, the engine stood still for "
                "%.3f s",
                begun.capture.log_index,
                len(payload),
                time.perf_counter() - began,
                begun.stood_still_s,
            )
            where = begun.capture.log_index, begun.capture.next_event_seq
            return Captured(*where, payload, begun.events_digest)

    async def stop(self) -> None:
        """Abandon what is being captured, finish what is being stored, take no more."""
        self._open = False
        if self._capture is not None:
            self._capture.abandon()
        await self._end_follower("the node is stopping")
        if self._task is not None:
            await asyncio.wait([self._task])
        async with self._capturing:
            self._worker.shutdown()

    async def _payload(self, capture: Capture) -> SnapshotBytes:
        self._capture = capture
        try:
            if not self._open:
                capture.abandon()
            return await asyncio.get_running_loop().run_in_executor(self._worker, capture.wait)
        finally:
            self._capture = None

    # A replay takes long, so what falls due meanwhile, such as a day's end, gets one more after it.
    async def _left_to_follower(self) -> bool:
        if self.follower is None:
            return False
        self._is_due = True
        async with self._following:
            if self._ending or not self._is_due:
                return True  # a request, or an earlier waiter, takes it over
            self._is_due = False
            self._refuse_when_stopping()
            if self._task is not None and not self._task.done():
                return False
            self._pace.begin()
            found = await self.follower.capture()
            if found is None:
                self._is_due = False  # the fork is of a later entry
                return False
            await self._store_captured(found)
            return True

    async def _end_follower(self, why: str) -> None:
        if self.follower is None:
            return
        self.follower.abandon(why)
        self._ending += 1
        try:
            async with self._following:
                self._is_due = False
        finally:
            self._ending -= 1

    async def _shared(self, *, may_hold: bool) -> SnapshotResult:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._create(may_hold=may_hold), name="snapshot")
        return await asyncio.shield(self._task)

    async def _create(self, *, may_hold: bool) -> SnapshotResult:
        self._pace.begin()
        return await self._store_captured(await self.captured(may_hold=may_hold))

    async def _store_captured(self, found: Captured) -> SnapshotResult:
        # The event index must reach the snapshot: replay after it makes no older events again.
        # What the captured state has seen was handed over before, so it is delivered by now.
        await self._settle()
        if found.log_index == 0:
            raise NotServing("NOTHING_TO_SNAPSHOT", "the log is empty")
        try:
            stored = await asyncio.get_running_loop().run_in_executor(
                self._worker, self._store_and_release, found
            )
        except BaseException as error:
            self._on_fault(error)
            raise
        self.newest_index = stored.log_index
        self._pace.stored(stored.size_bytes)
        self._alarm("")
        return stored

    # Snapshot thread.
    def _store_and_release(self, found: Captured) -> SnapshotResult:
        try:
            return self._store(found.log_index, found.next_event_seq, found.payload)
        finally:
            found.release()

    def _refuse_when_stopping(self) -> None:
        if not self._open:
            raise NotServing("STOPPING", "this node is stopping")


def _digest_and_release(found: Captured) -> bytes:
    digest = digest_of(found.payload)
    found.release()
    return digest


class _PendingSnapshot(NamedTuple):
    """An engine snapshot in progress, and how long the engine was paused for it."""

    capture: Capture
    events_digest: bytes
    stood_still_s: float


def _begin(engine: Engine) -> _PendingSnapshot:
    began = time.perf_counter()
    capture = engine.begin_snapshot()
    return _PendingSnapshot(capture, engine.events_digest(), time.perf_counter() - began)


def _hold(engine: Engine) -> _PendingSnapshot:
    began = time.perf_counter()
    held = HeldCapture(engine.applied_index, engine.next_event_seq, engine.snapshot())
    return _PendingSnapshot(held, engine.events_digest(), time.perf_counter() - began)
