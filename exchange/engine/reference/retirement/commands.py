"""SetIdWindow, and the recall of retired trades and orders for a bust (R9.4).

The node reads what it recalls from its event index and puts it into the log, so every replica
applies the same bytes. What the engine still holds always wins over a recalled copy.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import order_from
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.state import State
from exchange.engine.risk_views import TradeStatus
from exchange.model.enums import Side, is_number_of
from exchange.model.orders.retirement import (
    HORIZON_S_MAX,
    RECENT_MAX,
    IdWindow,
    IdWindowChanged,
    RecallOrder,
    RecallTrade,
    SetIdWindow,
)
from exchange.model.orders.terms import NO_TERMS
from exchange.model.reject import RejectReason


def _judge_window(_state: State, command: SetIdWindow) -> Verdict:
    if command.window.horizon_s > HORIZON_S_MAX:
        return refuse(RejectReason.INVALID_FIELD, "horizon_s")
    if command.window.recent > RECENT_MAX:
        return refuse(RejectReason.INVALID_FIELD, "recent")
    return Verdict()


def _set_window(state: State, out: Emitter, command: SetIdWindow) -> None:
    new, old = command.window, state.id_window
    state.id_window = IdWindow(
        new.ids_per_member or old.ids_per_member,
        new.horizon_s or old.horizon_s,
        new.recent or old.recent,
    )
    out.emit(IdWindowChanged(state.id_window))


def recall_trade(state: State, _out: Emitter, command: RecallTrade, _origin: Origin) -> None:
    """Hold a retired trade until it is too old for a bust."""
    record, risk = command.record, state.risk
    if not (
        state.is_retired_trade(record.trade_id)
        and record.instrument_id in state.listings
        and record.buy_account_id in state.accounts
        and record.sell_account_id in state.accounts
    ):
        return
    is_final = record.trade_id < risk.final_before.get(record.instrument_id, 0)
    if is_final and record.status == TradeStatus.STANDS:
        record.status = TradeStatus.FINAL.value
    risk.recalled.setdefault(record.trade_id, record)


def recall_order(state: State, _out: Emitter, command: RecallOrder, _origin: Origin) -> None:
    """Hold a retired order until a day end forgets it. Its id stays retired."""
    final = command.order
    if (
        final.order_id in state.orders
        or final.leaves_qty
        or not (
            0 < final.order_id <= state.last_order_id
            and final.instrument_id in state.listings
            and final.account_id in state.accounts
            and final.member_id in state.members
            and is_number_of(Side, final.side)
        )
    ):
        return
    order = order_from(final, command.entry_ts_ns, command.last_ts_ns)
    if command.terms != NO_TERMS:
        order.terms = command.terms
    record = state.retired.order(final.member_id, final.order_id)
    order.is_day_trade = bool(record and record.is_day_trade)
    state.add_order(order)


WINDOW_RULES: dict[type, AdminRule] = {SetIdWindow: AdminRule(_judge_window, _set_window)}
