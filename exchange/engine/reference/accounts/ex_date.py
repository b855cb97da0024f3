"""R1.2: a split or dividend that adjusts open limit orders and cancels the others."""

from __future__ import annotations

from exchange.engine.reference.accounts.split import judge_split, split_holdings
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.state import State
from exchange.model.corporate_action import ApplyExDate, SplitInstrument
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Side, TimeInForce
from exchange.model.event import Restated
from exchange.model.reject import RejectReason as R
from exchange.model.terms import NO_TERMS
from exchange.model.units import PRICE_MAX

_NOT_ADJUSTED = (
    OrderFlag.ALL_OR_NONE | OrderFlag.DARK_BOOK | OrderFlag.QUOTE | OrderFlag.REDUCE_ONLY
).value


def _as_split(c: ApplyExDate) -> SplitInstrument:
    return SplitInstrument(c.instrument_id, c.num, c.den, c.request_id, c.operator, c.reason)


def _judge(state: State, command: ApplyExDate) -> Verdict:
    is_split = (command.num, command.den) != (1, 1)
    verdict = refuse_listing(state, command.instrument_id)
    if verdict.reason:
        return verdict
    if not (command.dividend == 0 if is_split else 1 <= command.dividend <= PRICE_MAX):
        return refuse(R.INVALID_FIELD, "dividend")
    if is_split:
        return judge_split(state, _as_split(command))
    return verdict if command.reason else refuse(R.REASON_REQUIRED)


def _adjusted(state: State, command: ApplyExDate, order: Order) -> tuple[int, int] | None:
    """The order's new price and open quantity; None if it is canceled."""
    instrument, num, den = state.listings[order.instrument_id].instrument, command.num, command.den
    if (
        num < den
        or (num > den and instrument.price_offset)
        or order.ord_type != OrdType.LIMIT
        or order.time_in_force == TimeInForce.AT_THE_CLOSE
        or order.flags & _NOT_ADJUSTED
        or order.terms != NO_TERMS
        or order.linked_id
        or order.order_id in state.brackets.exits
    ):
        return None
    tick, lot = instrument.tick_size, instrument.lot_size
    if order.side == Side.BUY:
        price = max(order.price * den // num - command.dividend, 0) // tick * tick
    else:
        price = -(-order.price * den // (num * tick)) * tick
    price = instrument.on_tick_table(price, order.side)
    qty = order.leaves_qty + order.leaves_qty * (num - den) // den // lot * lot
    is_valid = 1 <= price <= order.price and order.cum_qty + qty <= instrument.qty_ceiling
    return (price, qty) if is_valid else None


def _ended(state: State, command: ApplyExDate) -> list[Order]:
    orders = state.open_orders.select(instrument_id=command.instrument_id)
    return [order for order in orders if _adjusted(state, command, order) is None]


def _apply(state: State, out: Emitter, command: ApplyExDate) -> None:
    cancel_all(state, out, _ended(state, command), CancelReason.CORPORATE_ACTION)
    if not command.dividend:
        split_holdings(state, out, _as_split(command))
    orders = [state.orders[one] for one in state.listings[command.instrument_id].book.queued_ids()]
    # Bids first, so that the book never crosses; best price first, so that priority is kept.
    orders.sort(key=lambda order: -order.price if order.side == Side.BUY else order.price)
    for order in orders:
        terms = _adjusted(state, command, order)
        if terms is None or terms == (order.price, order.leaves_qty):
            continue
        state.withdraw(order)
        order.price, order.leaves_qty = terms
        order.order_qty = order.cum_qty + order.leaves_qty
        order.last_ts_ns = state.now_ns
        out.emit(Restated(CancelReason.CORPORATE_ACTION.value, order.state()))
        state.rest(order)


EX_DATE_RULES: dict[type, AdminRule] = {ApplyExDate: AdminRule(_judge, _apply, _ended)}
