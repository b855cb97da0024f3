"""R12.4: the proceeds of a trade stay in the account until clearing has set their hold."""

from __future__ import annotations

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.state import State
from exchange.model.money.clearing_holds import HELD_THROUGH, UNCLEARED_MAX, number_in
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.versions.rules_version import RULES_11

_BEHIND = "clearing is too far behind to hold unsettled proceeds; try again when it has caught up"
_UNSEEN = "clearing has yet to see the account's last trades; try again when it has caught up"


def refuse_uncleared(state: State, account_id: int, asset: str, amount: int) -> Verdict:
    """Refuse a withdrawal that may need what the trades ahead of clearing have brought."""
    key = (CLEARING_PROGRESS, HELD_THROUGH)
    record = state.records.get(key)
    if record is None or amount <= 0 or state.rules_version < RULES_11:
        return Verdict()
    held_through = number_in(record.value)
    if state.last_trade_id - held_through > min(len(state.risk.trades), UNCLEARED_MAX):
        return refuse(R.INSUFFICIENT_BALANCE, _BEHIND)
    kept = state.withdrawal_holds.get((account_id, asset), 0)
    for trade_id in range(held_through + 1, state.last_trade_id + 1):
        trade = state.risk.trades[trade_id]
        instrument = state.listings[trade.instrument_id].instrument
        if (trade.sell_account_id, trade.currency) == (account_id, asset) and not trade.is_future:
            kept += trade.price * trade.qty * trade.scale
        if (trade.buy_account_id, instrument.base_asset) == (account_id, asset):
            kept += trade.qty * instrument.base_scale
    is_covered = amount + kept <= state.risk.balance(account_id, asset)
    return Verdict() if is_covered else refuse(R.INSUFFICIENT_BALANCE, _UNSEEN)


def refuse_uncleared_coins(state: State, account_id: int, instrument_id: int, qty: int) -> Verdict:
    """The same for a quantity of an instrument, if that is a spot pair."""
    pair = state.listings[instrument_id].instrument
    amount = qty * pair.base_scale if pair.base_asset else 0
    return refuse_uncleared(state, account_id, pair.base_asset, amount)
