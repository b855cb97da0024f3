"""Model prices of options, for margin scenarios and as marks for the engine."""

from __future__ import annotations

import math
from collections import defaultdict
from fractions import Fraction

from exchange.api.v1.margin_service_pb2 import Mark
from exchange.model.enums import InstrumentStatus, OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.money.margin import SCENARIO_FIFTHS
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.services.clearing.amounts import BP
from exchange.services.clearing.assets.deliverables import extras_price
from exchange.services.clearing.assets.options import displayed
from exchange.services.clearing.books.engine_model import EngineModel
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.risk.black import black_price

_YEAR_NS = 365 * 86_400 * NS_PER_S


def black(option: Instrument, spot: float, deviation: float) -> float:
    """Black's formula without discounting."""
    strike = float(displayed(option, option.option.strike_price))
    return black_price(
        spot, strike, deviation, is_call=option.option.option_type == OptionType.CALL
    )


def model_marks(books: ClearingBooks, now_ns: int) -> dict[int, list[Mark]]:
    """By shard, the prices of the live options whose underlying has one.

    None are made while a change to an instrument is queued, since its prices and terms may not fit.
    """
    market, found = books.market, defaultdict(list)
    model = EngineModel(books, books.expiries)
    changing = {effect.arguments.get("instrument") for effect in books.effects.values()}
    for key, expiry_ns in sorted(books.expiries.items()):
        option = market.instruments[key]
        asset = market.instruments.get(option.option.underlying_id)
        if (
            not asset
            or option.status != InstrumentStatus.ACTIVE
            or {key, *market.delivered(option)} & changing
        ):
            continue
        price = model.mark(asset.instrument_id)
        if not price or not books.has_risk_model(option):
            continue
        years = max(expiry_ns - now_ns, 0) / _YEAR_NS
        deviation = books.rules.of(asset).volatility_bp * BP * math.sqrt(years)
        terms = market.margin_terms.get(model.group(key))
        moves = [terms.scan_bp * BP * n / 5 for n in SCENARIO_FIFTHS if terms and terms.scan_bp]
        whole = displayed(asset, price) + extras_price(books, option)
        spots = (float(whole * (1 + move)) for move in [Fraction(0), *moves])
        mark, *others = (
            min(
                max(round(black(option, spot, deviation) * 10**option.price_decimals), 1), PRICE_MAX
            )
            for spot in spots
        )
        text = PriceScale.of(option).text
        row = Mark(symbol=option.symbol, mark_price=text(mark), scenarios=map(text, others))
        found[market.traded_on.get(key, 0)].append(row)
    return found
