"""The `history` service: follows the events into Parquet and hands out the files."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from exchange.api.v1 import history_service_pb2 as pb
from exchange.client import SeqNotAvailableError
from exchange.errors import ClientFault
from exchange.feeds.market.adjustments import watch_adjustments
from exchange.feeds.market.public_market import MarketImage
from exchange.model.store.namespaces import ADJUSTMENTS
from exchange.rpc.call import Call
from exchange.services.runtime import Context, Permission, Position, Service, require
from exchange.services.runtime.folding.starting import is_pruned
from exchange.services.runtime.history.backfill import other_copies, stored_image_after
from exchange.services.runtime.history.files import NAME, PUBLIC_TABLES, TABLES, Store, open_store
from exchange.services.runtime.shard import LONG_PAGE_MS

if TYPE_CHECKING:
    from exchange.services.history.writer import HistoryWriter


LINGER_MS = LONG_PAGE_MS
RETRY_S = 2.0
FRESH_POLL_S = 0.05
FRESH_S = 5.0
"""How long a reader waits for the newest events to be written."""

OTHER_START_S = 30.0
NAMES_PER_PAGE = 5000
PART_BYTES = 1 << 20


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the history service, which stores the events as Parquet.

    Attributes:
        store: a directory or s3://BUCKET/PREFIX; "" = the service's data directory.
        s3_endpoint: URL of an S3 server other than AWS.
        flush_s: seconds between writes of the open segment.
    """

    store: str = ""
    s3_endpoint: str = ""
    flush_s: Annotated[float, msgspec.Meta(ge=0.01, le=3600)] = 30.0


def _open_writer(store: Store) -> HistoryWriter:
    from exchange.services.history.writer import HistoryWriter

    return HistoryWriter(store)


