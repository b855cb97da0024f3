"""The server's time and status, and the instruments with their filters."""

from __future__ import annotations

from exchange.model.notation.decimals import decimal_places, decimal_text
from exchange.model.orders.order_limits import CONTINGENT_MAX, TRANCHES_MAX, WHOLE_BP
from exchange.model.units import PRICE_MAX
from exchange.services.runtime import Permission
from exchange.services.web.binance.endpoints import BinanceCall, Json, endpoint
from exchange.services.web.binance.order_shapes import ORDER_TYPES, STP_MODES, STP_NAMES
from exchange.services.web.binance.pairs import PLACES, Pair
from exchange.services.web.binance.selection import OneSymbol, Symbols, status_of
from exchange.services.web.market.monitor import is_any_live

BP_DECIMALS = 4


@endpoint("GET /fapi/v1/ping", "ping")
@endpoint("GET ping", "ping")
async def ping(_: BinanceCall) -> Json:
    """Test the connection."""
    return {}


@endpoint("GET /fapi/v1/time", "time")
@endpoint("GET time", "time")
async def server_time(call: BinanceCall) -> Json:
    """The clock that signed requests are checked against."""
    return {"serverTime": call.style.now()}


@endpoint("GET /sapi/v1/system/status")
async def system_status(call: BinanceCall) -> Json:
    """Whether orders are taken."""
    is_live = await is_any_live(call.gateway.monitors.values())
    return {"status": int(not is_live), "msg": "normal" if is_live else "system_maintenance"}


@endpoint("GET /sapi/v1/margin/allPairs")
@endpoint("GET /sapi/v1/margin/isolated/allPairs")
async def no_margin_pairs(_: BinanceCall) -> list[Json]:
    """Clients ask for these while loading markets; the dialect offers none."""
    return []


@endpoint("GET /dapi/v1/exchangeInfo")
async def no_inverse_futures(call: BinanceCall) -> Json:
    """Clients ask for these while loading markets; no contract is margined in its base asset."""
    return {"timezone": "UTC", "serverTime": call.style.now(), "symbols": []}


@endpoint("GET exchangeInfo", "exchangeInfo")
async def exchange_info(call: BinanceCall, params: Symbols) -> Json:
    """Instruments and their filters."""
    rate = {
        "rateLimitType": "RAW_REQUESTS",
        "interval": "SECOND",
        "intervalNum": 1,
        "limit": call.ctx.config.read_rate,
    }
    pairs = [x for x in await params.pairs(call) if x.is_listed and call.pairs.serves(x.instrument)]
    has_lists = await call.gateway.rules.has_identity(call.ctx.home)
    return {
        "timezone": "UTC",
        "serverTime": call.style.now(),
        "rateLimits": [rate, call.weight_limit()],
        "exchangeFilters": [],
        "symbols": [_symbol(pair, status_of(call, pair), has_lists=has_lists) for pair in pairs],
    }


@endpoint("GET myFilters", "myFilters", Permission.ACCOUNT_READ)
async def my_filters(call: BinanceCall, params: OneSymbol) -> Json:
    """The filters of one instrument."""
    filters = _filters(await call.pairs.get(params.symbol))
    return {"exchangeFilters": [], "symbolFilters": filters, "assetFilters": []}


@endpoint("GET referencePrice", "referencePrice")
async def reference_price(call: BinanceCall, params: OneSymbol) -> Json:
    """The price around which PERCENT_PRICE lies."""
    await call.ctx.sync()
    pair = await call.pairs.get(params.symbol)
    price = pair.price_if(pair.instrument.reference_price)
    return {"symbol": pair.name, "referencePrice": price, "timestamp": call.style.now()}


def _symbol(pair: Pair, status: str, *, has_lists: bool) -> Json:
    row = pair.instrument
    quote_precisions = ("quotePrecision", "quoteAssetPrecision", "quoteCommissionPrecision")
    return {
        "symbol": pair.name,
        "status": status,
        "baseAsset": pair.base_asset,
        "quoteAsset": row.currency,
        **dict.fromkeys(("baseAssetPrecision", "baseCommissionPrecision"), row.qty_decimals),
        **dict.fromkeys(quote_precisions, max(PLACES, decimal_places(pair.step(row.tick_size)))),
        "orderTypes": list(ORDER_TYPES),
        "icebergAllowed": True,
        "ocoAllowed": has_lists,
        "otoAllowed": has_lists,
        "opoAllowed": False,
        "quoteOrderQtyMarketAllowed": True,
        "allowTrailingStop": True,
        "cancelReplaceAllowed": True,
        "amendAllowed": True,
        "pegInstructionsAllowed": False,
        "isSpotTradingAllowed": True,
        "isMarginTradingAllowed": False,
        "permissions": ["SPOT"],
        "permissionSets": [["SPOT"]],
        "defaultSelfTradePreventionMode": STP_NAMES[row.stp_default],
        "allowedSelfTradePreventionModes": list(STP_MODES),
        "filters": _filters(pair),
    }


def size_filters(pair: Pair) -> dict[str, Json]:
    """The filters that spot and futures have in common."""
    row = pair.instrument
    tick = pair.step(row.tick_size)
    sizes = {
        "minQty": pair.quantity(max(row.min_order_qty, row.lot_size)),
        "maxQty": pair.quantity(row.max_order_qty),
        "stepSize": pair.quantity(row.lot_size),
    }
    return {
        "PRICE_FILTER": {"minPrice": tick, "maxPrice": pair.price(PRICE_MAX), "tickSize": tick},
        "LOT_SIZE": sizes,
        "MARKET_LOT_SIZE": sizes,
    }


def _filters(pair: Pair) -> list[Json]:
    row, amount = pair.instrument, pair.style.amount
    most = row.max_order_notional or PRICE_MAX * 10**row.qty_decimals
    filters: dict[str, Json] = {
        **size_filters(pair),
        "NOTIONAL": {
            "minNotional": amount(pair.min_notional),
            "maxNotional": amount(decimal_text(most, row.price_decimals + row.qty_decimals)),
            "applyMinToMarket": True,
            "applyMaxToMarket": True,
            "avgPriceMins": 0,
        },
        "ICEBERG_PARTS": {"limit": TRANCHES_MAX},
        "TRAILING_DELTA": {
            f"{bound}Trailing{side}Delta": value
            for side in ("Above", "Below")
            for bound, value in (("min", 1), ("max", WHOLE_BP - 1))
        },
        "MAX_NUM_ALGO_ORDERS": {"maxNumAlgoOrders": CONTINGENT_MAX},
    }
    if row.static_band_bp and row.reference_price:
        filters["PERCENT_PRICE"] = {
            "multiplierUp": decimal_text(WHOLE_BP + row.static_band_bp, BP_DECIMALS),
            "multiplierDown": decimal_text(max(WHOLE_BP - row.static_band_bp, 0), BP_DECIMALS),
            "avgPriceMins": 0,
        }
    return [{"filterType": kind, **terms} for kind, terms in filters.items()]
