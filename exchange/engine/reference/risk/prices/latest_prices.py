"""Latest prices (R19.7): trades and quotes that the valuation price has not confirmed.

A *far trade* lies outside the confirmed range around the valuation price. A *run* is a series of
trades near one price at or beyond an end of that range. `Listing.discovery` tracks both.
"""

from __future__ import annotations

from exchange.engine.reference.control.timers import later
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Phase
from exchange.model.money.risk import POSITION_MAX
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.model.versions.rules_version import RULES_12

RUN_SPREAD = 10
"""A run ends with a trade that is more than a tenth away from the run's mean price."""
SUPPLIED_SPREAD = 100
"""Without a guard price, trades within a hundredth of a supplied mark agree with it."""
FEED_DELAY_NS = 60 * NS_PER_S
"""Prices that are supplied at least this long after a far trade overrule that trade."""


def confirmed_range(listing: Listing) -> tuple[int, int]:
    """The lowest and highest price that agree with the valuation price.

    It is (0, 0) for an instrument whose valuation price follows every trade.
    """
    valuation = listing.guard.valuation
    if valuation.price or listing.perpetual:
        return valuation.low, valuation.high
    mark = listing.supplied.mark.mark_price
    spread = mark // SUPPLIED_SPREAD
    return mark - spread, min(mark + spread, PRICE_MAX)


def record_price_evidence(state: State, listing: Listing, price: int, qty: int) -> None:
    """Count a trade as evidence for or against the valuation price."""
    low, high = confirmed_range(listing)
    if not high or state.rules_version < RULES_12:
        return
    discovery = listing.discovery
    run_price = discovery.run_price
    is_on_run_side = run_price < high if price <= low else run_price > low
    if low < price < high:  # the run ends
        discovery.run_price = discovery.run_qty = 0
    elif not is_on_run_side or abs(price - run_price) > run_price // RUN_SPREAD:  # a run starts
        discovery.run_price = price
        discovery.run_qty = qty
    else:
        total_qty = discovery.run_qty + qty
        discovery.run_price = (run_price * discovery.run_qty + price * qty) // total_qty
        discovery.run_qty = min(total_qty, POSITION_MAX)
    if low <= price <= high:  # volume at the valuation price disproves as much far volume
        discovery.doubt_qty -= qty
        if discovery.doubt_qty <= 0:
            forget_far_trades(listing)
        return
    if price < low:
        discovery.low = min(discovery.low or price, price)
    else:
        discovery.high = max(discovery.high, price)
    discovery.doubt_qty = min(discovery.doubt_qty + qty, POSITION_MAX)
    discovery.traded_ns = state.now_ns


def reverse_far_trade(listing: Listing, price: int, qty: int) -> None:
    """Stop counting a busted or corrected trade against the valuation price."""
    low, high = confirmed_range(listing)
    if low <= price <= high:
        return
    discovery = listing.discovery
    discovery.run_price = discovery.run_qty = 0
    discovery.doubt_qty -= qty
    if discovery.doubt_qty <= 0:
        forget_far_trades(listing)


def forget_far_trades(listing: Listing) -> None:
    """Stop counting any earlier trade against the valuation price."""
    discovery = listing.discovery
    discovery.low = discovery.high = discovery.doubt_qty = discovery.traded_ns = 0


def forget_reached_trades(listing: Listing) -> None:
    """Drop the run and the far trades that the confirmed range has reached."""
    low, high = confirmed_range(listing)
    discovery = listing.discovery
    if low < discovery.run_price < high:
        discovery.run_price = discovery.run_qty = 0
    if discovery.low >= low:
        discovery.low = 0
    if discovery.high <= high or not high:
        discovery.high = 0
    if not (discovery.low or discovery.high):
        forget_far_trades(listing)


def reset_price_evidence(listing: Listing) -> None:
    """Drop the far trades, the run and the last thin auction, once a price is confirmed."""
    forget_far_trades(listing)
    discovery = listing.discovery
    discovery.run_price = discovery.run_qty = discovery.collar_price = 0


def former_price(state: State, listing: Listing) -> int:
    """The price before an auction that moved it by more than a width; 0 once that has expired."""
    discovery = listing.discovery
    return 0 if 0 < discovery.former_until_ns <= state.now_ns else discovery.former_price


def update_former_price_expiry(state: State, listing: Listing) -> None:
    """Start or reset the expiry of the pre-auction price after a change of phase or session.

    Only unbroken continuous trading in the regular session lets it expire.
    """
    discovery = listing.discovery
    if not former_price(state, listing):
        return
    if listing.phase != Phase.CONTINUOUS or listing.hours.extended_from:
        discovery.former_until_ns = 0
    elif not discovery.former_until_ns:
        discovery.former_until_ns = later(state.now_ns, listing.session.rules.volatility_call_ns)


def latest_prices(state: State, listing: Listing) -> list[int]:
    """The lowest latest price below the confirmed range and the highest above it, if any."""
    low, high = confirmed_range(listing)
    if not high or state.rules_version < RULES_12:
        return []
    discovery = listing.discovery
    bid, _, ask, _ = listing.book.shown()
    if listing.phase != Phase.CONTINUOUS:  # nobody can take a quote, so both sides must agree
        bid, ask = sorted((bid, ask)) if bid and ask else (0, 0)
    indicative_price = listing.session.indicated.price
    pre_auction_price = former_price(state, listing)
    low_candidates = (low, discovery.low, ask, indicative_price, pre_auction_price)
    lowest = min(price for price in low_candidates if price)
    highest = max(high, discovery.high, bid, indicative_price, pre_auction_price)
    return [price for price in (lowest, highest) if not low <= price <= high]
