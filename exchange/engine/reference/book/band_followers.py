"""R4.7: the resting orders whose price follows the price band.

They are triggered market stops, and limit orders that a band has repriced. Each has both a `price`
and a `cap_price`. For a limit order, `cap_price` is the limit that its owner gave.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Side, TimeInForce
from exchange.model.event import Restated
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_12

_MARKET_STOPS = frozenset({OrdType.STOP, OrdType.TRAILING_STOP, OrdType.MARKET_IF_TOUCHED})
_OWN_CAPS = frozenset({OrdType.PEGGED, OrdType.MARKET_TO_LIMIT})
"""These types use `cap_price` for their own protection price, so they never follow a band."""
_NOT_IN_CALLS = OrderFlag.ALL_OR_NONE | OrderFlag.POST_ONLY | OrderFlag.POST_ONLY_REPRICE


def is_market_stop(order: Order) -> bool:
    """Whether the order is a stop without a limit."""
    return order.ord_type in _MARKET_STOPS


def can_join_call(order: NewOrder | Order) -> bool:
    """Whether the order's instructions let it wait for an auction and trade there."""
    is_immediate = order.time_in_force in {TimeInForce.IOC, TimeInForce.FOK}
    return not (is_immediate or order.flags & _NOT_IN_CALLS)


def is_follower(order: Order) -> bool:
    """Whether the order rests at a price that a band gave it."""
    if not (order.is_resting and order.price and order.cap_price):
        return False
    if order.ord_type in _OWN_CAPS:
        return False
    return is_market_stop(order) or order.price != order.cap_price


def keep_limit(state: State, listing: Listing, order: Order) -> None:
    """Save an order's limit in `cap_price` before a band reprices it. It must be off the book."""
    if state.rules_version < RULES_12 or order.ord_type in _OWN_CAPS or not can_join_call(order):
        return
    if not (order.cap_price or is_market_stop(order)):
        order.cap_price = order.price
    state.expect_followers(listing)


def on_passive_tick(listing: Listing, side: int, price: int) -> int:
    """Round a price to a tick: down for a buy, up for a sell. Returns 0 if that is invalid."""
    tick = listing.instrument.tick_size
    tick_count = price // tick if side == Side.BUY else -(-price // tick)
    rounded = tick_count * tick
    rounded = listing.instrument.on_tick_table(rounded, side)
    return rounded if rounded <= PRICE_MAX else 0


def restate_at_band(state: State, out: Emitter, order: Order, price: int) -> None:
    """Reprice an order that is off the book, and emit its restatement."""
    order.price = price
    order.last_ts_ns = state.now_ns
    state.reserve(order)
    out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))


def adopt_held_stops(state: State, listing: Listing) -> None:
    """At the activation of rules 12, let stops follow the band unless their owner repriced them."""
    for order in state.open_orders.select(instrument_id=listing.instrument.instrument_id):
        if not is_follower(order):
            continue
        protection_price = on_passive_tick(listing, order.side, order.cap_price)
        if is_market_stop(order) and order.price == protection_price:
            state.expect_followers(listing)
        else:
            order.cap_price = 0
