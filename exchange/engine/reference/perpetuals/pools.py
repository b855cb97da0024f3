"""R18.5: what a margin pool is worth, and what its positions and open orders need."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from exchange.engine.reference.accounts.fees import schedule_of, worst_fee
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.perpetuals.books import (
    HEDGED,
    ONE_WAY,
    PerpetualPosition,
    Pool,
)
from exchange.engine.reference.state import State
from exchange.model.command import NewOrder
from exchange.model.enums import OrderFlag, Side
from exchange.model.orders.position_side import position_side_of

_AMOUNT_MAX = 1 << 190


class PoolValuation(msgspec.Struct, gc=False):
    """The equity and margin requirements of a perpetuals margin pool at the marks.

    `funding_owed` is fixed but not booked, and not in `equity`.

    `doubt` is the value and the maintenance margin of the positions whose index is stale.
    """

    balance: int
    equity: int
    gross: int = 0
    initial: int = 0
    maintenance: int = 0
    funding_owed: int = 0
    is_stale: bool = False
    doubt: int = 0

    @property
    def cushion(self) -> int:
        """With less surplus than this, the owner is warned."""
        return max(self.initial - self.maintenance, 0) // 4

    @property
    def surplus(self) -> int:
        """Equity beyond the maintenance margin; below zero, the pool is liquidated."""
        return self.equity - self.maintenance

    def distance(self, amount: int, mark: int) -> int:
        """How far from its mark a position can close if the pool may lose `amount` in all."""
        return max(-_AMOUNT_MAX, min(amount, _AMOUNT_MAX)) * mark // self.gross


class SideOrders(msgspec.Struct, gc=False):
    """A perpetual position plus the resting orders of one side, for its worst-case margin.

    It is counted in that side's direction.

    Reduce-only orders add to `cost`, the fees and open losses, but not to `qty` and `value`.
    """

    qty: int
    value: int
    cost: int = 0

    @property
    def worst(self) -> int:
        """The value of the position on this side if all the orders execute."""
        return max(self.value, 0) if self.qty > 0 else 0


class Commitments(NamedTuple):
    """The margin that resting orders and unbooked funding need, beyond a pool's positions."""

    cost: int
    initial: int
    maintenance: int


def sign_of(side: int) -> int:
    """1 for a buy, -1 for a sale."""
    return 1 if side == Side.BUY else -1


def positions_in(state: State, account_id: int, instrument_id: int) -> list[PerpetualPosition]:
    """An account's one position in a perpetual, or in hedge mode its long and its short."""
    sides = HEDGED if state.is_hedged(account_id, instrument_id) else ONE_WAY
    return [state.perpetuals.position(account_id, instrument_id, side) for side in sides]


def position_of(state: State, order: NewOrder | Order) -> PerpetualPosition:
    """The position that an order works on, in the account's present position mode."""
    key = (order.account_id, order.instrument_id)
    side = position_side_of(order.side, order.flags) if state.is_hedged(*key) else 0
    return state.perpetuals.position(*key, side)


def other_side(state: State, position: PerpetualPosition) -> PerpetualPosition:
    """The short of a long in hedge mode, and the long of a short."""
    side = sum(HEDGED) - position.side
    return state.perpetuals.position(position.account_id, position.instrument_id, side)


def orders_for(state: State, position: PerpetualPosition) -> list[Order]:
    """The open orders that work on a position."""
    orders = state.open_orders.select(
        account_id=position.account_id, instrument_id=position.instrument_id
    )
    return [x for x in orders if x.terms.position_side == position.side]


def qty_of(state: State, position: PerpetualPosition) -> int:
    """The signed quantity."""
    if position.side:
        return position.side_qty
    return state.position(position.account_id, position.instrument_id)


def cost_of(state: State, position: PerpetualPosition) -> int:
    """The signed value at the entry price."""
    if position.side:
        return position.side_cost
    return state.risk.cost(position.account_id, position.instrument_id)


def value_of(state: State, position: PerpetualPosition) -> int:
    """The signed value at the mark."""
    listing = state.listings[position.instrument_id]
    return qty_of(state, position) * listing.contract.mark * listing.scale


def unrealised_of(state: State, position: PerpetualPosition) -> int:
    """The unrealised P&L."""
    return value_of(state, position) - cost_of(state, position)


