"""The orders of the trading day by order_id, in slices.

A query pauses the engine, so each slice is a separate query and shows its own moment.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.port import Engine, OrderView
from exchange.gateway.ports import Core

SLICE = 64
"""Orders asked for at a time: 1 or 2 ms in which the engine matches nothing."""


class Scope(NamedTuple):
    """Of whom and of what; 0 = any."""

    member_id: int = 0
    instrument_id: int = 0
    is_live: bool = False


async def order_slice(core: Core, scope: Scope, after: int, limit: int = SLICE) -> list[OrderView]:
    """The first orders with order_id > `after`, at most `limit` and SLICE; fewer = the last."""
    most = min(limit, SLICE)

    def read(engine: Engine) -> list[OrderView]:
        member_id, instrument_id, is_live = scope
        return engine.orders(member_id, instrument_id, after, most, live=is_live)

    async with core.feeds.turns.slice():
        return await core.query(read)
