"""Maker and taker fees and rebates, per instrument and member tier.

Which schedule applies and what it comes to. The schedule of (instrument, tier) counts, else that of
(all instruments, tier), else there is no fee. A fee is rate times notional, in cash units, rounded
towards zero: so the fees of an order's parts never exceed the fee of the whole, which is what R8.11
reserves. The resting order pays the maker rate, the incoming one the taker rate, both sides of an
uncross, and of two dark orders that rested, the auction rate. The venue (account 0) gets exactly
what the sides pay. A rebate comes out of the fee of the other side and is never more than that:
tiers with schedules of their own may meet in one trade.

Fees per unit and per order come on top, but except for a future no fee exceeds the trade's value.
"""

from __future__ import annotations

from exchange.engine.reference.risk.risk_state import RiskState
from exchange.model.enums import AssetClass, Side
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import FEE_SCALE, FIXED_FEE_DECIMALS, FeeSchedule
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.model.orders.trade_record import FIRST_OF_BUY, FIRST_OF_SELL, TradeRecord
from exchange.model.units import CASH_DECIMALS

_BUY = Side.BUY.value
_SELL = Side.SELL.value


def schedule_of(risk: RiskState, instrument_id: int, member_id: int) -> FeeSchedule | None:
    """The fees that a member pays in an instrument; None = nothing."""
    if not risk.fees:
        return None
    limits = risk.member_limits.get(member_id)
    tier = limits.fee_tier if limits else 0
    return risk.fees.get((instrument_id, tier)) or risk.fees.get((0, tier))


def fee_of(value: int, ppm: int) -> int:
    """`ppm` millionths of a notional in cash units, towards zero; negative = a rebate."""
    return value * ppm // FEE_SCALE if ppm >= 0 else -(value * -ppm // FEE_SCALE)


def trade_fees(
    buyer: FeeSchedule | None,
    seller: FeeSchedule | None,
    instrument: Instrument,
    trade: TradeRecord,
) -> tuple[int, int]:
    """What buyer and seller pay."""
    buy = _fee_of_side(buyer, instrument, trade, _BUY) if buyer else 0
    sell = _fee_of_side(seller, instrument, trade, _SELL) if seller else 0
    return max(buy, -max(sell, 0)), max(sell, -max(buy, 0))


def _fee_of_side(f: FeeSchedule, instrument: Instrument, trade: TradeRecord, side: int) -> int:
    ppm, per_unit = f.auction_ppm, f.auction_per_unit
    if trade.aggressor == side:
        ppm, per_unit = f.taker_ppm, f.taker_per_unit
    elif trade.aggressor:
        ppm, per_unit = f.maker_ppm, f.maker_per_unit
    value = instrument.traded_value(trade.price, trade.qty)
    is_first = trade.day_trades & (FIRST_OF_BUY if side == _BUY else FIRST_OF_SELL)
    fee = fee_of(value, ppm) + _fixed(
        instrument, per_unit * trade.qty, f.per_order * bool(is_first)
    )
    if instrument.asset_class != AssetClass.FUTURE:
        fee = min(fee, value)  # a sale pays its fee from its proceeds
    if f.rounds_to_minor_unit and instrument.currency in MINOR_DECIMALS:
        rest: int = abs(fee) % 10 ** (CASH_DECIMALS - MINOR_DECIMALS[instrument.currency])
        fee -= rest if fee > 0 else -rest
    return fee


def _fixed(instrument: Instrument, for_units: int, for_orders: int) -> int:
    decimals = CASH_DECIMALS - FIXED_FEE_DECIMALS
    return int(for_units * 10 ** (decimals - instrument.qty_decimals) + for_orders * 10**decimals)


def worst_fee(f: FeeSchedule, instrument: Instrument, value: int, qty: int, orders: int) -> int:
    """The highest fee that open orders can come to; never negative."""
    fee = fee_of(value, max(f.maker_ppm, f.taker_ppm, f.auction_ppm, 0))
    per_unit = max(f.maker_per_unit, f.taker_per_unit, f.auction_per_unit)
    return fee + _fixed(instrument, per_unit * qty, f.per_order * orders)
