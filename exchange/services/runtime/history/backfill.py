"""Events from the history service, for a service whose position the nodes have pruned."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from itertools import groupby, takewhile

from exchange.client import AsyncClient, ClientError
from exchange.client.feeds.events import Page, Position
from exchange.model.batches.event_scan import Kinds
from exchange.model.store.histories import Fork, fork_of
from exchange.services.runtime.history.files import ServedFiles, history_api

PAGE_EVENTS = 10_000


async def stored_pages(
    client: AsyncClient, after: Position, kinds: Kinds | None, forks: Sequence[Fork] = ()
) -> AsyncGenerator[Page, None]:
    """Pages after a position, as far as the history has them without a gap or a lost event."""
    try:
        api = await history_api(client)
    except ClientError:
        if any(one.name == "history" for one in await client.services()):
            raise  # it will be back
        return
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
