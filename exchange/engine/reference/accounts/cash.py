"""Deposits and withdrawals of cash and securities.

Nothing leaves that the account needs: a withdrawal is bounded by `free_cash`, securities by the
position that is not offered, and by what they secure: a margin account keeps the initial margin of
what is left, a cash account that owes money keeps them. Who owes in one currency keeps what it has
in the others: nobody else would pay. What is retired secures nothing, as nobody can sell it: an
operator takes it out, and the account is called. Futures are not securities: they are neither
delivered nor withdrawn.
"""

from __future__ import annotations

from exchange.engine.reference.accounts.average_cost import close_out
from exchange.engine.reference.accounts.uncleared import refuse_uncleared, refuse_unsettled
from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.account_value.collateral import (
    has_deficit_elsewhere,
    value_collateral,
)
from exchange.engine.reference.risk.account_value.stale_positions import free_margin
from exchange.engine.reference.risk.account_value.valuation import (
    assume_trades,
    missing_call_cover,
    position_value,
    value_account,
)
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.margin_requirements.position_margin import has_own_margin
from exchange.engine.reference.risk.order_checks.order_holds import is_frozen
from exchange.engine.reference.risk.order_checks.unconfirmed_prices import withdrawal_detail
from exchange.engine.reference.risk.prices.asset_rates import asset_links, asset_rate, to_root
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, InstrumentStatus, is_number_of
from exchange.model.market.instrument import is_currency
from exchange.model.money.risk import POSITION_MAX, AccountLimits, AccountType, CashDirection
from exchange.model.money.risk_command import AdjustCash, AdjustPosition
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted
from exchange.model.reject import RejectReason as R
from exchange.model.units import NOTIONAL_MAX, PRICE_MAX, QTY_MAX
from exchange.model.versions.rules_version import RULES_10


def book_cash(
    state: State, out: Emitter, account_id: int, money: tuple[str, int], why: tuple[str, str]
) -> None:
    """Add a signed (currency, amount) to a balance and publish it."""
    currency, amount = money
    state.risk.add_cash(account_id, currency, amount)
    out.emit(
        CashAdjusted(account_id, amount, state.total_cash(account_id, currency), currency, *why)
    )


def can_deliver(state: State, account_id: int, instrument_id: int, qty: int) -> bool:
    """Whether `qty` of a long position is neither offered for sale nor needed as collateral."""
    if is_frozen(state, account_id):
        return False
    instrument = state.listings[instrument_id].instrument
    if instrument.base_asset:
        return qty * instrument.base_scale <= free_cash(state, account_id, instrument.base_asset)
    offered = state.risk.exposures.of(account_id, instrument_id).sell_qty
    is_free = qty <= state.position(account_id, instrument_id) - offered
    return is_free and is_secured_without(state, account_id, instrument_id, qty)


def is_secured_without(state: State, account_id: int, instrument_id: int, qty: int) -> bool:
    """Whether an account may give away `qty` of a long position that none of its orders offers."""
    limits = state.risk.account_limits.get(account_id)
    listing = state.listings[instrument_id]
    is_retired = listing.instrument.status != InstrumentStatus.ACTIVE
    if is_retired or limits is None or not limits.account_type:
        return True
    if has_deficit_elsewhere(state, account_id, listing.instrument.currency):
        return False
    if state.rules_version >= RULES_10 and valuation_price(listing) and not listing.is_future:
        with assume_trades(state, account_id, [(listing, -qty, 0)]):
            return _is_secured(state, limits, listing)
    if limits.account_type == AccountType.CASH and listing.options:
        with assume_trades(state, account_id, [(listing, -qty, 0)]):
            if missing_call_cover(state, account_id, listing):
                return False
    worth = value_account(state, account_id, listing.instrument.currency)
    position = state.position(account_id, instrument_id)
    value = position_value(state, account_id, instrument_id) * qty // position
    if limits.account_type == AccountType.CASH:
        return worth.cash >= 0 and worth.equity >= value
    currency = listing.instrument.currency
    whole = value_collateral(state, account_id, currency)
    if currency in asset_links(state):
        value = to_root(value, asset_rate(state, currency))
    released = 0 if has_own_margin(listing) else value
    return whole._replace(rated_worst=whole.rated_worst - released).spare(limits) >= value


