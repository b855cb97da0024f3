"""R19.8: end the opening orders that were accepted before the price left the lending price."""

from __future__ import annotations

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.unfunded import fit_to_position
from exchange.engine.reference.risk.collateral import collateral
from exchange.engine.reference.risk.lagging_positions import credit_used, lag_of
from exchange.engine.reference.risk.lending_price import far_lending_price
from exchange.engine.reference.risk.marks import quoted_mark
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, Side
from exchange.model.money.risk import AccountType


def trim_unsecured_orders(state: State, out: Emitter, moved: Listing) -> None:
    """Review an instrument and its options after a move: newest orders first, and stops last."""
    for listing in (moved, *(moved.options[number] for number in sorted(moved.options))):
        if not (price := far_lending_price(state, listing)):
            continue
        instrument = listing.instrument
        side = Side.BUY if price < quoted_mark(listing) else Side.SELL
        orders = state.open_orders.select(instrument_id=instrument.instrument_id, side=side)
        secured: set[int] = set()
        for order in sorted(orders, key=lambda order: (order.is_waiting, -order.order_id)):
            if order.account_id in secured or not order.leaves_qty:
                continue
            if _is_secured(state, order.account_id, instrument.currency):
                secured.add(order.account_id)
            else:
                fit_to_position(state, out, [order], CancelReason.UNFUNDED)


def _is_secured(state: State, account_id: int, currency: str) -> bool:
    limits = state.risk.account_limits.get(account_id)
    if limits is None:
        return True
    is_margin = limits.account_type == AccountType.MARGIN
    if not (is_margin or limits.credit_limit):
        return True
    lag = lag_of(state, limits, currency, with_latest=False)
    worth = collateral(state, account_id, currency)
    if is_margin and lag.margin > max(worth.spare(limits), 0):
        return False
    return not limits.credit_limit or lag.credit <= max(limits.credit_limit - credit_used(worth), 0)
