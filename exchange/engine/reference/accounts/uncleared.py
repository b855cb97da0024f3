"""R12.4: the proceeds of a trade stay in the account until clearing has set their hold."""

from __future__ import annotations

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.state import State
from exchange.model.money.clearing_holds import (
    EXERCISED_PREFIX,
    HELD_THROUGH,
    UNCLEARED_MAX,
    UNSETTLED_PREFIX,
    number_in,
)
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.versions.rules_version import RULES_11, RULES_12

_BEHIND = "clearing is too far behind to hold unsettled proceeds; try again when it has caught up"
_UNSEEN = "clearing has yet to see the account's last trades; try again when it has caught up"
_UNSETTLED = "the purchase has not settled; try again after its settlement date"


def refuse_uncleared(state: State, account_id: int, asset: str, amount: int) -> Verdict:
    """Refuse a withdrawal that may need what the trades ahead of clearing have brought."""
    if amount <= 0 or not _holds_unsettled(state, RULES_11):
        return Verdict()
    if _has_unseen_exercise(state, account_id):
        return refuse(R.INSUFFICIENT_BALANCE, _UNSEEN)
    if (unseen := _unseen_trades(state)) is None:
        return refuse(R.INSUFFICIENT_BALANCE, _BEHIND)
    kept = state.withdrawal_holds.get((account_id, asset), 0)
    for trade in unseen:
        instrument = state.listings[trade.instrument_id].instrument
        if (trade.sell_account_id, trade.currency) == (account_id, asset) and not trade.is_future:
            kept += trade.price * trade.qty * trade.scale
        if (trade.buy_account_id, instrument.base_asset) == (account_id, asset):
            kept += trade.qty * instrument.base_scale
    is_covered = amount + kept <= state.risk.balance(account_id, asset)
    return Verdict() if is_covered else refuse(R.INSUFFICIENT_BALANCE, _UNSEEN)


def refuse_unsettled(state: State, account_id: int, instrument_id: int, qty: int) -> Verdict:
    """Refuse a delivery of securities that the account has bought and not yet received."""
    instrument = state.listings[instrument_id].instrument
    if instrument.base_asset:
        amount = qty * instrument.base_scale
        return refuse_uncleared(state, account_id, instrument.base_asset, amount)
    if not _holds_unsettled(state, RULES_12):
        return Verdict()
    if _has_unseen_exercise(state, account_id):
        return refuse(R.INSUFFICIENT_BALANCE, _UNSEEN)
    if (unseen := _unseen_trades(state)) is None:
        return refuse(R.INSUFFICIENT_BALANCE, _BEHIND)
    hold = state.find_record(CLEARING_PROGRESS, f"{UNSETTLED_PREFIX}{account_id} {instrument_id}")
    left = state.position(account_id, instrument_id) - qty - (number_in(hold.value) if hold else 0)
    if left < 0:
        return refuse(R.INSUFFICIENT_BALANCE, _UNSETTLED)
    position = account_id, instrument_id
    bought = sum(x.qty for x in unseen if (x.buy_account_id, x.instrument_id) == position)
    return Verdict() if bought <= left else refuse(R.INSUFFICIENT_BALANCE, _UNSEEN)


def exercise_key(state: State, account_id: int) -> str:
    """The record that keeps an exercise's delivery in an account; "" if nothing is held."""
    return f"{EXERCISED_PREFIX}{account_id}" if _holds_unsettled(state, RULES_12) else ""


def _has_unseen_exercise(state: State, account_id: int) -> bool:
    key = exercise_key(state, account_id)
    return bool(key) and (CLEARING_PROGRESS, key) in state.records


def _holds_unsettled(state: State, since_rules: int) -> bool:
    return state.rules_version >= since_rules and (CLEARING_PROGRESS, HELD_THROUGH) in state.records


def _unseen_trades(state: State) -> list[TradeRecord] | None:
    """The trades that no hold covers yet; None if there are too many, or one is retired."""
    held_through = number_in(state.records[CLEARING_PROGRESS, HELD_THROUGH].value)
    if state.last_trade_id - held_through > min(len(state.risk.trades), UNCLEARED_MAX):
        return None
    return [state.risk.trades[n] for n in range(held_through + 1, state.last_trade_id + 1)]
