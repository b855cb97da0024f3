"""R18.1: list, change and retire a perpetual."""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.booking import Fill, book_fill, trade_position
from exchange.engine.reference.perpetuals.books import Contract, Pool
from exchange.engine.reference.perpetuals.funding import book_funding, schedule_funding
from exchange.engine.reference.perpetuals.insurance import fund_means
from exchange.engine.reference.perpetuals.pools import holders, qty_of, worth_of
from exchange.engine.reference.perpetuals.review import review_holders
from exchange.engine.reference.risk.margin_calls.sweep_timer import expire_supplied
from exchange.engine.reference.risk.order_checks.rejection_details import needs_text
from exchange.engine.reference.risk.prices.price_guard import restart_guard
from exchange.engine.reference.state import Listing, State
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import PERPETUALS_MAX, PerpetualChanged, SetPerpetual
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.reject import RejectReason as R

_UNFIT = "a perpetual is a future without expiry, price offset, margin terms or options"
_FIXED = "a perpetual keeps its currency and units, has no expiry, and its lot can only be divided"


def _sharing(state: State, listing: Listing) -> list[Contract]:
    """The perpetuals in an instrument's currency."""
    return [
        contract
        for number, contract in sorted(state.perpetuals.contracts.items())
        if state.listings[number].instrument.currency == listing.instrument.currency
    ]


def _judge(state: State, command: SetPerpetual) -> Verdict:
    terms, number = command.terms, command.terms.instrument_id
    if (verdict := refuse_listing(state, number)).reason:
        return verdict
    if terms.insurance_account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT, "insurance_account")
    if fault := terms.fault():
        return refuse(R.INVALID_FIELD, fault)
    listing = state.listings[number]
    if listing.perpetual:
        return refuse(R.NO_CHANGE) if terms == listing.contract.terms else verdict
    is_dated = listing.instrument.expiry_ts_ns or listing.instrument.price_offset
    if not listing.is_future or is_dated or listing.has_margin_terms or listing.options:
        return refuse(R.INVALID_FIELD, _UNFIT)
    if any(number in held for held in state.positions.values()):
        return refuse(R.POSITIONS_EXIST)
    if state.open_orders.has_any(number):
        return refuse(R.OPEN_ORDERS_EXIST)
    if any(
        x.terms.insurance_account_id != terms.insurance_account_id for x in _sharing(state, listing)
    ):
        return refuse(
            R.INVALID_FIELD, "insurance_account must be that of the currency's other perpetuals"
        )
    is_full = len(state.perpetuals.contracts) >= PERPETUALS_MAX
    return refuse(R.LIMIT_REACHED, "perpetuals") if is_full else verdict


def _set(state: State, out: Emitter, command: SetPerpetual) -> None:
    terms, number = command.terms, command.terms.instrument_id
    listing = state.listings[number]
    others = _sharing(state, listing)
    if not listing.perpetual:
        expire_supplied(state, out, number)
        state.risk.finish_trades(number)
        state.put_contract(Contract(terms, others[0].wallet_id if others else number))
        restart_guard(state, out, listing, 0)
    listing.contract.terms = terms
    if not 0 < listing.contract.next_funding_ns <= state.now_ns:
        schedule_funding(state, listing.contract)
    out.emit(PerpetualChanged(terms))
    for other in others:
        if other.terms.insurance_account_id != terms.insurance_account_id:
            other.terms = replace(other.terms, insurance_account_id=terms.insurance_account_id)
            out.emit(PerpetualChanged(other.terms))
    review_holders(state, [number])


def judge_update(listing: Listing, instrument: Instrument, changed_unit: str) -> Verdict:
    """Refuse an update of the instrument that would change what positions mean."""
    is_coarser = listing.instrument.lot_size % instrument.lot_size
    is_refused = changed_unit or instrument.expiry_ts_ns or is_coarser
    return refuse(R.INVALID_FIELD, _FIXED) if is_refused else Verdict()


def judge_settlement(state: State, listing: Listing, price: int) -> Verdict:
    """Refuse a final price whose deficits the fund cannot pay: no position is left to bear them."""
    move, held = (price - listing.contract.mark) * listing.scale, Counter[Pool]()
    for position in holders(state, listing.instrument.instrument_id):
        held[position.pool] += qty_of(state, position)
    deficits = sum(max(-worth_of(state, x).equity - move * qty, 0) for x, qty in held.items())
    if deficits <= (means := fund_means(state, listing)):
        return Verdict()
    what = "at this settlement price the insurance fund"
    return refuse(
        R.INSUFFICIENT_BALANCE, needs_text(what, deficits, means, listing.instrument.currency)
    )


def settle_perpetual(
    state: State, out: Emitter, listing: Listing, price: int, why: tuple[str, str]
) -> None:
    """Close all positions at a price, and end the funding."""
    number, currency = listing.instrument.instrument_id, listing.instrument.currency
    state.timers.discard(listing.contract.next_funding_ns, TimerKind.FUNDING, number)
    for position in holders(state, number):
        book_funding(state, out, position)
        key, qty = (position.account_id, number), qty_of(state, position)
        amount = trade_position(state, position, -qty, price)
        out.emit(VariationSettled(*key, price, qty, amount, currency))
        out.emit(PositionAdjusted(*key, -qty, price, state.position(*key), *why))
        book_fill(state, out, position, Fill(-qty, price, amount, 0))


CONTRACT_RULES: dict[type, AdminRule] = {SetPerpetual: AdminRule(_judge, _set)}