class HistoryServicer:
    """The history service: it writes the events to Parquet, and serves those files over gRPC."""

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx = ctx
        place = ctx.config.store or str(ctx.data_dir.absolute())
        self._store = open_store(place, ctx.config.s3_endpoint, ctx.path)
        self._thread = ThreadPoolExecutor(1, "history")
        ctx.cleanup.push_async_callback(asyncio.to_thread, self._thread.shutdown)
        self._wanted, self._stored_seq = asyncio.Event(), 0
        self._place, self._is_of_this_history = place, asyncio.Event()

    async def run(self) -> None:
        """Serve the files and write new ones, until cancelled."""
        ctx = self._ctx
        watch_adjustments(ctx.records)
        await ctx.serve_grpc(pb.DESCRIPTOR.services_by_name["HistoryService"], self)
        await self._rewind()
        writer = await self._persist(_open_writer, self._store)
        ctx.cleanup.push_async_callback(self._flush_at_stop, writer)
        await self._persist(writer.flush)  # the last segment's tables may be missing
        self._is_of_this_history.set()
        await self._skip_gap(writer)
        ready_seq = await self._seq_of_others()
        if writer.market.seq >= ready_seq:
            ctx.ready()
        ctx.spawn(self._keep_flushing(writer))
        while True:
            start = Position(writer.market.seq, writer.market.ts_ns)
            try:
                async for page in ctx.events(start, linger_ms=LINGER_MS):
                    if page.batches:
                        await self._persist(writer.add, page.batches)
                    if page.position.seq >= ready_seq:
                        ctx.ready()
            except SeqNotAvailableError:
                if not await self._skip_gap(writer):
                    raise

    async def _skip_gap(self, writer: HistoryWriter) -> bool:
        """If the next events are lost, continue where another copy does, or else at a snapshot."""
        ctx, seq = self._ctx, writer.market.seq
        if is_lost := await self._is_nowhere(MarketImage(seq, writer.market.ts_ns)):
            image = await stored_image_after(ctx.reader, seq, ctx.home.forks, ctx.instance)
            if image is None:
                engine, _ = await ctx.snapshot()
                image = await asyncio.to_thread(MarketImage.of, engine)
            await self._persist(writer.skip_to, image)
        ctx.alarm("gap", ctx.rewinds.gap_alarm(ctx.home, writer.gap_seq))
        return is_lost

    async def _is_nowhere(self, image: MarketImage) -> bool:
        """Whether the next events are lost. A copy that is starting too may yet offer them."""
        ctx, deadline = self._ctx, time.monotonic() + OTHER_START_S
        while True:
            copies = await other_copies(ctx.reader, ctx.instance)
            if not await is_pruned(ctx, image):
                return False
            if time.monotonic() > deadline or all(copy.state != "starting" for copy in copies):
                return True
            await asyncio.sleep(RETRY_S)

    async def _seq_of_others(self) -> int:
        """How far the running copies are. Until this one is as far, readers should ask them."""
        ctx = self._ctx
        copies = await other_copies(ctx.reader, ctx.instance)
        furthest = max((copy.seq for copy in copies if copy.state == "running"), default=0)
        return min(furthest, ctx.home.directory_position.seq)

    async def _rewind(self) -> None:
        from exchange.services.history.rewind import set_aside_after, stored_position

        ctx = self._ctx
        rewind = await ctx.rewinds.due({0: Position()})  # a rebuild must not need to read a file
        if not rewind:
            rewind = await ctx.rewinds.due({0: await self._persist(stored_position, self._store)})
        if not rewind:
            self._is_of_this_history.set()
            return
        folder = f"before-{rewind.tag}"
        await self._persist(set_aside_after, self._store, rewind.kept[0], folder)
        where = f"{self._place.rstrip('/')}/{folder}"
        await ctx.rewinds.done(rewind, f"the files after event {rewind.kept[0]} are in {where}")

    async def _flush_at_stop(self, writer: HistoryWriter) -> None:
        """The log may be pruned before the next start. After a failure the lease may be gone."""
        if self._ctx.failure.cancelled() and "store" not in self._ctx.alarms:
            try:
                await asyncio.get_running_loop().run_in_executor(self._thread, writer.flush)
            except OSError as error:
                self._ctx.log.warning("the newest events are not stored: %s", error)

    async def _until_checked(self) -> None:
        try:
            async with asyncio.timeout(FRESH_S):
                await self._is_of_this_history.wait()
        except TimeoutError:
            text = "the history has not been compared with the log yet; see `exctl service list`"
            raise ClientFault("FAILED_PRECONDITION", text) from None

    async def _keep_flushing(self, writer: HistoryWriter) -> None:
        while True:
            self._ctx.stored(writer.stored_seq)
            self._stored_seq = writer.stored_seq
            with suppress(TimeoutError):
                async with asyncio.timeout(self._ctx.config.flush_s):
                    await self._wanted.wait()
            await self._persist(writer.flush)
            self._ctx.alarm("store", "")
            self._wanted.clear()

    async def _persist[T](self, work: Callable[..., T], *args: Any) -> T:
        while True:
            try:
                return await asyncio.get_running_loop().run_in_executor(self._thread, work, *args)
            except OSError as error:
                self._ctx.alarm("store", f"cannot store history, retrying: {error}")
                self._ctx.ready()
                self._wanted.set()
                await asyncio.sleep(RETRY_S)

    async def ListHistoryFiles(
        self, request: pb.ListHistoryFilesRequest, call: Call
    ) -> pb.ListHistoryFilesResponse:
        """A page of file names."""
        _authorize(request.table, call)
        if request.table == "adjustments":
            self._ctx.records.require(ADJUSTMENTS)
        await self._until_checked()
        if not request.after and self._ctx.connected:
            await self._freshen()
        names = await _served(self._store.names, request.table)
        rest = [name for name in names if name > request.after]
        return pb.ListHistoryFilesResponse(
            names=rest[:NAMES_PER_PAGE], more=len(rest) > NAMES_PER_PAGE
        )

    async def _freshen(self) -> None:
        with suppress(TimeoutError):  # what is stored stays readable while writing lags or fails
            async with asyncio.timeout(FRESH_S):
                seq = await self._ctx.home.hurry()
                while self._stored_seq < seq:
                    if (self._ctx.seq or 0) >= seq:
                        self._wanted.set()
                    await asyncio.sleep(FRESH_POLL_S)

    async def ReadHistoryFile(
        self, request: pb.ReadHistoryFileRequest, call: Call
    ) -> AsyncIterator[pb.ReadHistoryFileResponse]:
        """A file in parts."""
        if not (match := NAME.fullmatch(request.name)):
            raise ClientFault("NOT_FOUND", f"{request.name!r} is not a history file", field="name")
        _authorize(match[1], call)
        await self._until_checked()
        data = await _served(self._store.read, request.name)
        for at in range(0, len(data), PART_BYTES):
            yield pb.ReadHistoryFileResponse(data=data[at : at + PART_BYTES])


def _authorize(table: str, call: Call) -> None:
    if table not in TABLES:
        raise ClientFault("NOT_FOUND", f"there is no table {table!r}; choose {', '.join(TABLES)}")
    if table not in PUBLIC_TABLES:
        require(call.principal, Permission.AUDIT_READ)


async def _served[T](read: Callable[[str], T], name: str) -> T:
    try:
        return await asyncio.to_thread(read, name)
    except OSError as error:
        why = error.strerror or "the store refused or did not answer"
        raise ClientFault("FAILED_PRECONDITION", f"cannot read {name}: {why}") from error


async def run(ctx: Context[Config]) -> None:
    """Run the service; a configured store may be shared, so only one copy writes to it."""
    if ctx.config.store:
        await ctx.lease()
    await HistoryServicer(ctx).run()


SERVICE = Service(
    run,
    Config,
    summary="orders, trades, quotes and candles in Parquet",
    default=True,
    rebuilds=True,
    extra="data",
    needs=("pyarrow",),
)
