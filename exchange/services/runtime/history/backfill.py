"""Events from the history service, for a service whose position the nodes have pruned."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from itertools import groupby, takewhile

from exchange.api.v1.history_service_pb2_grpc import HistoryServiceStub
from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.client import AsyncClient, ClientError
from exchange.client.calls.service import Api
from exchange.client.feeds.events import Page, Position
from exchange.model.batches.event_scan import Kinds
from exchange.model.store.histories import Fork, fork_of
from exchange.services.runtime.history.files import ServedFiles, history_api

PAGE_EVENTS = 10_000


async def stored_pages(
    client: AsyncClient,
    after: Position,
    kinds: Kinds | None,
    forks: Sequence[Fork] = (),
    *,
    own_instance: str = "",
) -> AsyncGenerator[Page, None]:
    """Pages after a position, as far as a history has them without a gap or a lost event.

    They come from the first running copy that has any. A copy that reads gives its `own_instance`.
    """
    if not own_instance:
        try:
            await history_api(client)
        except ClientError:
            if await other_copies(client):
                raise  # it will be back
            return
    outage, has_read = None, False
    for copy in await other_copies(client, own_instance):
        if copy.state != "running" or "grpc" not in copy.endpoints:
            continue
        api = client.redirected([copy.endpoints["grpc"]], "history").api(HistoryServiceStub)
        try:
            async with aclosing(_pages_of(api, after, kinds, forks)) as pages:
                async for page in pages:
                    has_read = True
                    yield page
        except ClientError as error:
            outage = error
        if has_read:
            return
    if outage:
        raise outage


async def other_copies(client: AsyncClient, own_instance: str = "") -> list[ServiceStatus]:
    """The listed copies of the history service, in any state."""
    listed = await client.services()
    return [copy for copy in listed if copy.name == "history" and copy.instance != own_instance]


async def _pages_of(
    api: Api, after: Position, kinds: Kinds | None, forks: Sequence[Fork]
) -> AsyncGenerator[Page, None]:
    from exchange.services.runtime.history.archive import HistoryArchive, NotStored

    loop = asyncio.get_running_loop()
    files = ServedFiles(api, lambda call: asyncio.run_coroutine_threadsafe(call, loop).result())
    # From one event earlier, to see that the reader and the history are of the same market.
    segments = (await asyncio.to_thread(HistoryArchive, files)).after(max(after.seq - 1, 0))
    while True:
        try:
            batches = await asyncio.to_thread(lambda: next(segments, None))
        except NotStored:
            return
        read = len(batches or ())
        batches = list(takewhile(lambda one: not fork_of(forks, one.head.last_seq), batches or ()))
        if not batches:
            return
        is_cut = len(batches) < read
        if batches[0].head.last_seq == after.seq and after.ts_ns not in (
            0,
            batches.pop(0).head.ts_ns,
        ):
            return
        for _, group in groupby(batches, lambda batch: batch.head.first_seq // PAGE_EVENTS):
            page = list(group)
            position = Position(page[-1].head.last_seq, page[-1].head.ts_ns)
            yield Page([one for one in page if not kinds or one.kinds & kinds.mask], position)
            await asyncio.sleep(0)
        if is_cut:
            return
