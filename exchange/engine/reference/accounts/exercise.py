"""R16.7: exercise an option if the holder can afford it, and assign its writers pro rata."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from exchange.engine.reference.accounts.payment_in_shares import Assignment, sale_after
from exchange.engine.reference.accounts.transfer import book_leg
from exchange.engine.reference.accounts.uncleared import exercise_key
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.instrument_changes import note_change
from exchange.engine.reference.control.record_store import write_record
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.unfunded import cancel_unfunded
from exchange.engine.reference.risk.account_limits.limits_in_force import position_limit
from exchange.engine.reference.risk.account_limits.sub_account_limits import (
    family_credit,
    family_position_breach,
)
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import (
    credit_used,
    price_lag_charge,
)
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    assume_trades,
    held_qty,
    missing_call_cover,
    value_account,
)
from exchange.engine.reference.risk.kill_switches.reduce_only_accounts import reduce_only_breach
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.margin_requirements.offsets import underlying_weight
from exchange.engine.reference.risk.order_checks.order_holds import FROZEN_DETAIL, is_frozen
from exchange.engine.reference.risk.order_checks.rejection_details import (
    cash_shortfall,
    cover_shortfall,
    credit_shortfall,
    qty_shortfall,
)
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.risk.prices.marks import (
    intrinsic_value,
    spot_of,
    strike_in_underlying,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import ExerciseStyle
from exchange.model.market.corporate_action import ExerciseOption, OptionExercised
from exchange.model.money.risk import POSITION_MAX, AccountLimits, AccountType
from exchange.model.money.transfer import TransferLeg
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import CLEARING_PROGRESS
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.units import NS_PER_S, PRICE_MAX

LAST_DAY_NS = 24 * 3_600 * NS_PER_S
_WHAT = "the exercise"


class _Delivery(NamedTuple):
    """What exercising one base unit of an option delivers to its holder.

    That is `size` of the underlying at `strike`, or `payoff`.

    Further shares come with the underlying, at no cost of their own.
    """

    option: Listing
    underlying: Listing
    size: int = 0
    strike: int = 0
    payoff: int = 0

    def trades(self, qty: int) -> list[tuple[Listing, int, int]]:
        """Exercising (positive) or being assigned `qty`, as purchases."""
        closed = [(self.option, -qty, self.payoff)]
        if not self.size:
            return closed
        sign = 1 if self.size > 0 else -1
        extras = [(share, sign * qty * size, 0) for share, size in self.option.extras]
        return [*closed, (self.underlying, qty * self.size, self.strike), *extras]

    def bought(self, qty: int) -> list[tuple[Listing, int]]:
        """The signed quantities of shares among them."""
        return [(share, n) for share, n, _ in self.trades(qty)[1:]]

    def amount(self, qty: int) -> int:
        """The cash that comes with it."""
        trades = self.trades(qty)
        return -sum(n * price * x.scale for x, n, price in trades if not x.is_future)


def _delivery(state: State, command: ExerciseOption) -> _Delivery | None:
    """It is in cash where the underlying cannot be delivered; None if that has no price."""
    option = state.listings[command.instrument_id]
    underlying = option.underlying or option
    size, rest = divmod(underlying_weight(option), underlying_weight(underlying))
    strike = strike_in_underlying(option, underlying) + underlying.instrument.price_offset
    is_live = all(x.is_active and not x.is_expired(state.now_ns) for x in option.delivered)
    is_alike = underlying.instrument.currency == option.instrument.currency
    if is_live and is_alike and 1 <= strike <= PRICE_MAX and not (rest or command.cash_settled):
        return _Delivery(option, underlying, size if option.is_call else -size, strike)
    spot = spot_of(option)
    return (
        None
        if spot is None
        else _Delivery(option, underlying, payoff=intrinsic_value(option, spot))
    )


def _judge(state: State, command: ExerciseOption) -> Verdict:
    account_id, qty = command.account_id, command.qty
    option = state.listings.get(command.instrument_id)
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if option is None:
        return refuse(R.UNKNOWN_SYMBOL)
    instrument = option.instrument
    if not option.is_active:
        return refuse(option.why_gone(), instrument.symbol)
    if not option.underlying:
        return refuse(R.NOT_EXERCISABLE, "it is not an option with an underlying")
    if not 1 <= qty <= POSITION_MAX:
        return refuse(R.INVALID_FIELD, "qty")
    is_european = instrument.option.style == ExerciseStyle.EUROPEAN
    if is_european and state.now_ns + LAST_DAY_NS < instrument.expiry_ts_ns:
        return refuse(R.NOT_EXERCISABLE, "it is European; exercise it on its last day")
    if is_frozen(state, account_id):
        return refuse(R.INSUFFICIENT_POSITION, FROZEN_DETAIL)
    free = _unoffered(state, account_id, option)
    if qty > free:
        return refuse(R.INSUFFICIENT_POSITION, qty_shortfall(_WHAT, option, qty, free))
    delivery = _delivery(state, command)
    if delivery is None:
        return refuse(R.NOT_EXERCISABLE, "its underlying has no price")
    if not delivery.size and any(x.guard.valuation.is_stale for x in option.delivered):
        return refuse(R.STALE_PRICE, "its underlying's price is stale; exercise it later")
    if any(abs(bought) > POSITION_MAX for _, bought in delivery.bought(qty)):
        return refuse(R.INVALID_FIELD, "qty")
    limits = state.risk.account_limits.get(account_id)
    verdict = _judge_funds(state, limits, delivery, qty) if limits else Verdict()
    return verdict if verdict.reason else Verdict(target_id=account_id)


def _unoffered(state: State, account_id: int, listing: Listing) -> int:
    instrument = listing.instrument
    if instrument.base_asset:
        worth = value_account(state, account_id, instrument.base_asset)
        return min(
            (worth.cash - worth.reserved - worth.owed) // instrument.base_scale, POSITION_MAX
        )
    key = (account_id, instrument.instrument_id)
    return state.position(*key) - state.risk.exposures.of(*key).sell_qty


def _judge_limits(state: State, limits: AccountLimits, underlying: Listing, bought: int) -> Verdict:
    account_id = limits.account_id
    if detail := reduce_only_breach(state, account_id, underlying, bought):
        return refuse(R.ACCOUNT_REDUCE_ONLY, detail)
    if detail := family_position_breach(state, account_id, underlying, bought):
        return refuse(R.POSITION_LIMIT_EXCEEDED, detail)
    held = held_qty(state, account_id, underlying)
    most = max(position_limit(state, limits, underlying), abs(held))
    if limits.max_position and abs(held + bought) > most:
        return refuse(R.POSITION_LIMIT_EXCEEDED, underlying.instrument.symbol)
    return Verdict()


def _judge_funds(state: State, limits: AccountLimits, delivery: _Delivery, qty: int) -> Verdict:
    account_id = limits.account_id
    for share, bought in delivery.bought(qty) or [(delivery.underlying, 0)]:
        if (verdict := _judge_limits(state, limits, share, bought)).reason:
            return verdict
    if limits.account_type == AccountType.CASH and delivery.size:
        verdict = _judge_cash(state, limits, delivery, qty)
        if verdict.reason:
            return verdict
    root = root_currency(state, delivery.option.instrument.currency)
    now = value_collateral(state, account_id, root)
    with assume_trades(state, account_id, delivery.trades(qty)):
        then = value_collateral(state, account_id, root)
        lag = price_lag_charge(state, limits, root)
    lag_now = price_lag_charge(state, limits, root)
    used, used_now = credit_used(then) + lag.credit, credit_used(now) + lag_now.credit
    others, limit = family_credit(state, account_id, delivery.option)
    if used > used_now and (0 < limits.credit_limit < used or 0 < limit < used + others):
        text = credit_shortfall(state, limits, delivery.option, "after it", used)
        return refuse(R.CREDIT_LIMIT_EXCEEDED, text)
    spare, spare_now = then.spare(limits) - lag.margin, now.spare(limits) - lag_now.margin
    if limits.account_type == AccountType.MARGIN and spare < min(spare_now, 0):
        figures = (then.initial(limits) + then.fees + lag.margin, then.equity)
        text = cash_shortfall(state, limits, "initial margin after it", figures, root)
        return refuse(R.INSUFFICIENT_MARGIN, text)
    return Verdict()


def _judge_cash(state: State, limits: AccountLimits, delivery: _Delivery, qty: int) -> Verdict:
    account_id, underlying = limits.account_id, delivery.underlying
    if underlying.is_future:
        return refuse(R.ACCOUNT_TYPE_NOT_ALLOWED, underlying.instrument.symbol)
    if delivery.size > 0:
        currency, cost = underlying.instrument.currency, -delivery.amount(qty)
        worth = value_account(state, account_id, currency)
        free = max(worth.cash - worth.reserved - worth.owed, 0)
        text = cash_shortfall(state, limits, _WHAT, (cost, free), currency)
        return refuse(R.INSUFFICIENT_CASH, text) if cost > free else Verdict()
    for share, bought in delivery.bought(qty):
        if -bought > (free := _unoffered(state, account_id, share)):
            return refuse(R.INSUFFICIENT_POSITION, qty_shortfall(_WHAT, share, -bought, free))
    with assume_trades(state, account_id, delivery.trades(qty)):
        lacks = any(
            missing_call_cover(state, account_id, share) for share in delivery.option.delivered
        )
        text = cover_shortfall(state, account_id, delivery.option, NO_CHANGE)
    return refuse(R.INSUFFICIENT_POSITION, text) if lacks else Verdict()


def _assignments(state: State, instrument_id: int, qty: int) -> list[tuple[int, int]]:
    """By account. Remainders go to the largest fractions. Deposited contracts have no writer."""
    writers = [
        (account_id, min(-held[instrument_id], POSITION_MAX))
        for account_id, held in sorted(state.positions.items())
        if held.get(instrument_id, 0) < 0
    ]
    total = sum(short for _, short in writers)
    qty = min(qty, total)
    parts = {account_id: qty * short // total for account_id, short in writers}
    by_fraction = sorted(writers, key=lambda writer: -(qty * writer[1] % total))
    for account_id, _ in by_fraction[: qty - sum(parts.values())]:
        parts[account_id] += 1
    return [(account_id, part) for account_id, part in parts.items() if part]


def _exercise(state: State, out: Emitter, command: ExerciseOption) -> None:
    delivery, number = _delivery(state, command), command.instrument_id
    if delivery is None:
        return
    assigned = _assignments(state, number, command.qty)
    note_change(state, out, number)
    why = (command.operator, command.reason)
    currency = delivery.option.instrument.currency
    for account_id, qty in [
        (command.account_id, command.qty),
        *((n, -part) for n, part in assigned),
    ]:
        amount = delivery.amount(qty)
        terms = (delivery.payoff, qty * delivery.size, delivery.strike)
        out.emit(OptionExercised(account_id, number, qty, *terms, amount))
        for leg in _legs(account_id, delivery.trades(qty), currency, amount):
            book_leg(state, out, leg, why)
    debited = [account_id for account_id, _ in assigned]
    for writer_id, part in assigned if delivery.payoff else ():
        unfunded = delivery.amount(part)
        for share in delivery.option.delivered:
            assignment = Assignment(command.account_id, writer_id, part, unfunded)
            if not (sale := sale_after(state, delivery.option, share, assignment)):
                continue
            debited.append(command.account_id)
            unfunded -= sale.amount
            for account_id, sign in ((command.account_id, 1), (writer_id, -1)):
                shares = [(share, sign * sale.qty, sale.price)] if sale.qty else []
                for leg in _legs(account_id, shares, currency, -sign * sale.amount):
                    book_leg(state, out, leg, why)
    for account_id in sorted({command.account_id, *debited}) if delivery.size else ():
        if key := exercise_key(state, account_id):
            by = command.request_id, command.operator
            write_record(state, out, PutRecord(ANY_VERSION, CLEARING_PROGRESS, key, b"1", *by))
    state.risk.exercised[command.account_id, number] = state.last_trade_id
    cancel_unfunded(state, out, debited)
    schedule_sweep(state)


def _legs(
    account_id: int, trades: list[tuple[Listing, int, int]], currency: str, amount: int
) -> Iterator[TransferLeg]:
    """An account's purchases, then the cash that comes with them."""
    for listing, qty, price in trades:
        instrument = listing.instrument
        if instrument.base_asset:
            yield TransferLeg(account_id, 0, qty * instrument.base_scale, 0, instrument.base_asset)
        else:
            yield TransferLeg(account_id, instrument.instrument_id, qty, price, "")
    if amount:
        yield TransferLeg(account_id, 0, amount, 0, currency)


EXERCISE_RULES: dict[type, AdminRule] = {ExerciseOption: AdminRule(_judge, _exercise)}
