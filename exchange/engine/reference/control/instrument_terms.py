"""What an instrument's terms set in motion: expiry, a new tick, conversion to a spot pair."""

from __future__ import annotations

from exchange.engine.reference.accounts.cash import book_cash
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.control.deliverables import link_extras
from exchange.engine.reference.control.matching_state import OptionState
from exchange.engine.reference.control.phase import close_listings
from exchange.engine.reference.control.phase_change import BY_ENGINE
from exchange.engine.reference.control.price_bands import convert_session, restart_band
from exchange.engine.reference.control.schedule import drop_schedule
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.fences.raising import note_expiry
from exchange.engine.reference.orders.removal import cancel, expire
from exchange.engine.reference.risk.margin_calls.sweep_timer import expire_supplied
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.risk.prices.price_guard import restart_guard
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, CancelReason, OrderFlag, PegType, Phase, TrailUnit
from exchange.model.market.auction_event import ScheduleChanged
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import PositionAdjusted
from exchange.model.versions.rules_version import RULES_10, RULES_12


def terms_fault(state: State, instrument: Instrument, former: Instrument | None) -> str:
    """The first field that does not fit the market or the instrument's past, or ""."""
    if former is not None:
        fixed = ["price_decimals", "price_offset"] + ["base_asset"] * bool(former.base_asset)
        for field in fixed:
            if getattr(instrument, field) != getattr(former, field):
                return field
    expiry_ns = instrument.expiry_ts_ns
    if 0 < expiry_ns <= state.now_ns and (former is None or expiry_ns != former.expiry_ts_ns):
        return "expiry_ts_ns"
    if instrument.option.underlying_id and (former is None or instrument.option != former.option):
        underlying = state.listings.get(instrument.option.underlying_id)
        if (
            underlying is None
            or underlying.perpetual
            or underlying.instrument.asset_class == AssetClass.OPTION
            or underlying.instrument.currency != instrument.currency
        ):
            return "option"
        own = state.listings[former.instrument_id] if former else None
        if own and state.rules_version >= RULES_10 and (own is underlying or own.options):
            return "option"
    return ""


def outdated_orders(state: State, instrument: Instrument, former: Instrument) -> list[Order]:
    """The open orders that changed terms no longer allow, by order id."""
    converts = instrument.base_asset != former.base_asset
    reticks = (instrument.tick_size, instrument.tick_table) != (former.tick_size, former.tick_table)
    if not (converts or reticks):
        return []
    return [
        order
        for order in state.open_orders.select(instrument_id=instrument.instrument_id)
        if (converts and order.flags & OrderFlag.REDUCE_ONLY)
        or (reticks and _is_off_tick(instrument, order))
    ]


def apply_terms(
    state: State,
    out: Emitter,
    listing: Listing,
    former: Instrument,
    operator: str,
    *,
    has_price: bool = False,
) -> None:
    """Follow an update, which the listing already shows. It `has_price` for its new terms."""
    instrument, instrument_id = listing.instrument, former.instrument_id
    state.asset_links = None
    del state.instrument_ids[former.symbol]
    state.instrument_ids[instrument.symbol] = instrument_id
    state.timers.discard(former.expiry_ts_ns, TimerKind.EXPIRY, instrument_id)
    schedule_expiry(state, instrument)
    if state.rules_version >= RULES_10:
        _follow_prices(state, out, listing, former, has_price=has_price)
    for order in outdated_orders(state, instrument, former):
        is_off = _is_off_tick(instrument, order)
        cancel(
            state,
            out,
            order,
            CancelReason.TICK_SIZE_CHANGED if is_off else CancelReason.REDUCE_ONLY_POSITION,
        )
    if instrument.tick_size != former.tick_size:
        listing.book.bids.curve = listing.book.asks.curve = None
        triggered = {stop.order_id for stop in listing.stops.triggered}
        for order in list(listing.stops.orders.values()):
            if order.order_id not in triggered:
                listing.stops.discard(order)
                listing.stops.add(order, instrument.tick_size)
    if instrument.base_asset != former.base_asset:
        _convert_positions(state, out, instrument, (operator, "converted to a spot pair"))


def _follow_prices(
    state: State, out: Emitter, listing: Listing, former: Instrument, *, has_price: bool
) -> None:
    """Forget the prices that new terms or a new reference price have made stale."""
    instrument, number = listing.instrument, former.instrument_id
    if bool(instrument.option.underlying_id) != bool(former.option.underlying_id):
        state.link_options()
    state.link_option(listing)
    link_extras(state)
    is_adjusted = (instrument.option, instrument.contract_multiplier) != (
        former.option,
        former.contract_multiplier,
    )
    if is_adjusted:
        listing.option_state = OptionState(number)
    if is_adjusted and has_price:
        _replace_traded_prices(state, listing)
    is_repriced = instrument.reference_price != former.reference_price and not listing.perpetual
    if is_adjusted or is_repriced or not listing.is_active:
        listing.option_state.kept_quote = 0
        expire_supplied(state, out, number)
        named = instrument.reference_price if is_repriced else 0
        restart_guard(state, out, listing, named or last_or_reference_price(listing))
    restart_band(listing)


def _replace_traded_prices(state: State, option: Listing) -> None:
    """R14.2: the trades so far were in another contract, so the reference price stands for them."""
    reference = option.instrument.reference_price
    if state.rules_version >= RULES_12 and option.underlying and option.last_price and reference:
        option.last_price = reference
        convert_session(state, option, lambda price: price and reference)


def schedule_expiry(state: State, instrument: Instrument) -> None:
    """Set the timer of an expiry that lies ahead."""
    if instrument.expiry_ts_ns > state.now_ns:
        state.timers.add(instrument.expiry_ts_ns, TimerKind.EXPIRY, instrument.instrument_id)


def expire_instrument(state: State, out: Emitter, instrument_id: int) -> None:
    """R14.1: close the instrument and expire its orders. Positions stay, for clearing."""
    listing = state.listings[instrument_id]
    if listing.session.schedule:
        drop_schedule(state, listing)
        out.emit(ScheduleChanged(instrument_id, 0, 0, 0))
    if listing.phase != Phase.CLOSED:
        close_listings(state, out, [listing], (BY_ENGINE, "expired"))
    for order in state.open_orders.select(instrument_id=instrument_id):
        expire(state, out, order, CancelReason.INSTRUMENT_EXPIRED)
    note_expiry(state, out, listing)


def _is_off_tick(instrument: Instrument, order: Order) -> bool:
    terms = order.terms
    if terms.peg != PegType.MIDPOINT and order.price % instrument.tick_at(order.price):
        return True
    steps = [terms.peg_offset, terms.peg_limit, terms.activation_price]
    if order.is_waiting or order.is_suspended:
        steps += [terms.stop_price, terms.trail if terms.trail_unit == TrailUnit.PRICE else 0]
    return any(step % instrument.tick_size for step in steps)


def _convert_positions(state: State, out: Emitter, pair: Instrument, why: tuple[str, str]) -> None:
    for account_id in sorted(state.positions):
        key = (account_id, pair.instrument_id)
        if qty := state.position(*key):
            held = state.risk.holding(*key)
            held.cost = held.opened_qty = 0
            state.move_position(*key, -qty)
            out.emit(PositionAdjusted(*key, -qty, 0, 0, *why))
            book_cash(state, out, account_id, (pair.base_asset, qty * pair.base_scale), why)
