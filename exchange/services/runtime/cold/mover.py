"""Move a store's old rows in the background, and raise an alarm while the bucket fails."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import Future
from functools import partial
from typing import Any

import sqlalchemy as sa

from exchange.errors import OperatorFault
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.runtime.cold.catalog import ColdChunk, catalog_of, create_catalog
from exchange.services.runtime.cold.lists import ColdStorage, NewChunk
from exchange.services.runtime.cold.objects import (
    CHECK_BUCKET,
    ColdObjects,
    ColdUnavailable,
    digest_of,
)
from exchange.services.runtime.context import Context
from exchange.services.runtime.state.bulk import expect_many_rows, insert
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable

RETRY_S = 10.0
MOVES_PER_AGE = 7
"""With the default age of a week, data moves once a day."""

Sweep = Callable[["ColdMover", int], Awaitable[None]]
"""Moves a service's rows from before a time."""


async def detached[T](work: Callable[..., T], *args: Any) -> T:
    """As `asyncio.to_thread`, but the process does not wait for a silent bucket when it ends."""
    result = Future[T]()

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(work(*args))
            except Exception as error:  # outermost: the caller raises it
                result.set_exception(error)

    threading.Thread(target=run, name="cold", daemon=True).start()
    return await asyncio.wrap_future(result)


class ColdMover:
    """Moves one store's old rows to cold storage on S3, in the background."""

    def __init__(self, ctx: Context[Any], store: Store, *, moves: bool) -> None:
        self._ctx, self.store, self._config = ctx, store, ctx.settings.cold_storage
        self._url = " at ".join(filter(None, (self._config.url, self._config.s3_endpoint)))
        self._moves = moves and bool(self._config.url)
        absent = (
            "a restore drill does not reach the bucket"
            if ctx.is_drill
            else "set cold_storage.url in services.toml to its former value"
        )
        self.objects = ColdObjects(ctx.name, self._config, absent)
        self._catalog = catalog_of(ctx.name)

    @classmethod
    async def open(cls, ctx: Context[Any], store: Store, *, moves: bool = True) -> ColdMover:
        """Let the store's transactions read moved rows. Call it before the store is rewound."""
        await store.extend([partial(create_catalog, ctx.name)])
        self = await asyncio.to_thread(cls, ctx, store, moves=moves)  # an S3 client is slow to make
        ctx.cleanup.callback(self.objects.close)
        if self._moves or await self.oldest():
            store.engine.update_execution_options(cold=ColdStorage(self._catalog, self.objects))
        return self

    async def start(self, sweep: Sweep) -> None:
        """Watch the bucket until the service stops. With a URL, also move rows."""
        if oldest := await self.oldest():
            self.objects.suspect(oldest)  # it is missing if the URL has changed
        if (oldest or self._moves) and not self._ctx.is_drill:
            self._ctx.spawn(self._keep_checking())
        if self._moves:
            self._ctx.spawn(self._keep_moving(sweep))

    async def oldest(self) -> ColdChunk | None:
        """The first chunk that was written."""
        c = self._catalog.c
        query = sa.select(*(c[name] for name in ColdChunk._fields)).order_by(c.id).limit(1)
        return next(map(ColdChunk._make, await self.store.rows(query)), None)

    async def move(
        self, chunks: Iterable[NewChunk], delete: Callable[[sa.Connection], None]
    ) -> None:
        """Upload chunks, then list them and delete their local rows in one transaction.

        The store is written meanwhile, so `delete` must keep each row that has changed.
        """
        packed = await asyncio.to_thread(list, chunks)
        name = await detached(self.objects.write, b"".join(one.data for one in packed))

        def commit(db: sa.Connection) -> None:
            expect_many_rows(db)
            last = db.scalar(sa.select(sa.func.max(self._catalog.c.id))) or 0
            rows, start = [], 0
            for number, one in enumerate(packed, last + 1):
                place = name, start, len(one.data), digest_of(one.data)
                url = self._url if one is packed[-1] else None
                rows.append((number, *one[:3], *place, *one[4:], url))
                start += len(one.data)
            insert(db, self._catalog, rows)
            delete(db)

        await self.store.write(commit)

    async def _require_earlier_objects(self) -> None:
        """Raise OperatorFault if the URL has changed without them: a typo would split the data."""
        c = self._catalog.c
        query = sa.select(*(c[name] for name in ColdChunk._fields), c.url).order_by(c.id.desc())
        newest = next(iter(await self.store.rows(query.limit(1))), None)
        if newest is None or newest.url == self._url:
            return
        try:
            for chunk in filter(None, (await self.oldest(), ColdChunk._make(newest[:-1]))):
                await detached(self.objects.fetch, chunk)
        except ColdUnavailable as error:
            raise OperatorFault(
                f"earlier data went to {newest.url} and cannot be read at {self._url}; set "
                f"cold_storage back, or copy all objects over ({error.message})"
            ) from error

    async def _keep_checking(self) -> None:
        while True:
            try:
                await detached(self.objects.check)
                self._ctx.alarm("cold read", "")
            except ColdUnavailable as error:
                self._ctx.alarm("cold read", error.message)
            await asyncio.sleep(RETRY_S)

    async def _keep_moving(self, sweep: Sweep) -> None:
        age_ns = int(self._config.after_days * DAY_NS)
        while True:
            pause_s = max(min(age_ns // MOVES_PER_AGE, DAY_NS) / NS_PER_S, RETRY_S)
            try:
                await self._require_earlier_objects()
                await detached(self.objects.probe)
                await sweep(self, time.time_ns() - age_ns)
                self._ctx.alarm("cold write", "")
            except (OSError, OperatorFault, StoreUnavailable) as error:
                fix = f"; {CHECK_BUCKET}" if isinstance(error, OSError) else ""
                self._ctx.alarm("cold write", f"cannot move old data to cold storage: {error}{fix}")
                pause_s = RETRY_S
            await asyncio.sleep(pause_s)
