"""R2, R7.5: how halts and sessions change what the table of phases permits."""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.phase_table import NOT_REFUSED, refuse_new_in
from exchange.engine.reference.risk.edition import has_trading_edition
from exchange.engine.reference.state import Listing, State, awaits_regular_hours, is_parked
from exchange.model.command import NewOrder
from exchange.model.enums import HaltScope, OrderFlag, Phase, TimeInForce
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.venue.editions import COLLECTING_EDITIONS
from exchange.model.versions.rules_version import RULES_12

BARRED_DETAIL = "the circuit breaker has ended trading until the next trading day"
REGULAR_HOURS_DETAIL = (
    "an extended session is running: set extended_hours, or send an order with a quantity "
    "that can wait for the regular session"
)


def entry_phase(state: State, listing: Listing) -> int:
    """The phase whose orders an instrument takes: in a halt, that in which it will reopen."""
    session = listing.session
    if listing.phase != Phase.HALTED or not has_trading_edition(state, COLLECTING_EDITIONS):
        return listing.phase
    holds = session.holds
    for share in listing.delivered:
        holds |= share.session.holds
    if session.is_barred or holds & HaltScope.EX_DATE:
        return listing.phase
    is_early = session.halted_from in {Phase.PRE_OPEN, Phase.OPENING_AUCTION}
    return Phase.OPENING_AUCTION if is_early else Phase.VOLATILITY_AUCTION


def refuse_in_session(
    state: State, listing: Listing, order: NewOrder, terms: OrderTerms, flags: int
) -> int:
    """R8.2: why an order with these flags is not taken now, or 0."""
    tif = order.time_in_force
    reason = refuse_new_in(entry_phase(state, listing), tif, flags)
    if reason == R.AUCTION_MISSED and listing.hours.extended_from:
        return NOT_REFUSED
    if reason:
        if listing.session.is_barred and state.rules_version >= RULES_12:
            state.perpetuals.refusal = BARRED_DETAIL
        return R.INSTRUMENT_HALTED if listing.phase == Phase.HALTED else reason
    is_immediate = terms.cash_qty or tif in {TimeInForce.IOC, TimeInForce.FOK}
    if is_immediate and awaits_regular_hours(listing, order, terms):
        state.perpetuals.refusal = REGULAR_HOURS_DETAIL
        return R.TIME_IN_FORCE_NOT_IN_PHASE
    return NOT_REFUSED


def is_firm(listing: Listing, order: Order) -> bool:
    """Whether an order takes part in a call that takes no more cancels or replaces."""
    if not listing.hours.current.no_cancels or listing.session.is_extended:
        return False
    is_scheduled_call = listing.phase in {Phase.OPENING_AUCTION, Phase.CLOSING_AUCTION}
    if not is_scheduled_call or not listing.session.call_length_ns:
        return False
    is_exempt = order.flags & (OrderFlag.QUOTE | OrderFlag.DARK_BOOK) or is_parked(listing, order)
    return order.is_resting and order.is_auctioned() and not is_exempt
