"""R18.13: an account switches between one-way mode and hedge mode."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import HEDGED, ONE_WAY
from exchange.engine.reference.perpetuals.pools import qty_of
from exchange.engine.reference.state import State
from exchange.model.event import AccountChanged
from exchange.model.money.perpetual import SetPositionMode
from exchange.model.reject import RejectReason as R


def judge_mode(state: State, command: SetPositionMode) -> Verdict:
    """Only an account without orders and positions in perpetuals can switch."""
    if (account := state.accounts.get(command.account_id)) is None:
        return refuse(R.UNKNOWN_ACCOUNT)
    if command.hedge_mode > 1:
        return refuse(R.INVALID_FIELD, "hedge_mode")
    if command.hedge_mode == account.hedge_mode:
        return refuse(R.NO_CHANGE)
    for order in state.open_orders.select(account_id=account.account_id):
        if (listing := state.listings[order.instrument_id]).perpetual:
            return refuse(R.OPEN_ORDERS_EXIST, listing.instrument.symbol)
    for position in state.perpetuals.of_account(account.account_id):
        if qty_of(state, position):
            symbol = state.listings[position.instrument_id].instrument.symbol
            return refuse(R.POSITIONS_EXIST, symbol)
    return Verdict(target_id=account.account_id)


def set_mode(state: State, out: Emitter, command: SetPositionMode) -> None:
    """Leverage and margin mode stay."""
    books, account = state.perpetuals, state.accounts[command.account_id]
    former = books.of_account(account.account_id)
    books.positions.pop(account.account_id, None)
    for old in former:
        for side in HEDGED if command.hedge_mode else ONE_WAY:
            known = books.position(account.account_id, old.instrument_id, side)
            forced_id = max(old.forced_trade_id, known.forced_trade_id)
            books.keep(replace(old, side=side, forced_trade_id=forced_id))
    account = replace(account, hedge_mode=command.hedge_mode)
    state.put_account(account)
    out.emit(AccountChanged(0, account))
