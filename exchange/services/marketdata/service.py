"""The `marketdata` service."""

from __future__ import annotations

import asyncio
import time
from contextlib import aclosing, closing
from functools import partial
from typing import Annotated

import msgspec
from prometheus_client import Gauge

from exchange.feeds.market.candles import DAY
from exchange.model.versions.rules_version import RULES_11
from exchange.services.marketdata import open_interest
from exchange.services.marketdata.catching_up import after_catch_up
from exchange.services.marketdata.live import LiveServicer
from exchange.services.marketdata.own_symbols import own_symbols_only
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.marketdata.public_servicers import node_api
from exchange.services.marketdata.quality import QualityConfig, measure
from exchange.services.marketdata.servicer import DESCRIPTOR
from exchange.services.marketdata.tape import SCHEMA, Tape
from exchange.services.runtime import Context, Service
from exchange.services.runtime.cluster.connections import PRIMARY
from exchange.services.runtime.cluster.live_feed import LiveFeed
from exchange.services.runtime.folding.local_cache import open_rewound_cache
from exchange.services.runtime.folding.starting import follow, is_pruned

LINGER_MS = 5
UNWATCHED_LINGER_S = 0.1
"""Between two pages of an event link while no stream is open. Every call first reads the rest."""

QUALITY_S = 5.0
PRUNE_S = 60.0
BREACHES_SHOWN = 5


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the market data service.

    Attributes:
        tape_days: how long single trades and candles below a minute are kept.
        quality: how market quality is measured.
    """

    tape_days: Annotated[int, msgspec.Meta(ge=1, le=3650)] = 8
    quality: QualityConfig = msgspec.field(default_factory=QualityConfig)


async def run(ctx: Context[Config]) -> None:
    """Follow the events, and serve once they have been caught up with."""
    # The cache must outlive the gRPC server, whose streams read it.
    cache, saved, rewind = await open_rewound_cache(ctx, "tape.sqlite", SCHEMA, ProductState)
    state = saved if saved and not rewind else ProductState()
    if await is_pruned(ctx, state.image):
        engine, position = await ctx.snapshot()
        state = await asyncio.to_thread(ProductState.of, engine)
        state.gap_seq = position.seq
        del engine
    ctx.alarm("gap", ctx.rewinds.gap_alarm(ctx.home, state.gap_seq))
    # Releases before rules version 11 look for the accounts in the checkpoint.
    market = MarketProducts(
        state, Tape(cache.db), with_accounts=ctx.directory.rules_version < RULES_11
    )

    def linger_s() -> float:
        return LINGER_MS / 1000 if market.is_watched else UNWATCHED_LINGER_S

    live = LiveFeed(linger_s, link_role=PRIMARY)
    servicer = LiveServicer(ctx, market, ctx.config.quality, live=live)
    ctx.spawn(_serve(ctx, market, servicer, live))
    pages = follow(ctx, market, cache, market.saved, linger_ms=LINGER_MS, live=live)
    with closing(market):
        async with aclosing(pages):
            async for page in pages:
                market.fold(page.batches)
                servicer.on_page()


async def _serve(
    ctx: Context[Config], market: MarketProducts, servicer: LiveServicer, live: LiveFeed
) -> None:
    await servicer.catch_up()
    apis = (
        (DESCRIPTOR, servicer),
        *node_api(market, ctx.cluster_id, servicer.age_ns, ctx.home.forks, ctx.home.directory),
    )
    policies = [partial(after_catch_up, live), partial(own_symbols_only, ctx.directory.shards)]
    await ctx.serve_grpc(*apis, policies=policies)
    ctx.spawn(servicer.publish_indices())
    ctx.spawn(open_interest.sample(ctx, market, servicer.catch_up))
    ctx.spawn(_watch_quality(ctx, market))
    ctx.ready()
    state = market.state
    while True:
        await asyncio.sleep(PRUNE_S)
        before_ns = market.ts_ns - ctx.config.tape_days * DAY
        for number in list(market.tickers):
            async with market.read_scheduler.slice():
                if dropped := market.tape.prune(number, before_ns):
                    state.first_seq, state.pruned_ns = max(state.first_seq, dropped + 1), before_ns


async def _watch_quality(ctx: Context[Config], market: MarketProducts) -> None:
    gauge = Gauge(
        "lockstep_market_quality",
        "Liquidity measures.",
        ("symbol", "measure"),
        registry=ctx.metrics,
    )
    while True:
        listed, config = market.directory.instruments(), ctx.config.quality
        found = await market.read_scheduler.read(
            measure(market, one, config, time.time_ns()) for one in listed
        )
        gauge.clear()
        for one in found:
            for field, value in one.ListFields():
                if isinstance(value, float):
                    gauge.labels(one.symbol, field.name).set(value)
        texts = [
            f"{one.symbol} breaches {', '.join(one.breaches)}" for one in found if one.breaches
        ]
        unknown = config.thresholds.keys() - {"*", *(one.symbol for one in listed)}
        texts += [f"thresholds name {symbol!r}, which is not listed" for symbol in sorted(unknown)]
        if len(texts) > BREACHES_SHOWN:
            texts[BREACHES_SHOWN:] = ["more in `exctl quality`"]
        ctx.alarm("quality", "; ".join(texts))
        await asyncio.sleep(QUALITY_S)


SERVICE = Service(
    run,
    Config,
    summary="quotes, candles, level 3, indices and market quality",
    default=True,
    rebuilds=True,
)
