"""Reduce-only accounts (R9.6), whose open orders together may only close their positions."""

from __future__ import annotations

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.unfunded import fit_to_position
from exchange.engine.reference.risk.account_limits.sub_account_limits import worst_case_position
from exchange.engine.reference.risk.account_value.valuation import position_for_side
from exchange.engine.reference.risk.order_checks.order_holds import is_held
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, Side
from exchange.model.notation.decimals import decimal_text

_REASON = CancelReason.ACCOUNT_REDUCE_ONLY


def reduce_only_breach(state: State, account_id: int, listing: Listing, more: int) -> str:
    """The rejection detail if a reduce-only account may not buy the signed quantity, or ""."""
    if not more or account_id not in state.risk.reduce_only_accounts:
        return ""
    is_buy = more > 0
    side = Side.BUY if is_buy else Side.SELL
    room = _room_to_close(state, account_id, listing, side)
    if abs(more) <= room:
        return ""
    instrument = listing.instrument
    detail = (
        f"the account is reduce-only and can {'buy' if is_buy else 'sell'} "
        f"{decimal_text(max(room, 0), instrument.qty_decimals)} more {instrument.symbol}"
    )
    position = position_for_side(state, account_id, listing, side)
    closable_qty = -position if is_buy else position
    if abs(more) > closable_qty:
        return detail
    # The order alone would fit, but other orders take up the position.
    if instrument.base_asset:
        return detail + "; replace its other closing order"
    return detail + "; flag it reduce-only"


def trim_reduce_only_account(
    state: State, out: Emitter, account_id: int, instrument_id: int = 0
) -> None:
    """If an account is reduce-only, lower or cancel its orders that could open a position."""
    if account_id not in state.risk.reduce_only_accounts:
        return
    orders = state.open_orders.select(account_id=account_id, instrument_id=instrument_id)
    orders = [order for order in orders if not is_held(state, order)]  # they never execute here
    for are_stops in (False, True):  # waiting stops give way last
        group = [order for order in orders if order.is_waiting == are_stops]
        fit_to_position(state, out, group, _REASON)
        for order in reversed(group):
            listing = state.listings[order.instrument_id]
            is_live = order.leaves_qty and not order.is_suspended
            may_cancel = listing.instrument.base_asset or not (
                are_stops or order.terms.position_side
            )
            if not (is_live and may_cancel):
                continue
            if _room_to_close(state, account_id, listing, order.side) < 0:
                cancel(state, out, order, _REASON)


def trim_reduce_only_accounts(state: State, out: Emitter) -> None:
    """Trim the orders of all reduce-only accounts, since an admin command may move any holding."""
    for account_id in sorted(state.risk.reduce_only_accounts):
        trim_reduce_only_account(state, out, account_id)


def _room_to_close(state: State, account_id: int, listing: Listing, side: int) -> int:
    """How much of a position a side's open orders leave to close. It is negative if they open.

    Spot pairs with the same base asset share one balance, so the orders in all of them count.
    """
    pair = listing.instrument
    room = -worst_case_position(state, account_id, listing, side)
    if not pair.base_asset:
        return room
    in_other_pairs = 0  # in cash units of the base asset
    for instrument_id, exposure in state.risk.exposures.of_account(account_id).items():
        other = state.listings[instrument_id].instrument
        if other is not pair and other.base_asset == pair.base_asset:
            qty = exposure.buy_qty if side == Side.BUY else exposure.sell_qty
            in_other_pairs += qty * other.base_scale
    qty_in_other_pairs = -(-in_other_pairs // pair.base_scale)
    return room - qty_in_other_pairs
