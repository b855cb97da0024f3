"""Notify offline FIX sessions that the log went back under rules that record no fork.

A session's position is a bare sequence number, which such a log issues again. So the gateway keeps
a position with its log time.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.client import ClientError
from exchange.model.versions.stored_format import Unreadable
from exchange.services.fix.store import SessionStore
from exchange.services.runtime import Context, Position, Shard
from exchange.services.runtime.state.checkpoint import read_checkpoint, write_checkpoint
from exchange.services.runtime.state.shared_files import read_shared, write_shared
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable

TOPIC = "restored"
LOOK_S = 0.5
SHARE_S = 2.0


class RestoreWatch:
    """Detects that a shard's log was restored without a fork, and marks all FIX sessions.

    A `database` on PostgreSQL gets a copy of the position, for a gateway that has lost its own.
    """

    def __init__(
        self, ctx: Context[Any], shard: Shard, store: SessionStore, database: Store | None = None
    ) -> None:
        self._ctx, self._shard, self._store = ctx, shard, store
        self._database = database if database and database.is_shared else None
        self._shared, self._share_at = Position(), 0.0
        self._path, self._seen = ctx.data_dir / f"seen-{shard.number}", Position()
        self._loads = -1
        with suppress(Unreadable):
            self._seen = read_checkpoint(self._path)[0]

    async def check(self) -> None:
        """Mark all sessions if the position is lost and no fork says where."""
        shard, loads = self._shard, self._shard.loads
        if loads != self._loads:
            if self._database and self._loads < 0 and not self._seen.seq:
                self._seen = await self._database.read(self._read_shared)
            if await shard.has_lost(self._seen) and not shard.fork_of(self._seen.seq):
                self._store.note_for_all(TOPIC, shard.number)
                await self._ctx.notice("the log went back without a fork; sessions get a News")
                await self._save(Position())
            self._loads = loads

    async def run(self) -> None:
        """Follow the log until cancelled."""
        while True:
            try:
                await self.check()
                position = self._shard.directory_position
                if position.ts_ns and position != self._seen and self._shard.loads == self._loads:
                    await self._save(position)
                await self._share()
                problem = ""
            except (OSError, ClientError, StoreUnavailable) as error:  # the sessions go on
                problem = f"cannot keep track of the log's position: {error}"
            self._ctx.alarm(self._path.name, problem)
            await asyncio.sleep(LOOK_S)

    async def _save(self, position: Position) -> None:
        await asyncio.to_thread(write_checkpoint, self._path, position, b"")
        self._seen = position

    def _read_shared(self, db: sa.Connection) -> Position:
        content = read_shared(db, self._ctx.name, self._path.name)
        return msgspec.json.decode(content, type=Position) if content else Position()

    async def _share(self) -> None:
        seen, now = self._seen, time.monotonic()
        if self._database and seen != self._shared and now >= self._share_at:
            service, name, content = self._ctx.name, self._path.name, msgspec.json.encode(seen)
            self._share_at = now + SHARE_S
            try:
                await self._database.write_uncounted(
                    lambda db: write_shared(db, service, name, content)
                )
            except StoreUnavailable as error:  # the file has it, and sessions report an outage
                self._ctx.log.debug("%s is not in the database yet: %s", name, error)
            else:
                self._shared = seen
