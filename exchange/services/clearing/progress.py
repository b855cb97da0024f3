"""Tell each shard what to keep back until clearing has seen a trade (R12.4, R14.4)."""

from __future__ import annotations

from typing import NamedTuple

from exchange.model.money.clearing_holds import COLLECTS_INTEREST, HELD_THROUGH
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.versions.rules_version import RULES_11
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.ledger import Books
from exchange.services.runtime import Shard


class Progress(NamedTuple):
    """The last trade id of each shard on rules version 11, and what the engines must wait for."""

    last_trade_ids: dict[int, int]
    holds_unsettled: bool
    has_coupons: bool


def progress_of(books: Books) -> Progress:
    """How far the books are."""
    shards = (shard for shard, version in books.engine_rules.items() if version >= RULES_11)
    return Progress(
        {shard: books.last_trade_ids.get(shard, 0) for shard in shards},
        books.rules.hold_unsettled,
        any(books.market.instruments[key].bond.coupon_ppm for key in books.expiries),
    )


class ProgressWriter:
    """Keeps the records of `clearing.progress`."""

    def __init__(self, keeper: Bookkeeper) -> None:
        self._keeper = keeper
        self._first_ids: dict[int, int] = {}

    async def write(self, shard: Shard, progress: Progress) -> None:
        """Call it once the withdrawal holds are those of the books at `progress`."""
        number, records = shard.number, shard.directory.records
        if number not in progress.last_trade_ids:
            return
        if progress.has_coupons and not records.get(CLEARING_PROGRESS, COLLECTS_INTEREST):
            await shard.client.put_record(CLEARING_PROGRESS, COLLECTS_INTEREST, b"1")
            await shard.sync()
        known = records.get(CLEARING_PROGRESS, HELD_THROUGH)
        if not progress.holds_unsettled:
            if known:
                await shard.client.delete_record(CLEARING_PROGRESS, HELD_THROUGH)
                await shard.sync()
        elif number not in self._first_ids:
            await self._learn_first_id(shard)
        else:
            value = b"%d" % max(self._first_ids[number], progress.last_trade_ids[number])
            if known is None or known.value != value:
                await shard.client.put_record(CLEARING_PROGRESS, HELD_THROUGH, value)
                await shard.sync()

    async def _learn_first_id(self, shard: Shard) -> None:
        """Trade ids jump at a fork and start high on a further shard, so the engine is asked."""
        usage = (await shard.snapshot())[0].usage()
        await self._keeper.sync()
        self._first_ids[shard.number] = usage.first_recent_trade_id + usage.trades - 1
        self._keeper.changed.set()  # the next round sets the holds up to there
