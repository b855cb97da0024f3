"""Counting day trades for the pattern day trader rule (R8.13), at most one per closing order.

Each position tracks the quantity that was opened today, and a closing trade takes from that first.
A bust takes a day trade back once no execution of the closing order stands. A correction changes
only the quantities.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.risk_state import PositionCost
from exchange.engine.reference.state import State
from exchange.engine.risk_views import TradeStatus
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.units import CASH_SCALE
from exchange.model.versions.rules_version import RULES_10

DAY_TRADES_ALLOWED = 3
DAY_TRADER_EQUITY_MIN = 25_000 * CASH_SCALE

BUYER = 1
SELLER = 2
"""The bits of `TradeRecord.day_trades`, which say for whom a trade was a day trade."""


def count_day_trades(state: State, record: TradeRecord) -> None:
    """Count a new trade for each side that closes what it opened today. Call it before booking."""
    for side_bit, order, signed_qty in _sides(state, record):
        holding, position = _holding_and_position(state, order)
        closes_todays = _update_opened_qty(holding, position, signed_qty)
        if closes_todays and not _is_counted(state, order, record.qty):
            order.is_day_trade = True
            record.day_trades |= side_bit
            counts = state.risk.day_trades.setdefault(order.account_id, {})
            counts[state.trading_day] = counts.get(state.trading_day, 0) + 1


def reapply_opened_qty(state: State, record: TradeRecord) -> None:
    """Apply a corrected trade to what was opened today. Call it before booking the new terms."""
    if record.trade_id < state.day_first_trade_id:
        return
    for _, order, signed_qty in _sides(state, record):
        holding, position = _holding_and_position(state, order)
        _update_opened_qty(holding, position, signed_qty)


def reverse_opened_qty(state: State, record: TradeRecord) -> None:
    """Undo a trade's effect on what was opened today. Call it after its booking is reversed."""
    for _, order, signed_qty in _sides(state, record):
        holding, position = _holding_and_position(state, order)
        # A quantity that returns to the position counts as opened today if the order had closed
        # such a quantity.
        is_todays_trade = record.trade_id >= state.day_first_trade_id
        if is_todays_trade and (order.is_day_trade or holding.opened_qty * signed_qty > 0):
            holding.opened_qty -= signed_qty
        # It stays between zero and the position.
        holding.opened_qty = min(max(holding.opened_qty, min(position, 0)), max(position, 0))


def uncount_day_trades(state: State, record: TradeRecord) -> None:
    """Take back the day trade of each order whose last standing execution was busted."""
    busted_qty = state.risk.busted_qty
    # Before rules version 10, a busted quantity stays in the order's `cum_qty`.
    qty_in_cum = record.executed_qty if state.rules_version < RULES_10 else 0
    for side_bit, order, _ in _sides(state, record):
        if record.trade_id < state.day_first_trade_id:
            if record.day_trades & side_bit and qty_in_cum == order.cum_qty:
                _uncount(state, order.account_id, state.trading_day - 1)
            continue
        if qty_in_cum:
            busted_qty[order.order_id] = busted_qty.get(order.order_id, 0) + qty_in_cum
        if order.is_day_trade and busted_qty.get(order.order_id, 0) == order.cum_qty:
            _uncount(state, order.account_id, state.trading_day)


def _uncount(state: State, account_id: int, day: int) -> None:
    counts = state.risk.day_trades.get(account_id, {})
    if counts.get(day, 0) > 1:
        counts[day] -= 1
    else:
        counts.pop(day, None)


def load_day_trades(state: State, record: TradeRecord) -> None:
    """Rebuild the day trade flags and busted quantities of a trade's orders from a snapshot."""
    if not record.day_trades and record.status != TradeStatus.BUSTED:
        return
    for side_bit, order, _ in _sides(state, record):
        order.is_day_trade |= bool(record.day_trades & side_bit)
        if record.status == TradeStatus.BUSTED:
            busted_qty = state.risk.busted_qty
            busted_qty[order.order_id] = busted_qty.get(order.order_id, 0) + record.executed_qty


def _sides(state: State, record: TradeRecord) -> tuple[tuple[int, Order, int], ...]:
    """Each side's bit, order and signed quantity. They are plain tuples, as this runs per trade."""
    buy_order = state.orders[record.buy_order_id]
    sell_order = state.orders[record.sell_order_id]
    return (BUYER, buy_order, record.qty), (SELLER, sell_order, -record.qty)


def _holding_and_position(state: State, order: Order) -> tuple[PositionCost, int]:
    account_id = order.account_id
    instrument_id = order.instrument_id
    return state.risk.holding(account_id, instrument_id), state.position(account_id, instrument_id)


def _update_opened_qty(holding: PositionCost, position: int, signed_qty: int) -> bool:
    """Apply an execution to what was opened today. Return whether it closes some of that."""
    if not position or (position > 0) == (signed_qty > 0):
        holding.opened_qty += signed_qty
        return False
    closing_qty = min(abs(signed_qty), abs(position))
    closes_todays = holding.opened_qty != 0 and (holding.opened_qty > 0) == (position > 0)
    if closes_todays:
        remaining_qty = max(abs(holding.opened_qty) - closing_qty, 0)
        holding.opened_qty = remaining_qty if position > 0 else -remaining_qty
    # The rest of the execution opens the opposite position.
    holding.opened_qty += signed_qty + closing_qty if signed_qty < 0 else signed_qty - closing_qty
    return closes_todays


def _is_counted(state: State, order: Order, qty: int) -> bool:
    """Whether an order already has a day trade that stands, before its execution of `qty`."""
    return order.is_day_trade and (
        state.risk.busted_qty.get(order.order_id, 0) != order.cum_qty - qty
    )
