"""R19.7: the prices that the market has shown, but that the valuation price has not confirmed."""

from __future__ import annotations

from exchange.engine.reference.control.timers import later
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.money.risk import POSITION_MAX
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.model.versions.rules_version import RULES_12

RUN_SPREAD = 10
"""A run of trades ends a tenth away from its mean price."""
SUPPLIED_SPREAD = 100
"""Without a guard price, trades within a hundredth of a supplied mark agree with it."""
FEED_DELAY_NS = 60 * NS_PER_S
"""A mark that is supplied so long after a trade overrules it."""


def confirmed_range(listing: Listing) -> tuple[int, int]:
    """The prices that agree with the valuation price; (0, 0) if every trade sets that."""
    valuation = listing.guard.valuation
    if valuation.price or listing.perpetual:
        return valuation.low, valuation.high
    mark = listing.supplied.mark.mark_price
    spread = mark // SUPPLIED_SPREAD
    return mark - spread, min(mark + spread, PRICE_MAX)


def weigh_trade(state: State, listing: Listing, price: int, qty: int) -> None:
    """Count a trade for or against the valuation price."""
    low, high = confirmed_range(listing)
    if not high or state.rules_version < RULES_12:
        return
    seen = listing.discovery
    is_same_side = seen.run_price < high if price <= low else seen.run_price > low
    if low < price < high:
        seen.run_price = seen.run_qty = 0
    elif not is_same_side or abs(price - seen.run_price) > seen.run_price // RUN_SPREAD:
        seen.run_price, seen.run_qty = price, qty
    else:
        total = seen.run_qty + qty
        seen.run_price = (seen.run_price * seen.run_qty + price * qty) // total
        seen.run_qty = min(total, POSITION_MAX)
    if low <= price <= high:
        seen.doubt_qty -= qty
        if seen.doubt_qty <= 0:
            forget_far_trades(listing)
        return
    if price < low:
        seen.low = min(seen.low or price, price)
    else:
        seen.high = max(seen.high, price)
    seen.doubt_qty = min(seen.doubt_qty + qty, POSITION_MAX)
    seen.traded_ns = state.now_ns


def take_back_far_trade(listing: Listing, price: int, qty: int) -> None:
    """A trade was busted or corrected."""
    low, high = confirmed_range(listing)
    if low <= price <= high:
        return
    seen = listing.discovery
    seen.run_price = seen.run_qty = 0
    seen.doubt_qty -= qty
    if seen.doubt_qty <= 0:
        forget_far_trades(listing)


def forget_far_trades(listing: Listing) -> None:
    """Let no earlier trade count against the valuation price."""
    seen = listing.discovery
    seen.low = seen.high = seen.doubt_qty = seen.traded_ns = 0


def forget_reached_trades(listing: Listing) -> None:
    """Drop the far trades that the valuation price has reached."""
    low, high = confirmed_range(listing)
    seen = listing.discovery
    if low < seen.run_price < high:
        seen.run_price = seen.run_qty = 0
    if seen.low >= low:
        seen.low = 0
    if seen.high <= high or not high:
        seen.high = 0
    if not (seen.low or seen.high):
        forget_far_trades(listing)


def forget_evidence(listing: Listing) -> None:
    """Start again from a confirmed price."""
    forget_far_trades(listing)
    seen = listing.discovery
    seen.run_price = seen.run_qty = seen.collar_price = 0


def former_price(state: State, listing: Listing) -> int:
    """The valuation price before a far auction, while it still counts; else 0."""
    seen = listing.discovery
    return 0 if 0 < seen.former_until_ns <= state.now_ns else seen.former_price


def time_former_price(state: State, listing: Listing) -> None:
    """After a change of phase or session: only unbroken regular trading makes it lapse."""
    seen = listing.discovery
    if not former_price(state, listing):
        return
    if listing.phase != Phase.CONTINUOUS or listing.hours.extended_from:
        seen.former_until_ns = 0
    elif not seen.former_until_ns:
        seen.former_until_ns = later(state.now_ns, listing.session.rules.volatility_call_ns)


def latest_prices(state: State, listing: Listing) -> list[int]:
    """The lowest such price below the confirmed range and the highest above it, if any."""
    low, high = confirmed_range(listing)
    if not high or state.rules_version < RULES_12:
        return []
    seen = listing.discovery
    bid, _, ask, _ = listing.book.shown()
    if listing.phase != Phase.CONTINUOUS:  # nobody can take a quote, so both sides must agree
        bid, ask = sorted((bid, ask)) if bid and ask else (0, 0)
    shown = listing.session.indicated.price, former_price(state, listing)
    lowest = min(price for price in (low, seen.low, ask, *shown) if price)
    highest = max(high, seen.high, bid, *shown)
    return [price for price in (lowest, highest) if not low <= price <= high]
