"""R4.7: stops and trailing stops.

From the trades of a command to the release of the stops that they trigger.

- A stop waits outside the book. Each print of the command is shown to the waiting stops in order:
  a buy is triggered by a print >= its stop price, a sell by one <= it.
- An if-touched order waits for the opposite move. A flag makes either kind watch the supplied mark
  (the prints, while there is none) or the supplied index price instead.
- Trailing stops move with the print that is better for them than any since entry: a sell's stop is
  then `trail` below it, a buy's above it, on the tick further away; it never moves back. The limit
  of a TRAILING_STOP_LIMIT moves as far (within 1 tick .. PRICE_MAX). TermsChanged tells the move,
  once a round, by order_id.
- A trailing stop with an activation price does nothing until a print, or the last price at its
  entry, is at least that good. A protected stop ignores prints that are far from the supplied mark;
  each new mark shows it the last price again.
- Triggered stops are released when the command is finished, in the order of the distance by which
  its prints passed them (greatest first), then of entry (order_id): Triggered, then they act as
  incoming orders, STOP as a market order (with the reach that R8.7 gives one now), STOP_LIMIT as a
  limit order. The stops that their trades
  trigger follow in the next round, until there is none.
- The static band may have moved since a stop was entered. A limit that reaches beyond it then
  becomes the end of the band (Restated, BAND_REPRICED): it is an order that comes in (R7.1).
- One that the last trade triggers on entry or replace acts at once. Before the first trade of a day
  the reference price stands for it: prices of before an ex-date trigger nothing.
- Outside CONTINUOUS triggered stops wait for it; they are marked already, whatever is printed next,
  unless the trade that triggered them is taken back (R9.4).
"""

from __future__ import annotations

import msgspec

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.stop_index import (
    IF_TOUCHED,
    ON_INDEX,
    ON_MARK,
    ON_TRADE,
    TriggeredStop,
    trailed,
    trigger_level,
    waits_for_rise,
)
from exchange.engine.reference.control.price_bands import sample_prints
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.incoming import enter
from exchange.engine.reference.orders.market_cost import release_reach
from exchange.engine.reference.orders.reduce_only import note_position
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.risk.order_checks.order_holds import is_held
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.state import Listing, State, awaits_regular_hours
from exchange.model.enums import CancelReason, OrdType, Phase, Side
from exchange.model.event import Restated, TermsChanged, Triggered
from exchange.model.orders.order_limits import WHOLE_BP
from exchange.model.orders.terms import OrderTerms
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_10

STOPS = frozenset(
    {
        OrdType.STOP.value,
        OrdType.STOP_LIMIT.value,
        OrdType.TRAILING_STOP.value,
        OrdType.TRAILING_STOP_LIMIT.value,
        *IF_TOUCHED,
    }
)
TRAILING = frozenset({OrdType.TRAILING_STOP.value, OrdType.TRAILING_STOP_LIMIT.value})
_BUY = Side.BUY.value
_CONTINUOUS = Phase.CONTINUOUS.value


def first_stop_price(listing: Listing, side: int, terms: OrderTerms) -> int:
    """Where a trailing stop begins: as given, else away from its activation price or the mark.

    0 if there is neither; it may lie outside the range of prices.
    """
    price = terms.activation_price or last_or_reference_price(listing)
    if terms.stop_price or not price:
        return terms.stop_price
    return trailed(side, listing.instrument.tick_size, price, terms.trail, terms.trail_unit)


def first_terms(listing: Listing, ord_type: int, side: int, terms: OrderTerms) -> OrderTerms:
    """The terms that an order begins with: a trailing stop has a stop price."""
    if ord_type not in TRAILING:
        return terms
    stop_price = first_stop_price(listing, side, terms)
    return msgspec.structs.replace(terms, stop_price=stop_price)


def place_stop(state: State, out: Emitter, listing: Listing, order: Order) -> None:
    """Let a stop that stands nowhere wait, or act at once if the last trade triggers it."""
    order.is_waiting = True
    state.keep(order)
    note_position(state, out, order)
    last = _last(listing, order)
    if _waits(order, last):
        listing.stops.add(order, listing.instrument.tick_size)
        start = order.terms.activation_price
        if start and last and (last <= start if order.side == _BUY else last >= start):
            _trail(state, listing, order, last)
            out.emit(TermsChanged(order.state(), order.terms))
    elif listing.phase == _CONTINUOUS:
        _release(state, out, listing, order, last)
    else:
        _mark(listing, order, last, last)


def take_back_print(listing: Listing, price: int) -> None:
    """R9.4: let the stops wait on that a revised trade triggered and that were not released yet."""
    for triggered in list(listing.stops.triggered):
        order = listing.stops.orders[triggered.order_id]
        if triggered.trigger_price == price and _waits(order, _last(listing, order)):
            listing.stops.discard(order)
            listing.stops.add(order, listing.instrument.tick_size)


