"""R12.2, R12.3, R16.6: transfers between accounts, holds on withdrawals, and amounts owed."""

from __future__ import annotations

from collections import Counter

from exchange.engine.reference.accounts.average_cost import close_out
from exchange.engine.reference.accounts.cash import book_cash, can_deliver
from exchange.engine.reference.accounts.commissions import change_accrued
from exchange.engine.reference.accounts.uncleared import refuse_uncleared, refuse_unsettled
from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.instrument_changes import judge_unchanged, note_change
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.unfunded import cancel_unfunded
from exchange.engine.reference.perpetuals.transfers import (
    book_perpetual_leg,
    fits_side,
    settle_flat_pools,
)
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.order_checks.order_holds import (
    held_order,
    held_order_id,
    is_held,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.model.money.commissions import ACCRUED
from exchange.model.money.risk import POSITION_MAX
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.money.transfer import (
    LEGS_MAX,
    OBLIGATIONS_MAX,
    OUTSIDE,
    Obligation,
    ObligationChanged,
    SetObligations,
    SetWithdrawalHold,
    Transfer,
    TransferLeg,
    WithdrawalHold,
    WithdrawalHoldChanged,
)
from exchange.model.reject import RejectReason as R
from exchange.model.units import NOTIONAL_MAX, PRICE_MAX
from exchange.model.versions.rules_version import RULES_11, RULES_12


def _judge(state: State, command: Transfer) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if not 1 <= len(command.legs) <= LEGS_MAX:
        return refuse(R.INVALID_FIELD, "legs")
    if command.unchanged_id or command.since_seq:
        verdict = judge_unchanged(state, command.unchanged_id, command.since_seq)
        if verdict.reason:
            return verdict
    return _judge_legs(state, command)


def _judge_legs(state: State, command: Transfer) -> Verdict:
    sums: Counter[tuple[int, int, str]] = Counter()
    positions: Counter[tuple[int, int]] = Counter()
    sides: Counter[tuple[int, int, int]] = Counter()
    for number, leg in enumerate(command.legs):
        if leg.account_id != OUTSIDE and leg.account_id not in state.accounts:
            return refuse(R.UNKNOWN_ACCOUNT, f"legs[{number}]")
        listing = state.listings.get(leg.instrument_id)
        if leg.instrument_id and listing is None:
            return refuse(R.UNKNOWN_SYMBOL, f"legs[{number}]")
        if field := _perpetual_fault(state, command, leg) or _fault(leg, listing):
            return refuse(R.INVALID_FIELD, f"legs[{number}].{field}")
        if not fits_side(state, leg, sides):
            return refuse(R.POSITION_SIDE_MISMATCH, f"legs[{number}]")
        if listing and leg.currency:  # margin stays in its account
            continue
        if listing and leg.account_id != OUTSIDE:
            key = (leg.account_id, leg.instrument_id)
            positions[key] += leg.amount
            if abs(state.position(*key) + positions[key]) > POSITION_MAX:
                return refuse(R.POSITION_LIMIT_EXCEEDED, f"legs[{number}]")
        # Futures balance per price: different prices would create variation margin from nothing.
        price = leg.price if listing and listing.is_future else 0
        sums[leg.instrument_id, price, leg.currency] += leg.amount
    for (instrument_id, _, currency), total in sorted(sums.items()):
        if total:
            unit = currency or state.listings[instrument_id].instrument.symbol
            return refuse(R.TRANSFER_UNBALANCED, unit)
    return Verdict() if command.allow_overdraft else _judge_funds(state, command.legs)


def _perpetual_fault(state: State, command: Transfer, leg: TransferLeg) -> str:
    if leg.instrument_id not in state.perpetuals.contracts:
        return ""
    listing = state.listings[leg.instrument_id]
    if state.rules_version < RULES_11 or not command.allow_overdraft or leg.account_id == OUTSIDE:
        return "asset"
    if leg.currency:
        return "" if leg.currency == listing.instrument.currency else "asset"
    if not (listing.is_active and listing.contract.mark):
        return "asset"
    return "qty" if leg.amount % listing.instrument.lot_size else ""


def _fault(leg: TransferLeg, listing: Listing | None) -> str:
    if listing is None or (listing.perpetual and leg.currency):
        if not CURRENCY_PATTERN.fullmatch(leg.currency):
            return "asset"
        if not 1 <= abs(leg.amount) <= NOTIONAL_MAX:
            return "amount"
        return "price" if leg.price else ""
    if leg.currency or listing.instrument.base_asset:
        return "asset"
    if not 1 <= abs(leg.amount) <= POSITION_MAX:
        return "qty"
    return "" if int(listing.is_future) <= leg.price <= PRICE_MAX else "price"


def _judge_funds(state: State, legs: tuple[TransferLeg, ...]) -> Verdict:
    """Check each debit as a withdrawal, with the earlier debits applied and then undone."""
    verdict, debited, moved = Verdict(), [], set(state.moved)
    for number, leg in enumerate(legs):
        if leg.account_id == OUTSIDE or leg.amount > 0:
            continue
        if not _is_covered(state, leg):
            verdict = refuse(R.INSUFFICIENT_BALANCE, f"legs[{number}]")
            break
        if leg.instrument_id:
            verdict = refuse_unsettled(state, leg.account_id, leg.instrument_id, -leg.amount)
        else:
            verdict = refuse_uncleared(state, leg.account_id, leg.currency, -leg.amount)
        if verdict.reason:
            break
        _move(state, leg, leg.amount)
        debited.append(leg)
    for leg in debited:
        _move(state, leg, -leg.amount)
    state.moved = moved
    return verdict


def _is_covered(state: State, leg: TransferLeg) -> bool:
    if leg.instrument_id:
        return can_deliver(state, leg.account_id, leg.instrument_id, -leg.amount)
    return -leg.amount <= free_cash(state, leg.account_id, leg.currency)


def _move(state: State, leg: TransferLeg, amount: int) -> None:
    if leg.instrument_id:
        state.move_position(leg.account_id, leg.instrument_id, amount)
    else:
        state.risk.add_cash(leg.account_id, leg.currency, amount)


def book_leg(state: State, out: Emitter, leg: TransferLeg, why: tuple[str, str]) -> None:
    """Book and publish one account's leg."""
    if not leg.instrument_id:
        book_cash(state, out, leg.account_id, (leg.currency, leg.amount), why)
        return
    key, listing = (leg.account_id, leg.instrument_id), state.listings[leg.instrument_id]
    value = leg.amount * leg.price * listing.scale
    realised = close_out(state.risk.holding(*key), state.position(*key), leg.amount, value)
    state.move_position(*key, leg.amount)
    for fenced in (listing, *listing.delivered):
        state.fences.enclose(fenced.instrument.instrument_id, leg.account_id)
    out.emit(PositionAdjusted(*key, leg.amount, leg.price, state.position(*key), *why))
    if realised and listing.is_future:
        currency = listing.instrument.currency
        state.risk.add_cash(leg.account_id, currency, realised)
        out.emit(VariationSettled(*key, leg.price, 0, realised, currency))


def _transfer(state: State, out: Emitter, command: Transfer) -> None:
    if command.unchanged_id:
        note_change(state, out, command.unchanged_id)
    legs = [leg for leg in command.legs if leg.account_id != OUTSIDE]
    perpetuals = state.perpetuals.contracts
    for leg in legs:
        if leg.instrument_id in perpetuals:
            book_perpetual_leg(state, out, leg, (command.operator, command.reason))
            continue
        book_leg(state, out, leg, (command.operator, command.reason))
        if (command.settles, leg.currency) in state.risk.obligations.get(leg.account_id, ()):
            _settle(state, out, leg, command.settles)
    for leg in legs:
        if leg.instrument_id in perpetuals:
            settle_flat_pools(state, out, leg)
    if command.allow_overdraft:
        debits = (leg for leg in legs if leg.amount < 0 or leg.instrument_id in perpetuals)
        cancel_unfunded(state, out, (leg.account_id for leg in debits))
    schedule_sweep(state)


def _settle(state: State, out: Emitter, leg: TransferLeg, name: str) -> None:
    """Trades go on adding to accrued commissions, so a debit ends only as much as it takes."""
    if name == ACCRUED and state.rules_version >= RULES_12:
        change_accrued(state, out, Obligation(leg.account_id, -leg.amount, leg.currency))
    else:
        _oblige(state, out, ObligationChanged(Obligation(leg.account_id, 0, leg.currency), name))


def _judge_obligations(state: State, command: SetObligations) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if not command.name:
        return refuse(R.INVALID_FIELD, "name")
    if not 1 <= len(command.obligations) <= LEGS_MAX:
        return refuse(R.INVALID_FIELD, "obligations")
    for number, row in enumerate(command.obligations):
        if row.account_id not in state.accounts:
            return refuse(R.UNKNOWN_ACCOUNT, f"obligations[{number}]")
        if not CURRENCY_PATTERN.fullmatch(row.currency):
            return refuse(R.INVALID_FIELD, f"obligations[{number}].asset")
        if abs(row.amount) > NOTIONAL_MAX:
            return refuse(R.INVALID_FIELD, f"obligations[{number}].amount")
        held = held_order(state, row.account_id, command.name)
        can_hold = held and held.is_waiting and not held.linked_id
        if row.amount and held_order_id(command.name) and not can_hold:
            return refuse(R.INVALID_FIELD, "name")
    added = sum(bool(row.amount) for row in command.obligations)
    is_full = added and state.risk.obligation_count + added > OBLIGATIONS_MAX
    return refuse(R.LIMIT_REACHED, "obligations") if is_full else Verdict()


def _set_obligations(state: State, out: Emitter, command: SetObligations) -> None:
    for row in command.obligations:
        if command.name == ACCRUED and state.rules_version >= RULES_12:
            change_accrued(state, out, row)
        else:
            _oblige(state, out, ObligationChanged(row, command.name))
    schedule_sweep(state)


def _oblige(state: State, out: Emitter, event: ObligationChanged) -> None:
    state.risk.put_obligation(event)
    out.emit(event)
    order = held_order(state, event.obligation.account_id, event.name)
    if order and not is_held(state, order):
        cancel(state, out, order, CancelReason.CANCELED_BY_OPERATOR)


def _judge_hold(state: State, command: SetWithdrawalHold) -> Verdict:
    hold = command.hold
    if hold.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if not CURRENCY_PATTERN.fullmatch(hold.currency):
        return refuse(R.INVALID_FIELD, "asset")
    return Verdict(target_id=hold.account_id)


def _set_hold(state: State, out: Emitter, command: SetWithdrawalHold) -> None:
    store_hold(state, command.hold)
    out.emit(WithdrawalHoldChanged(command.hold))


def store_hold(state: State, hold: WithdrawalHold) -> None:
    """Keep a hold, unless it is zero."""
    if hold.amount:
        state.withdrawal_holds[hold.account_id, hold.currency] = hold.amount
    else:
        state.withdrawal_holds.pop((hold.account_id, hold.currency), None)


TRANSFER_RULES: dict[type, AdminRule] = {
    Transfer: AdminRule(_judge, _transfer),
    SetObligations: AdminRule(_judge_obligations, _set_obligations),
    SetWithdrawalHold: AdminRule(_judge_hold, _set_hold),
}
