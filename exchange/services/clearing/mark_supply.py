"""Supply the engine with model prices of options."""

from __future__ import annotations

import asyncio
import time

from exchange.client import ClientError
from exchange.model.money.margin import ROWS_MAX
from exchange.model.units import NS_PER_S
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.risk.option_prices import model_marks

VALID_INTERVALS = 3
"""After this many missed rounds the engine goes back to trades and quotes."""


async def supply_marks(keeper: Bookkeeper, interval_s: float) -> None:
    """Send prices until cancelled. A failure raises an alarm, and the next round tries again."""
    ctx, valid_ns = keeper.ctx, max(round(VALID_INTERVALS * interval_s * NS_PER_S), NS_PER_S)
    while True:
        problem = ""
        try:
            await keeper.sync()
            marks = await keeper.look(
                lambda books: model_marks(books, max(books.now_ns, time.time_ns()))
            )
            for shard in ctx.shards:
                rows = [] if shard.is_down else marks.get(shard.number, [])
                for start in range(0, len(rows), ROWS_MAX):
                    await shard.client.set_marks(rows[start : start + ROWS_MAX], valid_ns)
        except ClientError as error:
            problem = f"option prices are not being supplied: {error.message}"
        ctx.alarm("marks", problem)
        await asyncio.sleep(interval_s)
