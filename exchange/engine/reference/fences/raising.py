"""R20.1, R20.2, R20.5: put up a fence when its event is due, and lift it once that is applied."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.unfunded import cancel_unfunded
from exchange.engine.reference.risk.account_value.valuation import held_qty
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.margin_requirements.offsets import (
    delivery_weight,
    underlying_weight,
)
from exchange.engine.reference.risk.prices.marks import intrinsic_value, spot_of
from exchange.engine.reference.state import Listing, State
from exchange.model.market.fences import EXPIRY_DELAY, PAYOFF_PREFIX, due_event, due_times
from exchange.model.money.clearing_holds import number_in
from exchange.model.money.risk import POSITION_MAX, AccountType
from exchange.model.store.namespaces import CLEARING_DUE, MAP
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_12


def follow_fence(state: State, out: Emitter, instrument_id: int) -> None:
    """Bring an instrument's fence into line with its due times. Also timer FENCE."""
    if state.rules_version < RULES_12:
        return
    listing, fences = state.listings[instrument_id], state.fences
    if not (listing.is_active and listing.is_expired(state.now_ns)):
        fences.in_the_money.discard(instrument_id)
    payment_ns = due_times(listing.instrument, state.find_record, state.now_ns).payment_ns
    if payment_ns > state.now_ns:
        state.timers.discard(payment_ns, TimerKind.FENCE, instrument_id)
        state.timers.add(payment_ns, TimerKind.FENCE, instrument_id)
    if due_event(listing.instrument, state.find_record, state.now_ns):
        _put_up(state, out, listing)
    elif instrument_id in fences.accounts:
        fences.lift(instrument_id)
        schedule_sweep(state)


def follow_fences(state: State, out: Emitter) -> None:
    """Bring every instrument's fence into line with its due times."""
    for instrument_id in state.listings:
        follow_fence(state, out, instrument_id)


def follow_due_record(state: State, out: Emitter, key: str) -> None:
    """A record of `clearing.due` was written or deleted."""
    if key == EXPIRY_DELAY:
        follow_fences(state, out)
    elif (instrument_id := number_in(key.removeprefix(PAYOFF_PREFIX).encode())) in state.listings:
        follow_fence(state, out, instrument_id)


def note_expiry(state: State, out: Emitter, listing: Listing) -> None:
    """Trading has ended: schedule the fence."""
    if state.rules_version >= RULES_12 and _market_payoff(listing):
        state.fences.in_the_money.add(listing.instrument.instrument_id)
    follow_fence(state, out, listing.instrument.instrument_id)


def _put_up(state: State, out: Emitter, listing: Listing) -> None:
    number = listing.instrument.instrument_id
    state.fences.put_up(number)
    for account_id in sorted(state.positions):
        if _can_lose(state, account_id, listing):
            state.fences.enclose(number, account_id)
    if _may_be_exercised(state, listing):
        for account_id in sorted(state.fences.accounts[number]):
            _make_room(state, out, account_id)


def _can_lose(state: State, account_id: int, listing: Listing) -> bool:
    """Shares and bonds that are paid for only bring their holder something."""
    held = state.positions[account_id]
    if any(option_id in held for option_id in listing.options):
        return True
    qty = held.get(listing.instrument.instrument_id, 0)
    if listing.underlying or listing.is_future or account_id in state.risk.margin_accounts:
        return qty != 0
    return qty < 0


def _market_payoff(option: Listing) -> int:
    spot = spot_of(option)
    return 0 if spot is None else intrinsic_value(option, spot)


def _payoff(state: State, option: Listing) -> int:
    """The most that clearing may pay per unit: at the market's price, or at a stated one."""
    record = state.find_record(CLEARING_DUE, f"{PAYOFF_PREFIX}{option.instrument.instrument_id}")
    stated = min(number_in(record.value), PRICE_MAX) if record and option.underlying else 0
    return max(_market_payoff(option), stated)


def _may_be_exercised(state: State, option: Listing) -> bool:
    number = option.instrument.instrument_id
    if not (option.is_active and option.is_expired(state.now_ns)):
        return False
    is_in_the_money = number in state.fences.in_the_money or _payoff(state, option) > 0
    return is_in_the_money and number in state.fences.accounts


def _make_room(state: State, out: Emitter, account_id: int) -> None:
    """Cancel the resting orders of a cash account that could spend what its expiries take."""
    limits = state.risk.account_limits.get(account_id)
    if limits is None or limits.account_type != AccountType.CASH:
        return
    if not state.open_orders.select(account_id=account_id):
        return
    taken = []
    for number in sorted(state.positions.get(account_id, ())):
        option = state.listings[number]
        if option.underlying and _may_be_exercised(state, option):
            cash, puts = _needs(state, account_id, option, option.underlying)
            _add(state, account_id, option, -cash, -puts)
            taken.append((option, cash, puts))
    cancel_unfunded(state, out, [account_id])
    for option, cash, puts in taken:
        _add(state, account_id, option, cash, puts)


def _needs(state: State, account_id: int, option: Listing, underlying: Listing) -> tuple[int, int]:
    """The cash and the puts that an expiry takes. What is not funded is settled in cash."""
    terms = option.instrument
    qty = max(min(state.position(account_id, terms.instrument_id), POSITION_MAX), -POSITION_MAX)
    cash = max(state.risk.balance(account_id, terms.currency), 0)
    if qty < 0:  # cover and strike are reserved already, but a call may be settled in cash
        value = -qty * _payoff(state, option) * option.scale
        return min(value, cash) if option.is_call else 0, 0
    if underlying_weight(option) % underlying_weight(underlying) or underlying.is_future:
        return 0, 0
    if option.is_call:
        cost = terms.option.strike_price * option.scale
        has_shards = any(state.records.irange((MAP,), (MAP + "\0",)))  # the rest may be in transit
        return min(qty * cost, cash) if has_shards else min(qty, cash // cost) * cost, 0
    for share in option.delivered:
        size = delivery_weight(option, share) // underlying_weight(share)
        qty = min(qty, max(held_qty(state, account_id, share), 0) // size)
    return 0, qty


def _add(state: State, account_id: int, option: Listing, cash: int, puts: int) -> None:
    if cash:
        state.risk.add_cash(account_id, option.instrument.currency, cash)
    for share in option.delivered if puts else ():
        terms, qty = (
            share.instrument,
            puts * (delivery_weight(option, share) // underlying_weight(share)),
        )
        if terms.base_asset:
            state.risk.add_cash(account_id, terms.base_asset, qty * terms.base_scale)
        else:
            state.move_position(account_id, terms.instrument_id, qty)