def _is_secured(state: State, limits: AccountLimits, listing: Listing) -> bool:
    account_id, currency = limits.account_id, listing.instrument.currency
    if limits.account_type == AccountType.MARGIN:
        return free_margin(state, limits, currency) >= 0
    worth = value_account(state, account_id, currency)
    is_covered = not (listing.options and missing_call_cover(state, account_id, listing))
    return is_covered and worth.cash >= 0 and worth.equity >= 0


def _judge_cash(state: State, command: AdjustCash) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if command.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if not is_number_of(CashDirection, command.direction):
        return refuse(R.INVALID_FIELD, "direction")
    if not 1 <= command.amount <= NOTIONAL_MAX:
        return refuse(R.INVALID_FIELD, "amount")
    if not is_currency(command.currency, state.rules_version):
        return refuse(R.INVALID_FIELD, "currency")
    if command.direction == CashDirection.WITHDRAWAL:
        free = free_cash(state, command.account_id, command.currency)
        if command.amount > free:
            return refuse(R.INSUFFICIENT_BALANCE, withdrawal_detail(state, command, free))
        verdict = refuse_uncleared(state, command.account_id, command.currency, command.amount)
        if verdict.reason:
            return verdict
    return Verdict(target_id=command.account_id)


def _adjust_cash(state: State, out: Emitter, command: AdjustCash) -> None:
    account_id, currency = command.account_id, command.currency
    deposit = command.direction == CashDirection.DEPOSIT
    amount = command.amount if deposit else -command.amount
    book_cash(state, out, account_id, (currency, amount), (command.operator, command.reason))
    schedule_sweep(state)


def _judge_position(state: State, command: AdjustPosition) -> Verdict:
    if not command.reason:
        return refuse(R.REASON_REQUIRED)
    if command.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    listing = state.listings.get(command.instrument_id)
    if listing is None:
        return refuse(R.UNKNOWN_SYMBOL)
    if listing.instrument.asset_class == AssetClass.FUTURE:
        return refuse(R.INVALID_FIELD, "instrument")
    if not is_number_of(CashDirection, command.direction):
        return refuse(R.INVALID_FIELD, "direction")
    room = POSITION_MAX
    if command.direction == CashDirection.DEPOSIT:
        room -= state.position(command.account_id, command.instrument_id)
    if not 1 <= command.qty <= max(min(listing.instrument.qty_ceiling, room), QTY_MAX):
        return refuse(R.INVALID_FIELD, "qty")
    if not 0 <= command.price <= PRICE_MAX:
        return refuse(R.INVALID_FIELD, "price")
    verdict = Verdict()
    if command.direction == CashDirection.WITHDRAWAL:
        verdict = _judge_delivery(state, command.account_id, listing, command.qty)
    return verdict if verdict.reason else Verdict(target_id=command.account_id)


def _judge_delivery(state: State, account_id: int, listing: Listing, qty: int) -> Verdict:
    instrument = listing.instrument
    if not can_deliver(state, account_id, instrument.instrument_id, qty):
        return refuse(R.INSUFFICIENT_BALANCE, instrument.symbol)
    return refuse_unsettled(state, account_id, instrument.instrument_id, qty)


def _adjust_position(state: State, out: Emitter, command: AdjustPosition) -> None:
    """A delivery costs `price`; a withdrawal leaves at average cost, without a result."""
    account_id, instrument_id = command.account_id, command.instrument_id
    instrument = state.listings[instrument_id].instrument
    if instrument.base_asset:
        amount = command.qty * instrument.base_scale
        cash = AdjustCash(
            account_id,
            command.direction,
            amount,
            "",
            command.operator,
            instrument.base_asset,
            command.reason,
        )
        _adjust_cash(state, out, cash)
        return
    held = state.risk.holding(account_id, instrument_id)
    position = state.position(account_id, instrument_id)
    if command.direction == CashDirection.DEPOSIT:
        qty = command.qty
        value = command.price * qty * state.listings[instrument_id].scale
        close_out(held, position, qty, value)
    else:
        qty = -command.qty
        held.cost -= held.cost * command.qty // position
    state.move_position(account_id, instrument_id, qty)
    out.emit(
        PositionAdjusted(
            account_id,
            instrument_id,
            qty,
            command.price,
            position + qty,
            command.operator,
            command.reason,
        )
    )
    schedule_sweep(state)


CASH_RULES: dict[type, AdminRule] = {
    AdjustCash: AdminRule(_judge_cash, _adjust_cash),
    AdjustPosition: AdminRule(_judge_position, _adjust_position),
}
