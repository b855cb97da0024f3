"""Keep the store current with one shard, and let queries wait for it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial

import sqlalchemy as sa

from exchange.client import SeqNotAvailableError
from exchange.model.batches.batch import raws_of
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.fold import KINDS, write_page
from exchange.services.orders.ownership import owner_of
from exchange.services.orders.read_ahead import JOINED_BYTES, joined
from exchange.services.orders.retention import raise_horizon
from exchange.services.orders.seed import SKIPPED_SEQ, seed
from exchange.services.runtime import Position, Shard
from exchange.services.runtime.shard import LONG_PAGE_MS
from exchange.services.runtime.state.store import Store

LINGER_MS = LONG_PAGE_MS
COLLECT_S = 0.25
"""The pause after a write, which makes the next one larger. A query or a backlog ends it."""

IDLE_EVENTS = 1000
"""A position is stored without any rows only after so many events."""


class ShardFollower:
    """Keeps the order store current with one shard's events.

    `position` is the last event whose rows are stored.
    """

    def __init__(self, shard: Shard, store: Store, catalog: InstrumentCatalog) -> None:
        self.shard, self._store, self._catalog = shard, store, catalog
        self.position = self._stored
        self._number = shard.number + owner_of(store)
        self._is_retired = False
        self._advanced, self._is_awaited = asyncio.Event(), asyncio.Event()
        self._asking = asyncio.Lock()
        self._asks_begun = self._asks_done = self._newest = 0

    @property
    def seq(self) -> int:
        """The sequence number of `position`."""
        return self.position.seq

    @property
    def _stored(self) -> Position:
        return self._store.positions[self.shard.number]

    async def run(self, is_stored_elsewhere: Callable[[], Awaitable[bool]] | None = None) -> None:
        """Follow the shard until cancelled.

        If the first events are gone, an empty store begins with a snapshot. It returns instead if
        the shard `is_stored_elsewhere`.
        """
        self.shard.stored(self._stored)
        try:
            await self._follow()
        except SeqNotAvailableError as error:
            if self._stored.seq:
                raise
            if is_stored_elsewhere and await is_stored_elsewhere():
                return
            await self._seed(error.oldest_seq)
            await self._follow()

    async def catch_up(self) -> None:
        """Wait until everything that the primary has now is stored. Callers share one request."""
        needed = self._asks_begun + 1
        async with self._asking:
            if self._asks_done < needed:
                self._asks_begun += 1
                self._newest = await self.shard.hurry()
                self._asks_done = self._asks_begun
        newest = self._newest
        while self.seq < newest and not self._is_retired:
            self._is_awaited.set()
            await self._advanced.wait()

    def retire(self) -> None:
        """End all waits in `catch_up`, because another store takes the next events."""
        self._is_retired = True
        self._advanced.set()

    async def _follow(self) -> None:
        number = self.shard.number
        write = partial(write_page, shard=self._number, catalog=self._catalog)
        pages = joined(self.shard.events(self._stored, kinds=KINDS, linger_ms=LINGER_MS))
        async with aclosing(pages):
            async for batches, position in pages:
                if batches:
                    work = partial(write, batches=batches)
                    await self._store.write(work, position={number: position})
                elif position.seq >= self._stored.seq + IDLE_EVENTS:
                    await self._store.write(lambda _: None, position={number: position})
                self.position = position
                self._is_awaited.clear()
                self._advanced.set()
                self._advanced = asyncio.Event()
                if batches and sum(map(len, raws_of(batches))) < JOINED_BYTES:
                    with suppress(TimeoutError):
                        async with asyncio.timeout(COLLECT_S):
                            await self._is_awaited.wait()

    async def _seed(self, oldest_seq: int) -> None:
        engine, _ = await self.shard.snapshot()
        async with aclosing(self.shard.events(oldest_seq - 1)) as pages:
            first = await anext(page.batches[0].head async for page in pages if page.batches)

        def write(db: sa.Connection) -> None:
            seed(db, self._number, self._catalog, engine, first.ts_ns)
            raise_horizon(db, self._number, SKIPPED_SEQ, oldest_seq - 1)

        if not owner_of(self._store):  # else the home copy knows whether its own rows fill the gap
            await self._store.note_gap(self.shard.number, oldest_seq - 1)
        await self._store.write(write, position={self.shard.number: Position(oldest_seq - 1)})
