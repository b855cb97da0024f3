"""Measures of liquidity, from the displayed book and the lit tape."""

from __future__ import annotations

import math
from decimal import Decimal
from itertools import pairwise
from typing import Annotated

import msgspec

from exchange.api.v1.market_product_service_pb2 import MarketQuality
from exchange.feeds.market.candles import HOUR, MINUTE, SECOND, merged, period_of
from exchange.model.enums import Phase
from exchange.model.market.instrument import Instrument
from exchange.model.units import CASH_SCALE, TIMESTAMP_MAX_NS
from exchange.services.marketdata.products import MarketProducts

BP = 10_000
_Positive = Annotated[float, msgspec.Meta(gt=0, le=1e18)]


class QualityThresholds(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Limits on spread, depth and imbalance whose breach raises a market quality alarm.

    They apply in continuous trading. None is set by default.

    Attributes:
        max_spread_bp: quoted spread. A one-sided book breaches it.
        max_effective_spread_bp: effective spread.
        min_depth: depth of each side, in the quote currency.
        max_imbalance: absolute imbalance, up to 1.
        max_impact_bp: impact on each side. A book that is too thin breaches it.
        max_volatility_bp: realised volatility.
    """

    max_spread_bp: _Positive | None = None
    max_effective_spread_bp: _Positive | None = None
    min_depth: _Positive | None = None
    max_imbalance: _Positive | None = None
    max_impact_bp: _Positive | None = None
    max_volatility_bp: _Positive | None = None

    def breaches(self, measures: dict[str, float]) -> list[str]:
        """The names of the bounds that are breached."""
        get, inf = measures.get, math.inf
        values = {
            "max_spread_bp": get("quoted_spread_bp", inf),
            "max_effective_spread_bp": get("effective_spread_bp", 0),
            "min_depth": min(get("bid_depth", 0), get("ask_depth", 0)),
            "max_imbalance": abs(get("imbalance", 0)),
            "max_impact_bp": max(get("buy_impact_bp", inf), get("sell_impact_bp", inf)),
            "max_volatility_bp": get("volatility_bp", 0),
        }
        return [
            name
            for name, value in values.items()
            if (bound := getattr(self, name)) is not None
            and (value < bound if name.startswith("min") else value > bound)
        ]


class QualityConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How market quality is measured.

    Attributes:
        window: period of effective spread and volatility.
        depth_bp: depth counts levels this close to the midpoint.
        impact_notional: order size for impact, in the quote currency.
        thresholds: by symbol; "*" applies to instruments without their own.
    """

    window: str = "5m"
    depth_bp: _Positive = 100
    impact_notional: _Positive = 10_000
    thresholds: dict[str, QualityThresholds] = {}

    def __post_init__(self) -> None:
        period_of(self.window)


def measure(
    market: MarketProducts,
    instrument: Instrument,
    config: QualityConfig,
    now_ns: int,
    qty: Decimal | None = None,
) -> MarketQuality:
    """The quality of one instrument; `qty` is the displayed order size for impact."""
    number, window = instrument.instrument_id, period_of(config.window)
    measures = _of_book(market, instrument, config, qty)
    step = SECOND if window <= HOUR else MINUTE
    bars = list(market.tape.candles(number, step, now_ns - window, TIMESTAMP_MAX_NS, adjust=True))
    whole = merged(0, bars)
    if whole.spread_volume:
        measures["effective_spread_bp"] = whole.spread_sum / whole.spread_volume
    prices = [p - instrument.price_offset for p in (whole.open, *(bar.close for bar in bars))]
    if whole.trade_count > 1 and min(prices) > 0:
        measures["volatility_bp"] = BP * math.hypot(*(math.log(b / a) for a, b in pairwise(prices)))
    bounds = config.thresholds.get(instrument.symbol) or config.thresholds.get("*")
    is_trading = market.directory.phase(number) == Phase.CONTINUOUS
    breaches = bounds.breaches(measures) if bounds and is_trading else []
    return MarketQuality(symbol=instrument.symbol, breaches=breaches, **measures)


def _of_book(
    market: MarketProducts, instrument: Instrument, config: QualityConfig, qty: Decimal | None
) -> dict[str, float]:
    bids, asks = (
        [(level.price - instrument.price_offset, level.qty) for level in side]
        for side in market.books.depth(instrument.instrument_id)
    )
    if not (bids and asks and bids[0][0] < asks[0][0] and (mid := (bids[0][0] + asks[0][0]) / 2)):
        return {}
    bp, cash = abs(mid) / BP, instrument.cash_scale / CASH_SCALE
    found = {"quoted_spread_bp": (asks[0][0] - bids[0][0]) / bp}
    size = config.impact_notional / abs(mid * cash)
    if qty is not None:
        size = float(qty.scaleb(instrument.qty_decimals))
    for side, taker, levels in (("bid", "sell", bids), ("ask", "buy", asks)):
        near = (abs(price) * n for price, n in levels if abs(price - mid) <= config.depth_bp * bp)
        found[f"{side}_depth"] = sum(near) * instrument.cash_scale / CASH_SCALE
        left, cost = size, 0.0
        for price, available in levels:
            cost += min(left, available) * abs(price - mid)
            left -= available
            if left <= 0:
                found[f"{taker}_impact_bp"] = cost / size / bp
                break
    if total := found["bid_depth"] + found["ask_depth"]:
        found["imbalance"] = (found["bid_depth"] - found["ask_depth"]) / total
    return found
