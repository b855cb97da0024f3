"""R3, R4: process an incoming order.

One course for every order that comes in: a new one, a replaced one (R4.4), a released stop (R4.7).
Before it trades, in this order:

- an order of the dark book goes its own way (`dark_matching.py`);
- PEGGED takes its price from the book (`pegs.py`) and goes its own way;
- FOK that cannot execute whole: canceled, FOK_NOT_FILLABLE (R4.3); with a minimum quantity, less of
  which would execute in sum at once: canceled, MIN_QTY_NOT_FILLABLE (R3.3); neither has any effect
  on others;
- post-only that would take: canceled, POST_ONLY_WOULD_TAKE, or with POST_ONLY_REPRICE moved one
  tick away from the order it would take, and restated (R3.3). Validation rejects a new or replaced
  one already; here it meets a stop-limit at its release;
- MARKET_TO_LIMIT takes the best opposite price as its limit (the displayed one; if all is hidden,
  the tick at or beyond it): so what it does not fill rests at the price of its last execution. A
  price beyond its reach (R8.7) or the static band (R7.1) is none. If that interrupts trading (R7.2)
  it has no limit yet, and waits for the price of the auction; but one that was restated on its way
  (R5) keeps the limit which that report told (R11.2).

What is left rests, or is canceled, UNFILLED_REMAINDER: IOC, MARKET, a released STOP that has no
protection price, and a MARKET_TO_LIMIT that executed nothing.
In a call phase, also one that it interrupted trading with
(R7.2), an order without a price rests and waits for the uncross (R3.1); in a halt that its trades
set off (R7.3) it does not.
"""

from __future__ import annotations

from exchange.engine.reference.book.band_followers import keep_limit, on_passive_tick
from exchange.engine.reference.book.executable_qty import (
    bound_of,
    executable_qty,
    is_in_reach,
    price_taken,
)
from exchange.engine.reference.book.matching import match
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.pro_rata import note_top_order
from exchange.engine.reference.control.trading_reference import follows_luld_plan
from exchange.engine.reference.dark.dark_matching import enter_dark
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.pegs import enter_peg
from exchange.engine.reference.orders.protection import protect_incoming
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.stale_orders import drop_unsafe_orders
from exchange.engine.reference.perpetuals.order_checks import admit_incoming
from exchange.engine.reference.state import Listing, State, awaits_regular_hours, joins_halted_call
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Phase, Side, TimeInForce
from exchange.model.event import Requeued, Restated
from exchange.model.market.dark import is_dark
from exchange.model.versions.rules_version import RULES_11, RULES_12

_BUY = Side.BUY.value
_PEGGED = OrdType.PEGGED.value
_MARKET_TO_LIMIT = OrdType.MARKET_TO_LIMIT.value
_CONTINUOUS = Phase.CONTINUOUS.value
_VOLATILITY_AUCTION = Phase.VOLATILITY_AUCTION.value
_AT_THE_CLOSE = TimeInForce.AT_THE_CLOSE.value
_IOC = TimeInForce.IOC.value
_FOK = TimeInForce.FOK.value
_REPRICE = OrderFlag.POST_ONLY_REPRICE.value
POST_ONLY = OrderFlag.POST_ONLY.value | _REPRICE
"""Either variant of post-only."""


def enter(state: State, out: Emitter, listing: Listing, order: Order) -> None:
    """Let a live order that stands nowhere act as incoming order, and settle what is left."""
    if listing.perpetual and not admit_incoming(state, out, listing, order):
        return
    if listing.is_guarded and not protect_incoming(state, out, listing, order):
        return
    if is_dark(order.flags):
        enter_dark(state, out, listing, order)
        return
    if order.ord_type == _PEGGED:
        enter_peg(state, out, listing, order)
        return
    if awaits_regular_hours(listing, order, order.terms):
        _await_regular_hours(state, out, order)
        return
    matches = listing.phase == _CONTINUOUS and order.time_in_force != _AT_THE_CLOSE
    if matches:
        drop_unsafe_orders(state, out, listing, order.side, bound_of(listing, order))
    if matches and order.price:
        _keep_within_limits(state, out, listing, order)
    if not _may_act(state, out, listing, order):
        return
    converts = matches and order.ord_type == _MARKET_TO_LIMIT and not order.price
    if converts:
        order.price = _best_limit(state, listing, order)
        if not order.price:
            cancel(state, out, order, CancelReason.UNFILLED_REMAINDER)
            return
    entered_qty = order.order_qty
    match(state, out, listing, order)
    if not order.leaves_qty:
        return
    if order.terms.stop_price and not order.price:
        _hold_stop(state, out, listing, order)
    waits = not matches or listing.phase == _VOLATILITY_AUCTION
    if waits and converts and not order.cum_qty:
        if order.order_qty == entered_qty:
            order.price = 0  # no report has told its limit: it takes the price of the auction
        converts = False
    never_rests = order.time_in_force == _IOC or order.budget or not (order.price or waits)
    if never_rests or (converts and not order.cum_qty):
        cancel(state, out, order, CancelReason.UNFILLED_REMAINDER)
    else:
        note_top_order(listing, order)
        state.rest(order)
        if joins_halted_call(state, listing, order):
            out.requeued(order)


