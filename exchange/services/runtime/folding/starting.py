"""Where a feed starts reading: its checkpoint, else the first event, else a snapshot."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import aclosing, closing, contextmanager
from typing import Any

from exchange.client import ClientError, SeqNotAvailableError
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.services.runtime import Context, Page, Position
from exchange.services.runtime.folding.gradual_checkpoints import GradualCheckpoints
from exchange.services.runtime.folding.local_cache import LocalCache


async def is_pruned(ctx: Context[Any], image: MarketImage) -> bool:
    """Whether the events after an image are in neither log, history nor archive."""
    try:
        async with aclosing(ctx.events(Position(image.seq, image.ts_ns))) as pages:
            await anext(pages)
    except SeqNotAvailableError as error:
        ctx.log.warning("cannot continue after event %d: %s", image.seq, error.message)
        return True
    return False


async def follow(
    ctx: Context[Any],
    market: PublicMarket,
    cache: LocalCache,
    state: Callable[..., object],
    **options: Any,
) -> AsyncGenerator[Page]:
    """The pages after a market's position, with a checkpoint when one is due and at a stop.

    `state` gives what is saved. It takes an image to put in place of the market's, or nothing.
    """
    gradual = GradualCheckpoints(ctx, market, cache, state)
    try:
        with saved_at_stop(ctx, market, cache, state):
            async with aclosing(ctx.events(Position(market.seq, market.ts_ns), **options)) as pages:
                with closing(gradual):
                    async for page in pages:
                        gradual.note(page.batches)
                        yield page
                        if not gradual.begin_if_due():
                            cache.checkpoint(market.seq, state)
    except ClientError:  # the next start must meet the same obstacle at once
        cache.checkpoint(market.seq, state, at_once=True)
        raise


@contextmanager
def saved_at_stop(
    ctx: Context[Any], market: PublicMarket, cache: LocalCache, state: Callable[[], object]
) -> Iterator[None]:
    """Save a checkpoint if a clean stop cancels the block, which may wait only between pages."""
    try:
        yield
    except asyncio.CancelledError:
        if ctx.failure.cancelled():  # after a failure, the state may be unsound
            cache.checkpoint(market.seq, state, at_once=True)
        raise
