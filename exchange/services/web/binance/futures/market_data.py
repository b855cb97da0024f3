"""The perpetuals' terms, marks and open interest. Trades and tickers are as in spot."""

from __future__ import annotations

import asyncio
import re
from fractions import Fraction
from functools import partial

from exchange.api.v1 import perpetual_service_pb2 as perps
from exchange.api.v1.market_product_service_pb2 import CANDLE_BASIS_INDEX, CANDLE_BASIS_MARK
from exchange.errors import invalid
from exchange.model.money.perpetual import (
    OPEN_ORDERS_MAX,
    RATE_DECIMALS,
    RATE_SCALE,
    PerpetualTerms,
)
from exchange.model.notation.decimals import decimal_places, decimal_text
from exchange.model.notation.spelling import one_of
from exchange.model.orders.order_limits import CONTINGENT_MAX
from exchange.model.units import NS_PER_MS, NS_PER_S
from exchange.services.runtime import Permission
from exchange.services.web.binance import depth, klines
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.exchange_info import size_filters
from exchange.services.web.binance.futures.contracts import contracts, number
from exchange.services.web.binance.futures.order_views import ALGO_TYPES, LIFETIMES
from exchange.services.web.binance.futures.past import onboard_ns
from exchange.services.web.binance.klines import Klines
from exchange.services.web.binance.pairs import PLACES, Pair, Pairs
from exchange.services.web.binance.selection import AnySymbol, OneSymbol, status_of
from exchange.services.web.binance.shapes import Updates, abbreviated, event
from exchange.services.web.binance.streams import topic_name
from exchange.services.web.decoding import convert
from exchange.services.web.streaming.topic import Topic, TopicSource, TopicUpdate

NO_DELIVERY_NS = 4_133_404_800_000 * NS_PER_MS
"""The delivery date by which clients recognise a perpetual."""

HOUR_NS = 3600 * NS_PER_S
MARK_S = 1.0
MARK_STREAM = re.compile(r"(?:!markPrice@arr|([^@]+)@markPrice)(?:@[13]s)?")
MARK = "p=markPrice i=indexPrice P=estimatedSettlePrice r=lastFundingRate T=nextFundingTime"


@endpoint("GET /fapi/v1/exchangeInfo")
async def exchange_info(call: BinanceCall) -> Json:
    """The perpetuals and their filters. It needs no other shard, since spot clients load it too."""
    pairs, directory = await call.pairs.listed(), call.ctx.directory
    starts = await asyncio.gather(*(onboard_ns(call, pair) for pair in pairs))
    assets = sorted({pair.instrument.currency for pair in pairs})
    return {
        "timezone": "UTC",
        "serverTime": call.style.now(),
        "rateLimits": [call.weight_limit()],
        "exchangeFilters": [],
        "assets": [{"asset": x, "marginAvailable": True, "autoAssetExchange": "0"} for x in assets],
        "symbols": [
            _symbol(pair, terms, start) | {"status": status_of(call, pair)}
            for pair, start in zip(pairs, starts, strict=True)
            if (terms := directory.perpetual(pair.instrument.instrument_id))
        ],
    }


def _rate(units: int) -> str:
    return decimal_text(units, RATE_DECIMALS)


