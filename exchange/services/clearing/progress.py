"""Publish to each shard what to keep back until clearing has seen a trade (R12.4, R14.4)."""

from __future__ import annotations

import asyncio
from typing import NamedTuple

from exchange.client.errors import ignoring
from exchange.model.money.clearing_holds import (
    COLLECTS_INTEREST,
    EXERCISED_PREFIX,
    HELD_THROUGH,
    UNHELD_ON,
    UNSETTLED_PREFIX,
)
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.versions.rules_version import RULES_11
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.runtime import Shard

RECORDS_AT_ONCE = 32
Unsettled = dict[tuple[int, str], int]
"""The quantity that is yet to be received, by account and symbol."""


class ClearingProgress(NamedTuple):
    """How far clearing has seen each shard's trades, and what the engines must hold until then.

    It covers the shards on rules version 11.
    """

    last_trade_ids: dict[int, int]
    holds_unsettled: bool
    has_coupons: bool


def progress_of(books: ClearingBooks) -> ClearingProgress:
    """How far the books are."""
    shards = (shard for shard, version in books.engine_rules.items() if version >= RULES_11)
    return ClearingProgress(
        {shard: books.last_trade_ids.get(shard, 0) for shard in shards},
        books.rules.hold_unsettled,
        any(books.market.instruments[key].bond.coupon_ppm for key in books.expiries),
    )


def unsettled_securities(books: ClearingBooks) -> Unsettled:
    """The bought securities that must not leave the venue before they settle."""
    found = {}
    for (account, unit), qty in books.pending.items() if books.rules.hold_unsettled else ():
        security = books.market.security(unit)
        if security and qty > 0 and books.has_fences(security):
            found[account, security.symbol] = qty
    return found


class ProgressWriter:
    """Publishes the last cleared trade id to each shard, in the records `clearing.progress`."""

    def __init__(self, keeper: Bookkeeper) -> None:
        self._keeper = keeper
        self._first_ids: dict[int, int] = {}
        self._exercises_read: dict[int, int] = {}

    async def write(self, shard: Shard, progress: ClearingProgress, down: list[str]) -> None:
        """Call it once all shards but those `down` have the holds of the books at `progress`."""
        number = shard.number
        if number not in progress.last_trade_ids:
            return
        if progress.has_coupons:
            await _set(shard, COLLECTS_INTEREST, b"1")
        await _set(shard, UNHELD_ON, " ".join(down).encode() if progress.holds_unsettled else b"")
        if not progress.holds_unsettled:
            await _set(shard, HELD_THROUGH, b"")
        elif number not in self._first_ids:
            await self._learn_first_id(shard)
        else:
            value = b"%d" % max(self._first_ids[number], progress.last_trade_ids[number])
            await _set(shard, HELD_THROUGH, value)

    async def confirm_exercises(self, shard: Shard, exercises_read: int, seq: int) -> None:
        """Delete the marks of the exercises up to an event, whose holds the shard has by now."""
        if exercises_read != self._exercises_read.get(shard.number, 0):
            await shard.sync()  # its directory can lag behind the books
            self._exercises_read[shard.number] = exercises_read
        marks = [
            (key, record.version)
            for key, record in shard.directory.records.items(CLEARING_PROGRESS, EXERCISED_PREFIX)
            if key.startswith(EXERCISED_PREFIX) and record.version <= seq
        ]
        for key, version in marks:
            with ignoring("UNKNOWN_RECORD", "VERSION_MISMATCH"):  # the latter: a newer exercise
                await shard.client.delete_record(CLEARING_PROGRESS, key, expected_version=version)
        if marks:
            await shard.sync()

    async def _learn_first_id(self, shard: Shard) -> None:
        """Trade ids jump at a fork and start high on a further shard, so the engine is asked."""
        usage = (await shard.snapshot())[0].usage()
        await self._keeper.sync()
        self._first_ids[shard.number] = usage.first_recent_trade_id + usage.trades - 1
        self._keeper.changed.set()  # the next round sets the holds up to there


async def hold_securities(shard: Shard, unsettled: Unsettled) -> None:
    """Bring a shard's holds on securities up to date."""
    stored = shard.directory.records.items(CLEARING_PROGRESS, UNSETTLED_PREFIX)
    wanted = {key: b"" for key, _ in stored if key.startswith(UNSETTLED_PREFIX)}
    for (account, symbol), qty in unsettled.items():
        if listed := shard.directory.instrument_by_symbol(symbol):
            wanted[f"{UNSETTLED_PREFIX}{account} {listed.instrument_id}"] = b"%d" % qty
    changes = [(key, value) for key, value in wanted.items() if value != _value(shard, key)]
    for start in range(0, len(changes), RECORDS_AT_ONCE):
        await asyncio.gather(*(_set(shard, *x) for x in changes[start : start + RECORDS_AT_ONCE]))


def _value(shard: Shard, key: str) -> bytes:
    known = shard.directory.records.get(CLEARING_PROGRESS, key)
    return known.value if known else b""


async def _set(shard: Shard, key: str, value: bytes) -> None:
    """Write a record if it differs. An empty value deletes it."""
    if value == _value(shard, key):
        return
    if value:
        await shard.client.put_record(CLEARING_PROGRESS, key, value)
    else:
        await shard.client.delete_record(CLEARING_PROGRESS, key)
    await shard.sync()
