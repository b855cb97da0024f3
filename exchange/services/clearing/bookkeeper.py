"""Keep the books level with the log, and give the rest of the service safe access to them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager, contextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import groupby
from typing import Any

import sqlalchemy as sa

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import SeqNotAvailableError, UnavailableError
from exchange.engine.port import Engine
from exchange.errors import ClientFault, NotServing, OperatorFault, invalid
from exchange.model.batches.batch import EventBatch
from exchange.model.market.fences import BY_SHARD
from exchange.model.store.namespaces import (
    CLEARING_DUE,
    CLEARING_ORDER,
    CLEARING_REQUESTS,
    CLEARING_RULES,
    POLICIES,
    SYMBOLS,
)
from exchange.model.store.record_store import VALUE_BYTES_MAX
from exchange.model.store.shards import Placement
from exchange.model.venue.venue_settings import EDITION
from exchange.services.clearing import payout_stops, requests, shard_limit, shard_migration
from exchange.services.clearing.accounting.opening import open_ledger
from exchange.services.clearing.books import engine_balances, late_payments
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.fold import KINDS, READ_KINDS, fold_merged, follow_edition
from exchange.services.clearing.stated_method import was_stated
from exchange.services.runtime import Context, Position, Shard
from exchange.services.runtime.folding.merge_order import MergeOrder
from exchange.services.runtime.folding.merged_events import merged_events
from exchange.services.runtime.shard import LONG_PAGE_MS
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import BEHIND

BACKLOG_BYTES = 128 << 20
"""Events read ahead. A backlog is applied in one transaction, which makes catching up cheap."""

LINGER_MS = LONG_PAGE_MS
MERGED_LINGER_MS = 500
"""Several shards send longer pages, since each page has a fixed cost."""

MERGED_PAGES = 3
"""Of each shard in one transaction, unless somebody waits."""

IDLE_SAVE_S = 30
_BOOKED_NS = "booked_ns"
"""The store's mark for the latest log time of any shard that the books have applied."""
_UNCHECKED = "unchecked"
"""The store's mark for rebuilt books that have yet to name the payments without a cause."""
ROUND_WAIT_S = 2.0


