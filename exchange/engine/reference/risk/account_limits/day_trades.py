"""R8.13: count day trades, at most one per closing order.

The count, and what each position has that was opened today. What a trade closes comes from there
first. A bust takes the day trade back as soon as no execution of the order that closed stands any
more; a correction moves quantities only. So the limit looks at trades that count.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.risk_books import Holding
from exchange.engine.reference.state import State
from exchange.engine.risk_views import TradeStatus
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.versions.rules_version import RULES_10

BUYER = 1
SELLER = 2


def count_day_trades(state: State, record: TradeRecord) -> None:
    """Take note of a new trade, before it is booked."""
    for side, order, qty in _sides(state, record):
        held, position = _holding(state, order)
        if _take(held, position, qty) and not _is_counted(state, order, record.qty):
            order.is_day_trade = True
            record.day_trades |= side
            days = state.risk.day_trades.setdefault(order.account_id, {})
            days[state.trading_day] = days.get(state.trading_day, 0) + 1


def take_again(state: State, record: TradeRecord) -> None:
    """Take note of the new terms of a corrected trade, before they are booked."""
    if record.trade_id < state.day_first_trade_id:
        return
    for _, order, qty in _sides(state, record):
        _take(*_holding(state, order), qty)


def give_back(state: State, record: TradeRecord) -> None:
    """Forget what a trade opened or closed, after it was taken out of the books."""
    for _, order, qty in _sides(state, record):
        held, position = _holding(state, order)
        # What comes back to a position is of today if the order had closed what is of today.
        is_of_today = record.trade_id >= state.day_first_trade_id
        if is_of_today and (order.is_day_trade or held.opened_qty * qty > 0):
            held.opened_qty -= qty
        held.opened_qty = min(max(held.opened_qty, min(position, 0)), max(position, 0))


def uncount_day_trades(state: State, record: TradeRecord) -> None:
    """Take back the day trades of orders whose last execution was busted."""
    busted_qty = state.risk.busted_qty
    gross_qty = record.executed_qty if state.rules_version < RULES_10 else 0  # still in cum_qty
    for side, order, _ in _sides(state, record):
        if record.trade_id < state.day_first_trade_id:
            if record.day_trades & side and gross_qty == order.cum_qty:
                _uncount(state, order.account_id, state.trading_day - 1)
            continue
        if gross_qty:
            busted_qty[order.order_id] = busted_qty.get(order.order_id, 0) + gross_qty
        if order.is_day_trade and busted_qty.get(order.order_id, 0) == order.cum_qty:
            _uncount(state, order.account_id, state.trading_day)


def _uncount(state: State, account_id: int, day: int) -> None:
    days = state.risk.day_trades.get(account_id, {})
    if days.get(day, 0) > 1:
        days[day] -= 1
    else:
        days.pop(day, None)


def load_day_trades(state: State, record: TradeRecord) -> None:
    """Take from a trade of a snapshot what its orders and busts say here."""
    if not record.day_trades and record.status != TradeStatus.BUSTED:
        return
    for side, order, _ in _sides(state, record):
        order.is_day_trade |= bool(record.day_trades & side)
        if record.status == TradeStatus.BUSTED:
            busted_qty = state.risk.busted_qty
            busted_qty[order.order_id] = busted_qty.get(order.order_id, 0) + record.executed_qty


def _sides(state: State, record: TradeRecord) -> tuple[tuple[int, Order, int], ...]:
    buy, sell = state.orders[record.buy_order_id], state.orders[record.sell_order_id]
    return (BUYER, buy, record.qty), (SELLER, sell, -record.qty)


def _holding(state: State, order: Order) -> tuple[Holding, int]:
    account_id, instrument_id = order.account_id, order.instrument_id
    return state.risk.holding(account_id, instrument_id), state.position(account_id, instrument_id)


def _take(held: Holding, position: int, qty: int) -> bool:
    """Move what was opened today; whether the execution closes some of it."""
    if not position or (position > 0) == (qty > 0):
        held.opened_qty += qty
        return False
    closing = min(abs(qty), abs(position))
    closes = held.opened_qty != 0 and (held.opened_qty > 0) == (position > 0)
    if closes:
        left = max(abs(held.opened_qty) - closing, 0)
        held.opened_qty = left if position > 0 else -left
    held.opened_qty += qty + closing if qty < 0 else qty - closing
    return closes


def _is_counted(state: State, order: Order, qty: int) -> bool:
    """Whether an execution of the order before this one of `qty` made a day trade that stands."""
    return order.is_day_trade and (
        state.risk.busted_qty.get(order.order_id, 0) != order.cum_qty - qty
    )
