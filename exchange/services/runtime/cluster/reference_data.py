"""The directory and records of the market, kept current once for all services of a process."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import aclosing

from exchange.cancellation import cancel_until_done
from exchange.client import SeqNotAvailableError, UnavailableError
from exchange.client.feeds.events import EventCursor, Position
from exchange.engine.build import AUTO, build_engine
from exchange.engine.port import Engine
from exchange.errors import OperatorFault
from exchange.feeds.refdata.directory import DIRECTORY_KINDS, Directory
from exchange.feeds.refdata.directory_parts import MAGIC, DirectoryPart, decode
from exchange.feeds.refdata.records import UnreadableRecord, forks, require_forks
from exchange.model.store import histories
from exchange.model.store.namespaces import HISTORIES
from exchange.services.runtime.cluster.connections import (
    PRIMARY,
    RETRY_S,
    STANDBY,
    ClusterConnection,
    log,
)

LINGER_MS = 25
QUIET_MS = 500
"""Without a change of the directory or a call of `sync`, its position may be this old."""

SNAPSHOT_S = 120.0


async def take_snapshot(link: ClusterConnection) -> tuple[Engine, Position]:
    """An engine in the market's current state, and the position at which events continue."""
    engine = await asyncio.to_thread(_restored, await _download(link, reference_only=False))
    return engine, Position(engine.next_event_seq - 1)


def _restored(snapshot: bytes) -> Engine:
    engine = build_engine(AUTO)
    engine.restore(snapshot)
    return engine


def _directory_in(payload: bytes) -> tuple[int, list[DirectoryPart]]:
    if payload.startswith(MAGIC):
        return decode(payload)
    engine = _restored(payload)  # from a node of an older release
    return engine.next_event_seq - 1, [DirectoryPart.of(engine)]


async def _download(link: ClusterConnection, *, reference_only: bool) -> bytes:
    while True:
        for node in link.ranked(STANDBY):
            client = node.client.view()
            client.timeout_s = SNAPSHOT_S
            fetch = asyncio.create_task(client.snapshot(reference_only=reference_only))
            try:
                while node.role and not fetch.done():
                    await asyncio.wait([fetch], timeout=RETRY_S)
                if fetch.done():
                    return fetch.result()[1]
            except UnavailableError as error:
                log.warning("no snapshot from %s: %s", client.endpoints[0], error)
            finally:
                cancel_until_done(fetch)
        await asyncio.sleep(RETRY_S)


class ReferenceData:
    """A service process's live copy of the market's directory and replicated records.

    Follows the primary, so that revocations arrive without a follower's delay.

    Attributes:
        forks: of this history, oldest first.
        loads: how often it has started from a snapshot.
        on_fork: each stops a service, before `directory` changes to that of a new history.
        on_edition: each is called when the edition has changed.
    """

    def __init__(self, link: ClusterConnection) -> None:
        self.directory = Directory()
        self.position = Position()
        self.forks: list[histories.Fork] = []
        self.on_fork: set[Callable[[], Awaitable[None]]] = set()
        self.on_edition: set[Callable[[], None]] = set()
        self.loads = 0
        self._edition = ""
        self._is_forking = False
        self._link = link
        self._cursor = EventCursor(0, DIRECTORY_KINDS, LINGER_MS, QUIET_MS, only=DIRECTORY_KINDS)
        self._advanced = asyncio.Condition()
        self._syncing = asyncio.Lock()
        self._syncs_begun = self._syncs_done = 0

    async def load(self) -> None:
        """Start from a node's directory."""
        payload = await _download(self._link, reference_only=True)
        seq, parts = await asyncio.to_thread(_directory_in, payload)
        self.position = Position(seq)
        self.directory.restore(parts)
        self.loads += 1
        await self._publish()

    async def follow(self) -> None:
        """Apply changes until cancelled."""
        while True:
            try:
                await self._follow()
            except SeqNotAvailableError as error:
                log.warning("loading the reference data again: %s", error.message)
                await self._begin_fork()
                self._cursor.awaited_seq = 0
                await self.load()

    async def _follow(self) -> None:
        self._cursor.position = self.position
        async with aclosing(self._link.pages(self._cursor, PRIMARY)) as pages:
            async for batches, position in pages:
                if any(batch.fork for batch in batches):
                    await self._begin_fork()
                for batch in batches:
                    self.directory.on_batch(batch)
                self.position = position
                await self._publish()

    async def _begin_fork(self) -> None:
        self._is_forking = True
        await asyncio.gather(*(stop() for stop in self.on_fork))

    async def _publish(self) -> None:
        records = self.directory.records
        if self._is_forking or records.count(HISTORIES) != len(self.forks):
            try:
                require_forks(records)
            except UnreadableRecord as error:  # no store can be compared with the log
                raise OperatorFault(error.message) from error
            self.forks = forks(records)
        self._is_forking = False
        if self._edition != (edition := self.directory.edition):
            self._edition = edition
            for follow in self.on_edition:
                follow()
        async with self._advanced:
            self._advanced.notify_all()

    async def settled(self) -> None:
        """Wait while the directory changes to that of a new history."""
        async with self._advanced:
            await self._advanced.wait_for(lambda: not self._is_forking)

    async def reach(self, seq: int) -> None:
        """Wait until an event has been applied."""
        async with self._advanced:
            await self._advanced.wait_for(lambda: self.position.seq >= seq)

    async def hurry_to(self, seq: int) -> None:
        """As `reach`, for an event that need not concern the directory."""
        self._cursor.hurry(seq)
        await self.reach(seq)

    async def sync(self) -> None:
        """Catch up with the primary. Concurrent callers share one request."""
        needed = self._syncs_begun + 1
        async with self._syncing:
            if self._syncs_done < needed:
                self._syncs_begun += 1
                await self.hurry_to((await self._link.client.status()).last_seq)
                self._syncs_done = self._syncs_begun