class Bookkeeper:
    """Owns clearing's books: it applies the event stream to them, and serialises access.

    `changed` is set after each update. Positions are by shard number.
    """

    def __init__(self, ctx: Context[Any], store: Store, books: ClearingBooks) -> None:
        self.ctx, self.store, self.market = ctx, store, books.market
        self.positions = self._received = dict(store.positions)
        self.changed = asyncio.Event()
        self.fencing = asyncio.Lock()  # held to declare a default, or to change its fence
        self.acting = asyncio.Lock()  # held for a round, which removes records without a cause
        self._next_round: asyncio.Future[None] = asyncio.Future()
        self._books: ClearingBooks | None = books
        self._progress = asyncio.Condition()
        self._applying, self._verifying = asyncio.Lock(), asyncio.Lock()
        self._limits: dict[int, Position] = {}
        self._awaited: Shard | None = None  # the books stand still for it
        self._missed: Shard | None = None  # the merge is asking for its limit
        self._hurried = asyncio.Event()
        self._linger_ms = MERGED_LINGER_MS if ctx.is_sharded else LINGER_MS
        self._backlog: list[tuple[int, EventBatch]] = []
        self._backlog_bytes = 0
        self._saved_at = time.monotonic()
        self._booked_before = dict(books.booked_before)
        self._required = dict(books.booked_before)
        read_ns = max(position.ts_ns for position in self.positions.values())
        self._booked_ns = min(store.marks.get(_BOOKED_NS, 0), read_ns)  # a rebuild keeps marks
        self._head, self._ledger_head = books.head, books.general.head
        self._unread = books.unread_futures
        ctx.records.watch(CLEARING_REQUESTS, decode=requests.decode_request)
        ctx.records.watch(CLEARING_RULES, int)

    @classmethod
    async def start(
        cls, ctx: Context[Any], store: Store, channels: Mapping[str, Sequence[str]]
    ) -> Bookkeeper:
        """Load the books and follow the log."""
        shards = {shard.name: shard.number for shard in ctx.shards if shard.name}
        books = await store.write(lambda db: ClearingBooks(db, channels, shards))
        self = cls(ctx, store, books)
        is_behind = ctx.is_sharded and BEHIND in store.marks  # by an unknown number of events
        while (is_behind or self._is_rebuilding()) and any(s.is_down for s in ctx.shards):  # noqa: ASYNC110 - timed state
            await asyncio.sleep(LINGER_MS / 1000)  # the order of all shards' events decides
        for shard in ctx.shards:
            if is_behind:
                self._required[shard.number] = await shard.hurry()
            if not store.positions[shard.number].seq:
                await shard.if_up(self._open(shard))
        if not books.head.knows_shard_cash:
            await self._migrate_shards(books)
        if self._head.states_adjustment is None:
            await self._learn_method()
        if ctx.is_sharded and self._is_rebuilding():
            await store.write(partial(store.save_mark, key=_UNCHECKED, value=1))
        ctx.spawn(self._receive())
        ctx.spawn(self._follow())
        return self

    async def _migrate_shards(self, books: ClearingBooks) -> None:
        """Work out each shard's balances, if events that the books have yet to apply need them."""
        await self.ctx.home.sync()
        if not self.ctx.records.get(CLEARING_DUE, BY_SHARD):
            return
        for shard in (one for one in self.ctx.shards if one.number):
            found = await shard.if_up(self._snapshot(shard))
            if found is None:
                raise shard.outage()
            engine, end = found
            scratch = await self.store.write(
                lambda db: ClearingBooks(db, books.channels, books.shards), only_reads=True
            )
            await shard_migration.count_changes(scratch, shard, self.positions[shard.number], end)
            shard_migration.take_balances(books, shard.number, engine, scratch)
        books.head.knows_shard_cash = True

    async def rebuilt(self) -> None:
        """Wait until new books are as far as the former ones. Until then payments look unsent."""
        if self._is_rebuilding():
            await self._sync(waits=True)
            await self._until(lambda: not self._is_rebuilding())
        causeless = partial(self.look, late_payments.causeless_reasons)
        if self.store.marks.get(_UNCHECKED):
            await payout_stops.stop_payouts(self.ctx, await causeless())
            await self.store.write(partial(self.store.save_mark, key=_UNCHECKED, value=0))
        self.ctx.spawn(payout_stops.lift_stops(self.ctx, causeless))
        if BEHIND in self.store.marks:
            await self.store.write(partial(self.store.save_mark, key=BEHIND, value=0))

    def _is_rebuilding(self) -> bool:
        return any(to.seq < self._required.get(n, 0) for n, to in self.positions.items())

    async def look[T](self, work: Callable[[ClearingBooks], T]) -> T:
        """Run `work`, which must change nothing, between two updates."""
        return await self.store.write(lambda db: work(self._attached(db)), only_reads=True)

    async def sync(self) -> None:
        """Wait until the books show all that the primaries have acknowledged, where they are up.

        Raises UnavailableError while they stand still at an event of a shard that is down.
        """
        await self._sync(waits=False)

    def standstill(self) -> UnavailableError | None:
        """The error for what needs current books, if they stand still."""
        if not (self._awaited and self._awaited.is_down):
            return None
        error = self._awaited.outage()
        why = "clearing stands still, since a due event may need the last trades of a shard"
        return UnavailableError(replace(error.fault, message=f"{why}: {error.message}"))

    async def limit_without(self, shard: int) -> int:
        """The log time at which the books stand still if a shard is down; 0 = never."""
        await self._until(
            lambda: all(self.positions[n].seq >= to.seq for n, to in self._received.items())
        )
        placed = set(self._symbols_on(shard))
        return await self.look(partial(shard_limit.limit_ns, shard=shard, placed=placed))

    def _symbols_on(self, shard: int) -> Iterator[str]:
        """Also those that may be there, since their record is unreadable or has a recent move."""
        numbers = {one.name: one.number for one in self.ctx.shards}
        for symbol, record in self.ctx.records.items(SYMBOLS):
            placement = self.ctx.records.decoded_or(SYMBOLS, symbol, Placement, None)
            if placement is None:
                yield symbol
                continue
            has_moved = placement.moves and record.version > self.positions[0].seq
            if has_moved or numbers.get(placement.shard, 0) == shard:
                yield symbol

    async def _limit_of_merge(self, shard: int) -> int:
        """It needs the books to move, so a comparison that has paused them must give up."""
        self._missed = next(one for one in self.ctx.shards if one.number == shard)
        try:
            await self._notify()
            return await self.limit_without(shard)
        finally:
            self._missed = None

    async def hurry(self) -> None:
        """Have the books follow the primaries at once, without waiting for them."""
        await asyncio.gather(*(self._hurry_if_up(shard) for shard in self.ctx.shards))

    async def _hurry_if_up(self, shard: Shard) -> None:  # a cancelled task never starts `_hurry`
        await shard.if_up(self._hurry(shard))

    async def _hurry(self, shard: Shard) -> int:
        seq = await shard.hurry()
        self._hurried.set()
        await self._notify()
        return seq

    async def _sync(self, *, waits: bool) -> None:
        async def reach(shard: Shard) -> None:
            seq = await self._hurry(shard)

            def is_reached() -> bool:
                return self.positions[shard.number].seq >= seq

            await self._until(lambda: is_reached() or (not waits and bool(self.standstill())))
            if not is_reached() and (error := self.standstill()):
                raise error

        async def reach_if_up(shard: Shard) -> None:  # a cancelled task never starts `reach`
            await shard.if_up(reach(shard))

        await asyncio.gather(*map(reach_if_up, self.ctx.shards))

    @contextmanager
    def round(self) -> Iterator[None]:
        """Around each round of the agent."""
        ended, self._next_round = self._next_round, asyncio.Future()
        try:
            yield
        finally:
            ended.set_result(None)

    async def acted(self) -> None:
        """Wait briefly for a whole round, in which the engines learn what the books now say."""
        self.changed.set()
        await asyncio.wait([self._next_round], timeout=ROUND_WAIT_S)

    async def moved_on(self, positions: Mapping[int, Position]) -> None:
        """Wait until the books are beyond some earlier `positions`."""
        await self._until(lambda: self.positions != positions)

    async def submit(self, request: Any, expected_version: int | None = None) -> str:
        """Check a request, log it and wait for its outcome. Raises ClientFault."""
        value, name = request.SerializeToString(), request.DESCRIPTOR.name
        if len(value) > VALUE_BYTES_MAX:
            raise invalid("request", f"{len(value):,} bytes exceed {VALUE_BYTES_MAX:,}; split it")

        def known(books: ClearingBooks) -> tuple[sa.Row[Any] | None, bool]:
            outcome = books.history.request(request.request_id)
            is_waiting = request.request_id in books.exercises
            if outcome is None and not is_waiting:
                requests.check(books, request)
            return outcome, is_waiting

        await self.sync()
        while True:
            positions = self.positions
            outcome, is_waiting = await self.look(known)
            if outcome is not None:
                break
            if is_waiting:
                await self.moved_on(positions)
            else:
                await self.ctx.client.put_record(
                    CLEARING_REQUESTS, name, value, expected_version=expected_version
                )
                await self._sync(waits=True)  # it is logged, so it cannot be refused any more
        if outcome.fingerprint != requests.fingerprint_of(request, value):
            raise ClientFault("ALREADY_EXISTS", "this request_id was used for another request")
        if outcome.reason:
            raise ClientFault(outcome.reason, outcome.message)
        return str(outcome.message)

    async def verify(self) -> pb.VerifyClearingResponse:
        """Compare with the engines."""
        async with self.engines() as engines:
            result = await self.look(partial(engine_balances.compare, engines=engines))
        problem = f"{len(result.breaks)} balances differ from the engine: exctl clearing reconcile"
        self.ctx.alarm("reconciliation", problem if result.breaks else "")
        return result

    async def open_ledger(self) -> None:
        """Read from the engines what the books of a former release lack."""
        if self._ledger_head.is_open and self._head.knows_shard_cash and not self._unread:
            return
        async with self.engines() as engines, self._applying:

            def complete(books: ClearingBooks) -> None:
                open_ledger(books, engines)
                engine_balances.read_shards(books, engines)
                engine_balances.read_futures(books, engines)
                books.head.knows_shard_cash = True

            await self._write(complete, self.positions)

    @asynccontextmanager
    async def engines(self) -> AsyncIterator[dict[int, Engine]]:
        """A snapshot of each shard. The books stay at the same events meanwhile."""
        await self.sync()
        async with self._verifying, self._paused():
            engines, targets = {}, {}
            for shard in self.ctx.shards:
                found = await shard.if_up(self._snapshot(shard))
                if found is None:
                    raise shard.outage()
                engines[shard.number], targets[shard.number] = found
            self._limits = targets
            for shard in self.ctx.shards:
                shard.hurry_to(targets[shard.number].seq)
            self._hurried.set()
            await self._notify()
            for shard in self.ctx.shards:
                if not await shard.if_up(self._reach(shard.number, targets[shard.number].seq)):
                    raise (self._missed or shard).outage()
            yield engines

    async def _reach(self, shard: int, seq: int) -> bool:
        await self._until(lambda: self.positions[shard].seq >= seq or self._missed is not None)
        return self.positions[shard].seq >= seq

    async def _snapshot(self, shard: Shard) -> tuple[Engine, Position]:
        engine, target = await shard.snapshot()
        while target.seq < self.positions[shard.number].seq:  # taken from a follower that lags
            await asyncio.sleep(LINGER_MS / 1000)
            engine, target = await shard.snapshot()
        return engine, target

    @asynccontextmanager
    async def _paused(self) -> AsyncIterator[None]:
        async with self._applying:
            self._limits = self.positions
        try:
            yield
        finally:
            self._limits = {}
            await self._notify()

    async def _open(self, shard: Shard) -> None:
        """Start from a snapshot if the first events are gone and no clearing history is lost."""
        try:
            async with aclosing(shard.events(0, kinds=KINDS)) as pages:
                await anext(pages)
        except SeqNotAvailableError as error:
            if list(self.ctx.records.items(CLEARING_REQUESTS)):
                raise OperatorFault(
                    "the clearing database is empty and the log is pruned; "
                    "restore the database or the nodes' archive, or start the history service"
                ) from error
            self.ctx.log.warning("the log is pruned: current balances are taken as settled")
            engine, position = await shard.snapshot()
            opened = {shard.number: position}
            await self.store.note_gap(shard.number, position.seq)

            def begin(books: ClearingBooks) -> None:
                engine_balances.open_from(books, engine, shard.number)
                for record in () if shard.number else engine.records(POLICIES, EDITION, 1):
                    if record.key == EDITION:
                        follow_edition(books, record)

            await self._write(begin, opened)
            self.positions = self._received = self.positions | opened

    async def _learn_method(self) -> None:
        changes = await self.look(lambda x: x.history.accepted_requests(requests.RULES_CHANGED))
        self._head.states_adjustment = await was_stated(self.ctx, changes, self.positions[0].seq)
        await self._write(lambda _: None, self.positions)

    async def _receive(self) -> None:
        order = None
        if self.ctx.is_sharded:
            await self.ctx.home.sync()
            order = MergeOrder(self.ctx, CLEARING_ORDER, self._booked_ns)
            if self._is_rebuilding():
                await order.delay_left_out()
        shards = self.ctx.shards
        pages = merged_events(
            shards,
            self.positions,
            KINDS,
            self._linger_ms,
            self._required,
            order=order,
            limit=self._limit_of_merge,
            only=READ_KINDS,
            hurried=self._hurried,
        )
        async for page in pages:
            self._backlog += page.batches
            self._backlog_bytes += sum(len(batch.raw) for _, batch in page.batches)
            self._received = page.positions
            self._awaited = order.awaited if order else None
            standstill = self.standstill()
            self.ctx.alarm("standstill", standstill.message if standstill else "")
            await self._notify()
            await self._until(lambda: self._backlog_bytes < BACKLOG_BYTES or self._is_short())

    async def _follow(self) -> None:
        while True:
            await self._until(
                lambda: any(to.seq > self.positions[n].seq for n, to in self._goal().items())
            )
            async with self._applying:
                await self._apply(self._goal())
            if self.ctx.is_sharded:
                await self._rest()

    async def _rest(self) -> None:
        """Let pages collect for one transaction. Withdrawals wait for holds, so those get fewer."""
        pages = 1 if self._head.rules.hold_unsettled else MERGED_PAGES
        with suppress(TimeoutError):
            async with asyncio.timeout(pages * self._linger_ms / 1000):
                await self._until(self._is_urgent)

    def _is_urgent(self) -> bool:
        is_awaited = any(self.positions[x.number].seq < x.awaited_seq for x in self.ctx.shards)
        return is_awaited or self._missed is not None or self._backlog_bytes >= BACKLOG_BYTES

    def _goal(self) -> dict[int, Position]:
        return {
            shard: limit if (limit := self._limits.get(shard, to)).seq < to.seq else to
            for shard, to in self._received.items()
        }

    def _is_short(self) -> bool:
        """Whether a comparison waits for one shard while the backlog holds another's events."""
        limits = self._limits.items() if self.ctx.is_sharded else ()
        return any(self._received[shard].seq < limit.seq for shard, limit in limits)

    async def _apply(self, goal: dict[int, Position]) -> None:
        backlog, self._backlog = self._backlog, []
        due: list[tuple[int, EventBatch]] = []
        for shard, batch in backlog:
            is_due = batch.head.last_seq <= goal[shard].seq
            (due if is_due else self._backlog).append((shard, batch))
        self._backlog_bytes -= sum(len(batch.raw) for _, batch in due)
        await self._notify()

        def was_booked(item: tuple[int, EventBatch]) -> bool:
            return item[1].head.last_seq <= self._booked_before.get(item[0], 0)

        def change(books: ClearingBooks) -> None:
            for books.is_replaying, run in groupby(due, was_booked):
                fold_merged(books, list(run))
            if self.ctx.is_sharded:
                times = (batch.head.ts_ns for _, batch in due)
                self._booked_ns = max([self._booked_ns, *times])
                self.store.save_mark(books.history.db, _BOOKED_NS, self._booked_ns)

        if due or time.monotonic() - self._saved_at > IDLE_SAVE_S:
            await self._write(change, goal)
        while self._books and self._books.skipped:
            await self.ctx.notice(self._books.skipped.pop(0))
        self.positions = goal
        await self._notify()

    async def _write(
        self, change: Callable[[ClearingBooks], None], positions: dict[int, Position]
    ) -> None:
        def run(db: sa.Connection) -> None:
            books, self._books = self._attached(db), None  # nobody may see a half-made change
            change(books)
            books.save()
            self._books = books

        await self.store.write(run, position=positions)
        self._saved_at = time.monotonic()
        self.changed.set()

    def _attached(self, db: sa.Connection) -> ClearingBooks:
        if self._books is None:
            raise NotServing("SERVICE_NOT_RUNNING", "the clearing service is restarting")
        self._books.history = ClearingHistory(db)
        return self._books

    async def _until(self, condition: Callable[[], bool]) -> None:
        async with self._progress:
            await self._progress.wait_for(condition)

    async def _notify(self) -> None:
        async with self._progress:
            self._progress.notify_all()
