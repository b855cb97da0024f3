"""R9.4: trade bust and trade correction by an operator.

A bust takes back what the trade did to positions, cost, cash and fees (`settlement.unbook_trade`);
a correction takes it back and books the new price and quantity with the fees in force now; no more
than was executed, so a mistyped correction can be corrected. Both are events beside the Trade,
which stands: nothing is ever edited. The last price follows (`last_price.py`), and from rules
version 10 so do the executed quantity and value of the trade's orders;
and no money is asked for first: an account that cannot pay is then called or can
only reduce. Trades and their orders are known until their day ends; once its instrument was split,
or settled for good, or means other money, a trade is final.
"""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.accounts.fee_conversion import convert_fee, note_fee_asset
from exchange.engine.reference.accounts.fees import schedule_of, trade_fees
from exchange.engine.reference.accounts.trade_booking import book_trade, unbook_trade
from exchange.engine.reference.book.last_price import revise_last_price
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.instrument_changes import note_change
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.brackets import revise_exits
from exchange.engine.reference.orders.unfunded import cancel_unfunded
from exchange.engine.reference.perpetuals.revisions import (
    judge_revision,
    rebook_perpetual,
    revising,
    unbook_perpetual,
)
from exchange.engine.reference.risk.account_limits.day_trades import (
    reapply_opened_qty,
    reverse_opened_qty,
    uncount_day_trades,
)
from exchange.engine.reference.risk.account_value.valuation import held_qty
from exchange.engine.reference.risk.kill_switches.runaway_counters import count_pnl
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.state import State
from exchange.engine.risk_views import TradeStatus
from exchange.model.enums import OrdStatus
from exchange.model.money.risk_command import BustTrade, CorrectTrade
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.orders.forced import LIQUIDATION
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.reject import RejectReason as R
from exchange.model.units import LARGE_QTY_MAX, PRICE_MAX
from exchange.model.versions.rules_version import RULES_10, RULES_12


def _judge_bust(state: State, command: BustTrade) -> Verdict:
    verdict = _judge_trade(state, command)
    return (
        verdict if verdict.reason else _judge_result(state, _record(state, command.trade_id), 0, 0)
    )


def _judge_result(state: State, record: TradeRecord, price: int, qty: int) -> Verdict:
    if not state.listings[record.instrument_id].perpetual:
        verdict = _judge_exercised(state, record, qty)
        return verdict if verdict.reason else _judge_liquidated(state, record, qty)
    now = replace(record, price=price, qty=qty, buy_fee=0, sell_fee=0)
    if qty:
        _set_fees(state, now)
    return judge_revision(state, record, now)


def _set_fees(state: State, record: TradeRecord) -> None:
    buyer, seller = (
        schedule_of(state.risk, record.instrument_id, state.accounts[account_id].member_id)
        for account_id in (record.buy_account_id, record.sell_account_id)
    )
    instrument = state.listings[record.instrument_id].instrument
    record.buy_fee, record.sell_fee = trade_fees(buyer, seller, instrument, record)
    note_fee_asset(record, instrument, buyer)


def _judge_exercised(state: State, record: TradeRecord, qty: int) -> Verdict:
    """Contracts that the buyer has exercised since cannot be taken back."""
    key = (record.buy_account_id, record.instrument_id)
    is_exercised = record.trade_id <= state.risk.exercised.get(key, 0)
    if is_exercised and qty < record.qty and state.position(*key) < record.qty - qty:
        return refuse(R.TRADE_FINAL, str(record.trade_id))
    return Verdict()


def _last_liquidation(state: State, account_id: int, instrument_id: int) -> int:
    """The id of its last forced trade in an instrument or in any pair with its base; 0 = none."""
    last = state.risk.liquidated.get((account_id, instrument_id), 0)
    coin = state.listings[instrument_id].instrument.base_asset
    if not coin or state.rules_version < RULES_12:
        return last
    for number, listing in state.listings.items():
        if listing.instrument.base_asset == coin:
            last = max(last, state.risk.liquidated.get((account_id, number), 0))
    return last


def _judge_liquidated(state: State, record: TradeRecord, qty: int) -> Verdict:
    """Taking back what a liquidation has closed since would open the opposite position."""
    listing = state.listings[record.instrument_id]
    sides = (
        ("the buyer", record.buy_account_id, record.buy_order_id, 1),
        ("the seller", record.sell_account_id, record.sell_order_id, -1),
    )
    for who, account_id, order_id, sign in sides:
        last = _last_liquidation(state, account_id, record.instrument_id)
        is_earlier = record.trade_id < last and state.orders[order_id].source != LIQUIDATION
        if is_earlier and 0 <= sign * held_qty(state, account_id, listing) < record.qty - qty:
            problem = f"{who} was liquidated since, up to trade {last}; "
            return refuse(R.TRADE_FINAL, problem + "bust that first, or correct only the price")
    return Verdict()


def _revise_orders(state: State, record: TradeRecord, more_qty: int, more_value: int) -> None:
    """What is open stays as it is, so a live order's size follows and a filled one is canceled."""
    if state.rules_version < RULES_10:
        return
    for order in (state.orders[record.buy_order_id], state.orders[record.sell_order_id]):
        order.cum_qty = min(max(order.cum_qty + more_qty, 0), LARGE_QTY_MAX)
        value = min(max(order.cum_notional + more_value, 0), (1 << 128) - 1)
        order.cum_notional = value if order.cum_qty else 0
        if order.leaves_qty:
            order.order_qty = order.cum_qty + order.leaves_qty
            order.ord_status = (
                OrdStatus.PARTIALLY_FILLED if order.cum_qty else OrdStatus.NEW
            ).value
        elif order.cum_qty >= order.order_qty:
            order.order_qty, order.ord_status = order.cum_qty, OrdStatus.FILLED.value
        elif order.ord_status == OrdStatus.FILLED:
            order.ord_status = OrdStatus.CANCELED.value


