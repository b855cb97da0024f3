"""Abuse of perpetuals: pushing the premium, and gaining from a related account's liquidation."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from exchange.model.enums import Side
from exchange.model.money.margin import MarkChanged
from exchange.model.money.perpetual import RATE_SCALE, FundingFixed, PositionSideChanged
from exchange.model.money.risk_event import VariationSettled
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS, NS_PER_S
from exchange.services.surveillance.detection.state import BUY, KEPT, Act, Finding, Market, traded
from exchange.services.surveillance.thresholds import Thresholds

SAMPLE_NS = 5 * NS_PER_S
PAYING_NS = 60 * NS_PER_S
"""The payments of a funding are booked within this time."""


class PremiumPush(msgspec.Struct):
    """A party's orders that pushed a perpetual's premium, and by how much (bp times ns)."""

    weight: float = 0.0
    orders: dict[int, Act] = {}


class PerpetualWatch(msgspec.Struct):
    """Surveillance's state of one perpetual: its index, premium and suspects of manipulation.

    Attributes:
        scale: the instrument's `cash_scale`.
        index: 0 while it is stale.
        watched_ns: how much of this funding interval has been sampled.
        suspects: by party, what it added to the last funding's premium in bp, and its orders.
        unit_funding: what that funding pays for one base unit.
        positions: by account, from the trades seen.
        sides: by account in hedge mode, the signed quantity of each `PositionSide`.
        isolated: the accounts whose sides have separate margin.
    """

    scale: int = 0
    mark: int = 0
    index: int = 0
    sampled_ns: int = 0
    watched_ns: int = 0
    pushes: dict[int, PremiumPush] = {}
    suspects: dict[int, tuple[float, list[Act]]] = {}
    funded_ns: int = 0
    unit_funding: float = 0.0
    positions: dict[int, int] = {}
    sides: dict[int, dict[int, int]] = {}
    isolated: list[int] = []

    def follow_side(self, event: PositionSideChanged) -> None:
        """Keep a hedged account's long or short."""
        own = self.sides.pop(event.account_id, {}) | {event.position_side: event.qty}
        if any(own.values()):
            self.sides[event.account_id] = own

    def held(self, account: int, sign: int) -> int:
        """An account's position, or in hedge mode its long (1) or short (-1)."""
        if account in self.sides:
            return sum(qty for qty in self.sides[account].values() if sign * qty > 0)
        return self.positions.get(account, 0)

    def count(self, buyer: int, seller: int, qty: int) -> None:
        """Follow a trade; a negative quantity takes it back."""
        for account, change in ((buyer, qty), (seller, -qty)):
            if position := self.positions.pop(account, 0) + change:
                self.positions[account] = position


def on_mark(
    market: Market, own: PerpetualWatch, event: MarkChanged, ts_ns: int, party: Callable[[int], int]
) -> None:
    """Like the engine, compare the book with the previous index."""
    if not own.index:
        own.sampled_ns = ts_ns
    elif (elapsed_ns := ts_ns - own.sampled_ns) >= SAMPLE_NS:
        own.sampled_ns, own.watched_ns = ts_ns, own.watched_ns + elapsed_ns
        if market.bid > own.index or 0 < market.ask < own.index:
            _sample(market, own, elapsed_ns, party)
    own.mark = event.mark.mark_price or own.mark
    own.index = event.mark.index_price if event.until_ts_ns else 0
    if ts_ns > own.funded_ns + PAYING_NS:
        own.suspects = {}


