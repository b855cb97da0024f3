"""R16.2, R16.5: an operator sets margin terms, and a service supplies marks."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.fences.commands import awaited_by_price
from exchange.engine.reference.orders.stops import show_supplied
from exchange.engine.reference.perpetuals.funding import fix_funding
from exchange.engine.reference.perpetuals.mark_price import take_index
from exchange.engine.reference.perpetuals.review import note_outdated_orders, review_holders
from exchange.engine.reference.risk.margin_calls.sweep import schedule_sweep
from exchange.engine.reference.risk.prices.price_guard import take_supplied
from exchange.engine.reference.state import Listing, State
from exchange.model.money.margin import (
    MARK_VALID_MAX_NS,
    ROWS_MAX,
    MarginTerms,
    MarginTermsChanged,
    MarkChanged,
    SetMarginTerms,
    SetMarks,
    SuppliedMark,
)
from exchange.model.reject import RejectReason as R


def _judge_rows(state: State, name: str, rows: Iterable[MarginTerms | SuppliedMark]) -> Verdict:
    """The detail of a refusal is the list, the symbol and the field: `terms[ABC].initial_bp`."""
    seen: set[int] = set()
    for row in rows:
        listing = state.listings.get(row.instrument_id)
        if listing is None:
            return refuse(R.UNKNOWN_SYMBOL, f"{name}[{len(seen)}]")
        place = f"{name}[{listing.instrument.symbol}]"
        if not listing.is_active:
            return refuse(listing.why_gone(), place)
        if fault := "symbol" if row.instrument_id in seen else row.fault():
            return refuse(R.INVALID_FIELD, f"{place}.{fault}")
        seen.add(row.instrument_id)
    return Verdict() if 1 <= len(seen) <= ROWS_MAX else refuse(R.INVALID_FIELD, name)


def _judge_terms(state: State, command: SetMarginTerms) -> Verdict:
    verdict = _judge_rows(state, "terms", command.terms)
    if verdict.reason:
        return verdict
    changed = {row.instrument_id: row for row in command.terms}

    def terms_of(listing: Listing) -> MarginTerms:
        return changed.get(listing.instrument.instrument_id, listing.margin)

    for number, listing in state.listings.items():
        is_affected = number in changed or listing.margin.spread_group_id in changed
        if is_affected and listing.is_active and (fault := _misfit(state, listing, terms_of)):
            return refuse(R.INVALID_FIELD, f"terms[{listing.instrument.symbol}].{fault}")
    is_same = all(row == state.listings[number].margin for number, row in changed.items())
    return refuse(R.NO_CHANGE) if is_same else verdict


def _misfit(state: State, listing: Listing, terms_of: Callable[[Listing], MarginTerms]) -> str:
    """The first field that does not fit the instrument or the rest of the table."""
    terms, instrument = terms_of(listing), listing.instrument
    is_option = instrument.option.underlying_id
    root = state.listings.get(terms.spread_group_id or instrument.instrument_id)
    checks = (
        ("symbol", listing.perpetual),
        ("initial_bp", terms.initial_bp and (is_option or instrument.base_asset)),
        ("initial_amount", terms.initial_amount and (is_option or instrument.base_asset)),
        ("option_bp", is_option and (terms.option_bp or terms.option_floor_bp)),
        ("scan_bp", terms.scan_bp and (is_option or root is not listing)),
        (
            "spread_initial_amount",
            terms.spread_initial_amount and not (listing.is_future and root is listing),
        ),
        (
            "spread_group_id",
            terms.spread_group_id and not (root and _is_group(listing, root, terms_of(root))),
        ),
    )
    return next((name for name, is_wrong in checks if is_wrong), "")


def _is_group(listing: Listing, root: Listing, terms: MarginTerms) -> bool:
    one, other = (
        (
            x.is_future,
            x.instrument.currency,
            x.instrument.contract_multiplier,
            x.instrument.qty_decimals,
        )
        for x in (listing, root)
    )
    return listing.is_future and one == other and terms.spread_initial_amount > 0


def _set_terms(state: State, out: Emitter, command: SetMarginTerms) -> None:
    for row in command.terms:
        state.listings[row.instrument_id].margin = row
        out.emit(MarginTermsChanged(row))
    schedule_sweep(state)


def _judge_marks(state: State, command: SetMarks) -> Verdict:
    if not 1 <= command.valid_ns <= MARK_VALID_MAX_NS:
        return refuse(R.INVALID_FIELD, "valid_ns")
    verdict = _judge_rows(state, "marks", command.marks)
    for row in () if verdict.reason else command.marks:
        listing = state.listings[row.instrument_id]
        if row.scenarios and not listing.underlying:
            return refuse(R.INVALID_FIELD, f"marks[{listing.instrument.symbol}].scenarios")
        if listing.perpetual and row.mark_price and not row.index_price:
            return refuse(R.INVALID_FIELD, f"marks[{listing.instrument.symbol}].index_price")
    return verdict


def _set_marks(state: State, out: Emitter, command: SetMarks) -> None:
    until_ns = later(state.now_ns, command.valid_ns)
    for given in command.marks:
        if awaited_by_price(state, given.instrument_id):
            continue
        listing = state.listings[given.instrument_id]
        row = take_index(state, listing, given) if listing.perpetual else given
        state.drop_supplied(listing)
        if row != listing.supplied.mark:
            listing.supplied = MarkChanged(until_ns, row)
            state.timers.add(until_ns, TimerKind.MARK_EXPIRY, row.instrument_id)
        out.emit(listing.supplied)
        take_supplied(state, out, listing)
        show_supplied(listing)
        if state.risk.guards or not listing.perpetual:
            schedule_sweep(state)
        if listing.perpetual:
            note_outdated_orders(state, listing)
            fix_funding(state, out, row.instrument_id)
    review_holders(state, [row.instrument_id for row in command.marks])


MARGIN_RULES: dict[type, AdminRule] = {
    SetMarginTerms: AdminRule(_judge_terms, _set_terms),
    SetMarks: AdminRule(_judge_marks, _set_marks),
}
