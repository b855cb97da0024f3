"""A slow, obvious auction: the price by trying every limit, the allocation by two nested loops.

R6.2, R6.3 and R5 read aloud, for the property tests. It shares no code with the engine.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.model.enums import Side, StpMode
from exchange.model.market.band import NO_BAND, Band

BUY, SELL = Side.BUY.value, Side.SELL.value


class Outcome(NamedTuple):
    """Price (0 = none), executable volume, side and quantity of the surplus."""

    price: int
    volume: int
    imbalance_side: int
    imbalance_qty: int


class Gathered(NamedTuple):
    """An order in a call; `price` 0 = market order, `place` = time priority.

    `linked` is the other order of its OCO, `group` its STP group.
    """

    place: int
    order_id: int
    member_id: int
    side: int
    price: int
    qty: int
    stp: int
    hidden: bool = False
    group: int = 0
    linked: int = 0

    def prevents(self, other: Gathered) -> bool:
        """R5: whether it would not trade with another order of its member."""
        return self.stp != StpMode.ALLOW and self.group in (0, other.group)

    def is_own(self, other: Gathered) -> bool:
        """R5, R3.3: whether the two are not paired with each other."""
        same = self.member_id == other.member_id
        linked = self.linked == other.order_id
        return same and (linked or self.prevents(other) or other.prevents(self))


def price_by_brute_force(
    orders: list[Gathered], reference: int, tick: int = 1, band: Band = NO_BAND
) -> Outcome:
    """R6.2: every limit in the book is tried, with sums over all orders that can execute.

    Nobody without a limit buys above the static band or sells below it, and a price outside becomes
    the last tick inside where as much executes there (R7.1).
    """
    orders = those_of_pairs(orders)
    ends = [price for price in (-(-band.low // tick) * tick, band.high // tick * tick) if price]
    reference = min(max(reference, ends[0]), ends[-1]) if reference else 0

    def executes(order: Gathered, price: int) -> bool:
        if order.side == BUY:
            return (order.price or band.high) >= price
        return (order.price or band.low) <= price

    def at(price: int, *, market_only: bool = False) -> tuple[int, int]:
        taking = [x for x in orders if executes(x, price) and not (market_only and x.price)]
        demand = sum(x.qty for x in taking if x.side == BUY)
        supply = sum(x.qty for x in taking if x.side == SELL)
        return min(demand, supply), demand - supply

    limits = sorted({x.price for x in orders if x.price})
    most = max([at(price)[0] for price in limits], default=0)
    on_tick = reference // tick * tick
    highest_bid = max((x.price for x in orders if x.side == BUY), default=0)
    asks = [x.price for x in orders if x.side == SELL and x.price]
    between = min([max(on_tick, highest_bid), *asks])
    market = at(between, market_only=True)[0]
    if on_tick and market > 0 and most in (0, market):
        chosen = between
    elif not most:
        return Outcome(0, 0, 0, 0)
    else:
        left = [price for price in limits if at(price)[0] == most]
        least = min(abs(at(price)[1]) for price in left)
        left = [price for price in left if abs(at(price)[1]) == least]
        surpluses = [at(price)[1] for price in left]
        if min(surpluses) > 0:
            chosen = left[-1]
        elif max(surpluses) < 0:
            chosen = left[0]
        else:
            closest = min(abs(price - reference) for price in left)
            chosen = max(price for price in left if abs(price - reference) == closest)
    if on_tick and at(on_tick)[0] >= at(chosen)[0]:
        surpluses = (at(on_tick)[1], at(chosen)[1])
        buyers_wait = min(surpluses) > 0 and on_tick > chosen
        sellers_wait = max(surpluses) < 0 and on_tick < chosen
        if not surpluses[0] or buyers_wait or sellers_wait:
            chosen = on_tick
    if not band.holds(chosen):
        end = ends[-1] if chosen > band.high else ends[0]
        chosen = end if at(end)[0] >= at(chosen)[0] else chosen
    volume, surplus = at(chosen)
    side = BUY if surplus > 0 else SELL if surplus < 0 else 0
    return Outcome(chosen, volume, side, abs(surplus))


def those_of_pairs(orders: list[Gathered]) -> list[Gathered]:
    """R6.2: of two linked orders one takes part, where both could execute.

    On one side it is the one that reaches further, of two that would meet the one entered first.
    """
    known = {x.order_id: x for x in orders}

    def reach(order: Gathered) -> tuple[bool, int, int]:
        worse = -order.price if order.side == BUY else order.price
        return order.price != 0, worse, order.order_id

    def is_second(order: Gathered) -> bool:
        other = known.get(order.linked)
        if other is None:
            return False
        if other.side == order.side:
            return reach(other) < reach(order)
        buy, sell = (order, other) if order.side == BUY else (other, order)
        meet = not buy.price or buy.price >= sell.price
        return meet and other.order_id < order.order_id

    return [order for order in orders if not is_second(order)]


def allocation(orders: list[Gathered], price: int) -> list[tuple[int, int, int]]:
    """R6.3, R5: (buy order, sell order, quantity) of each trade, in order."""
    orders = those_of_pairs(orders)
    buys = sorted(
        (x for x in orders if x.side == BUY and (not x.price or x.price >= price)),
        key=lambda x: (x.price != 0, -x.price, x.hidden, x.place),
    )
    sells = sorted(
        (x for x in orders if x.side == SELL and x.price <= price),
        key=lambda x: (x.price, x.hidden, x.place),
    )
    left = {x.order_id: x.qty for x in orders}
    trades = []
    for buy in buys:
        for sell in sells:
            qty = min(left[buy.order_id], left[sell.order_id])
            if qty and not buy.is_own(sell):
                left[buy.order_id] -= qty
                left[sell.order_id] -= qty
                left[buy.linked] = left[sell.linked] = 0
                trades.append((buy.order_id, sell.order_id, qty))
    return trades
