"""R8.7, R8.11: the protection price ("reach") of an order without a limit.

One figure an order, settled when it comes in (new, replaced, released) and kept until then.
Accounts that have a type, a collar or a credit limit are *bounded*: their orders never execute
beyond it, in continuous trading and in an uncross alike, so nothing can cost more than is reserved.
An auction or a moving band can extend the reach, if the account can pay (`further_reach.py`).

| order            | starts from                                    | its reach                |
|------------------|------------------------------------------------|--------------------------|
| market, to-limit | far touch, else last, else reference price     | plus the collar          |
| stop to buy      | the same, or its stop price if that is higher  | plus the collar          |
| stop to sell     | the same                                       | less the collar          |
| peg              | the same                                       | plus the collar, its cap |

The collar is the account's, else the static band, else 5 %; for a sell it is less, not plus. In a
call nobody is met at once, and one quote says little about the uncross price: there the mark stands
for the far touch. A released stop gets a reach again, and a buy none beyond what it can pay
(`market_cost.py`).
In an account with a collar that starts from the last price:
nobody checked a far touch when it was released, and a stub quote is none (R8.7). A peg stays at its
reach when the market runs away. An order with a price needs none: its price is its reach. But a
sale executes at its limit or better, so it is checked at the far touch where that is higher: a low
limit makes no large sale small.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.risk.prices.marks import (
    anchor_of,
    closing_range,
    protection_price,
    quoted_mark,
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


class Reach(NamedTuple):
    """`worst`: the price that is reserved, 0 = nothing says one; `cap`: 0 = it is not bounded."""

    worst: int
    cap: int


def collar_bp(limits: AccountLimits) -> int:
    """The collar of an account, basis points; 0 = none."""
    return limits.collar_bp or (RETAIL_COLLAR_BP if limits.flags & AccountFlag.RETAIL else 0)


def reach_of(
    state: State, listing: Listing, order: NewOrder | Order, terms: OrderTerms = NO_TERMS
) -> Reach:
    """The reach of an order that comes in with these terms now (table in the module docstring)."""
    pegged = order.ord_type == _PEGGED
    if order.price and not pegged:
        return Reach(judged_at(listing, order.side, order.price), 0)
    buying = order.side == _BUY
    limits = state.risk.account_limits.get(order.account_id)
    price = _start(listing, order.side)
    if buying:
        price = max(price, terms.stop_price)
    is_bounded = limits is not None and bool(
        limits.account_type or limits.credit_limit or collar_bp(limits)
    )
    # What is not bounded goes on behind the far touch, where one lot may stand.
    worst, cap = max(price, anchor_of(listing) if buying else 0) or terms.stop_price, 0
    if limits is not None and is_bounded and price:
        reach = collar_bp(limits) or listing.instrument.static_band_bp or MARKET_COLLAR_BP
        cap = beyond(order.side, price, reach)
        if buying:
            worst = cap
    if pegged and terms.peg_limit:
        if buying:
            worst = min(cap, terms.peg_limit) if cap else terms.peg_limit
            cap = worst if is_bounded else 0
        else:
            worst = worst or terms.peg_limit
    return Reach(worst, cap)


def judged_at(listing: Listing, side: int, price: int) -> int:
    """The price at which an order with this limit is judged."""
    return price if side == _BUY else max(price, _start(listing, side))


def reach_at_release(state: State, listing: Listing, stop: Order) -> Reach:
    """The reach of a stop without a price that was triggered, before its funds are considered."""
    reach = reach_of(state, listing, stop)
    limits = state.risk.account_limits.get(stop.account_id)
    collar = collar_bp(limits) if limits is not None else 0
    if collar and (mark := anchor_of(listing)):
        cap = beyond(stop.side, mark, collar)
        reach = Reach(cap if stop.side == _BUY else mark, cap)
    return reach


def reach_of_forced(listing: Listing, side: int) -> int:
    """The worst price of the venue's own order that closes a position; 0 = there is no mark.

    It starts from the mark, not from the far touch: a stub quote is no market.
    """
    return tighter(side, _forced_collar(listing, side), protection_price(listing, side))


def _forced_collar(listing: Listing, side: int) -> int:
    band = listing.static_band()
    if band is not NO_BAND:
        return band.high if side == _BUY else band.low
    is_modelled = listing.underlying or listing.supplied.mark.mark_price
    mark = quoted_mark(listing) if is_modelled else anchor_of(listing)
    if listing.underlying:
        reach = closing_range(listing, mark)
        return max(min(mark + (reach if side == _BUY else -reach), PRICE_MAX), 1)
    return beyond(side, mark, MARKET_COLLAR_BP) if mark else 0


def tighter(side: int, one: int, other: int) -> int:
    """The less aggressive of two limits; 0 = none."""
    return min(one or other, other or one) if side == _BUY else max(one, other)


def beyond(side: int, price: int, bp: int) -> int:
    """The last price that is no more than `bp` basis points worse than another."""
    if side == _BUY:
        return min(price * (BASIS_POINTS + bp) // BASIS_POINTS, PRICE_MAX)
    return max(-(price * (bp - BASIS_POINTS) // BASIS_POINTS), 1)


def _start(listing: Listing, side: int) -> int:
    mark = anchor_of(listing)
    if mark and listing.phase != _CONTINUOUS:
        return mark
    return listing.book.opposite(side).best_price() or mark