def _await_regular_hours(state: State, out: Emitter, order: Order) -> None:
    if order.budget or order.time_in_force in {_IOC, _FOK}:
        cancel(state, out, order, CancelReason.UNFILLED_REMAINDER)
    else:
        state.rest(order)
        out.emit(Requeued(order.instrument_id, order.order_id, 1))


def price_beside(listing: Listing, side: int, taken: int) -> int:
    """The tick nearest to a price that does not take it; 0 if no valid price is left."""
    tick = listing.instrument.tick_size
    price = (taken - 1) // tick * tick if side == _BUY else (taken // tick + 1) * tick
    price = listing.instrument.on_tick_table(price, side)
    return price if listing.static_band().holds(price) else 0


def _keep_within_limits(state: State, out: Emitter, listing: Listing, order: Order) -> None:
    """R7.6: a limit beyond the limit up-limit down band becomes the band."""
    price = listing.matching.within_band(order.side, order.price)
    if price != order.price:
        if follows_luld_plan(state, listing):
            keep_limit(state, listing, order)
        order.price = price
        state.reserve(order)
        out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))


def _hold_stop(state: State, out: Emitter, listing: Listing, order: Order) -> None:
    """R4.7, R7.6: what a released stop cannot trade rests as far as it may go."""
    is_limited = listing.matching.band.high and listing.phase == _CONTINUOUS
    is_capped = order.cap_price and state.rules_version >= RULES_11 and order.time_in_force != _IOC
    if not (is_limited or is_capped):
        return
    bound = bound_of(listing, order)
    if order.side == _BUY and not is_capped:
        bound = min(bound, order.worst_price or bound)
    if price := on_passive_tick(listing, order.side, bound):
        order.price = price
        state.reserve(order)
        out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))
        if state.rules_version >= RULES_12:
            order.cap_price = price
            state.expect_followers(listing)


def _may_act(state: State, out: Emitter, listing: Listing, order: Order) -> bool:
    min_qty = order.terms.min_qty
    if order.time_in_force == _FOK or min_qty:
        executable = executable_qty(state, listing, order)
        if order.time_in_force == _FOK and executable < order.leaves_qty:
            cancel(state, out, order, CancelReason.FOK_NOT_FILLABLE)
            return False
        if executable < min_qty:
            cancel(state, out, order, CancelReason.MIN_QTY_NOT_FILLABLE)
            return False
    if order.flags & POST_ONLY:
        return _stays_passive(state, out, listing, order)
    return True


def _stays_passive(state: State, out: Emitter, listing: Listing, order: Order) -> bool:
    taken = price_taken(state, listing, order.side, order.price, order.leaves_qty)
    if not taken:
        return True
    beside = price_beside(listing, order.side, taken) if order.flags & _REPRICE else 0
    if not beside:
        cancel(state, out, order, CancelReason.POST_ONLY_WOULD_TAKE)
        return False
    order.price = beside
    out.emit(Restated(CancelReason.POST_ONLY_REPRICED.value, order.state()))
    return True


def _best_limit(state: State, listing: Listing, order: Order) -> int:
    opposite = listing.book.opposite(order.side)
    limit = opposite.best_price()
    if not limit:
        tick = listing.instrument.tick_size
        hidden = price_taken(state, listing, order.side, 0, order.leaves_qty)
        limit = -(-hidden // tick) * tick if order.side == _BUY else hidden // tick * tick
    return limit if is_in_reach(order.side, bound_of(listing, order), limit) else 0
