"""R13.5: the buyer of a spot pair pays its fee with part of the coin that it receives.

The fee is charged in the quote currency like any other. The venue then buys as much of the coin
from the buyer as pays that fee, at the trade's price. So every reader of fees sees one currency.
"""

from __future__ import annotations

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.risk_state import VENUE_ACCOUNT_ID
from exchange.engine.reference.state import State
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import FEE_OPERATOR, FeeSchedule
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.orders.trade_record import FEE_IN_BASE, TradeRecord


def note_fee_asset(record: TradeRecord, instrument: Instrument, buyer: FeeSchedule | None) -> None:
    """Record whether the buyer's fee, which is already set, is to be converted."""
    record.day_trades &= ~FEE_IN_BASE
    if buyer and buyer.in_received_asset and instrument.base_asset and record.buy_fee > 0:
        record.day_trades |= FEE_IN_BASE


def convert_fee(state: State, out: Emitter, record: TradeRecord, sign: int) -> None:
    """Exchange the coin for the fee (1), or take that exchange back (-1)."""
    if not record.day_trades & FEE_IN_BASE:
        return
    pair = state.listings[record.instrument_id].instrument
    coins = record.buy_fee * pair.base_scale // (record.price * record.scale)
    reason = f"fee of trade {record.trade_id}"
    buyer = record.buy_account_id
    for asset, amount in ((pair.base_asset, -coins), (record.currency, record.buy_fee)):
        state.risk.add_cash(VENUE_ACCOUNT_ID, asset, -sign * amount)
        state.risk.add_cash(buyer, asset, sign * amount)
        balance = state.total_cash(buyer, asset)
        out.emit(CashAdjusted(buyer, sign * amount, balance, asset, FEE_OPERATOR, reason))
