"""R6.2: what orders in a call cannot execute, since others of their account come first.

Two questions: for the price of the call, and of an OCO also for its allocation.

- Of two orders of an OCO (R3.3) one takes part. On one side it is the one that reaches further, at
  equal prices the one entered first. Two that would meet each other both reach some prices: there
  it is the one entered first, as the later one would be the incoming order (R5). Took both part,
  a small order could cancel a large one that had moved the price.
- Reduce-only orders (R3.3) count as what the account's other orders of that side, as far as they
  come first, leave of the position.
"""

from __future__ import annotations

from collections.abc import Iterator

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.orders.reduce_only import reducible
from exchange.engine.reference.state import Listing, State, is_parked
from exchange.model.enums import OrderFlag, Side
from exchange.model.market.dark import is_dark

_SELL = Side.SELL.value
_REDUCE_ONLY = OrderFlag.REDUCE_ONLY.value


def overlap(state: State, listing: Listing) -> Iterator[tuple[Order, int]]:
    """Orders in the call with the quantity that cannot execute, each once."""
    idle = set()
    for order in second_of_pairs(state, listing):
        idle.add(order.order_id)
        yield order, order.leaves_qty
    yield from _beyond_positions(state, listing, idle)


def second_of_pairs(state: State, listing: Listing) -> Iterator[Order]:
    """Orders in the call in whose place the other one of their OCO takes part."""
    for later in listing.pairs.values():
        earlier = state.orders[later.linked_id]
        if not (_is_gathered(listing, earlier) and _is_gathered(listing, later)):
            continue
        if earlier.side == later.side:
            yield max(earlier, later, key=_reach)
            continue
        buy, sell = (earlier, later) if later.side == _SELL else (later, earlier)
        if not buy.limit() or buy.limit() >= sell.limit():
            yield later


def _beyond_positions(
    state: State, listing: Listing, idle: set[int]
) -> Iterator[tuple[Order, int]]:
    instrument_id = listing.instrument.instrument_id
    for (account_id, of_instrument), reducing in state.reduce_only.items():
        if of_instrument != instrument_id:
            continue
        sides = [next(iter(reducing.values())).side]  # a position is reduced from one side
        for side in (Side.BUY, Side.SELL) if state.is_hedged(account_id, instrument_id) else sides:
            yield from _beyond_position(state, listing, account_id, side, idle)


def _beyond_position(
    state: State, listing: Listing, account_id: int, side: int, idle: set[int]
) -> Iterator[tuple[Order, int]]:
    instrument_id = listing.instrument.instrument_id
    room = reducible(state, account_id, instrument_id, side)
    exposure = state.risk.exposures.of(account_id, instrument_id)
    if (exposure.buy_qty if side == Side.BUY else exposure.sell_qty) <= room:
        return
    orders = state.open_orders.select(account_id=account_id, instrument_id=instrument_id, side=side)
    gathered = [x for x in orders if _is_gathered(listing, x) and x.order_id not in idle]
    for order in sorted(gathered, key=_priority):
        if order.terms.position_side and not order.flags & _REDUCE_ONLY:
            continue  # it opens the other position
        executable = min(order.leaves_qty, room)
        room -= executable
        if executable < order.leaves_qty and order.flags & _REDUCE_ONLY:
            yield order, order.leaves_qty - executable


def _is_gathered(listing: Listing, order: Order) -> bool:
    in_book = order.is_resting and not is_dark(order.flags)
    return in_book and order.is_auctioned() and not is_parked(listing, order)


def _priority(order: Order) -> tuple[bool, int]:
    return order.price != 0, order.price if order.side == _SELL else -order.price


def _reach(order: Order) -> tuple[bool, int, int]:
    limit = order.limit()
    return limit != 0, limit if order.side == _SELL else -limit, order.order_id
