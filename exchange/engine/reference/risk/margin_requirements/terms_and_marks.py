"""The admin commands that set margin terms (R16.2) and supply marks and index prices (R16.5)."""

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
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.prices.price_guard import follow_supplied_prices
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


def _validate_rows(
    state: State, list_name: str, rows: Iterable[MarginTerms | SuppliedMark]
) -> Verdict:
    """Check each row by itself. A rejection names list, symbol and field: terms[ABC].initial_bp."""
    instrument_ids: set[int] = set()
    for index, row in enumerate(rows):
        listing = state.listings.get(row.instrument_id)
        if listing is None:
            return refuse(R.UNKNOWN_SYMBOL, f"{list_name}[{index}]")
        row_name = f"{list_name}[{listing.instrument.symbol}]"
        if not listing.is_active:
            return refuse(listing.why_gone(), row_name)
        bad_field = "symbol" if row.instrument_id in instrument_ids else row.fault()
        if bad_field:
            return refuse(R.INVALID_FIELD, f"{row_name}.{bad_field}")
        instrument_ids.add(row.instrument_id)
    return Verdict() if 1 <= len(instrument_ids) <= ROWS_MAX else refuse(R.INVALID_FIELD, list_name)


def _validate_terms(state: State, command: SetMarginTerms) -> Verdict:
    verdict = _validate_rows(state, "terms", command.terms)
    if verdict.reason:
        return verdict
    new_terms = {row.instrument_id: row for row in command.terms}

    def terms_of(listing: Listing) -> MarginTerms:
        return new_terms.get(listing.instrument.instrument_id, listing.margin)

    for instrument_id, listing in state.listings.items():
        is_affected = instrument_id in new_terms or listing.margin.spread_group_id in new_terms
        if not (is_affected and listing.is_active):
            continue
        if bad_field := _unsuitable_field(state, listing, terms_of):
            return refuse(R.INVALID_FIELD, f"terms[{listing.instrument.symbol}].{bad_field}")
    is_unchanged = all(row == state.listings[row.instrument_id].margin for row in command.terms)
    return refuse(R.NO_CHANGE) if is_unchanged else verdict


def _unsuitable_field(
    state: State, listing: Listing, terms_of: Callable[[Listing], MarginTerms]
) -> str:
    """The first field of an instrument's terms that suits neither it nor its group, or ""."""
    terms = terms_of(listing)
    instrument = listing.instrument
    is_option = instrument.option.underlying_id
    root = state.listings.get(terms.spread_group_id or instrument.instrument_id)
    if listing.perpetual:
        return "symbol"
    if terms.initial_bp and (is_option or instrument.base_asset):
        return "initial_bp"
    if terms.initial_amount and (is_option or instrument.base_asset):
        return "initial_amount"
    if is_option and (terms.option_bp or terms.option_floor_bp):
        return "option_bp"
    if terms.scan_bp and (is_option or root is not listing):
        return "scan_bp"
    if terms.spread_initial_amount and not (listing.is_future and root is listing):
        return "spread_initial_amount"
    if terms.spread_group_id and not (root and _can_join_group(listing, root, terms_of(root))):
        return "spread_group_id"
    return ""


def _can_join_group(listing: Listing, root: Listing, root_terms: MarginTerms) -> bool:
    """Whether two futures have the same currency and size, and `root` has a spread charge."""
    return (
        listing.is_future
        and root.is_future
        and listing.instrument.currency == root.instrument.currency
        and listing.instrument.contract_multiplier == root.instrument.contract_multiplier
        and listing.instrument.qty_decimals == root.instrument.qty_decimals
        and root_terms.spread_initial_amount > 0
    )


def _set_terms(state: State, out: Emitter, command: SetMarginTerms) -> None:
    for row in command.terms:
        state.listings[row.instrument_id].margin = row
        out.emit(MarginTermsChanged(row))
    schedule_sweep(state)


def _validate_marks(state: State, command: SetMarks) -> Verdict:
    if not 1 <= command.valid_ns <= MARK_VALID_MAX_NS:
        return refuse(R.INVALID_FIELD, "valid_ns")
    verdict = _validate_rows(state, "marks", command.marks)
    if verdict.reason:
        return verdict
    for row in command.marks:
        listing = state.listings[row.instrument_id]
        if row.scenarios and not listing.underlying:
            return refuse(R.INVALID_FIELD, f"marks[{listing.instrument.symbol}].scenarios")
        if listing.perpetual and row.mark_price and not row.index_price:
            return refuse(R.INVALID_FIELD, f"marks[{listing.instrument.symbol}].index_price")
    return verdict


def _set_marks(state: State, out: Emitter, command: SetMarks) -> None:
    until_ns = later(state.now_ns, command.valid_ns)
    for row in command.marks:
        if awaited_by_price(state, row.instrument_id):
            continue  # a fenced instrument takes no marks (R20.4)
        listing = state.listings[row.instrument_id]
        mark = row
        if listing.perpetual:
            mark = take_index(state, listing, row)
        state.drop_supplied(listing)
        if mark != listing.supplied.mark:  # a row without prices only removes the former ones
            listing.supplied = MarkChanged(until_ns, mark)
            state.timers.add(until_ns, TimerKind.MARK_EXPIRY, mark.instrument_id)
        out.emit(listing.supplied)
        follow_supplied_prices(state, out, listing)
        show_supplied(listing)
        if state.risk.guards or not listing.perpetual:
            schedule_sweep(state)
        if listing.perpetual:
            note_outdated_orders(state, listing)
            fix_funding(state, out, mark.instrument_id)
    review_holders(state, [row.instrument_id for row in command.marks])


MARGIN_RULES: dict[type, AdminRule] = {
    SetMarginTerms: AdminRule(_validate_terms, _set_terms),
    SetMarks: AdminRule(_validate_marks, _set_marks),
}
