"""R9.6: the open orders of a reduce-only account, taken together, can only close its positions."""

from __future__ import annotations

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.unfunded import fit_to_position
from exchange.engine.reference.risk.account_limits.family_limits import worst_qty
from exchange.engine.reference.risk.account_value.valuation import opened_by
from exchange.engine.reference.risk.order_checks.order_holds import is_held
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, Side
from exchange.model.notation.decimals import decimal_text

_REASON = CancelReason.ACCOUNT_REDUCE_ONLY


def would_open(state: State, account_id: int, listing: Listing, more: int) -> str:
    """Why a reduce-only account may not buy a signed quantity, or ""."""
    if not more or account_id not in state.risk.reducing:
        return ""
    side = Side.BUY if more > 0 else Side.SELL
    room = _room(state, account_id, listing, side)
    if abs(more) <= room:
        return ""
    instrument, held = listing.instrument, opened_by(state, account_id, listing, side)
    text = (
        f"the account is reduce-only and can {'buy' if more > 0 else 'sell'} "
        f"{decimal_text(max(room, 0), instrument.qty_decimals)} more {instrument.symbol}"
    )
    is_taken = abs(more) <= (-held if more > 0 else held)
    fix = "; replace its other closing order" if instrument.base_asset else "; flag it reduce-only"
    return text + fix * is_taken


def fit_account(state: State, out: Emitter, account_id: int, instrument_id: int = 0) -> None:
    """Lower or cancel what could open a position, if the account is reduce-only."""
    if account_id not in state.risk.reducing:
        return
    orders = state.open_orders.select(account_id=account_id, instrument_id=instrument_id)
    orders = [order for order in orders if not is_held(state, order)]  # they never execute here
    for are_stops in (False, True):  # any other order goes before a stop does
        group = [order for order in orders if order.is_waiting == are_stops]
        fit_to_position(state, out, group, _REASON)
        for order in reversed(group):
            listing = state.listings[order.instrument_id]
            is_live = order.leaves_qty and not order.is_suspended
            may_go = listing.instrument.base_asset or not (are_stops or order.terms.position_side)
            if is_live and may_go and _room(state, account_id, listing, order.side) < 0:
                cancel(state, out, order, _REASON)


def fit_accounts(state: State, out: Emitter) -> None:
    """After an admin command, which may have changed any holding."""
    for account_id in sorted(state.risk.reducing):
        fit_account(state, out, account_id)


def _room(state: State, account_id: int, listing: Listing, side: int) -> int:
    """What open orders leave to close. Spot pairs with the same base asset share one balance."""
    pair, elsewhere = listing.instrument, 0
    room = -worst_qty(state, account_id, listing, side)
    if not pair.base_asset:
        return room
    for number, orders in state.risk.exposures.of_account(account_id).items():
        other = state.listings[number].instrument
        if other is not pair and other.base_asset == pair.base_asset:
            qty = orders.buy_qty if side == Side.BUY else orders.sell_qty
            elsewhere += qty * other.base_scale
    return room + -elsewhere // pair.base_scale
