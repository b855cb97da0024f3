"""Events from the history service, for a service whose position the nodes have pruned."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from itertools import groupby, takewhile
from typing import TYPE_CHECKING

from exchange.api.v1.history_service_pb2_grpc import HistoryServiceStub
from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.client import AsyncClient, ClientError
from exchange.client.calls.service import Api
from exchange.client.feeds.events import Page, Position
from exchange.model.batches.event_scan import Kinds
from exchange.model.store.histories import Fork, fork_of
from exchange.services.runtime.history.files import ServedFiles, file_name, history_api

if TYPE_CHECKING:
    from exchange.feeds.market.public_market import MarketImage
    from exchange.services.runtime.history.archive import HistoryArchive

PAGE_EVENTS = 10_000


async def stored_pages(
    client: AsyncClient,
    after: Position,
    kinds: Kinds | None,
    forks: Sequence[Fork] = (),
    *,
    own_instance: str = "",
) -> AsyncGenerator[Page]:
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
    for api in await _running_copies(client, own_instance):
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


async def stored_image_after(
    client: AsyncClient, seq: int, forks: Sequence[Fork], own_instance: str
) -> MarketImage | None:
    """The earliest state after an event from which another copy of the history continues."""
    images = []
    for api in await _running_copies(client, own_instance):
        archive = await _archive_of(api)
        image = await asyncio.to_thread(archive.image_after, seq)
        if image and not fork_of(forks, image.seq):
            images.append(image)
    return min(images, key=lambda image: image.seq, default=None)


async def _running_copies(client: AsyncClient, own_instance: str) -> list[Api]:
    return [
        client.redirected([copy.endpoints["grpc"]], "history").api(HistoryServiceStub)
        for copy in await other_copies(client, own_instance)
        if copy.state == "running" and "grpc" in copy.endpoints
    ]


async def _archive_of(api: Api) -> HistoryArchive:
    """Its methods must be called on another thread."""
    from exchange.services.runtime.history.archive import HistoryArchive

    loop = asyncio.get_running_loop()
    files = ServedFiles(api, lambda call: asyncio.run_coroutine_threadsafe(call, loop).result())
    return await asyncio.to_thread(HistoryArchive, files)


async def _pages_of(
    api: Api, after: Position, kinds: Kinds | None, forks: Sequence[Fork]
) -> AsyncGenerator[Page]:
    from exchange.services.runtime.history.archive import NotStored

    archive = await _archive_of(api)
    # From one event earlier, to see that the reader and the history are of the same market.
    # An image's name shows that too, and the event before it may be in a gap.
    is_at_image = file_name("images", after.seq, after.ts_ns) in archive.images
    segments = archive.after(after.seq if is_at_image else max(after.seq - 1, 0))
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
