"""R19.8: the lending price, which follows the venue's own book by half a width a day.

Two accounts can trade any volume with each other for nothing. So volume confirms a price for
valuation, but only time or a price from outside makes it safe to lend against.
"""

from __future__ import annotations

from exchange.engine.reference.risk.prices.asset_rates import AMOUNT_MAX, asset_links
from exchange.engine.reference.risk.prices.marks import intrinsic, quoted_mark, spot_by, width_at
from exchange.engine.reference.state import Listing, State
from exchange.model.units import DAY_NS


def _lending_price(state: State, listing: Listing) -> int:
    seen, guard_price = listing.discovery, listing.guard.valuation.price
    if not (seen.lending_price and guard_price and listing.guard.valuation.protection_bp):
        return guard_price
    days = _days_passed(state, listing)
    distance = days * (width_at(listing, seen.lending_price) // 2)
    return max(seen.lending_price - distance, min(guard_price, seen.lending_price + distance))


def _days_passed(state: State, listing: Listing) -> int:
    """The clock of the shard that a symbol came from can be ahead."""
    return max(state.now_ns - listing.discovery.lending_ns, 0) // DAY_NS


def store_lending_price(state: State, listing: Listing) -> None:
    """Record where it stands, before the book moves the guard price."""
    seen, price = listing.discovery, _lending_price(state, listing)
    if price == listing.guard.valuation.price:
        seen.lending_ns = state.now_ns
    else:
        seen.lending_ns += _days_passed(state, listing) * DAY_NS
    seen.lending_price = price


def _beyond_width(state: State, listing: Listing) -> int:
    price = _lending_price(state, listing)
    distance = abs(listing.guard.valuation.price - price)
    return price if distance and distance > width_at(listing, price) else 0


def far_lending_price(state: State, listing: Listing) -> int:
    """The lending price if it is far enough away to count; else 0.

    Options are paid in full, so only a price above the mark counts: the writer's loss.
    """
    if listing.supplied.mark.mark_price or not listing.is_active:
        return 0
    price = _beyond_width(state, listing)
    if listing.underlying is None:
        return price
    if any(far_lending_price(state, share) for share in listing.delivered):
        spot = spot_by(listing, lambda share: far_lending_price(state, share) or quoted_mark(share))
        price = price if spot is None else max(price, intrinsic(listing, spot))
    return price if price > quoted_mark(listing) else 0


class RateRange:
    """What a pooled asset is worth if each pair that values it may return to its lending price.

    Attributes:
        cause: the first such pair whose lending price is far, if any.
    """

    def __init__(self, state: State, asset: str, skipped: Listing | None = None) -> None:
        self.cause: Listing | None = None
        self._ratios: list[tuple[int, int]] = []
        while (link := asset_links(state).get(asset)) and link.pair:
            price, mark = far_lending_price(state, link.pair), quoted_mark(link.pair)
            if price and mark and link.pair is not skipped:
                self.cause = self.cause or link.pair
                is_base = asset == link.pair.instrument.base_asset
                self._ratios.append((price, mark) if is_base else (mark, price))
            asset = link.parent

    def lowest(self, value: int) -> int:
        """The least that a value at the present rate can become."""
        return self._scaled(value, upwards=False)

    def highest(self, value: int) -> int:
        """The most that a value at the present rate can become."""
        return self._scaled(value, upwards=True)

    def _scaled(self, value: int, *, upwards: bool) -> int:
        for then, now in self._ratios:
            if (then > now) == upwards:
                value = min(min(value, AMOUNT_MAX) * then // now, AMOUNT_MAX)
        return value
