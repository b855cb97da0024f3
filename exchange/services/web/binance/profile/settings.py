"""What a paper or test venue stores about its profile: one record, and one for each market."""

from __future__ import annotations

from typing import Any, Final

import msgspec

KEY: Final = "binance_profile"
"""In `SETTINGS`."""

Filters = dict[str, dict[str, Any]]
"""Each filter's fields by its `filterType`. Decimals are texts."""

SIZES = "minQty maxQty stepSize"
SPOT_FILTERS: Final = {
    "PRICE_FILTER": "minPrice maxPrice tickSize",
    "PERCENT_PRICE": "multiplierUp multiplierDown",
    "PERCENT_PRICE_BY_SIDE": "bidMultiplierUp bidMultiplierDown askMultiplierUp askMultiplierDown",
    "LOT_SIZE": SIZES,
    "MARKET_LOT_SIZE": SIZES,
    "MIN_NOTIONAL": "minNotional",
    "NOTIONAL": "minNotional maxNotional",
    "ICEBERG_PARTS": "limit",
    "TRAILING_DELTA": "minTrailingAboveDelta maxTrailingAboveDelta "
    "minTrailingBelowDelta maxTrailingBelowDelta",
    "MAX_POSITION": "maxPosition",
    "MAX_NUM_ORDERS": "maxNumOrders",
    "MAX_NUM_ALGO_ORDERS": "maxNumAlgoOrders",
    "MAX_NUM_ICEBERG_ORDERS": "maxNumIcebergOrders",
    "MAX_NUM_ORDER_AMENDS": "maxNumOrderAmends",
    "MAX_NUM_ORDER_LISTS": "maxNumOrderLists",
    "EXCHANGE_MAX_NUM_ORDERS": "maxNumOrders",
    "EXCHANGE_MAX_NUM_ALGO_ORDERS": "maxNumAlgoOrders",
    "EXCHANGE_MAX_NUM_ICEBERG_ORDERS": "maxNumIcebergOrders",
    "EXCHANGE_MAX_NUM_ORDER_LISTS": "maxNumOrderLists",
    "MAX_ASSET": "limit",
}
"""The numbers that each filter must have."""
FUTURES_FILTERS: Final = {
    **{x: SPOT_FILTERS[x] for x in ("PRICE_FILTER", "PERCENT_PRICE", "LOT_SIZE")},
    "MARKET_LOT_SIZE": SIZES,
    "MIN_NOTIONAL": "notional",
    "MAX_NUM_ORDERS": "limit",
    "MAX_NUM_ALGO_ORDERS": "limit",
}
RULES: Final = (
    *("client_ids", "fees", "fee_asset", "filters", "symbol_flags", "number_format", "id_format"),
    *("symbol_format", "parameters", "response_types", "query_windows", "listen_key"),
    *("empty_cancel", "weights", "order_counts", "bans", *SPOT_FILTERS),
)
"""What `without` can turn off."""
INTERVALS_S: Final = {"SECOND": 1, "MINUTE": 60, "HOUR": 3600, "DAY": 86_400}


class RateLimitRule(msgspec.Struct, frozen=True, rename="camel"):
    """One Binance rate limit, as a row of `rateLimits` in `exchangeInfo`."""

    rate_limit_type: str
    interval: str
    interval_num: int
    limit: int

    @property
    def seconds(self) -> int:
        """The length of its window."""
        return self.interval_num * INTERVALS_S[self.interval]


class MarketRules(msgspec.Struct, frozen=True):
    """One market's stored Binance filters. `fields` replace those of its `exchangeInfo` row."""

    filters: Filters = {}
    fields: dict[str, Any] = {}


class ProfileSettings(msgspec.Struct, frozen=True):
    """The stored venue-wide settings of the Binance profile: rate limits and filters.

    `asset_limits` are the MAX_ASSET filters by asset.
    """

    spot_limits: tuple[RateLimitRule, ...]
    futures_limits: tuple[RateLimitRule, ...]
    exchange_filters: Filters = {}
    asset_limits: dict[str, str] = {}
    without: tuple[str, ...] = ()

    def has(self, rule: str) -> bool:
        """Whether one of `RULES` is on."""
        is_filter = rule in SPOT_FILTERS
        return rule not in self.without and not (is_filter and "filters" in self.without)


def market_key(symbol: str) -> str:
    """Of a market's record in `SETTINGS`."""
    return f"{KEY}.{symbol}"
