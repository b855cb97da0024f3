"""R18.3: fix the funding rate, and book the payments."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import Contract, PerpetualPosition
from exchange.engine.reference.perpetuals.insurance import payment
from exchange.engine.reference.perpetuals.margin_warnings import renew_side_warning
from exchange.engine.reference.perpetuals.pools import funding_due, holders
from exchange.engine.reference.perpetuals.review import request_slice
from exchange.engine.reference.state import State
from exchange.model.money.perpetual import RATE_SCALE, SLICE_PAYMENTS, FundingFixed, PaymentCause
from exchange.model.versions.rules_version import RULES_10, RULES_11


def within(value: int, bound: int) -> int:
    """A value held between -bound and bound."""
    return max(-bound, min(value, bound))


def towards_zero(value: int, divisor: int) -> int:
    """A quotient that rounds longs and shorts alike."""
    return value // divisor if value >= 0 else -(-value // divisor)


def funding_rate(contract: Contract, rules_version: int = RULES_10) -> int:
    """The rate that follows from the interval's premiums so far."""
    terms, premium = contract.terms, towards_zero(contract.premium_sum, contract.premium_ns or 1)
    if rules_version >= RULES_11:
        premium = towards_zero(premium * terms.funding_interval_ns, terms.premium_period_ns)
    pull = within(terms.interest_rate - premium, terms.interest_clamp)
    return within(premium + pull, terms.funding_cap)


def schedule_funding(state: State, contract: Contract) -> None:
    """Set the timer to the next multiple of the interval."""
    number, interval_ns = contract.terms.instrument_id, contract.terms.funding_interval_ns
    state.timers.discard(contract.next_funding_ns, TimerKind.FUNDING, number)
    contract.next_funding_ns = later(state.now_ns, interval_ns - state.now_ns % interval_ns)
    state.timers.add(contract.next_funding_ns, TimerKind.FUNDING, number)


def fix_funding(state: State, out: Emitter, instrument_id: int) -> None:
    """If funding is due and the index is current, make every position owe its payment."""
    listing = state.listings[instrument_id]
    c = listing.contract
    if c.next_funding_ns > state.now_ns or not listing.supplied.until_ts_ns:
        return
    rate = c.last_funding_rate = funding_rate(c, state.rules_version)
    out.emit(FundingFixed(instrument_id, c.next_funding_ns, rate, c.mark, c.open_interest))
    c.funding_index += towards_zero(c.mark * listing.scale * rate, RATE_SCALE)
    c.premium_sum = c.premium_ns = 0
    schedule_funding(state, c)
    if rate and c.open_interest:
        c.paying_from = 1
        request_slice(state)


def book_funding(state: State, out: Emitter, position: PerpetualPosition) -> None:
    """Book what a position owes or is owed. This must precede any change of its quantity."""
    listing, amount = state.listings[position.instrument_id], funding_due(state, position)
    position.funding_index = listing.contract.funding_index
    if amount:
        state.perpetuals.add(position.pool, amount)
        renew_side_warning(state, position.pool)
        out.emit(payment(listing, position.account_id, amount, PaymentCause.FUNDING.value))


def book_some_funding(state: State, out: Emitter) -> bool:
    """Book one slice of payments; returns whether there were any to look at."""
    for number, contract in sorted(state.perpetuals.contracts.items()):
        if contract.paying_from:
            unpaid = [x for x in holders(state, number) if x.account_id >= contract.paying_from]
            later_ids = sorted({x.account_id for x in unpaid})[SLICE_PAYMENTS:]
            contract.paying_from = later_ids[0] if later_ids else 0
            for position in unpaid:
                if position.account_id == contract.paying_from:
                    break
                book_funding(state, out, position)
            return True
    return False
