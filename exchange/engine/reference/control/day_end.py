"""R2, R6.6, R10.1: the end of the trading day.

What ends with a day, whether an operator closes the market or the replicated day ends do it
(`schedule.py`): orders of the day, closing prices that become reference prices (R1.2: the previous
close), what the breaker remembers, used ids. Instruments that are open stay so (24/7 trading).
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import expire
from exchange.engine.reference.retirement.retire import begin_trading_day
from exchange.engine.reference.risk.margin_calls.calls_and_variation_margin import settle_variation
from exchange.engine.reference.risk.prices.settlement_price import close_valuation_day
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, InstrumentStatus, TimeInForce
from exchange.model.event import InstrumentChanged, TradingDayChanged


def day_orders(state: State, listings: Iterable[Listing]) -> list[Order]:
    """Open DAY, AT_THE_OPENING and AT_THE_CLOSE orders of some instruments, by order_id."""
    orders = state.open_orders.of_instruments(
        listing.instrument.instrument_id for listing in listings
    )
    return [order for order in orders if TimeInForce(order.time_in_force).is_of_the_day]


def expire_day_orders(state: State, out: Emitter, listings: Iterable[Listing]) -> None:
    """Expire the orders of the day of some instruments, by order_id."""
    for order in day_orders(state, listings):
        expire(state, out, order, CancelReason.END_OF_DAY)


def end_trading_day(state: State, out: Emitter, ended_ns: int) -> None:
    """End the day of the whole market, which was due at `ended_ns`, and begin the next."""
    expire_day_orders(state, out, state.listings.values())
    for listing in state.listings.values():
        roll_over(state, out, listing)
    settle_variation(state, out)
    begin_trading_day(state, ended_ns)
    out.emit(TradingDayChanged(state.trading_day))


def roll_over(state: State, out: Emitter, listing: Listing) -> None:
    """Begin an instrument's next day, from its closing price."""
    _take_over_closing_price(state, out, listing)
    session = listing.session
    session.auction_close = session.levels_tripped = 0
    session.has_traded = session.is_barred = False
    session.late.clear()
    state.note_halt(listing)
    state.follow_band_soon(listing)
    state.calls_touched.add(listing.instrument.instrument_id)


def _take_over_closing_price(state: State, out: Emitter, listing: Listing) -> None:
    # A midpoint trade may lie between two ticks; the reference price is on one.
    instrument = listing.instrument
    price = close_valuation_day(state, out, listing) // instrument.tick_size * instrument.tick_size
    if price in (0, instrument.reference_price) or instrument.status != InstrumentStatus.ACTIVE:
        return
    listing.instrument = msgspec.structs.replace(instrument, reference_price=price)
    out.emit(InstrumentChanged(0, listing.instrument))
