"""R18.12: the legs of a transfer that move a position in a perpetual, or its margin."""

from __future__ import annotations

from exchange.engine.reference.accounts.trade_booking import close_out
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.booking import note_quantity
from exchange.engine.reference.perpetuals.books import PoolId
from exchange.engine.reference.perpetuals.funding import book_funding
from exchange.engine.reference.perpetuals.pools import worth_of
from exchange.engine.reference.state import Listing, State
from exchange.model.money.perpetual import MarginMoved
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.money.transfer import TransferLeg


def book_perpetual_leg(state: State, out: Emitter, leg: TransferLeg, why: tuple[str, str]) -> None:
    """Book and publish a change of position or, if the leg has a currency, of margin."""
    key, listing = (leg.account_id, leg.instrument_id), state.listings[leg.instrument_id]
    position, before = state.perpetuals.keep(state.perpetuals.position(*key)), state.position(*key)
    book_funding(state, out, position)
    if leg.currency:
        _fund(state, out, listing, position.pool if before else position.wallet, leg.amount)
        return
    value = leg.amount * leg.price * listing.scale
    realised = close_out(state.risk.holding(*key), before, leg.amount, value)
    state.move_position(*key, leg.amount)
    note_quantity(state, position, before)
    out.emit(PositionAdjusted(*key, leg.amount, leg.price, state.position(*key), *why))
    if realised:
        state.perpetuals.add(position.pool, realised)
        out.emit(VariationSettled(*key, leg.price, 0, realised, listing.instrument.currency))


def settle_flat_pools(state: State, out: Emitter, leg: TransferLeg) -> None:
    """After the last leg: isolated margin returns to cash, and cash pays a deficit."""
    position = state.perpetuals.position(leg.account_id, leg.instrument_id)
    for pool in (position.pool, position.wallet):
        worth = worth_of(state, pool)
        if worth.balance and not worth.gross and (pool.instrument_id or worth.balance < 0):
            _fund(state, out, state.listings[leg.instrument_id], pool, -worth.balance)


def _fund(state: State, out: Emitter, listing: Listing, pool: PoolId, amount: int) -> None:
    """Isolated margin is reported as passing through the wallet."""
    key, currency = (pool.account_id, listing.instrument.instrument_id), listing.instrument.currency
    state.risk.add_cash(pool.account_id, currency, -amount)
    state.perpetuals.add(pool, amount)
    out.emit(MarginMoved(*key, 0, amount, currency))
    if pool.instrument_id:
        out.emit(MarginMoved(*key, 1, amount, currency))
