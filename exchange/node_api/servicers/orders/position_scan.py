"""List positions in slices, as `order_scan.py` lists orders."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence

from exchange.engine.port import Engine, PositionView
from exchange.rpc.ports import Core
from exchange.rpc.translate.page_token import join_ids, split_ids

SLICE = 256
"""Accounts asked for at a time."""

SLICES_MAX = 32
"""Looked at for one page: where few accounts hold anything, a short page comes soon."""


async def positions_after(
    core: Core, account_ids: Sequence[int], after: int, limit: int
) -> tuple[list[PositionView], int]:
    """At most `limit` positions other than zero behind a place, and the place where to go on.

    A place is account and instrument, joined; 0 = the beginning, and in the answer: there are no
    more. `account_ids` ascend.
    """
    found: list[PositionView] = []
    start = bisect_left(account_ids, split_ids(after, 2)[0])
    end = start + SLICES_MAX * SLICE
    for place in range(start, min(end, len(account_ids)), SLICE):
        asked = account_ids[place : place + SLICE]
        found += await _read(core, asked, after, limit + 1 - len(found))
        if len(found) > limit:
            last = found[limit - 1]
            return found[:limit], join_ids(last.account_id, last.instrument_id)
    return found, join_ids(account_ids[end], 0) if end < len(account_ids) else 0


async def _read(core: Core, asked: Sequence[int], after: int, enough: int) -> list[PositionView]:
    def read(engine: Engine) -> list[PositionView]:
        rows: list[PositionView] = []
        for account_id in asked:
            rows += [
                row
                for row in engine.positions(account_id)
                if join_ids(account_id, row.instrument_id) > after
            ]
            if len(rows) >= enough:
                break
        return rows

    async with core.feeds.read_scheduler.slice():
        return await core.query(read)
