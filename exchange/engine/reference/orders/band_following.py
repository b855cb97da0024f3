"""R4.7: move released stops and repriced limits with the band, or into a call."""

from __future__ import annotations

from exchange.engine.reference.auctions.calls import lone_reach
from exchange.engine.reference.auctions.uncross import first_auctioned
from exchange.engine.reference.book.band_followers import (
    is_follower,
    is_market_stop,
    on_passive_tick,
    restate_at_band,
)
from exchange.engine.reference.book.executable_qty import is_in_reach
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.self_trade import is_prevented
from exchange.engine.reference.control.bands import interrupt
from exchange.engine.reference.control.phase_table import CALL_PHASES
from exchange.engine.reference.control.trading_reference import protected_price
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.further_reach import FurtherReach
from exchange.engine.reference.orders.incoming import enter
from exchange.engine.reference.perpetuals.order_checks import furthest_price
from exchange.engine.reference.risk.order_checks.price_protection import collar_limit, tighter_limit
from exchange.engine.reference.risk.prices.marks import collar_reference, protection_price
from exchange.engine.reference.risk.prices.price_guard import next_guard_step
from exchange.engine.reference.state import Listing, State, is_parked
from exchange.model.enums import Phase, Side
from exchange.model.money.risk import MARKET_COLLAR_BP
from exchange.model.money.valuation import PROTECTION_BP


def follow_band(state: State, out: Emitter, instrument_id: int) -> None:
    """Timer FOLLOW_BAND: review the orders that follow the band, in the order of their entry."""
    listing = state.listings[instrument_id]
    orders = _followers(state, listing)
    listing.discovery.follow_ns, listing.discovery.has_followers = 0, int(bool(orders))
    is_moving = bool(orders) and next_guard_step(state, listing) is not None
    for order in orders:
        if listing.phase != Phase.CONTINUOUS:
            break
        met = _met(listing, order) if is_follower(order) else None
        if met is None:
            continue
        if price := _next_price(state, listing, order, met.price):
            state.withdraw(order)
            restate_at_band(state, out, order, price)
            enter(state, out, listing, order)
        elif is_moving:
            state.review_guard_soon(listing)
        elif _needs_call(state, listing, order, met):
            _start_call(state, out, listing, met.price)
    if listing.phase in CALL_PHASES:
        join_call(state, out, listing)


def _start_call(state: State, out: Emitter, listing: Listing, price: int) -> None:
    seen = listing.discovery
    if state.now_ns < seen.next_call_ns:
        state.follow_band_soon(listing)
        return
    seen.called_id, seen.called_price = state.last_order_id, listing.last_price
    interrupt(state, out, listing, (price, protected_price(listing)), "price protection")


def join_call(state: State, out: Emitter, listing: Listing) -> None:
    """Let stops take part as market orders, and limits that would trade at their own price."""
    if listing.perpetual or not listing.discovery.has_followers:
        return
    for order in _followers(state, listing):
        price = 0
        if is_market_stop(order):
            order.worst_price = order.cap_price = order.price
        else:
            price = on_passive_tick(listing, order.side, order.cap_price)
            is_new = price not in {0, order.price} and listing.static_band().holds(price)
            if not (is_new and _met(listing, order)):
                continue
            if not FurtherReach(state, listing, price).is_funded(order):
                continue
        state.withdraw(order)
        restate_at_band(state, out, order, price)
        state.rest(order)


def _followers(state: State, listing: Listing) -> list[Order]:
    orders = state.open_orders.select(instrument_id=listing.instrument.instrument_id)
    return [order for order in orders if is_follower(order) and not is_parked(listing, order)]


def _own_limit(order: Order) -> int:
    return 0 if is_market_stop(order) else order.cap_price


def _met(listing: Listing, order: Order) -> Order | None:
    """The best opposite order, if only a band keeps the two from trading."""
    met = first_auctioned(listing.book.opposite(order.side))
    return met if met and is_in_reach(order.side, _own_limit(order), met.price) else None


def _next_price(state: State, listing: Listing, order: Order, opposite: int) -> int:
    """The end of the band, or else the opposite price, if that is further and funded; else 0."""
    side = order.side
    edge = _band_end(state, listing, order)
    if not edge:
        return 0
    static = listing.static_band()
    edge = tighter_limit(side, edge, static.high if side == Side.BUY else static.low)
    edge = tighter_limit(side, listing.matching.within_band(side, edge), _own_limit(order))
    for bound in (edge, tighter_limit(side, edge, opposite)):
        price = on_passive_tick(listing, side, bound)
        if not price or is_in_reach(side, order.price, price):
            return 0
        if listing.perpetual or FurtherReach(state, listing, price).is_funded(order):
            return price
    return 0


def _band_end(state: State, listing: Listing, order: Order) -> int:
    """The worst price that protection and the account's own collar allow now; 0 = unknown."""
    limits = state.risk.account_limits.get(order.account_id)
    collar = limits.collar_bp if limits else 0
    if listing.perpetual:
        edge = furthest_price(state, listing, order)
        if not edge:
            return 0
    else:
        edge = protection_price(listing, order.side)
    anchor = collar_reference(listing)
    if not anchor or (edge and not collar):
        return edge
    usual = PROTECTION_BP if listing.supplied.mark.mark_price else MARKET_COLLAR_BP
    return tighter_limit(order.side, edge, collar_limit(order.side, anchor, collar or usual))


def _needs_call(state: State, listing: Listing, order: Order, met: Order) -> bool:
    """Whether a call would let two orders trade, and nothing else will."""
    is_overruled = order.terms.stop_price and listing.supplied.mark.mark_price
    if listing.perpetual or is_overruled or listing.matching.band.pause_ts_ns:
        return False
    seen = listing.discovery
    were_called = max(order.order_id, met.order_id) <= seen.called_id
    if were_called and listing.last_price == seen.called_price:
        return False
    if is_market_stop(order) and (is_prevented(order, met) or is_prevented(met, order)):
        return False
    price = _own_limit(order) or met.price
    if is_market_stop(order) and not lone_reach(state, listing).holds(price):
        return False
    is_allowed = listing.static_band().holds(price)
    return is_allowed and FurtherReach(state, listing, price).is_funded(order)
