"""R18.5: book executions to positions and margin pools."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from exchange.engine.reference.accounts.average_cost import close_out
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import PerpetualPosition
from exchange.engine.reference.perpetuals.funding import book_funding
from exchange.engine.reference.perpetuals.insurance import close_pool
from exchange.engine.reference.perpetuals.margin_warnings import renew_side_warning, renew_warning
from exchange.engine.reference.perpetuals.pools import (
    available,
    cost_of,
    initial_of,
    position_of,
    qty_of,
    worth_of,
)
from exchange.engine.reference.risk.risk_state import PositionCost
from exchange.engine.reference.state import State
from exchange.errors import InvariantViolation
from exchange.model.money.perpetual import PositionSideChanged
from exchange.model.orders.position_side import side_holding
from exchange.model.orders.trade_record import TradeRecord


class Fill(NamedTuple):
    """One side of an execution in a perpetual, with its realised P&L and fee; `qty` is signed."""

    qty: int
    price: int
    realised: int
    fee: int


def parties(state: State, record: TradeRecord) -> Iterator[PerpetualPosition]:
    """The buyer's position, then the seller's."""
    for order_id in (record.buy_order_id, record.sell_order_id):
        yield position_of(state, state.orders[order_id])


def prepare_sides(state: State, out: Emitter, record: TradeRecord) -> list[PerpetualPosition]:
    """Book the funding of a trade's positions before they change; returns them in order."""
    books = state.perpetuals
    found = {(x.account_id, x.side): books.keep(x) for x in parties(state, record)}
    positions = [position for _, position in sorted(found.items())]
    for position in positions:
        book_funding(state, out, position)
    return positions


def change_position(
    state: State, position: PerpetualPosition, qty: int, cost: int, realised: int
) -> None:
    """Add signed amounts to a position, and to its account's holding."""
    held = state.risk.holding(position.account_id, position.instrument_id)
    held.cost += cost
    held.realised += realised
    state.move_position(position.account_id, position.instrument_id, qty)
    if position.side:
        position.side_qty += qty
        position.side_cost += cost


def trade_position(state: State, position: PerpetualPosition, qty: int, price: int) -> int:
    """Let a position buy a signed quantity; returns the P&L that this realises."""
    value = qty * price * state.listings[position.instrument_id].scale
    own = PositionCost(cost=cost_of(state, position))
    realised = close_out(own, qty_of(state, position), qty, value)
    change_position(state, position, qty, value + realised, realised)
    return realised


def is_flipped(position: PerpetualPosition) -> bool:
    """Whether a side of a hedge has the sign of the other."""
    return bool(position.side_qty) and side_holding(position.side_qty) != position.side


def report_quantity(state: State, out: Emitter, position: PerpetualPosition, before: int) -> None:
    """Note a change of quantity or cost, and publish it for a side of a hedge."""
    key = (position.account_id, position.instrument_id)
    if is_flipped(position):
        raise InvariantViolation("a_side_keeps_its_sign", account_id=position.account_id)
    if position.side:
        out.emit(PositionSideChanged(*key, position.side, position.side_qty, position.side_cost))
    note_quantity(state, position, before)


def note_quantity(state: State, position: PerpetualPosition, before: int) -> None:
    """A position's quantity or cost has changed."""
    contract = state.listings[position.instrument_id].contract
    contract.open_interest += max(qty_of(state, position), 0) - max(before, 0)
    state.perpetuals.touched.add(position.pool)
    if position.is_isolated:
        renew_warning(state, position.wallet)
        renew_side_warning(state, position.pool)
        if not min(before, 0) <= qty_of(state, position) <= max(before, 0):
            renew_warning(state, position.pool)


def book_fill(state: State, out: Emitter, position: PerpetualPosition, fill: Fill) -> None:
    """Move the money for an execution that the position already shows."""
    books, pool, listing = state.perpetuals, position.pool, state.listings[position.instrument_id]
    before, margin = qty_of(state, position) - fill.qty, books.balance(pool)
    report_quantity(state, out, position, before)
    if not position.is_isolated or pool == books.liquidated:
        books.add(pool, fill.realised - fill.fee)
        return
    closed = min(abs(fill.qty), abs(before)) if before * fill.qty < 0 else 0
    opened = abs(fill.qty) - closed
    opening_fee = fill.fee * opened // abs(fill.qty)
    books.add(pool, fill.realised - fill.fee + opening_fee)
    if closed == abs(before):
        close_pool(state, out, listing, pool)
    elif closed:
        freed = books.balance(pool) - margin + margin * closed // abs(before)
        most = min(available(state, pool), worth_of(state, pool).surplus)
        books.move(pool, position.wallet, max(min(freed, most), 0))
    if opened:
        size, through = opened * listing.scale, fill.price - listing.contract.mark
        loss = max(through if fill.qty > 0 else -through, 0) * size
        books.add(pool, -opening_fee)
        draw(state, position, initial_of(position, fill.price * size) + loss + opening_fee)


def draw(state: State, position: PerpetualPosition, wanted: int) -> None:
    """Fund an isolated position, as far as the wallet can without being liquidated."""
    amount = min(wanted, worth_of(state, position.wallet).surplus)
    state.perpetuals.move(position.wallet, position.pool, max(amount, 0))
