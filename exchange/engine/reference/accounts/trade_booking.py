"""Book and reverse a trade: positions, cost, P&L, cash, fees and reservations (R8).

Booking one trade, and taking it back (R9.4). Settlement is at once: the buyer pays the notional to
the seller. Futures move no notional: their cost stands in the books only, and what a trade closes
is paid in cash as variation (VariationSettled).
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from exchange.engine.reference.accounts.accrued_interest import keep_interest
from exchange.engine.reference.accounts.average_cost import close_out
from exchange.engine.reference.accounts.commissions import accrue_commission
from exchange.engine.reference.accounts.fee_conversion import convert_fee, note_fee_asset
from exchange.engine.reference.accounts.fees import schedule_of, trade_fees
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.booking import (
    Fill,
    book_fill,
    prepare_sides,
    trade_position,
)
from exchange.engine.reference.perpetuals.pools import position_of
from exchange.engine.reference.risk.account_limits.day_trades import count_day_trades
from exchange.engine.reference.risk.kill_switches.runaway_counters import count_execution
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.risk_state import VENUE_ACCOUNT_ID
from exchange.engine.reference.state import Listing, State
from exchange.engine.risk_views import TradeStatus
from exchange.model.enums import AssetClass
from exchange.model.event import Trade
from exchange.model.market.dark import is_dark
from exchange.model.money.risk_event import PositionAdjusted, TradeFees, VariationSettled
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.orders.trade_record import DARK_TRADE, FIRST_OF_BUY, FIRST_OF_SELL, TradeRecord
from exchange.model.versions.rules_version import RULES_9

_FUTURE = AssetClass.FUTURE.value


class Execution(NamedTuple):
    """A matched trade that is about to be booked; `aggressor` 0 = in an uncross."""

    trade_id: int
    price: int
    qty: int
    aggressor: int
    buy: Order
    sell: Order


def settle(state: State, out: Emitter, listing: Listing, execution: Execution) -> None:
    """Publish and book a trade; both orders are as they are after it.

    Emits VariationSettled where a future is closed, and TradeFees where there are any.
    """
    trade_id, price, qty, aggressor, buy, sell = execution
    instrument, risk = listing.instrument, state.risk
    scale = listing.scale
    record = TradeRecord(
        trade_id=trade_id,
        instrument_id=instrument.instrument_id,
        price=price,
        qty=qty,
        aggressor=aggressor,
        status=(TradeStatus.FINAL if state.perpetuals.liquidated else TradeStatus.STANDS).value,
        is_future=int(instrument.asset_class == _FUTURE),
        day_trades=DARK_TRADE if is_dark(buy.flags) and state.rules_version >= RULES_9 else 0,
        executed_price=price,
        executed_qty=qty,
        scale=scale,
        buy_order_id=buy.order_id,
        sell_order_id=sell.order_id,
        buy_account_id=buy.account_id,
        sell_account_id=sell.account_id,
        buy_realised=0,
        sell_realised=0,
        buy_fee=0,
        sell_fee=0,
        currency=instrument.currency,
    )
    if listing.perpetual:
        prepare_sides(state, out, record)
    if risk.fees:
        _charge(state, listing, record, buy, sell)
    if risk.guards:
        count_execution(state, record)
    if instrument.bond.coupon_ppm:
        keep_interest(state, out, record)
    accrue_commission(state, out, record, buy)
    accrue_commission(state, out, record, sell)
    risk.trades[trade_id] = record
    event = Trade(
        trade_id, instrument.instrument_id, price, qty, aggressor, buy.state(), sell.state()
    )
    if (record.buy_fee or record.sell_fee) and state.rules_version >= RULES_9:
        event = msgspec.structs.replace(
            event, buy_fee=record.buy_fee, sell_fee=record.sell_fee, currency=record.currency
        )
    out.emit(event)
    if listing.perpetual:
        _book_perpetual(state, out, record, buy, sell)
    else:
        if not instrument.base_asset:
            count_day_trades(state, record)
        book_trade(state, out, record)
    if record.buy_fee or record.sell_fee:
        out.emit(
            TradeFees(
                trade_id,
                buy.account_id,
                sell.account_id,
                record.buy_fee,
                record.sell_fee,
                instrument.currency,
            )
        )
        convert_fee(state, out, record, 1)
    state.reserve(buy)
    state.reserve(sell)
    if risk.guards or not listing.perpetual:
        schedule_sweep(state)


def _book_perpetual(
    state: State, out: Emitter, record: TradeRecord, buy: Order, sell: Order
) -> None:
    def take(order: Order, qty: int, fee: int) -> int:
        key, position = (order.account_id, record.instrument_id), position_of(state, order)
        if realised := trade_position(state, position, qty, record.price):
            out.emit(VariationSettled(*key, record.price, 0, realised, record.currency))
        state.risk.add_cash(VENUE_ACCOUNT_ID, record.currency, fee)
        book_fill(state, out, position, Fill(qty, record.price, realised, fee))
        return realised

    record.buy_realised = take(buy, record.qty, record.buy_fee)
    record.sell_realised = take(sell, -record.qty, record.sell_fee)


def _charge(state: State, listing: Listing, record: TradeRecord, buy: Order, sell: Order) -> None:
    buyer, seller = (
        None
        if state.perpetuals.liquidated and order.source in FORCED_SOURCES
        else schedule_of(state.risk, record.instrument_id, order.member_id)
        for order in (buy, sell)
    )
    for schedule, order, bit in ((buyer, buy, FIRST_OF_BUY), (seller, sell, FIRST_OF_SELL)):
        if schedule and schedule.per_order and order.cum_qty == record.qty:
            record.day_trades |= bit
    record.buy_fee, record.sell_fee = trade_fees(buyer, seller, listing.instrument, record)
    note_fee_asset(record, listing.instrument, buyer)


def book_trade(state: State, out: Emitter, record: TradeRecord) -> None:
    """Move positions, cost and cash as `record` says, and note the results in it."""
    value = record.price * record.qty * record.scale
    if not _move_base_asset(state, record, 1):
        record.buy_realised = _take(state, record, record.buy_account_id, record.qty, value)
        record.sell_realised = _take(state, record, record.sell_account_id, -record.qty, -value)
    risk, currency = state.risk, record.currency
    if record.is_future:
        pay_variation(state, out, record, record.buy_account_id, record.buy_realised)
        pay_variation(state, out, record, record.sell_account_id, record.sell_realised)
    else:
        risk.add_cash(record.buy_account_id, currency, -value)
        risk.add_cash(record.sell_account_id, currency, value)
    pay_fees(state, record, 1)


def unbook_trade(state: State, out: Emitter, record: TradeRecord) -> None:
    """Take back exactly what `book_trade` did, whatever was traded since.

    Quantity, cost, result and cash move by what the trade moved them. A position that is then flat
    keeps no cost: what is left of it becomes result.
    """
    value = record.price * record.qty * record.scale
    realised = (record.buy_realised, record.sell_realised)
    if not _move_base_asset(state, record, -1):
        _give_back(state, out, record, record.buy_account_id, (-record.qty, -value, realised[0]))
        _give_back(state, out, record, record.sell_account_id, (record.qty, value, realised[1]))
    if not record.is_future:
        state.risk.add_cash(record.buy_account_id, record.currency, value)
        state.risk.add_cash(record.sell_account_id, record.currency, -value)
    pay_fees(state, record, -1)


def pay_fees(state: State, record: TradeRecord, sign: int) -> None:
    """Charge (1) or give back (-1) the fees of a trade; the venue is the other side."""
    risk, currency = state.risk, record.currency
    risk.add_cash(record.buy_account_id, currency, -sign * record.buy_fee)
    risk.add_cash(record.sell_account_id, currency, -sign * record.sell_fee)
    risk.add_cash(VENUE_ACCOUNT_ID, currency, sign * (record.buy_fee + record.sell_fee))


def pay_variation(
    state: State, out: Emitter, record: TradeRecord, account_id: int, amount: int
) -> None:
    """Pay what closing a future brought or cost."""
    if not amount:
        return
    state.risk.add_cash(account_id, record.currency, amount)
    out.emit(
        VariationSettled(account_id, record.instrument_id, record.price, 0, amount, record.currency)
    )


def settle_finally(
    state: State, out: Emitter, listing: Listing, price: int, why: tuple[str, str]
) -> None:
    """End a future: pay what its positions are worth at a price, and take them away."""
    instrument_id, currency = listing.instrument.instrument_id, listing.instrument.currency
    for account_id in sorted(state.positions):
        qty = state.position(account_id, instrument_id)
        if not qty:
            continue
        held = state.risk.holding(account_id, instrument_id)
        amount = close_out(held, qty, -qty, -qty * price * listing.scale)
        state.move_position(account_id, instrument_id, -qty)
        state.risk.add_cash(account_id, currency, amount)
        out.emit(VariationSettled(account_id, instrument_id, price, qty, amount, currency))
        out.emit(PositionAdjusted(account_id, instrument_id, -qty, price, 0, *why))
    state.risk.finish_trades(instrument_id)
    schedule_sweep(state)


def _move_base_asset(state: State, record: TradeRecord, sign: int) -> bool:
    """Deliver (1) or return (-1) the base asset of a spot pair; False if it is no pair."""
    instrument = state.listings[record.instrument_id].instrument
    if not instrument.base_asset:
        return False
    amount = sign * record.qty * instrument.base_scale
    state.risk.add_cash(record.buy_account_id, instrument.base_asset, amount)
    state.risk.add_cash(record.sell_account_id, instrument.base_asset, -amount)
    return True


def _take(state: State, record: TradeRecord, account_id: int, qty: int, value: int) -> int:
    held = state.risk.holding(account_id, record.instrument_id)
    position = state.position(account_id, record.instrument_id)
    realised = close_out(held, position, qty, value)
    state.move_position(account_id, record.instrument_id, qty)
    return realised


def _give_back(
    state: State,
    out: Emitter,
    record: TradeRecord,
    account_id: int,
    back: tuple[int, int, int],
) -> None:
    qty, value, realised = back
    held = state.risk.holding(account_id, record.instrument_id)
    state.move_position(account_id, record.instrument_id, qty)
    held.cost += value - realised
    held.realised -= realised
    paid = -realised
    if not state.position(account_id, record.instrument_id) and held.cost:
        held.realised -= held.cost
        paid -= held.cost
        held.cost = 0
    if record.is_future:
        pay_variation(state, out, record, account_id, paid)
