"""The protection price of an order without a limit (R8.7, R8.11), also called its reach.

It is fixed when the order is entered, replaced or released. An account with a type, a collar or a
credit limit is *bounded*: its orders never execute beyond that price, in continuous trading or in
an uncross, so they cannot cost more than is reserved. An auction or a moving band can extend the
price if the account can pay (`further_reach.py`).

| order            | starts from                                    | protection price         |
|------------------|------------------------------------------------|--------------------------|
| market, to-limit | far touch, else last, else reference price     | plus the collar          |
| stop to buy      | the same, or its stop price if that is higher  | plus the collar          |
| stop to sell     | the same                                       | less the collar          |
| peg              | the same                                       | plus the collar, its cap |

- The collar is the account's, else the static band, else 5 %. For a sale it is subtracted.
- In an auction call the mark replaces the far touch, because nothing trades at once and one quote
  says little about the uncross price.
- A released stop gets a new protection price, and a buy none beyond what its account can pay
  (`market_cost.py`). With an account's collar it starts from the collar's reference price: no check
  has seen the far touch at that moment, and it may be a stub quote (R8.7).
- A peg stays at its protection price when the market moves beyond it.
- An order with a limit needs no protection price. But a sale executes at its limit or better, so it
  is checked at the far touch if that is higher. A low limit thus cannot make a large sale small.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.prices.marks import (
    closing_range,
    collar_reference,
    protection_price,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import OrdType, Phase, Side
from exchange.model.market.band import NO_BAND
from exchange.model.money.risk import (
    BASIS_POINTS,
    MARKET_COLLAR_BP,
    RETAIL_COLLAR_BP,
    AccountFlag,
    AccountLimits,
)
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.units import PRICE_MAX

_BUY = Side.BUY.value
_PEGGED = OrdType.PEGGED.value
_CONTINUOUS = Phase.CONTINUOUS.value


class OrderProtection(NamedTuple):
    """The price at which an order is reserved, and the protection price that limits its fills.

    Attributes:
        worst: the price for reservations and risk checks; 0 = no price is available.
        cap: the worst price at which the order may execute; 0 = any.
    """

    worst: int
    cap: int


def collar_bp(limits: AccountLimits) -> int:
    """An account's collar in basis points: its own, or the default for retail; 0 = none."""
    return limits.collar_bp or (RETAIL_COLLAR_BP if limits.flags & AccountFlag.RETAIL else 0)


def order_protection(
    state: State, listing: Listing, order: NewOrder | Order, terms: OrderTerms = NO_TERMS
) -> OrderProtection:
    """The reserved price and the protection price of an order that is entered now."""
    is_pegged = order.ord_type == _PEGGED
    if order.price and not is_pegged:
        return OrderProtection(risk_check_price(listing, order.side, order.price), 0)
    is_buy = order.side == _BUY
    limits = state.risk.account_limits.get(order.account_id)
    start_price = _starting_price(listing, order.side)
    if is_buy:
        start_price = max(start_price, terms.stop_price)
    is_bounded = limits is not None and bool(
        limits.account_type or limits.credit_limit or collar_bp(limits)
    )
    # An unbounded buy trades past the far touch, which may be one lot, so the mark is a floor.
    floor = collar_reference(listing) if is_buy else 0
    worst = max(start_price, floor) or terms.stop_price
    cap = 0
    if limits is not None and is_bounded and start_price:
        width_bp = collar_bp(limits) or listing.instrument.static_band_bp or MARKET_COLLAR_BP
        cap = collar_limit(order.side, start_price, width_bp)
        if is_buy:
            worst = cap
    if is_pegged and terms.peg_limit:
        if is_buy:
            worst = min(cap, terms.peg_limit) if cap else terms.peg_limit
            cap = worst if is_bounded else 0
        else:
            worst = worst or terms.peg_limit
    return OrderProtection(worst, cap)


def risk_check_price(listing: Listing, side: int, price: int) -> int:
    """The price at which a limit order is checked: its limit, or for a sale a higher far touch."""
    return price if side == _BUY else max(price, _starting_price(listing, side))


def released_stop_protection(state: State, listing: Listing, stop: Order) -> OrderProtection:
    """The prices of a triggered stop without a limit, before its funds are considered."""
    protection = order_protection(state, listing, stop)
    limits = state.risk.account_limits.get(stop.account_id)
    collar = collar_bp(limits) if limits is not None else 0
    reference = collar_reference(listing) if collar else 0
    if not reference:
        return protection
    cap = collar_limit(stop.side, reference, collar)
    return OrderProtection(cap if stop.side == _BUY else reference, cap)


def forced_order_limit(listing: Listing, side: int) -> int:
    """The worst price at which a liquidation order may execute; 0 = there is no mark.

    It starts from the mark, because the far touch may be a stub quote.
    """
    return tighter_limit(side, _liquidation_collar(listing, side), protection_price(listing, side))


def _liquidation_collar(listing: Listing, side: int) -> int:
    """The end of the static band, or else 5 % from the mark, or an option's closing range."""
    band = listing.static_band()
    if band is not NO_BAND:
        return band.high if side == _BUY else band.low
    is_modelled = listing.underlying or listing.supplied.mark.mark_price
    mark = valuation_price(listing) if is_modelled else collar_reference(listing)
    if listing.underlying:
        distance = closing_range(listing, mark)
        limit = mark + distance if side == _BUY else mark - distance
        return max(min(limit, PRICE_MAX), 1)
    return collar_limit(side, mark, MARKET_COLLAR_BP) if mark else 0


def tighter_limit(side: int, one: int, other: int) -> int:
    """The less aggressive of two limit prices, where 0 means no limit."""
    return min(one or other, other or one) if side == _BUY else max(one, other)


def collar_limit(side: int, price: int, bp: int) -> int:
    """The most aggressive limit that is at most `bp` basis points through `price`."""
    if side == _BUY:
        return min(price * (BASIS_POINTS + bp) // BASIS_POINTS, PRICE_MAX)
    return max(-(price * (bp - BASIS_POINTS) // BASIS_POINTS), 1)


def _starting_price(listing: Listing, side: int) -> int:
    """The far touch in continuous trading, and the mark in other phases. Each backs the other."""
    mark = collar_reference(listing)
    if mark and listing.phase != _CONTINUOUS:
        return mark
    return listing.book.opposite(side).best_price() or mark
