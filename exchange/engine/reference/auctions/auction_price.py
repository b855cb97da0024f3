"""R6.2: the uncross price of an auction, from aggregated orders.

One function of two curves; it knows nothing of orders, members or phases. Self-trade prevention
plays no part here (R5), and hidden quantity counts in full (R6.3).

Candidates are the limits in the book (Xetra T7 market model). At a price p, demand is the market
buys plus all bids at p or above, supply the market sells plus all asks at p or below; the smaller
of the two executes and the difference is the surplus. A market order that its collar keeps from p
(R8.7) counts for neither, and no collar is a candidate. The price:

1. maximises the executable volume;
2. of those, minimises the absolute surplus;
3. of those, is the highest if all have buy surplus, the lowest if all have sell surplus,
   else the one closest to the reference price, the higher of two equally close;
4. is the reference price, on the tick at or below, if only market orders meet: if no limit adds to
   their volume. It is never worse than a limit that is left over: at least the highest bid, at most
   the lowest ask. Without a reference price the rules before decide, and where there is no limit
   either, nothing executes.

From rules version 9 on, the reference price wins wherever it executes as much without a surplus.
From version 10 on it also wins where it lies further in the direction of the surplus.

No order that comes in pays more than the upper end of the static band, or sells below the lower one
(R7.1), and what rests since the band was elsewhere moves no price out of it: market orders count
inside the band only, and a price outside becomes the last tick inside, if as much executes there.
Only where two limits cross outside the band the price lies there (R6.4).

The surplus falls with the price, so the best volume lies where it changes its sign: at the highest
limit with demand at least supply, or at the lowest with supply at least demand. Further away it
can only be equal where no limit lies between, which is the next limit to either side. So the price
is found by bisection: O(log levels) questions to the curves.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from typing import NamedTuple

from exchange.engine.reference.auctions.auction_curve import AuctionCurve
from exchange.model.enums import Side
from exchange.model.market.band import NO_BAND, Band
from exchange.model.units import PRICE_MAX

_BUY = Side.BUY.value
_SELL = Side.SELL.value


class Uncross(NamedTuple):
    """An auction's clearing price, volume and imbalance; price 0 = nothing executes.

    Attributes:
        price: in 1e-9 quote units.
        volume: executable quantity, base units.
        imbalance_side: the side with the surplus, 0 where there is none.
        imbalance_qty: the surplus, base units.
    """

    price: int = 0
    volume: int = 0
    imbalance_side: int = 0
    imbalance_qty: int = 0


class _Candidate(NamedTuple):
    """A possible auction price, with the demand and supply at that price."""

    price: int
    demand: int
    supply: int

    @property
    def volume(self) -> int:
        return min(self.demand, self.supply)

    @property
    def surplus(self) -> int:
        """Above 0 for buys."""
        return self.demand - self.supply


def find_uncross(
    bids: AuctionCurve,
    asks: AuctionCurve,
    market: Callable[[int], tuple[int, int]],
    reference_price: int,
    band: Band = NO_BAND,
    *,
    on_tick_table: Callable[[int, int], int] | None = None,
    follows_surplus: bool = False,
) -> Uncross:
    """The uncross of a book (rules in the module docstring).

    Args:
        bids: limits to buy.
        asks: limits to sell.
        market: quantity of market orders to buy and to sell that may execute at a price.
        reference_price: for ties and for market orders alone; 0 = there is none.
        band: the static band.
        on_tick_table: the instrument's; None applies rules version 8.
        follows_surplus: whether to apply rules version 10.
    """
    rounded = on_tick_table or (lambda price, _side: price)
    if reference_price:
        reference_price = rounded(band.nearest(reference_price, bids.tick_size), _BUY)

    def of_market(price: int) -> tuple[int, int]:
        buys, sells = market(price)
        return buys if price <= band.high else 0, sells if price >= band.low else 0

    def at(price: int) -> _Candidate:
        buys, sells = of_market(price)
        return _Candidate(price, buys + bids.from_on(price), sells + asks.up_to(price))

    candidates = [at(price) for price in _near(bids, asks, at)]
    volume = max((candidate.volume for candidate in candidates), default=0)
    between = _between_limits(bids, asks, reference_price)
    if between and volume <= min(of_market(between)) > 0:
        best = at(between)
    elif volume:
        best = _choose([c for c in candidates if c.volume == volume], reference_price)
    else:
        return Uncross()
    if on_tick_table and (on_tick := reference_price // bids.tick_size * bids.tick_size):
        even = at(on_tick)
        # The side with the surplus would pay the reference, so the other side should get it.
        is_pushed = even.surplus * best.surplus > 0 and (even.price - best.price) * best.surplus > 0
        if even.volume >= best.volume and (not even.surplus or (follows_surplus and is_pushed)):
            best = even
    end = band.nearest(best.price, bids.tick_size)
    on_table = rounded(end, _BUY if end < best.price else _SELL)
    inside = at(on_table if band.holds(on_table) else end)
    best = inside if inside.volume >= best.volume else best
    side = 0 if not best.surplus else _BUY if best.surplus > 0 else _SELL
    return Uncross(best.price, best.volume, side, abs(best.surplus))


def _between_limits(bids: AuctionCurve, asks: AuctionCurve, price: int) -> int:
    """The price, moved to where no limit crosses it; 0 if limits cross each other."""
    price = price // bids.tick_size * bids.tick_size  # a midpoint trade lies between two
    highest_bid = bids.prices[-1] if bids.prices else 0
    lowest_ask = asks.prices[0] if asks.prices else PRICE_MAX
    if not price or highest_bid >= lowest_ask:
        return 0
    return min(max(price, highest_bid), lowest_ask)


def _choose(most_volume: list[_Candidate], reference_price: int) -> _Candidate:
    least = min(abs(candidate.surplus) for candidate in most_volume)
    left = [candidate for candidate in most_volume if abs(candidate.surplus) == least]
    if all(candidate.surplus > 0 for candidate in left):
        return max(left)
    if all(candidate.surplus < 0 for candidate in left):
        return min(left)
    return min(left, key=lambda c: (abs(c.price - reference_price), -c.price))


def _near(bids: AuctionCurve, asks: AuctionCurve, at: Callable[[int], _Candidate]) -> list[int]:
    """The limits around the price where demand and supply meet, lowest first."""
    found: set[int] = set()
    for prices in (bids.prices, asks.prices):
        first_even = bisect_left(prices, 0, key=lambda price: -at(price).surplus)
        first_short = bisect_right(prices, 0, key=lambda price: -at(price).surplus)
        found.update(prices[max(first_even - 2, 0) : first_short + 2])
    return sorted(found)
