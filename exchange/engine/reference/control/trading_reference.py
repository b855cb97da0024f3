"""R7: an instrument's trading reference, the widths of its bands, and the collar of its calls."""

from __future__ import annotations

from exchange.engine.reference.book.band_followers import on_passive_tick
from exchange.engine.reference.control.session_state import SessionState
from exchange.engine.reference.risk.edition import has_trading_edition
from exchange.engine.reference.risk.prices.marks import (
    collar_reference,
    protection_price,
    protection_range,
    protection_width,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, Side
from exchange.model.market.band import NO_BAND, Band
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.units import PRICE_MAX
from exchange.model.venue.editions import LULD_PLAN_EDITIONS, ONE_BAND_EDITIONS

PLAN_COLLAR_BP = 500
PLAN_CHEAP_BP = 2_000
PLAN_PENNY_BP = 7_500
PLAN_TIER_2_BP = 1_000
PLAN_CHEAP_CENTS = 300
PLAN_PENNY_CENTS = 75
PLAN_LEAST_CENTS = 15
"""The figures of the US limit up-limit down plan and of its reopening auctions."""
DOUBLINGS_MAX = 62


def trading_reference(state: State, listing: Listing) -> int:
    """The price at the middle of the instrument's band or of its call's collar; 0 = none."""
    limit_reference = listing.discovery.pause_price or listing.matching.band.reference_price
    if limit_reference:
        return limit_reference
    if listing.session.rules.dynamic_band_bp:
        return trailing_price(state, listing)
    return protected_price(listing)


def protected_price(listing: Listing) -> int:
    """The price at the middle of price protection, or the last price where there is none."""
    return valuation_price(listing) if listing.is_guarded else collar_reference(listing)


def trailing_price(state: State, listing: Listing) -> int:
    """R7.2: the last trade that is old enough, else the last auction, else the reference price."""
    session = listing.session
    return old_trade(state, session) or session.dynamic_base or listing.instrument.reference_price


def old_trade(state: State, session: SessionState) -> int:
    """The price of the last trade before the dynamic band's window; 0 = none."""
    old = state.now_ns - session.rules.dynamic_window_ns
    found = 0
    for ts_ns, price in session.trail:
        if ts_ns > old:
            break
        found = price
    return found


def dynamic_band_bp(listing: Listing) -> int:
    """The width of the dynamic band in this session; 0 = there is none."""
    return -(-listing.session.rules.dynamic_band_bp * listing.hours.current.band_percent // 100)


def follows_luld_plan(state: State, listing: Listing) -> bool:
    """Whether the US plan governs the instrument's limit up-limit down band."""
    instrument = listing.instrument
    is_us_equity = instrument.asset_class == AssetClass.EQUITY and instrument.currency == "USD"
    is_limited = is_us_equity and listing.matching.rules.limit_band_bp > 0
    return is_limited and has_trading_edition(state, LULD_PLAN_EDITIONS)


def limit_band_width(state: State, listing: Listing, reference: int) -> int:
    """R7.6: the width of that band on each side, in ten-thousandths of a price unit."""
    bp, percent = listing.matching.rules.limit_band_bp, listing.hours.current.band_percent
    width = reference * bp
    if follows_luld_plan(state, listing):
        close = listing.instrument.reference_price or reference
        if close < _cents(listing, PLAN_PENNY_CENTS):
            width = min(_cents(listing, PLAN_LEAST_CENTS) * BASIS_POINTS, reference * PLAN_PENNY_BP)
        elif close <= _cents(listing, PLAN_CHEAP_CENTS):
            width = reference * max(bp, PLAN_CHEAP_BP)
        elif bp >= PLAN_TIER_2_BP and not listing.hours.extended_from:
            percent = min(percent, 100)
    return width * percent // 100


def _cents(listing: Listing, count: int) -> int:
    return int(count * 10**listing.instrument.price_decimals // 100)


def has_moving_band(listing: Listing) -> bool:
    """Whether it has price protection, a dynamic band or limit up-limit down."""
    has_own = listing.session.rules.dynamic_band_bp or listing.matching.rules.limit_band_bp
    return bool(has_own or listing.guard.valuation.protection_bp)


def own_band_decides(state: State, listing: Listing) -> bool:
    """Whether limit orders meet the instrument's own band instead of default price protection."""
    has_own = listing.matching.band.high or dynamic_band_bp(listing)
    if not has_own or listing.guard.valuation.is_explicit:
        return False
    return has_trading_edition(state, ONE_BAND_EDITIONS)


def call_edge(state: State, listing: Listing, side: int) -> int:
    """R19.3: beyond which price a limit starts a protection call; 0 = never.

    A thin auction moves this end of the band, for as long as its price is not disproved.
    """
    if own_band_decides(state, listing):
        return 0
    edge, seen = protection_price(listing, side), listing.discovery
    if not (edge and seen.collar_price):
        return edge
    near = protection_range(listing, seen.collar_price)
    if side == Side.BUY:
        end = on_passive_tick(listing, side, near.high)
        return max(edge, end) if seen.high >= seen.collar_price else edge
    end = on_passive_tick(listing, side, near.low)
    return min(edge, end) if 0 < seen.low <= seen.collar_price else edge


def call_collar(state: State, listing: Listing) -> Band:
    """R6.4: the prices at which a timed call may uncross now."""
    reference, seen = trading_reference(state, listing), listing.discovery
    if not reference:
        return NO_BAND
    ends = [_widened(state, listing, reference, seen.widenings)]
    others = [seen.collar_price, 0 if seen.pause_price else protected_price(listing)]
    ends += [_widened(state, listing, price, 0) for price in others if price]
    return Band(min(end.low for end in ends), max(end.high for end in ends))


def _widened(state: State, listing: Listing, price: int, times: int) -> Band:
    is_paused = listing.discovery.pause_price
    if is_paused and follows_luld_plan(state, listing):
        step = max(price * PLAN_COLLAR_BP // BASIS_POINTS, _cents(listing, PLAN_LEAST_CENTS), 1)
        distance = step * (times + 1)
        return Band(max(price - distance, 1), min(price + distance, PRICE_MAX))
    if is_paused:
        width = max(price * listing.matching.rules.limit_band_bp // BASIS_POINTS, 1)
    else:
        dynamic = price * listing.session.rules.dynamic_band_bp // BASIS_POINTS
        width = max(protection_width(listing, price), min(dynamic, PRICE_MAX))
    high = price + (width << min(times, DOUBLINGS_MAX))
    low = min(price - width, price * price // high)
    return Band(max(low, 1), min(high, PRICE_MAX))