def _sample(
    market: Market, own: PerpetualWatch, elapsed_ns: int, party: Callable[[int], int]
) -> None:
    side, sign, price = (
        (BUY, 1, market.bid) if market.bid > own.index else (Side.SELL.value, -1, market.ask)
    )
    beyond = [
        (party(trader.owner), order.entry)
        for trader in market.traders.values()
        for order in trader.orders.values()
        if order.is_near and sign * (order.entry.price - own.index) > 0
    ]
    leading = next((x for x in beyond if (x[1].side, x[1].price) == (side, price)), None)
    if leading is None:
        return
    leader, best = leading
    others = (x.price for who, x in beyond if who != leader and x.side == side)
    lift = min(sign * (price - other) for other in (own.index, *others))
    quoted = (x for who, x in beyond if who == leader and x.side != side)
    if lift <= 0 or 2 * sum(x.qty for x in quoted if abs(x.price - price) <= lift) >= best.qty:
        return  # others agree with the price, or it trades either way there
    push = own.pushes.setdefault(leader, PremiumPush())
    push.weight += sign * 10_000 * lift / own.index * elapsed_ns
    push.orders[best.order_id] = best
    if len(push.orders) > KEPT:
        del push.orders[next(iter(push.orders))]
    if len(own.pushes) > KEPT:
        del own.pushes[min(own.pushes, key=lambda who: abs(own.pushes[who].weight))]


def on_funding(limits: Thresholds, own: PerpetualWatch, event: FundingFixed, ts_ns: int) -> None:
    """Keep those who moved the premium in the rate's direction. Payments show who gained."""
    own.suspects = {
        party: (bp, list(push.orders.values()))
        for party, push in own.pushes.items()
        if push.weight * event.rate > 0
        and (bp := abs(push.weight) / own.watched_ns) >= limits.premium_bp
    }
    own.unit_funding = abs(event.rate) * event.mark * own.scale / RATE_SCALE
    own.pushes, own.watched_ns, own.funded_ns = {}, 0, ts_ns


def on_payment(
    limits: Thresholds, own: PerpetualWatch, party: int, payment: VariationSettled
) -> Finding | None:
    """A finding if a suspect receives funding on much more than its orders offered to trade."""
    bp, orders = own.suspects.get(party, (0.0, []))
    largest = max((order.qty for order in orders), default=0)
    if not orders or payment.amount <= limits.premium_ratio * largest * own.unit_funding:
        return None
    del own.suspects[party]
    return Finding(
        "funding_manipulation",
        bp / max(limits.premium_bp, 1),
        f"{'Bids above' if orders[-1].side == BUY else 'Offers below'} the index and all other "
        f"orders moved the interval's premium by {bp:.0f} bp. The owner then received "
        f"{decimal_text(payment.amount, CASH_DECIMALS)} {payment.currency} of funding.",
        orders,
        sorted({payment.account_id, *(order.account for order in orders)}),
    )


def on_related_fill(
    limits: Thresholds, market: Market, own: PerpetualWatch, forced: Act, taken: Act
) -> Finding | None:
    """A finding if a related account took a liquidation order at a gain against the mark."""
    gain_bp = market.move_bp(forced.side, own.mark, taken.price)
    if not own.mark or gain_bp < limits.liquidation_gain_bp:
        return None
    return Finding(
        "related_liquidation",
        gain_bp / max(limits.liquidation_gain_bp, 1),
        f"{traded(taken.side).title()} {market.qty(taken.qty)} in the liquidation of a related "
        f"account, {gain_bp:.0f} bp better than the mark.",
        [forced, taken],
    )


def on_bankruptcy(
    market: Market, own: PerpetualWatch, forced: Act, related: Iterable[int]
) -> Finding | None:
    """A finding if related accounts, or its own hedge, keep the gain of a loss that others pay."""
    sign = 1 if forced.side == BUY else -1
    keeps_hedge = forced.account in own.sides and forced.account in own.isolated
    holders = [*related, *[forced.account] * keeps_hedge]
    held = {account: own.held(account, sign) for account in holders}
    if 2 * (opposite := sign * sum(held.values())) < forced.qty:
        return None
    return Finding(
        "related_liquidation",
        2 * min(opposite / forced.qty, 1),
        f"A position of {market.qty(forced.qty)} was liquidated with a deficit, while related "
        f"accounts{' or its hedge' * (forced.account in held)} held {market.qty(opposite)} on the "
        "other side.",
        [forced],
        sorted({forced.account, *[x for x in held if sign * held[x] > 0][:KEPT]}),
    )
