"""Save a large market's checkpoint in short steps between pages, so that its feed goes on.

All steps write into the cache's open transaction. Until that commits, a crash finds the checkpoint
before it.
"""

from __future__ import annotations

import asyncio
import sqlite3
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import Any

from exchange.cancellation import cancel_until_done
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.batches.batch import EventBatch
from exchange.model.versions.rules_version import RULES_12
from exchange.services.runtime import Context
from exchange.services.runtime.folding import image_parts
from exchange.services.runtime.folding.local_cache import IN_PARTS, LocalCache

LARGE_ORDERS = 5000
"""A smaller market is saved in one step of a few milliseconds."""

_DELETE_SOME = "DELETE FROM image_parts WHERE id IN (SELECT id FROM image_parts LIMIT 8)"


class GradualCheckpoints:
    """The checkpoints of a feed whose market is large. Event loop thread only.

    `state(image)` gives the feed's present state with an image in place of the market's.
    """

    def __init__(
        self,
        ctx: Context[Any],
        market: PublicMarket,
        cache: LocalCache,
        state: Callable[[MarketImage], object],
    ) -> None:
        self._ctx, self._market, self._cache, self._state = ctx, market, cache, state
        self._task: asyncio.Task[None] | None = None
        self._unsaved: deque[Sequence[EventBatch]] = deque()
        self._cpu_s = 0.0

    def note(self, batches: Sequence[EventBatch]) -> None:
        """Take the batches that the market folds next, without a pause between."""
        if self._task is not None and batches:
            self._unsaved.append(batches)

    def begin_if_due(self) -> bool:
        """Returns False if the checkpoints are left to the caller, because the market is small."""
        if self._task is not None:
            return True
        if not self._cache.is_due(self._market.seq):
            return False
        # Releases that know no rules version 12 cannot read the parts.
        queues, may_split = self._market.queues, self._ctx.directory.rules_version >= RULES_12
        if not (may_split and queues and queues.order_count >= LARGE_ORDERS):
            return False
        began_s = time.thread_time()
        image, parts = image_parts.split(self._market, queues)
        self._cpu_s = time.thread_time() - began_s
        self._task = self._ctx.spawn(self._save(image, parts))
        return True

    def close(self) -> None:
        """Abandon a checkpoint. No further step runs."""
        if self._task is not None:
            cancel_until_done(self._task)

    async def _save(self, image: MarketImage, parts: Iterator[image_parts.Part]) -> None:
        db = self._cache.db
        await self._run(self._replace_parts(parts))
        # SQLite would copy its whole log into the database within the commit. A thread does that.
        (pages,) = db.execute("PRAGMA wal_autocheckpoint").fetchone()
        await self._run(self._commit(image, autocheckpoint_pages=0))
        db.execute(f"PRAGMA wal_autocheckpoint = {pages}")
        await asyncio.to_thread(self._copy_log)
        # It starts the log again only after a commit that has copied the rest.
        await self._run(self._commit(image, autocheckpoint_pages=pages))
        self._task = None

    async def _run(self, steps: Iterator[None]) -> None:
        """Let other tasks run between the steps, but not after the last."""
        began_s = time.thread_time()
        for _ in steps:
            self._cpu_s += time.thread_time() - began_s
            await asyncio.sleep(0)
            began_s = time.thread_time()
        self._cpu_s += time.thread_time() - began_s

    def _replace_parts(self, parts: Iterator[image_parts.Part]) -> Iterator[None]:
        while self._cache.db.execute(_DELETE_SOME).rowcount:
            yield
        for part in parts:
            self._insert(part)
            yield

    def _commit(self, image: MarketImage, *, autocheckpoint_pages: int) -> Iterator[None]:
        """Write the pages since the image, two for each new one, and commit with the last."""
        while self._unsaved:
            for _ in range(min(len(self._unsaved), 2)):
                self._insert(image_parts.part_of(self._unsaved.popleft()))
            if self._unsaved:
                yield
        self._cache.db.execute(f"PRAGMA wal_autocheckpoint = {autocheckpoint_pages}")
        self._cache.commit(self._state(image), IN_PARTS)
        self._cache.saved(self._market.seq, self._cpu_s)

    def _insert(self, part: image_parts.Part) -> None:
        self._cache.db.execute("INSERT INTO image_parts (kind, content) VALUES (?, ?)", part)

    def _copy_log(self) -> None:
        with closing(sqlite3.connect(self._cache.path)) as db:
            db.execute("PRAGMA wal_checkpoint(PASSIVE)")
