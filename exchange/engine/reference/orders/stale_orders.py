"""R18.4, R19.4: without a trustworthy price, no resting order opens a leveraged position.

Orders are canceled only when they are about to trade, so a short outage empties no book.
"""

from __future__ import annotations

from exchange.engine.reference.book.availability import is_in_reach
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.risk.valuation import held_qty
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, OrderFlag, Side
from exchange.model.versions.rules_version import RULES_11


def closable(state: State, account_id: int, listing: Listing, side: int) -> int:
    """How much an account can trade on a side without opening a position; it can be negative."""
    held = held_qty(state, account_id, listing)
    return -held if side == Side.BUY else held


def drop_opening_orders(
    state: State, out: Emitter, listing: Listing, side: int, limit: int
) -> None:
    """Cancel those that an incoming order of this side and limit (0 = none) could meet."""
    if listing.perpetual:
        if listing.supplied.until_ts_ns or state.rules_version < RULES_11:
            return
    elif not listing.guard.valuation.is_stale:
        return
    opposite = listing.book.opposite(side)
    met = list(opposite.market.values())
    for level in opposite.best_first():
        if not is_in_reach(side, limit, level.price):
            break
        met += [*level.queue.values(), *level.dark.values()]
    rooms: dict[int, int] = {}
    for order in met:
        owner = order.account_id
        if not (listing.perpetual or owner in state.risk.margin_accounts):
            continue
        room = rooms.setdefault(owner, closable(state, owner, listing, order.side))
        if order.leaves_qty <= room or order.flags & OrderFlag.REDUCE_ONLY:
            rooms[owner] -= order.leaves_qty
        else:
            cancel(state, out, order, CancelReason.STALE_PRICE)


def drop_crossing_orders(state: State, out: Emitter, listing: Listing) -> None:
    """The same before an uncross."""
    for side in (listing.book.bids, listing.book.asks):
        best = next((level.price for level in side.best_first()), 0)
        if best or side.market:
            drop_opening_orders(state, out, listing, side.side, 0 if side.market else best)
