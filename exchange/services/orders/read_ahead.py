"""Join the pages that arrive during a write, so that a store that falls behind catches up.

A node sends a small page as soon as it has one. With a transaction for each, a store that commits
more slowly than they come would lag ever more.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing

from exchange.cancellation import cancel_until_done
from exchange.client.feeds.events import Page

PAGES_AHEAD = 32
JOINED_BYTES = 8 << 20
"""A page of this size takes no further one. A longer transaction rewrites fewer blocks."""


async def joined(pages: AsyncGenerator[Page]) -> AsyncGenerator[Page]:
    """Read pages ahead and join them, in order. An error is raised after the pages before it."""
    queue: asyncio.Queue[Page | Exception] = asyncio.Queue(PAGES_AHEAD)

    async def read() -> None:
        try:
            async with aclosing(pages):
                async for page in pages:
                    await queue.put(page)
        except Exception as error:  # outermost: the reader raises it in its own task
            await queue.put(error)

    reading = asyncio.create_task(read(), name="read-ahead")
    try:
        following = await queue.get()
        while isinstance(following, Page):
            batches, position = list(following.batches), following.position
            size, error = sum(len(batch.raw) for batch in batches), None
            while size < JOINED_BYTES and not queue.empty() and error is None:
                if isinstance(more := queue.get_nowait(), Page):
                    batches += more.batches
                    position, size = more.position, size + sum(len(x.raw) for x in more.batches)
                else:
                    error = more
            yield Page(batches, position)
            following = error or await queue.get()
        raise following
    finally:
        cancel_until_done(reading)
        await asyncio.wait([reading])
