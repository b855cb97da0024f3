"""Keep the books level with the log, and give the rest of the service safe access to them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from functools import partial
from typing import Any, TypeVar

import sqlalchemy as sa

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import SeqNotAvailableError
from exchange.errors import ClientFault, NotServing, OperatorFault
from exchange.model.batch import EventBatch
from exchange.model.record_store import VALUE_BYTES_MAX
from exchange.services.clearing import fields, requests
from exchange.services.clearing.books import engine_balances
from exchange.services.clearing.books.history import History
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.fold import KINDS, fold
from exchange.services.runtime import Context, Position
from exchange.services.runtime.store import Store

T = TypeVar("T")
BACKLOG_BYTES = 128 << 20
"""Events read ahead. A backlog is applied in one transaction, which makes catching up cheap."""

LINGER_MS = 100
IDLE_SAVE_S = 30


class Bookkeeper:
    """Owns the books. `changed` is set after each update."""

    def __init__(self, ctx: Context[Any], store: Store, books: Books) -> None:
        self.ctx, self.store, self.market = ctx, store, books.market
        self.position = self._received = store.position
        self.changed = asyncio.Event()
        self._books: Books | None = books
        self._progress = asyncio.Condition()
        self._applying, self._verifying = asyncio.Lock(), asyncio.Lock()
        self._limit: Position | None = None
        self._backlog: list[EventBatch] = []
        self._backlog_bytes = 0
        self._saved_at = time.monotonic()

    @classmethod
    async def start(
        cls, ctx: Context[Any], store: Store, channels: Mapping[str, Sequence[str]]
    ) -> Bookkeeper:
        """Load the books and follow the log."""
        self = cls(ctx, store, await store.write(lambda db: Books(db, channels)))
        if not store.position.seq:
            await self._open()
        ctx.spawn(self._receive())
        ctx.spawn(self._follow())
        return self

    async def look(self, work: Callable[[Books], T]) -> T:
        """Run `work`, which must change nothing, between two updates."""
        return await self.store.write(lambda db: work(self._attached(db)))

    async def sync(self) -> None:
        """Wait until the books show everything that the primary has acknowledged."""
        await self.reach((await self.ctx.client.status()).last_seq)

    async def reach(self, seq: int) -> None:
        """Wait until an event has been applied."""
        await self._until(lambda: self.position.seq >= seq)

    async def submit(self, request: Any) -> str:
        """Check a request, log it and wait for its outcome. Raises ClientFault."""
        value, name = request.SerializeToString(), request.DESCRIPTOR.name
        if len(value) > VALUE_BYTES_MAX:
            raise fields.invalid(
                "request", f"{len(value):,} bytes exceed {VALUE_BYTES_MAX:,}; split it"
            )

        def known(books: Books) -> sa.Row[Any] | None:
            outcome = books.history.request(request.request_id)
            if outcome is None:
                requests.check(books, request)
            return outcome

        await self.sync()
        while (outcome := await self.look(known)) is None:
            await self.ctx.client.put_record(requests.NAMESPACE, name, value)
            await self.sync()
        if outcome.fingerprint != requests.fingerprint(value):
            raise ClientFault("ALREADY_EXISTS", "this request_id was used for another request")
        if outcome.reason:
            raise ClientFault(outcome.reason, outcome.message)
        return str(outcome.message)

    async def verify(self) -> pb.VerifyClearingResponse:
        """Stop at the event of an engine snapshot and compare with it."""
        await self.sync()
        async with self._verifying, self._paused():
            engine, target = await self.ctx.snapshot()
            while target.seq < self.position.seq:  # taken from a follower that lags
                await asyncio.sleep(LINGER_MS / 1000)
                engine, target = await self.ctx.snapshot()
            self._limit = target
            await self._notify()
            await self.reach(target.seq)
            result = await self.look(partial(engine_balances.compare, engine=engine))
        problem = f"{len(result.breaks)} balances differ from the engine: exctl clearing reconcile"
        self.ctx.alarm("reconciliation", problem if result.breaks else "")
        return result

    @asynccontextmanager
    async def _paused(self) -> AsyncIterator[None]:
        async with self._applying:
            self._limit = self.position
        try:
            yield
        finally:
            self._limit = None
            await self._notify()

    async def _open(self) -> None:
        """Start from a snapshot if the first events are gone and no clearing history is lost."""
        try:
            async with aclosing(self.ctx.events(0, kinds=KINDS)) as pages:
                await anext(pages)
        except SeqNotAvailableError as error:
            if list(self.ctx.records.items(requests.NAMESPACE)):
                raise OperatorFault(
                    "the clearing database is empty and the log is pruned; "
                    "restore the database or start the history service"
                ) from error
            self.ctx.log.warning("the log is pruned: current balances are taken as settled")
            engine, position = await self.ctx.snapshot()
            await self._write(partial(engine_balances.open_from, engine=engine), position)
            self.position = self._received = position

    async def _receive(self) -> None:
        async for page in self.ctx.events(self.position, kinds=KINDS, linger_ms=LINGER_MS):
            self._backlog += page.batches
            self._backlog_bytes += sum(len(batch.raw) for batch in page.batches)
            self._received = page.position
            await self._notify()
            await self._until(lambda: self._backlog_bytes < BACKLOG_BYTES)

    async def _follow(self) -> None:
        while True:
            await self._until(lambda: self._goal().seq > self.position.seq)
            async with self._applying:
                await self._apply(self._goal())

    def _goal(self) -> Position:
        limit = self._limit
        return limit if limit is not None and limit.seq < self._received.seq else self._received

    async def _apply(self, position: Position) -> None:
        batches = [batch for batch in self._backlog if batch.head.last_seq <= position.seq]
        del self._backlog[: len(batches)]
        self._backlog_bytes -= sum(len(batch.raw) for batch in batches)
        await self._notify()
        if batches or time.monotonic() - self._saved_at > IDLE_SAVE_S:
            await self._write(partial(fold, batches=batches), position)
        self.position = position
        await self._notify()

    async def _write(self, change: Callable[[Books], None], position: Position) -> None:
        def run(db: sa.Connection) -> None:
            books, self._books = self._attached(db), None  # nobody may see a half-made change
            change(books)
            books.save()
            self._books = books

        await self.store.write(run, position=position)
        self._saved_at = time.monotonic()
        self.changed.set()

    def _attached(self, db: sa.Connection) -> Books:
        if self._books is None:
            raise NotServing("SERVICE_NOT_RUNNING", "the clearing service is restarting")
        self._books.history = History(db)
        return self._books

    async def _until(self, condition: Callable[[], bool]) -> None:
        async with self._progress:
            await self._progress.wait_for(condition)

    async def _notify(self) -> None:
        async with self._progress:
            self._progress.notify_all()