def take_prints(state: State, out: Emitter, listing: Listing) -> None:
    """Show the prints since the last round to the waiting stops."""
    prints, listing.prints = listing.prints, []
    stops = listing.stops
    if prints:
        listing.option_state.kept_quote = 0
        sample_prints(state, listing, prints)
    if not prints or not stops.orders:
        return
    low, high = min(prints), max(prints)
    moved: dict[int, Order] = {}
    sources = (ON_TRADE,) if listing.supplied.mark.mark_price else (ON_TRADE, ON_MARK)
    for price in prints:
        for source in sources:
            for order in stops.reached_by(price, source):
                if _heeds(listing, order, price):
                    _mark(listing, order, high if waits_for_rise(order) else low, price)
        for order in stops.moved_by(price):
            if _heeds(listing, order, price):
                _trail(state, listing, order, price)
                moved[order.order_id] = order
    for _, order in sorted(moved.items()):
        out.emit(TermsChanged(order.state(), order.terms))


def show_supplied(listing: Listing) -> None:
    """Show a new mark and index price to the stops that watch them."""
    supplied = listing.supplied.mark
    for source, price in ((ON_MARK, supplied.mark_price), (ON_INDEX, supplied.index_price)):
        for order in listing.stops.reached_by(price, source) if price else ():
            if not awaits_regular_hours(listing, order, order.terms):
                _mark(listing, order, price, price)
                listing.book.touch()
    last = last_or_reference_price(listing) if listing.last_price and supplied.mark_price else 0
    for order in listing.stops.reached_by(last, ON_TRADE) if last else ():
        if order.terms.trigger_protect_bp and _heeds(listing, order, last):
            _mark(listing, order, last, last)
            listing.book.touch()


def release_stops(state: State, out: Emitter, listing: Listing) -> bool:
    """Release one round of triggered stops; say whether there was any."""
    count = len(listing.stops.triggered)
    for _ in range(count):
        # One that is released may cancel another (OCO, STP) or end continuous trading.
        if not listing.stops.triggered or listing.phase != _CONTINUOUS:
            break
        if state.brackets.touched and state.rules_version >= RULES_10:
            break  # exits must cover the fills so far before the next stop trades
        triggered: TriggeredStop = listing.stops.triggered[0]
        order = state.orders[triggered.order_id]
        listing.stops.discard(order)
        _release(state, out, listing, order, triggered.trigger_price)
    return count > 0


def _last(listing: Listing, order: Order) -> int:
    if awaits_regular_hours(listing, order, order.terms):
        return 0
    if order.flags & ON_INDEX:
        return listing.supplied.mark.index_price
    if order.flags & ON_MARK and listing.supplied.mark.mark_price:
        return listing.supplied.mark.mark_price
    last = last_or_reference_price(listing) if listing.last_price else 0
    return last if _heeds(listing, order, last) else 0


def _heeds(listing: Listing, order: Order, price: int) -> bool:
    if awaits_regular_hours(listing, order, order.terms):
        return False
    mark, most = listing.supplied.mark.mark_price, order.terms.trigger_protect_bp
    return not (most and mark) or abs(price - mark) * WHOLE_BP <= mark * most


def _waits(order: Order, last: int) -> bool:
    stop_price = trigger_level(order)
    return not last or (last < stop_price if waits_for_rise(order) else last > stop_price)


def _release(state: State, out: Emitter, listing: Listing, order: Order, price: int) -> None:
    order.is_waiting = False
    order.last_ts_ns = state.now_ns
    if not order.price:
        order.worst_price, order.cap_price = release_reach(state, listing, order)
    elif (price_on_table := listing.instrument.on_tick_table(order.price, order.side)) <= PRICE_MAX:
        order.price = price_on_table  # a trailing limit moves in the smallest tick
    state.reserve(order)
    out.emit(Triggered(price, order.state()))
    if is_held(state, order):
        cancel(state, out, order, CancelReason.CANCELED_BY_OPERATOR)
        return
    keep_in_band(out, listing, order)
    enter(state, out, listing, order)


def keep_in_band(out: Emitter, listing: Listing, order: Order) -> None:
    """Move a limit that reaches beyond the static band to the end of the band."""
    if not order.price:
        return
    (low, high), tick = listing.static_band(), listing.instrument.tick_size
    buying = order.side == _BUY
    end = high // tick * tick if buying else -(-low // tick) * tick
    end = listing.instrument.on_tick_table(end, order.side)
    if (order.price > high if buying else order.price < low) and low <= end <= high:
        order.price = end
        out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))


def _mark(listing: Listing, order: Order, extreme: int, price: int) -> None:
    listing.stops.discard(order)
    passed = -abs(extreme - order.terms.stop_price)
    listing.stops.add_triggered(order, TriggeredStop(passed, order.order_id, price))


def _trail(state: State, listing: Listing, order: Order, price: int) -> None:
    terms, tick = order.terms, listing.instrument.tick_size
    listing.stops.discard(order)
    stop_price = trailed(order.side, tick, price, terms.trail, terms.trail_unit)
    stop_price = (min if order.side == _BUY else max)(stop_price, terms.stop_price)
    if order.price:
        limit = order.price + stop_price - terms.stop_price
        order.price = min(max(limit, tick), PRICE_MAX // tick * tick)
    order.terms = msgspec.structs.replace(terms, stop_price=stop_price, activation_price=0)
    order.last_ts_ns = state.now_ns
    state.reserve(order)
    listing.stops.add(order, tick)
