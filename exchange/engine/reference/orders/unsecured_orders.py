"""R19.8: end the opening orders that were accepted before the price left the lending price."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.unfunded import fit_to_position
from exchange.engine.reference.risk.collateral import collateral
from exchange.engine.reference.risk.lagging_positions import credit_used, lag_of
from exchange.engine.reference.risk.lending_loss import only_closes
from exchange.engine.reference.risk.lending_price import far_lending_price
from exchange.engine.reference.risk.marks import quoted_mark
from exchange.engine.reference.risk.valuation import Change
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, OrderFlag, Side
from exchange.model.money.risk import AccountType


def trim_unsecured_orders(state: State, out: Emitter, moved: Listing) -> None:
    """Review an instrument and its options after a move: newest orders first, and stops last."""
    for listing in (moved, *(moved.options[number] for number in sorted(moved.options))):
        if not (price := far_lending_price(state, listing)):
            continue
        side = Side.BUY if price < quoted_mark(listing) else Side.SELL
        secured: set[int] = set()
        for order in sorted(_orders_in(state, listing, side), key=_rank):
            if order.account_id in secured or not order.leaves_qty or order.is_suspended:
                continue
            if _is_secured(state, order.account_id, listing.instrument.currency):
                secured.add(order.account_id)
            else:
                _trim(state, out, order)


def _orders_in(state: State, listing: Listing, side: int) -> Iterator[Order]:
    """The orders of a side, and for a coin those of all its pairs."""
    listings = [listing]
    if coin := listing.instrument.base_asset:
        listings = [one for one in state.listings.values() if one.instrument.base_asset == coin]
    for one in listings:
        yield from state.open_orders.select(instrument_id=one.instrument.instrument_id, side=side)


def _is_protective(order: Order) -> bool:
    """Whether it is a stop, also a triggered one, or would take the other leg of an OCO along."""
    return bool(order.terms.stop_price or order.linked_id)


def _rank(order: Order) -> tuple[bool, bool, int]:
    return _is_protective(order), bool(order.flags & OrderFlag.REDUCE_ONLY), -order.order_id


def _trim(state: State, out: Emitter, order: Order) -> None:
    fit_to_position(state, out, [order], CancelReason.UNFUNDED)
    if not order.leaves_qty or (order.flags & OrderFlag.REDUCE_ONLY and _is_protective(order)):
        return
    if not only_closes(state, order.account_id, Change(order.instrument_id, order.side, 0, 0)):
        cancel(state, out, order, CancelReason.UNFUNDED)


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
