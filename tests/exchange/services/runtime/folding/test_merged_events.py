"""The merge of shards that are busy, fall silent, or are waited for."""

from __future__ import annotations

import asyncio
import random

from exchange.client.clearing_calls import Clearing
from exchange.client.feeds.events import Position
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import Trade
from exchange.node_api.servicers.runtime import event_servicer
from exchange.services.clearing import bookkeeper
from exchange.services.runtime import Service
from exchange.services.runtime.folding.merged_events import merged_events
from tests.shard_rig import sharded
from tests.waiting import eventually

HOUR_MS = 3_600_000
TRADES = kinds_of(Trade)
MARKETS = {"ABC": "100", "XYZ": "25"}


async def trade(alice, bob, symbol):
    await alice.submit_order(symbol, "buy", 1, MARKETS[symbol])
    await bob.submit_order(symbol, "sell", 1, MARKETS[symbol])


async def test_busy_shards_are_merged_by_time_to_their_last_trade(tmp_path, seed):
    chance, merged = random.Random(seed), []

    async def merge(ctx):
        ctx.ready()
        start = dict.fromkeys((0, 1), Position())
        async for page in merged_events(ctx.shards, start, TRADES, 20, only=TRADES):
            merged.extend(page.batches)

    async with sharded(tmp_path, merge=Service(merge, spans=True)) as v:
        alice, bob = v.client("alice"), v.client("bob")

        async def keep_trading(symbol, count):
            for _ in range(count):
                await trade(alice, bob, symbol)
                await asyncio.sleep(chance.choice((0, 0, 0, 0.005, 0.04)))

        await asyncio.gather(keep_trading("ABC", 20), keep_trading("XYZ", 40))
        await eventually(lambda: len(merged) == 60)

    times = [batch.head.ts_ns for _, batch in merged]
    assert times == sorted(times)
    assert len({(shard, batch.head.first_seq) for shard, batch in merged}) == 60


async def test_a_query_of_clearing_waits_for_no_pause(tmp_path, monkeypatch):
    monkeypatch.setattr(event_servicer, "LINGER_MS_MAX", HOUR_MS)
    monkeypatch.setattr(bookkeeper, "MERGED_LINGER_MS", HOUR_MS)
    async with sharded(tmp_path, "clearing") as v:
        alice, bob, clearing = v.client("alice"), v.client("bob"), Clearing(v.admin)
        for count, symbol in enumerate(("ABC", "XYZ", "XYZ", "ABC", "XYZ"), 1):
            await trade(alice, bob, symbol)
            assert len(await clearing.rows("ListClearedTrades", member="alice")) == count
        assert not (await clearing.call("VerifyClearing")).breaks


async def test_reading_another_shard_for_a_query_awaits_none_of_its_events(tmp_path, monkeypatch):
    monkeypatch.setattr(event_servicer, "LINGER_MS_MAX", HOUR_MS)
    merged = []

    async def merge(ctx):
        ctx.ready()
        start = dict.fromkeys((0, 1), Position())
        async for page in merged_events(ctx.shards, start, TRADES, HOUR_MS, hurried=hurried):
            merged.extend(page.batches)

    hurried = asyncio.Event()
    async with sharded(tmp_path, merge=Service(merge, spans=True)) as v:
        alice, bob = v.client("alice"), v.client("bob")
        home, other = v.context("merge").shards
        for _ in range(3):
            await trade(alice, bob, "XYZ")
            await trade(alice, bob, "ABC")
        await home.hurry()
        hurried.set()
        await eventually(lambda: len(merged) == 6)
        assert other.awaited_seq == 0
