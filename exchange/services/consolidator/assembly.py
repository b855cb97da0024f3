"""Starts the feeds, and samples, stores and reports what they receive."""

from __future__ import annotations

import asyncio
from functools import partial

from prometheus_client import Gauge

from exchange.api.v1.consolidated_service_pb2 import DESCRIPTOR
from exchange.config.address import parse_address
from exchange.model.units import DAY_NS
from exchange.services.consolidator.config import HOME, Config, FeedConfig, our_symbol
from exchange.services.consolidator.feed import VenueFeed
from exchange.services.consolidator.handlers import ccxt_feed, fix_feed, grpc_feed, itch_feed
from exchange.services.consolidator.history import MIGRATIONS, ConsolidatedStore
from exchange.services.consolidator.market import ConsolidatedBook
from exchange.services.consolidator.servicer import ConsolidatedServicer
from exchange.services.consolidator.sources import CLOSED, ConsolidatedTape
from exchange.services.consolidator.supply import IndexSupplier
from exchange.services.runtime import Context
from exchange.services.runtime.outbound.outside_venue import OutsideVenue

_HANDLERS = {
    "grpc": grpc_feed.follow,
    "fix": fix_feed.follow,
    "itch": itch_feed.follow,
    "ccxt": ccxt_feed.follow,
}
_GAUGES = {
    "up": "1 if every book of an outside feed is usable.",
    "updates": "Book changes since the service started.",
    "gaps": "Losses of messages since the service started.",
    "reconnects": "Restored connections since the service started.",
}


async def consolidate(ctx: Context[Config]) -> None:
    """Run until cancelled."""
    config = ctx.config
    venues = [await _venue(ctx, each) for each in config.feeds]
    store = await ctx.open_store(MIGRATIONS, url=config.database, rewind=None)
    lease = await ctx.lease(outlasts_home=True)
    history = ConsolidatedStore(
        store, config.keep_days * DAY_NS, lease if config.database else None
    )
    tape = ConsolidatedTape(await history.last_seq())
    feeds = [VenueFeed(each, tape) for each in config.feeds]
    for feed, venue in zip(feeds, venues, strict=True):
        ctx.spawn(feed.keep(partial(_HANDLERS[feed.config.protocol], venue)))
    markets = {symbol: _market(ctx, symbol, feeds, tape) for symbol in config.symbols()}
    indices = {symbol: market.index for symbol, market in markets.items() if market.index}
    if supplied := {key: x for index in indices.values() for key, x in index.supplied().items()}:
        for shard in ctx.shards:
            ctx.spawn(IndexSupplier(ctx, shard, supplied, history).run())
    servicer = ConsolidatedServicer(feeds, markets, tape, history)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["ConsolidatedService"], servicer)
    gauges = {
        name: Gauge(f"lockstep_outside_feed_{name}", meaning, ["feed"], registry=ctx.metrics)
        for name, meaning in _GAUGES.items()
    }
    ctx.cleanup.push_async_callback(lambda: history.add(tape.unstored, []))
    ctx.ready()
    while True:
        await asyncio.sleep(config.interval_ms / 1000)
        samples = [(symbol, market.sample()) for symbol, market in markets.items()]
        trades, tape.unstored = tape.unstored, []
        await history.add(trades, [(tape.advance(), key, row) for key, row in samples if row])
        for status in map(VenueFeed.status, feeds):
            ctx.alarm(
                f"feed {status.name}", status.problem and f"feed {status.name}, {status.problem}"
            )
            for name, gauge in gauges.items():
                gauge.labels(status.name).set(getattr(status, name, not status.problem))
        for symbol, index in indices.items():
            is_missed = index.price is None and set(index.statuses.values()) != {CLOSED}
            why = ", ".join(f"{venue} is {status}" for venue, status in index.statuses.items())
            ctx.alarm(f"index {symbol}", f"{symbol} has no index price: {why}" if is_missed else "")


async def _venue(ctx: Context[Config], config: FeedConfig) -> OutsideVenue:
    for key in ("multicast", "replay", "retransmit"):
        if address := getattr(config, key):
            parse_address(f"consolidator.feeds.{key}", address)
    return await OutsideVenue.load("consolidator.feeds", config, ctx.path)


def _market(
    ctx: Context[Config], symbol: str, feeds: list[VenueFeed], tape: ConsolidatedTape
) -> ConsolidatedBook:
    if ctx.config.home:  # a feed per symbol, so that a shard that is down takes only its own
        feeds = [VenueFeed(FeedConfig(HOME, "", (symbol,)), tape), *feeds]
        ctx.spawn(feeds[0].keep(partial(grpc_feed.follow_with, ctx.client)))
    sources = [x for feed in feeds for x in feed.sources.values() if x.symbol == symbol]
    index = next((x for x in ctx.config.indices if our_symbol(x.symbol) == symbol), None)
    return ConsolidatedBook(symbol, sources, index, tape)
