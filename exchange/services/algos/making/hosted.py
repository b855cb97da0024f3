"""The market makers of the service's configuration."""

from __future__ import annotations

import time
from collections import defaultdict
from functools import partial

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.errors import ClientFault, invalid
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.store.namespaces import BREACHES
from exchange.model.venue.editions import default_of
from exchange.services.algos.config import Config, MakerConfig
from exchange.services.algos.execution.terms import DAY_NS
from exchange.services.algos.making.adjustments import MakerAdjustments
from exchange.services.algos.making.live import LiveMaker
from exchange.services.algos.making.quoter import Quoter, black_scholes
from exchange.services.algos.making.saved_pnl import keep_pnl
from exchange.services.algos.units import value_units
from exchange.services.algos.venues.retries import persist
from exchange.services.runtime import Context, Principal, Shard

STEP_S = 0.25


def start_makers(ctx: Context[Config]) -> None:
    """Run one maker per configured member and shard."""
    groups = defaultdict(list)
    for each in ctx.config.makers:
        groups[each.member, ctx.shard_of(each.symbol.upper())].append(each)
    for (member, shard), configs in groups.items():
        ctx.spawn(_make(ctx, member, shard, configs))


async def _make(
    ctx: Context[Config], member: str, shard: Shard, configs: list[MakerConfig]
) -> None:
    client, quoters = shard.connect(Principal(member=member)), []
    ctx.cleanup.push_async_callback(client.close)
    await shard.loaded()
    for config in configs:
        key = f"{member}/{config.symbol}"
        try:
            if (instrument := ctx.directory.instrument_by_symbol(config.symbol.upper())) is None:
                raise invalid("symbol", f"{config.symbol!r} is not listed; list it and restart")
            quoters.append(Quoter(config, instrument))
        except ClientFault as fault:
            ctx.alarm(f"maker {key}", str(fault))
            continue
        settings = msgspec.json.decode(msgspec.json.encode(config))
        if ctx.records.decoded_or(BREACHES, key, dict, settings) == settings:
            quoters[-1].breach = "a limit was breached before the restart"
    name = f"maker {member} {shard.name}".rstrip()
    await persist(ctx, name, client.portfolios)  # an alarm until the member exists
    await persist(ctx, name, shard.sync)
    owner = shard.directory.member_by_name(member)
    account = shard.directory.account_by_name(owner.member_id, "") if owner else None
    if account is None:
        ctx.alarm(name, f"{member!r} has no account; create one and restart")
        return
    adjustments = MakerAdjustments(shard, account.account_id, quoters)
    seq = await adjustments.load(shard.directory_position.seq)
    if default_of(ctx.home.directory.edition, "keep_maker_pnl"):
        for quoter in quoters:
            keep_pnl(ctx, f"{member}/{quoter.config.symbol}", quoter)
    ctx.spawn(adjustments.follow(seq))
    maker = LiveMaker(client, quoters, partial(ctx.alarm, name), seq + 1)
    await maker.run(partial(_refresh, ctx, maker), STEP_S)


async def _refresh(ctx: Context[Config], maker: LiveMaker) -> None:
    for quoter in maker.quoters.values():
        config, now = quoter.config, time.time_ns()
        key = f"{config.member}/{config.symbol}"
        if not quoter.breach:
            if fair := await _fair_value(ctx, maker, quoter):
                quoter.observe(now, fair)
        elif f"maker {key}" not in ctx.alarms:
            await ctx.put_record(BREACHES, key, msgspec.json.encode(config))
            ctx.alarm(
                f"maker {key}", f"quotes pulled: {quoter.breach}; change its settings to go on"
            )


async def _fair_value(ctx: Context[Config], maker: LiveMaker, quoter: Quoter) -> int:
    instrument, option = quoter.instrument, quoter.instrument.option
    if (underlying := ctx.directory.instrument(option.underlying_id)) is None:
        return await _market_price(ctx, maker, instrument)
    if not (spot := await _market_price(ctx, maker, underlying)):
        return 0
    value = black_scholes(
        float(PriceScale.of(underlying).decimal(spot)),
        float(PriceScale.of(instrument).decimal(option.strike_price)),
        (instrument.expiry_ts_ns - time.time_ns()) / (365 * DAY_NS),
        quoter.config.volatility,
        quoter.config.rate,
        is_call=option.option_type == api.OPTION_TYPE_CALL,
    )
    return max(value_units(instrument, str(value)), 1)


async def _market_price(ctx: Context[Config], maker: LiveMaker, instrument: Instrument) -> int:
    """The midpoint of others' orders, else the last or reference price; 0 when not trading."""
    book = await ctx.client.order_book(instrument.symbol, depth=2)
    if book.phase != api.PHASE_CONTINUOUS:
        return 0
    own = {each.price: each.qty for each in maker.open.values() if each.symbol == book.symbol}
    bid, ask = (
        next((row.price for row in side if row.qty > own.get(row.price, 0)), 0)
        for side in (book.bids, book.asks)
    )
    if bid and ask:
        return (bid + ask) // 2
    listed = await ctx.client.get_instrument(instrument.symbol)
    last = listed.last_px or listed.reference_price
    return max(bid, min(last, ask or last))