def initial_of(position: PerpetualPosition, value: int) -> int:
    """The initial margin of a value at the position's leverage."""
    return -(-abs(value) // position.leverage)


def funding_due(state: State, position: PerpetualPosition) -> int:
    """Funding that is fixed but not booked; positive = the account receives it."""
    contract = state.listings[position.instrument_id].contract
    return (position.funding_index - contract.funding_index) * qty_of(state, position)


def open_positions(state: State, pool: Pool) -> list[PerpetualPosition]:
    """The positions that a pool backs, by instrument."""
    positions = state.perpetuals.of_account(pool.account_id)
    return [one for one in positions if one.pool == pool and qty_of(state, one)]


def holders(state: State, instrument_id: int) -> list[PerpetualPosition]:
    """The open positions in a perpetual, by account and side."""
    accounts = sorted(state.perpetuals.positions)
    positions = (x for number in accounts for x in positions_in(state, number, instrument_id))
    return [x for x in positions if qty_of(state, x)]


def worth_of(state: State, pool: Pool) -> PoolValuation:
    """Value a pool."""
    balance = state.perpetuals.balance(pool)
    worth = PoolValuation(balance, balance)
    for position in open_positions(state, pool):
        listing, value = state.listings[position.instrument_id], abs(value_of(state, position))
        worth.equity += unrealised_of(state, position)
        worth.gross += value
        worth.initial += initial_of(position, value)
        worth.maintenance += listing.contract.terms.maintenance(value)
        worth.funding_owed += max(-funding_due(state, position), 0)
        if not listing.supplied.until_ts_ns:
            worth.is_stale = True
            worth.doubt += value + listing.contract.terms.maintenance(value)
    return worth


def fee_for(state: State, position: PerpetualPosition, price: int, qty: int) -> int:
    """The highest fee of one order."""
    listing = state.listings[position.instrument_id]
    member_id = state.accounts[position.account_id].member_id
    schedule = schedule_of(state.risk, position.instrument_id, member_id)
    value = price * qty * listing.scale
    return worst_fee(schedule, listing.instrument, value, qty, 1) if schedule else 0


def orders_of(state: State, position: PerpetualPosition, without: int = 0) -> dict[int, SideOrders]:
    """Both sides by their sign, leaving out the order with the id `without`."""
    listing = state.listings[position.instrument_id]
    qty, value, mark = qty_of(state, position), value_of(state, position), listing.contract.mark
    sides = {sign: SideOrders(sign * qty, sign * value) for sign in (1, -1)}
    for order in orders_for(state, position):
        if not order.is_resting or order.order_id == without:
            continue
        sign, size, price = (
            sign_of(order.side),
            order.leaves_qty * listing.scale,
            order.price or mark,
        )
        loss = max(sign * ((order.price or order.cap_price) - mark), 0) * size
        sides[sign].cost += loss + fee_for(state, position, price, order.leaves_qty)
        if not order.flags & OrderFlag.REDUCE_ONLY:
            sides[sign].qty += order.leaves_qty
            sides[sign].value += price * size
    return sides


def worst_of(sides: dict[int, SideOrders]) -> int:
    """The largest value that a position can reach through its resting orders."""
    return max(sides[1].worst, sides[-1].worst)


def commitments_of(state: State, pool: Pool, worth: PoolValuation, without: int = 0) -> Commitments:
    """An isolated position pays for the orders that close it; the wallet for all that can open."""
    cost, initial, maintenance = worth.funding_owed, 0, 0
    for position in state.perpetuals.of_account(pool.account_id):
        if pool not in {position.pool, position.wallet}:
            continue
        sides = orders_of(state, position, without)
        if pool.instrument_id:
            cost += sum(x.cost for sign, x in sides.items() if sign * qty_of(state, position) < 0)
            continue
        cost += sum(x.cost for x in sides.values() if x.qty > 0 or not position.is_isolated)
        worst, value = worst_of(sides), abs(value_of(state, position))
        terms = state.listings[position.instrument_id].contract.terms
        initial += initial_of(position, worst) - initial_of(position, value)
        maintenance += terms.maintenance(worst) - terms.maintenance(value)
    return Commitments(cost, initial, maintenance)


def available(state: State, pool: Pool, without: int = 0) -> int:
    """Equity beyond initial margin and commitments; it can be negative."""
    worth = worth_of(state, pool)
    committed = commitments_of(state, pool, worth, without)
    return worth.equity - worth.initial - committed.cost - committed.initial
