"""R18.5: an account changes its leverage or margin mode, or moves margin."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from exchange.engine.reference.accounts.uncleared import refuse_uncleared
from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import HEDGED, ONE_WAY, PerpetualPosition
from exchange.engine.reference.perpetuals.insurance import removable
from exchange.engine.reference.perpetuals.margin_warnings import renew_warning
from exchange.engine.reference.perpetuals.order_checks import STALE_DETAIL, above_tier, splits_tiers
from exchange.engine.reference.perpetuals.pools import (
    available,
    commitments_of,
    initial_of,
    orders_of,
    positions_in,
    qty_of,
    unrealised_of,
    value_of,
    worst_of,
    worth_of,
)
from exchange.engine.reference.perpetuals.position_mode import judge_mode, set_mode
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.order_checks.rejection_details import needs_text
from exchange.engine.reference.state import State
from exchange.model.money.perpetual import (
    LeverageChanged,
    MarginMode,
    MarginMoved,
    MoveMargin,
    SetLeverage,
    SetPositionMode,
)
from exchange.model.reject import RejectReason as R
from exchange.model.units import NOTIONAL_MAX


def _judge_target(state: State, command: SetLeverage | MoveMargin) -> Verdict:
    if command.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if (listing := state.listings.get(command.instrument_id)) is None:
        return refuse(R.UNKNOWN_SYMBOL)
    if not listing.perpetual:
        return refuse(R.INVALID_FIELD, f"{listing.instrument.symbol} is not a perpetual")
    return Verdict(target_id=command.account_id)


class _Plan(NamedTuple):
    """A planned change of a position's leverage or margin mode, and the margin that it moves.

    `amount` goes from the wallet to isolated margin.
    """

    old: PerpetualPosition
    new: PerpetualPosition
    amount: int


def _planned(state: State, command: SetLeverage) -> list[_Plan]:
    positions = positions_in(state, command.account_id, command.instrument_id)
    return [_plan(state, command, old) for old in positions]


def _plan(state: State, command: SetLeverage, old: PerpetualPosition) -> _Plan:
    new = replace(old, leverage=command.leverage or old.leverage, mode=command.mode or old.mode)
    margin = state.perpetuals.balance(old.pool) if old.is_isolated else 0
    if not new.is_isolated:
        return _Plan(old, new, -margin)
    initial, unrealised = initial_of(new, value_of(state, new)), unrealised_of(state, new)
    if not old.is_isolated:
        return _Plan(old, new, initial + max(-unrealised, 0))
    return _Plan(old, new, max(initial - margin - unrealised, 0) * (new.leverage < old.leverage))


def _switch(state: State, position: PerpetualPosition, amount: int) -> None:
    state.perpetuals.keep(position)
    state.perpetuals.move(position.wallet, position.isolated_pool, amount)
    state.perpetuals.touched |= {position.wallet, position.isolated_pool}


def _judge_leverage(state: State, command: SetLeverage) -> Verdict:
    if (verdict := _judge_target(state, command)).reason:
        return verdict
    most = state.listings[command.instrument_id].contract.terms.tiers[0].max_leverage
    if command.leverage > most:
        return refuse(
            R.INVALID_FIELD, f"leverage {command.leverage} is above the maximum of {most}"
        )
    if command.mode > MarginMode.ISOLATED:
        return refuse(R.INVALID_FIELD, "mode")
    plans = _planned(state, command)
    if not any(values := [worst_of(orders_of(state, plan.old)) for plan in plans]):
        return verdict
    old, new, _ = plans[0]
    detail = above_tier(state, new, values[0]) if new.leverage > old.leverage else ""
    if not detail and new.side and new.is_isolated and not old.is_isolated:
        detail = splits_tiers(state, new, values[0])
    if detail:
        return refuse(R.POSITION_LIMIT_EXCEEDED, detail)
    moves, pools = any(x.amount for x in plans), (old.wallet, *(x.old.pool for x in plans))
    if moves and any(worth_of(state, pool).is_stale for pool in pools):
        return refuse(R.NO_INDEX_PRICE, STALE_DETAIL)
    spare, touched = available(state, old.wallet), set(state.perpetuals.touched)
    for plan in plans:
        _switch(state, plan.new, plan.amount)
    detail = _shortfall(state, [x.new for x in plans], spare, moves=moves or new.mode != old.mode)
    for plan in plans:
        _switch(state, plan.old, -plan.amount)
    state.perpetuals.touched = touched
    return refuse(R.INSUFFICIENT_MARGIN, detail) if detail else verdict


def _shortfall(state: State, sides: list[PerpetualPosition], spare: int, *, moves: bool) -> str:
    position = sides[0]
    currency = state.listings[position.instrument_id].instrument.currency
    for pool in (position.wallet, *(x.pool for x in sides)) if moves else ():
        worth = worth_of(state, pool)
        equity = worth.equity - commitments_of(state, pool, worth).cost
        if worth.gross and equity < worth.maintenance:
            what = "it would cause a liquidation: maintenance margin"
            return needs_text(what, worth.maintenance, equity, currency)
    left = available(state, position.wallet)
    if left < 0 and (left < spare or (moves and position.is_isolated)):
        return needs_text("the change", max(spare, 0) - left, max(spare, 0), currency)
    return ""


def _set_leverage(state: State, out: Emitter, command: SetLeverage) -> None:
    for _, new, amount in _planned(state, command):
        _switch(state, new, amount)
        renew_warning(state, new.wallet)
        renew_warning(state, new.isolated_pool)
    out.emit(LeverageChanged(new.account_id, new.instrument_id, new.leverage, new.mode))


def _judge_move(state: State, command: MoveMargin) -> Verdict:
    if (verdict := _judge_target(state, command)).reason:
        return verdict
    if not 1 <= abs(command.amount) <= NOTIONAL_MAX:
        return refuse(R.INVALID_FIELD, "amount")
    key = (command.account_id, command.instrument_id)
    names_side = command.isolated and state.is_hedged(*key)
    if command.position_side not in (HEDGED if names_side else ONE_WAY):
        detail = "isolated margin in hedge mode needs a position side, and nothing else takes one"
        return refuse(R.POSITION_SIDE_MISMATCH, detail)
    position = state.perpetuals.position(*key, command.position_side)
    instrument = state.listings[command.instrument_id].instrument
    if command.isolated and not (position.is_isolated and qty_of(state, position)):
        return refuse(
            R.INVALID_FIELD, f"the account has no isolated position in {instrument.symbol}"
        )
    is_deposit = command.amount > 0 and not command.isolated
    if is_deposit:
        means = free_cash(state, command.account_id, instrument.currency)
    else:
        source = position.pool if command.isolated and command.amount < 0 else position.wallet
        if worth_of(state, source).is_stale:
            return refuse(R.NO_INDEX_PRICE, STALE_DETAIL)
        means = removable(state, source)
    if abs(command.amount) > means:
        detail = needs_text("the transfer", abs(command.amount), means, instrument.currency)
        return refuse(R.INSUFFICIENT_BALANCE, detail)
    if is_deposit:
        held = refuse_uncleared(state, command.account_id, instrument.currency, command.amount)
        if held.reason:
            return held
    return verdict


def _move(state: State, out: Emitter, command: MoveMargin) -> None:
    key, amount = (command.account_id, command.instrument_id), command.amount
    position = state.perpetuals.position(*key, command.position_side)
    currency = state.listings[command.instrument_id].instrument.currency
    if command.isolated:
        state.perpetuals.move(position.wallet, position.pool, amount)
    else:
        state.risk.add_cash(command.account_id, currency, -amount)
        state.perpetuals.add(position.wallet, amount)
        schedule_sweep(state)
    out.emit(MarginMoved(*key, int(command.isolated != 0), amount, currency, position.side))


MARGIN_REQUEST_RULES: dict[type, AdminRule] = {
    SetLeverage: AdminRule(_judge_leverage, _set_leverage),
    MoveMargin: AdminRule(_judge_move, _move),
    SetPositionMode: AdminRule(judge_mode, set_mode),
}
