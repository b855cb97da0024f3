"""R18.12: the legs of a transfer that move a position in a perpetual, or its margin."""

from __future__ import annotations

from collections import Counter

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.booking import report_quantity, trade_position
from exchange.engine.reference.perpetuals.books import (
    HEDGED,
    PerpetualPosition,
    Pool,
)
from exchange.engine.reference.perpetuals.funding import book_funding
from exchange.engine.reference.perpetuals.pools import qty_of, worth_of
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import PositionSide
from exchange.model.money.perpetual import MarginMoved
from exchange.model.money.risk import POSITION_MAX
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.money.transfer import OUTSIDE, TransferLeg
from exchange.model.orders.position_side import side_holding


def _position(state: State, leg: TransferLeg) -> PerpetualPosition:
    """In hedge mode, a leg that names no side is for the side that its amount would reduce."""
    key = (leg.account_id, leg.instrument_id)
    side = (leg.position_side or side_holding(-leg.amount)) if state.is_hedged(*key) else 0
    return state.perpetuals.position(*key, side)


def fits_side(state: State, leg: TransferLeg, moved: Counter[tuple[int, int, int]]) -> bool:
    """Whether a leg's position side is valid, and keeps its sign after the legs `moved` so far."""
    if leg.account_id == OUTSIDE or not state.is_hedged(leg.account_id, leg.instrument_id):
        return not leg.position_side
    if leg.position_side not in {0, *HEDGED}:
        return False
    if leg.currency:
        return True
    position = _position(state, leg)
    moved[key := (leg.account_id, leg.instrument_id, position.side)] += leg.amount
    sign = 1 if position.side == PositionSide.LONG else -1
    return 0 <= sign * (position.side_qty + moved[key]) <= POSITION_MAX


def book_perpetual_leg(state: State, out: Emitter, leg: TransferLeg, why: tuple[str, str]) -> None:
    """Book and publish a change of position or, if the leg has a currency, of margin."""
    key, listing = (leg.account_id, leg.instrument_id), state.listings[leg.instrument_id]
    position = state.perpetuals.keep(_position(state, leg))
    before = qty_of(state, position)
    book_funding(state, out, position)
    if leg.currency:
        is_named = before and position.side == leg.position_side
        _fund(state, out, listing, position.pool if is_named else position.wallet, leg.amount)
        return
    realised = trade_position(state, position, leg.amount, leg.price)
    report_quantity(state, out, position, before)
    out.emit(PositionAdjusted(*key, leg.amount, leg.price, state.position(*key), *why))
    if realised:
        state.perpetuals.add(position.pool, realised)
        out.emit(VariationSettled(*key, leg.price, 0, realised, listing.instrument.currency))


def settle_flat_pools(state: State, out: Emitter, leg: TransferLeg) -> None:
    """After the last leg: isolated margin returns to cash, and cash pays a deficit."""
    position = _position(state, leg)
    for pool in (position.pool, position.wallet):
        worth = worth_of(state, pool)
        if worth.balance and not worth.gross and (pool.instrument_id or worth.balance < 0):
            _fund(state, out, state.listings[leg.instrument_id], pool, -worth.balance)


def _fund(state: State, out: Emitter, listing: Listing, pool: Pool, amount: int) -> None:
    """Isolated margin is reported as passing through the wallet."""
    key, currency = (pool.account_id, listing.instrument.instrument_id), listing.instrument.currency
    state.risk.add_cash(pool.account_id, currency, -amount)
    state.perpetuals.add(pool, amount)
    out.emit(MarginMoved(*key, 0, amount, currency))
    if pool.instrument_id:
        out.emit(MarginMoved(*key, 1, amount, currency, pool.side))
