"""R20.7: a broker's commission counts from the trade, although clearing debits it at the close."""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    ExposureChange,
    exposure_with,
    involved_listings,
)
from exchange.engine.reference.state import State
from exchange.model.enums import Side
from exchange.model.market.instrument import Instrument
from exchange.model.money.commissions import ACCRUED, RATE_SCALE, CommissionTerms
from exchange.model.money.risk import FIXED_FEE_DECIMALS
from exchange.model.money.transfer import Obligation, ObligationChanged
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.store.namespaces import COMMISSIONS
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.model.versions.rules_version import RULES_12


def commission_terms(state: State, account_id: int) -> CommissionTerms | None:
    """What an account pays its member; None if nothing."""
    record = state.find_record(COMMISSIONS, str(state.accounts[account_id].member_id))
    if record is None or state.rules_version < RULES_12:
        return None
    terms = CommissionTerms.decode(record.value)
    return None if terms.broker_account_id == account_id else terms


def commission_on(terms: CommissionTerms, instrument: Instrument, value: int, orders: int) -> int:
    """The most that a number of orders pay on their total value, in whole minor units."""
    amount = -(-value * terms.rate // RATE_SCALE)
    if orders:
        minimum = terms.minimum * 10 ** (CASH_DECIMALS - FIXED_FEE_DECIMALS)
        amount = max(amount, minimum) + (orders - 1) * minimum
    step: int = 10 ** (CASH_DECIMALS - MINOR_DECIMALS.get(instrument.currency, CASH_DECIMALS))
    return -(-amount // step) * step


def commission_reserve(
    state: State, account_id: int, currency: str, change: ExposureChange = NO_CHANGE
) -> int:
    """What the open buys of an account would pay. A sale pays from its proceeds."""
    terms = commission_terms(state, account_id)
    if terms is None:
        return 0
    total = 0
    for listing in involved_listings(state, account_id, change):
        instrument, number = listing.instrument, listing.instrument.instrument_id
        if instrument.currency != currency or listing.is_future:
            continue
        buys = state.open_orders.select(account_id=account_id, instrument_id=number, side=Side.BUY)
        orders = sum(not order.is_suspended for order in buys)
        orders += change.orders if change.instrument_id == number else 0
        _, _, value, _ = exposure_with(state, account_id, number, change)
        total += commission_on(terms, instrument, min(value, NOTIONAL_MAX), orders)
    return total


def accrue_commission(state: State, out: Emitter, trade: TradeRecord, order: Order) -> None:
    """Add the commission of one side of a trade to what its account owes."""
    terms = commission_terms(state, order.account_id)
    if terms is None:
        return
    instrument = state.listings[trade.instrument_id].instrument
    value = min(instrument.traded_value(trade.price, trade.qty), NOTIONAL_MAX)
    has_accrued = (ACCRUED, trade.currency) in state.risk.obligations.get(order.account_id, ())
    has_paid = has_accrued and state.now_ns < state.risk.paid_minimum.get(order.order_id, 0)
    pays_minimum = not (terms.is_per_order and has_paid)
    if terms.is_per_order and order.leaves_qty:
        state.risk.paid_minimum[order.order_id] = terms.day_end_ns(state.now_ns)
    if amount := commission_on(terms, instrument, value, int(pays_minimum)):
        change_accrued(state, out, Obligation(order.account_id, -amount, trade.currency))


def change_accrued(state: State, out: Emitter, change: Obligation) -> None:
    """Add a signed amount to an account's accrued commissions, which stay a payable."""
    owed = state.risk.obligations.get(change.account_id, {}).get((ACCRUED, change.currency), 0)
    total = max(min(owed + change.amount, 0), -NOTIONAL_MAX)
    event = ObligationChanged(Obligation(change.account_id, total, change.currency), ACCRUED)
    state.risk.put_obligation(event)
    out.emit(event)
