"""R19.8: end the opening orders that were accepted before the price left the lending price."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.unfunded import shrink_by
from exchange.engine.reference.risk.account_limits.sub_account_limits import family_credit
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import (
    credit_used,
    price_lag_charge,
)
from exchange.engine.reference.risk.account_value.pool_lending_losses import opening_qty
from exchange.engine.reference.risk.prices.asset_rates import rate_depends_on
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, OrderFlag, Side
from exchange.model.money.risk import AccountType

_REASON = CancelReason.UNFUNDED


def trim_unsecured_orders(state: State, out: Emitter, moved: Listing) -> None:
    """Review the orders that a move affects: newest first, and stops last."""
    secured: set[tuple[int, str]] = set()
    for order in sorted(_exposed_orders(state, moved), key=_rank):
        listing = state.listings[order.instrument_id]
        key = order.account_id, listing.instrument.currency
        if key in secured or not order.leaves_qty or order.is_suspended:
            continue
        if _is_secured(state, order.account_id, listing):
            secured.add(key)
        else:
            _trim(state, out, order)


def _exposed_orders(state: State, moved: Listing) -> Iterator[Order]:
    """The losing side of an instrument and its options, and both sides of related pairs."""
    if not far_lending_price(state, moved):
        return
    for listing in (moved, *moved.options.values()):
        if not listing.instrument.base_asset and (price := far_lending_price(state, listing)):
            side = Side.BUY if price < valuation_price(listing) else Side.SELL
            number = listing.instrument.instrument_id
            yield from state.open_orders.select(instrument_id=number, side=side)
    if moved.instrument.base_asset:
        for number, pair in state.listings.items():
            if _depends_on(state, pair, moved):
                yield from state.open_orders.select(instrument_id=number)


def _depends_on(state: State, pair: Listing, moved: Listing) -> bool:
    coin, currency = pair.instrument.base_asset, pair.instrument.currency
    is_valued = rate_depends_on(state, coin, moved) or rate_depends_on(state, currency, moved)
    shares_coin = moved.instrument.base_asset in {coin, currency}
    return bool(coin) and (shares_coin or is_valued)


def _is_protective(order: Order) -> bool:
    """Whether it is a stop, also a triggered one, or would take the other leg of an OCO along."""
    return bool(order.terms.stop_price or order.linked_id)


def _rank(order: Order) -> tuple[bool, bool, int]:
    return _is_protective(order), bool(order.flags & OrderFlag.REDUCE_ONLY), -order.order_id


def _trim(state: State, out: Emitter, order: Order) -> None:
    """Lower an order to what closes the position, unless ending its competitors is enough."""
    owner, listing = order.account_id, state.listings[order.instrument_id]
    excess = opening_qty(state, owner, listing, order.side)
    if excess <= 0:
        return
    for other in sorted(_competitors(state, order), key=_rank):
        if other.side == order.side:
            pair = state.listings[other.instrument_id]
            shrink_by(state, out, other, opening_qty(state, owner, pair, other.side), _REASON)
        else:  # the coin is its currency
            cancel(state, out, other, _REASON)
        excess = opening_qty(state, owner, listing, order.side)
        if excess <= 0 or _is_secured(state, owner, listing):
            return
    shrink_by(state, out, order, excess, _REASON)


def _competitors(state: State, stop: Order) -> Iterator[Order]:
    """The plain orders, in any pair, that sell or buy back the coins that a stop protects."""
    coin = state.listings[stop.instrument_id].instrument.base_asset
    if not (coin and _is_protective(stop)):
        return
    balance = state.risk.balance(stop.account_id, coin)
    if balance >= 0 if stop.side == Side.BUY else balance <= 0:
        return
    for order in state.open_orders.select(account_id=stop.account_id):
        terms = state.listings[order.instrument_id].instrument
        asset = terms.base_asset if order.side == stop.side else terms.currency
        if terms.base_asset and asset == coin and not (_is_protective(order) or order.is_suspended):
            yield order


def _is_secured(state: State, account_id: int, listing: Listing) -> bool:
    limits = state.risk.account_limits.get(account_id)
    if limits is None:
        return True
    is_margin = limits.account_type == AccountType.MARGIN
    if not (is_margin or limits.credit_limit):
        return True
    currency = listing.instrument.currency
    lag = price_lag_charge(state, limits, currency, with_latest=False)
    worth = value_collateral(state, account_id, currency)
    if is_margin and lag.margin > max(worth.spare(limits), 0):
        return False
    used, (others, family_limit) = credit_used(worth), family_credit(state, account_id, listing)
    is_over_own = 0 < limits.credit_limit < used + lag.credit
    is_over_family = 0 < family_limit < used + lag.credit + others
    return not (lag.credit and (is_over_own or is_over_family))
