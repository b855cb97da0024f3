"""Answers as Binance gives them: the response types of orders, and the published filters."""

from __future__ import annotations

from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.profile.settings import Filters, MarketRules, ProfileSettings

ACK = ("symbol", "orderId", "orderListId", "clientOrderId", "transactTime")
FILL = ("price", "qty", "commission", "commissionAsset", "tradeId")
ONLY_IF_SET = ("stopPrice", "icebergQty")
UNFILLED = ("executedQty", "cumQty", "cumQuote", "avgPrice")


def spot_order(order: Json, response_type: object) -> None:
    """Reduce the dialect's answer to a new order to ACK, RESULT or FULL."""
    kind = response_type or ("FULL" if order["type"] in {"LIMIT", "MARKET"} else "ACK")
    order["fills"] = [{name: fill[name] for name in FILL} for fill in order["fills"]]
    absent = [name for name in ONLY_IF_SET if not float(order[name])] + ["fills"] * (kind != "FULL")
    for name in order.keys() - ACK if kind == "ACK" else absent:
        del order[name]


def futures_order(order: Json, response_type: object) -> None:
    """ACK, the default, has all fields, but shows the order before it has traded."""
    if (response_type or "ACK") == "ACK" and "status" in order:
        order |= {"status": "NEW", **dict.fromkeys(UNFILLED, "0")}


def listed(filters: Filters) -> list[Json]:
    """Filters as in `exchangeInfo`."""
    return [{"filterType": kind, **fields} for kind, fields in filters.items()]


def symbol(row: Json, rules: MarketRules) -> Json:
    """A market's row in `exchangeInfo`. A halt of the venue shows, whatever status was saved."""
    status = {} if row["status"] == "TRADING" else {"status": row["status"]}
    return row | rules.fields | status | {"filters": listed(rules.filters)}


def my_filters(rules: MarketRules, settings: ProfileSettings) -> Json:
    """The only answer that has the asset filters."""
    return {
        "exchangeFilters": listed(settings.exchange_filters),
        "symbolFilters": listed(rules.filters),
        "assetFilters": [
            {"filterType": "MAX_ASSET", "asset": asset, "limit": limit}
            for asset, limit in settings.asset_limits.items()
        ],
    }
