"""The lending price (R19.8), which follows the guard price by half a protection width a day.

Two colluding accounts can trade any volume with each other at no cost. Volume therefore confirms a
price for valuation, but only time or an external price makes it safe to lend against.
"""

from __future__ import annotations

from exchange.engine.reference.risk.prices.asset_rates import AMOUNT_MAX, asset_links
from exchange.engine.reference.risk.prices.marks import (
    intrinsic_value,
    protection_width,
    spot_with_prices,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.units import DAY_NS


def _lending_price(state: State, listing: Listing) -> int:
    """The stored lending price, moved towards the guard price for each whole day since."""
    stored_price = listing.discovery.lending_price
    guard_price = listing.guard.valuation.price
    if not (stored_price and guard_price and listing.guard.valuation.protection_bp):
        return guard_price
    days = _days_passed(state, listing)
    max_move = days * (protection_width(listing, stored_price) // 2)
    return max(stored_price - max_move, min(guard_price, stored_price + max_move))


def _days_passed(state: State, listing: Listing) -> int:
    # The stored time can be in the future if the symbol came from a shard whose clock is ahead.
    return max(state.now_ns - listing.discovery.lending_ns, 0) // DAY_NS


def store_lending_price(state: State, listing: Listing) -> None:
    """Store the current lending price. Call this before the book moves the guard price."""
    discovery = listing.discovery
    price = _lending_price(state, listing)
    if price == listing.guard.valuation.price:
        discovery.lending_ns = state.now_ns
    else:  # the part of a day that has passed still counts towards the next step
        discovery.lending_ns += _days_passed(state, listing) * DAY_NS
    discovery.lending_price = price


def _lending_price_beyond_width(state: State, listing: Listing) -> int:
    price = _lending_price(state, listing)
    distance = abs(listing.guard.valuation.price - price)
    return price if distance and distance > protection_width(listing, price) else 0


def far_lending_price(state: State, listing: Listing) -> int:
    """The lending price if it is more than a protection width from the guard price; else 0.

    Long options are paid in full, so an option's lending price counts only above its mark, where
    the writer loses. It is at least the intrinsic value at the underlying's lending price.
    """
    if listing.supplied.mark.mark_price or not listing.is_active:
        return 0
    price = _lending_price_beyond_width(state, listing)
    if listing.underlying is None:
        return price
    if any(far_lending_price(state, share) for share in listing.delivered):
        spot = spot_with_prices(
            listing, lambda share: far_lending_price(state, share) or valuation_price(share)
        )
        if spot is not None:
            price = max(price, intrinsic_value(listing, spot))
    return price if price > valuation_price(listing) else 0


class RateRange:
    """The range of a pooled asset's exchange rate if its pairs may return to their lending prices.

    The pair `skipped` counts at its valuation price only.

    Attributes:
        cause: the first pair in the asset's chain that has a far lending price, if any.
    """

    def __init__(self, state: State, asset: str, skipped: Listing | None = None) -> None:
        self.cause: Listing | None = None
        # For each such pair, the fraction by which its return would multiply the rate.
        self._ratios: list[tuple[int, int]] = []
        while (link := asset_links(state).get(asset)) and link.pair:
            lending_price = far_lending_price(state, link.pair)
            mark = valuation_price(link.pair)
            if lending_price and mark and link.pair is not skipped:
                self.cause = self.cause or link.pair
                is_base = asset == link.pair.instrument.base_asset
                self._ratios.append((lending_price, mark) if is_base else (mark, lending_price))
            asset = link.parent

    def lowest(self, value: int) -> int:
        """Restate a value from the current rate to the lowest one."""
        return self._scaled(value, upwards=False)

    def highest(self, value: int) -> int:
        """Restate a value from the current rate to the highest one."""
        return self._scaled(value, upwards=True)

    def _scaled(self, value: int, *, upwards: bool) -> int:
        for numerator, denominator in self._ratios:
            if (numerator > denominator) == upwards:
                value = min(min(value, AMOUNT_MAX) * numerator // denominator, AMOUNT_MAX)
        return value
