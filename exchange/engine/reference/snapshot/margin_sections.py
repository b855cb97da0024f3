"""Snapshot sections of margin terms, marks, price guards, matching state and runaway limits."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import msgspec

from exchange.engine.reference.control.matching_state import (
    BandSample,
    MatchingState,
    OptionState,
    PriceGuard,
    TopOrder,
    no_matching_state,
)
from exchange.engine.reference.risk.risk_state import RunawayCounts, RunawayGuard
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import Listing, State
from exchange.model.layout import Layout
from exchange.model.market.corporate_action import PositionLimitAdjusted
from exchange.model.money.margin import SCENARIO_FIFTHS, MarginTerms, MarkChanged
from exchange.model.money.transfer import Obligation, ObligationChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.model.versions.rules_version import RULES_10, RULES_11
from exchange.model.wire import margin_records as m


class ExercisedRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the last trade id before an account's exercise or liquidation."""

    account_id: int
    instrument_id: int
    trade_id: int


class RunawayHeldRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: a quantity that counts in the loss of a set of runaway limits."""

    scope: int
    target_id: int
    instrument_id: int
    qty: int
    currency: str


_TOP_ORDER = Layout(TopOrder, "order_id u64, allowance i64")
OPTION_STATE = Layout(
    OptionState, "instrument_id u32, kept_quote i64, split_num u32, split_den u32"
)
MATCHING_STATE = Layout(
    MatchingState,
    "rules record, band record, top_bid record, top_ask record, reference_ns u64, review_ns u64,"
    "is_ipo u8",
    *(m.MATCHING_RULES, m.PRICE_BAND, _TOP_ORDER, _TOP_ORDER),
)
BAND_SAMPLE = Layout(BandSample, "instrument_id u32, second u64, total u128, count u64")
EXERCISED_ROW = Layout(ExercisedRow, "account_id u32, instrument_id u32, trade_id u64")
RUNAWAY_COUNTS = Layout(
    RunawayCounts,
    "limits record, window_end_ns u64, cash i256, notional i256, executions u64, rejections u64,"
    "warned u8",
    m.RUNAWAY_LIMITS,
)
RUNAWAY_HELD_ROW = Layout(
    RunawayHeldRow, "scope u8, target_id u32, instrument_id u32, qty i256, currency name"
)


def _of_listings(rows: Callable[[int, Listing], Iterable[Any]]) -> Callable[[State], list[Any]]:
    return lambda state: [row for item in sorted(state.listings.items()) for row in rows(*item)]


def _load_terms(state: State, row: MarginTerms) -> None:
    state.listings[row.instrument_id].margin = row


def _load_supplied(state: State, row: MarkChanged) -> None:
    state.listings[row.mark.instrument_id].supplied = row


def _load_option_state(state: State, row: OptionState) -> None:
    if not (row.split_num and row.split_den):
        raise ValueError("an option's split ratio is zero")
    state.listings[row.instrument_id].option_state = row


def _load_matching(state: State, row: MatchingState) -> None:
    state.listings[row.rules.instrument_id].matching = row


def _load_guard(state: State, row: PriceGuard) -> None:
    if len(row.scenarios) not in {0, len(SCENARIO_FIFTHS)}:
        raise ValueError("an option has invalid scenarios")
    state.listings[row.valuation.instrument_id].guard = row


def _load_sample(state: State, row: BandSample) -> None:
    state.listings[row.instrument_id].samples.append(row)


def obligations(state: State) -> list[ObligationChanged]:
    """All obligations, by account, name and currency."""
    return [
        ObligationChanged(Obligation(account_id, amount, currency), name)
        for account_id, owed in sorted(state.risk.obligations.items())
        for (name, currency), amount in sorted(owed.items())
    ]


def position_limits(state: State) -> list[PositionLimitAdjusted]:
    """All position limits that splits have converted, by account and instrument."""
    return [
        PositionLimitAdjusted(account_id, *item)
        for account_id, limits in sorted(state.risk.position_limits.items())
        for item in sorted(limits.items())
    ]


def load_position_limit(state: State, row: PositionLimitAdjusted) -> None:
    """Keep a converted position limit."""
    state.risk.position_limits.setdefault(row.account_id, {})[row.instrument_id] = row.max_position


def _exercised_rows(state: State) -> list[ExercisedRow]:
    return [ExercisedRow(*key, trade_id) for key, trade_id in sorted(state.risk.exercised.items())]


def _liquidated_rows(state: State) -> list[ExercisedRow]:
    return [ExercisedRow(*key, trade_id) for key, trade_id in sorted(state.risk.liquidated.items())]


def _load_liquidated(state: State, row: ExercisedRow) -> None:
    state.risk.liquidated[row.account_id, row.instrument_id] = row.trade_id


def _load_exercised(state: State, row: ExercisedRow) -> None:
    state.risk.exercised[row.account_id, row.instrument_id] = row.trade_id


def guards(state: State) -> list[RunawayGuard]:
    """All runaway guards, by scope, target and currency."""
    return [x for _, some in sorted(state.risk.guards.items()) for _, x in sorted(some.items())]


def _load_counts(state: State, row: RunawayCounts) -> None:
    limits = row.limits
    some = state.risk.guards.setdefault((limits.scope, limits.target_id), {})
    some[limits.currency] = RunawayGuard(row, {})


def _held_rows(state: State) -> Iterable[RunawayHeldRow]:
    for guard in guards(state):
        limits = guard.counts.limits
        for item in sorted(guard.held.items()):
            yield RunawayHeldRow(limits.scope, limits.target_id, *item, limits.currency)


def _load_held(state: State, row: RunawayHeldRow) -> None:
    state.risk.guards[row.scope, row.target_id][row.currency].held[row.instrument_id] = row.qty


_SECTIONS: tuple[Section, ...] = (
    Section(
        m.MARGIN_TERMS, _of_listings(lambda _, x: [x.margin] * x.has_margin_terms), _load_terms
    ),
    Section(
        m.MARK_CHANGED,
        _of_listings(lambda _, x: [x.supplied] * (x.supplied.until_ts_ns > 0)),
        _load_supplied,
    ),
    Section(
        OPTION_STATE,
        _of_listings(lambda n, x: [x.option_state] * (x.option_state != OptionState(n))),
        _load_option_state,
    ),
    Section(
        MATCHING_STATE,
        _of_listings(lambda n, x: [x.matching] * (x.matching != no_matching_state(n))),
        _load_matching,
    ),
    Section(BAND_SAMPLE, _of_listings(lambda _, x: x.samples), _load_sample),
    Section(m.OBLIGATION_CHANGED, obligations, lambda state, row: state.risk.put_obligation(row)),
    Section(m.POSITION_LIMIT, position_limits, load_position_limit),
    Section(EXERCISED_ROW, _exercised_rows, _load_exercised),
    Section(RUNAWAY_COUNTS, lambda state: [x.counts for x in guards(state)], _load_counts),
    Section(RUNAWAY_HELD_ROW, _held_rows, _load_held),
)
MARGIN_SECTIONS = tuple(section._replace(since=RULES_10) for section in _SECTIONS)
LIQUIDATED = Section(EXERCISED_ROW, _liquidated_rows, _load_liquidated, RULES_11)
PRICE_GUARDS = Section(
    Layout(
        PriceGuard,
        "valuation record, review_ns u64, supplied_ns u64, strays u8, is_stated u8, scenarios list",
        *(m.VALUATION, m.SCENARIO_PRICE),
    ),
    _of_listings(lambda n, x: [x.guard] * (x.guard != PriceGuard(ValuationChanged(n)))),
    _load_guard,
    RULES_11,
)