def _follow_orders(state: State, out: Emitter, record: TradeRecord, more_qty: int) -> None:
    if state.rules_version >= RULES_10:
        for order_id in (record.buy_order_id, record.sell_order_id):
            revise_exits(state, out, order_id, more_qty)
        cancel_unfunded(state, out, (record.buy_account_id, record.sell_account_id))


def _judge_trade(state: State, command: BustTrade | CorrectTrade) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    record = state.risk.trade(command.trade_id)
    if record is None:
        is_retired = state.is_retired_trade(command.trade_id)
        return refuse(R.TRADE_RETIRED if is_retired else R.UNKNOWN_TRADE, str(command.trade_id))
    if record.status != TradeStatus.STANDS:
        reason = R.TRADE_BUSTED if record.status == TradeStatus.BUSTED else R.TRADE_FINAL
        return refuse(reason, str(command.trade_id))
    if record.buy_order_id not in state.orders or record.sell_order_id not in state.orders:
        return refuse(R.TRADE_RETIRED, str(command.trade_id))
    return Verdict()


def _record(state: State, trade_id: int) -> TradeRecord:
    return state.risk.trades.get(trade_id) or state.risk.recalled[trade_id]


def _unbook(state: State, out: Emitter, record: TradeRecord) -> None:
    is_perpetual = state.listings[record.instrument_id].perpetual
    (unbook_perpetual if is_perpetual else unbook_trade)(state, out, record)


def _bust(state: State, out: Emitter, command: BustTrade) -> None:
    record = _record(state, command.trade_id)
    record.status = TradeStatus.BUSTED.value
    note_change(state, out, record.instrument_id)
    convert_fee(state, out, record, -1)
    with revising(state, out, record):
        _unbook(state, out, record)
    count_pnl(state, record, -1)
    reverse_opened_qty(state, record)
    _revise_orders(state, record, -record.qty, -record.price * record.qty)
    uncount_day_trades(state, record)
    out.emit(
        TradeBusted(
            record.trade_id,
            record.instrument_id,
            record.price,
            record.qty,
            record.buy_fee,
            record.sell_fee,
            state.orders[record.buy_order_id].state(),
            state.orders[record.sell_order_id].state(),
            record.currency,
            command.operator,
            command.reason,
            int(state.rules_version >= RULES_10),
        )
    )
    revise_last_price(state, out, record, (record.price, record.qty))
    _follow_orders(state, out, record, -record.qty)
    schedule_sweep(state)


def _judge_correct(state: State, command: CorrectTrade) -> Verdict:
    verdict = _judge_trade(state, command)
    if verdict.reason:
        return verdict
    record = _record(state, command.trade_id)
    instrument = state.listings[record.instrument_id].instrument
    price, qty = command.price or record.price, command.qty or record.qty
    # What is, or was executed, may lie between two ticks: midpoints do.
    is_price = 1 <= price <= PRICE_MAX and price % instrument.tick_size == 0
    if price not in {record.price, record.executed_price} and not is_price:
        return refuse(R.INVALID_FIELD, "price")
    is_qty = 1 <= qty <= record.executed_qty and qty % instrument.lot_size == 0
    if qty not in {record.qty, record.executed_qty} and not is_qty:
        return refuse(R.INVALID_FIELD, "qty")
    if (price, qty) == (record.price, record.qty):
        return refuse(R.NO_CHANGE)
    return _judge_result(state, record, price, qty)


def _correct(state: State, out: Emitter, command: CorrectTrade) -> None:
    record = _record(state, command.trade_id)
    former = (record.price, record.qty)
    former_fees = (record.buy_fee, record.sell_fee)
    note_change(state, out, record.instrument_id)
    convert_fee(state, out, record, -1)
    with revising(state, out, record):
        _unbook(state, out, record)
        count_pnl(state, record, -1)
        reverse_opened_qty(state, record)
        record.price, record.qty = command.price or record.price, command.qty or record.qty
        reapply_opened_qty(state, record)
        more_value = record.price * record.qty - former[0] * former[1]
        _revise_orders(state, record, record.qty - former[1], more_value)
        _set_fees(state, record)
        count_pnl(state, record, 1)
        is_perpetual = state.listings[record.instrument_id].perpetual
        (rebook_perpetual if is_perpetual else book_trade)(state, out, record)
    out.emit(
        TradeCorrected(
            record.trade_id,
            record.instrument_id,
            *former,
            record.price,
            record.qty,
            *former_fees,
            record.buy_fee,
            record.sell_fee,
            state.orders[record.buy_order_id].state(),
            state.orders[record.sell_order_id].state(),
            record.currency,
            command.operator,
            command.reason,
            int(state.rules_version >= RULES_10),
        )
    )
    convert_fee(state, out, record, 1)
    revise_last_price(state, out, record, former)
    _follow_orders(state, out, record, record.qty - former[1])
    schedule_sweep(state)


BUST_RULES: dict[type, AdminRule] = {
    BustTrade: AdminRule(_judge_bust, _bust),
    CorrectTrade: AdminRule(_judge_correct, _correct),
}