def _symbol(pair: Pair, terms: PerpetualTerms, start_ns: int) -> Json:
    row, tier = pair.instrument, terms.tiers[0]
    filters: dict[str, Json] = {
        **size_filters(pair),
        "MAX_NUM_ORDERS": {"limit": OPEN_ORDERS_MAX},
        "MAX_NUM_ALGO_ORDERS": {"limit": CONTINGENT_MAX},
        "MIN_NOTIONAL": {"notional": pair.min_notional},
        "PERCENT_PRICE": {
            "multiplierUp": _rate(RATE_SCALE + terms.price_band),
            "multiplierDown": _rate(RATE_SCALE - terms.price_band),
            "multiplierDecimal": str(RATE_DECIMALS),
        },
    }
    return {
        **dict.fromkeys(("symbol", "pair"), pair.name),
        "contractType": "PERPETUAL",
        "deliveryDate": pair.style.time(NO_DELIVERY_NS),
        "onboardDate": pair.style.time(start_ns),
        "maintMarginPercent": _rate(100 * tier.maintenance_rate),
        "requiredMarginPercent": _rate(100 * RATE_SCALE // tier.max_leverage),
        "baseAsset": pair.base_asset,
        **dict.fromkeys(("quoteAsset", "marginAsset"), row.currency),
        "pricePrecision": decimal_places(decimal_text(row.tick_size, row.price_decimals)),
        "quantityPrecision": decimal_places(decimal_text(row.lot_size, row.qty_decimals)),
        "baseAssetPrecision": row.qty_decimals,
        "quotePrecision": PLACES,
        "underlyingType": "COIN",
        "underlyingSubType": [],
        "liquidationFee": _rate(terms.liquidation_fee),
        **dict.fromkeys(("marketTakeBound", "triggerProtect"), _rate(terms.price_band)),
        "filters": [{"filterType": kind, **limits} for kind, limits in filters.items()],
        "orderTypes": ["LIMIT", "MARKET", *ALGO_TYPES],
        "timeInForce": LIFETIMES,
    }


@endpoint("GET /fapi/v1/leverageBracket", "", Permission.ACCOUNT_READ)
async def brackets(call: BinanceCall, params: AnySymbol) -> list[Json]:
    """The margin tiers."""
    rows = await contracts(call.ctx.client, call.pairs, params.symbol)
    return [{"symbol": pair.name, "brackets": _brackets(row.terms)} for pair, row in rows]


def _brackets(terms: perps.PerpetualTerms) -> list[Json]:
    caps = [0, *(int(Fraction(tier.notional_cap)) for tier in terms.tiers)]
    return [
        {
            "bracket": place,
            "initialLeverage": tier.max_leverage,
            "notionalFloor": caps[place - 1],
            "notionalCap": caps[place],
            "maintMarginRatio": number(tier.maintenance_rate),
            "cum": number(tier.maintenance_amount),
        }
        for place, tier in enumerate(terms.tiers, 1)
    ]


@endpoint("GET /fapi/v1/depth", "depth")
async def order_book(call: BinanceCall, params: depth.Depth) -> Json:
    """The book, with its time."""
    return await depth.depth(call, params) | dict.fromkeys("ET", call.style.now())


@endpoint("GET /fapi/v1/klines")
async def candles(call: BinanceCall, params: Klines) -> list[list[object]]:
    """The klines of trades."""
    return await klines.klines(call, params)


@endpoint("GET /fapi/v1/continuousKlines")
async def continuous_candles(call: BinanceCall, params: Json) -> list[list[object]]:
    """The klines of a continuous contract: those of trades, as a perpetual never rolls over."""
    one_of(params.pop("contractType", "PERPETUAL"), ["PERPETUAL"], "contractType")
    return await klines.klines(call, _of_pair(params))


@endpoint("GET /fapi/v1/markPriceKlines")
async def mark_candles(call: BinanceCall, params: Klines) -> list[list[object]]:
    """The klines of the mark."""
    return await klines.klines(call, params, CANDLE_BASIS_MARK)


@endpoint("GET /fapi/v1/indexPriceKlines")
async def index_candles(call: BinanceCall, params: Json) -> list[list[object]]:
    """The klines of the index."""
    return await klines.klines(call, _of_pair(params), CANDLE_BASIS_INDEX)


def _of_pair(params: Json) -> Klines:
    if "pair" not in params:
        raise invalid("pair", "is required")
    params["symbol"] = params.pop("pair")
    return convert(params, Klines)


def _mark(pair: Pair, row: perps.Perpetual) -> Json:
    """Despite its name, clients read `lastFundingRate` as the rate of the next funding."""
    style = pair.style
    return {
        "symbol": pair.name,
        **dict.fromkeys(("markPrice", "estimatedSettlePrice"), style.amount(row.mark_price)),
        "indexPrice": style.amount(row.index_price),
        "lastFundingRate": style.amount(row.funding_rate),
        "interestRate": style.amount(row.terms.interest_rate),
        "nextFundingTime": style.time(row.next_funding_time.ToNanoseconds()),
        "time": style.now(),
    }


@endpoint("GET /fapi/v1/premiumIndex")
async def marks(call: BinanceCall, params: AnySymbol) -> object:
    """Mark, index and funding rate."""
    rows = [_mark(*one) for one in await contracts(call.ctx.client, call.pairs, params.symbol)]
    return rows[0] if params.symbol else rows


@endpoint("GET /fapi/v1/fundingInfo")
async def funding_terms(call: BinanceCall) -> list[Json]:
    """The funding caps and intervals. Clients take only whole hours, so those are rounded up."""
    return [
        {
            "symbol": pair.name,
            "adjustedFundingRateCap": call.style.amount(row.terms.funding_cap),
            "adjustedFundingRateFloor": f"-{call.style.amount(row.terms.funding_cap)}",
            "fundingIntervalHours": -(-row.terms.funding_interval_ns // HOUR_NS),
            "disclaimer": False,
        }
        for pair, row in await contracts(call.ctx.client, call.pairs)
    ]


@endpoint("GET /fapi/v1/openInterest")
async def open_interest(call: BinanceCall, params: OneSymbol) -> Json:
    """The sum of the long positions."""
    pair, style = await call.pairs.get(params.symbol), call.style
    (row,) = await call.ctx.client.perpetuals([pair.symbol])
    return {
        "symbol": pair.name,
        "openInterest": style.amount(row.open_interest),
        "time": style.now(),
    }


async def mark_source(pairs: Pairs, stream: str) -> TopicSource | None:
    """The source of a `markPrice` stream; None for any other name."""
    if not (found := MARK_STREAM.fullmatch(stream)):
        return None
    symbol = await pairs.filter(found[1] or "")
    return TopicSource(
        topic_name(pairs, f"{symbol}@markPrice"),
        partial(_mark_updates, pairs, symbol),
        lambda update, _: [update.data] if update.data and not symbol else update.data,
        conflate=True,
    )


async def _mark_updates(pairs: Pairs, symbol: str, topic: Topic) -> Updates:
    """A stale mark is not repeated, so that clients notice."""
    while True:
        yield TopicUpdate(
            [
                event("markPriceUpdate", pair) | abbreviated(_mark(pair, row), MARK)
                for pair, row in await contracts(topic.client, pairs, symbol)
                if not row.is_stale
            ]
        )
        await asyncio.sleep(MARK_S)
