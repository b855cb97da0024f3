"""The byte layouts of margin, marks, obligations, exercise, matching rules and runaway limits."""

from __future__ import annotations

from typing import Any

from exchange.model.command import CommandKind as C
from exchange.model.event import EventKind as E
from exchange.model.layout import Layout
from exchange.model.market import corporate_action, matching_rules, runaway
from exchange.model.money import margin, transfer, valuation

MARGIN_TERMS = Layout(
    margin.MarginTerms,
    "instrument_id u32, initial_bp u32, maintenance_bp u32, initial_amount u128,"
    "maintenance_amount u128, spread_group_id u32, spread_initial_amount u128,"
    "spread_maintenance_amount u128, option_bp u32, option_floor_bp u32, scan_bp u32",
)
SCENARIO_PRICE = Layout(margin.ScenarioPrice, "price i64")
SUPPLIED_MARK = Layout(
    margin.SuppliedMark,
    "instrument_id u32, mark_price i64, index_price i64, scenarios list",
    SCENARIO_PRICE,
)
MARK_CHANGED = Layout(margin.MarkChanged, "until_ts_ns u64, mark record", SUPPLIED_MARK)
OBLIGATION = Layout(transfer.Obligation, "account_id u32, amount i256, currency name")
OBLIGATION_CHANGED = Layout(transfer.ObligationChanged, "obligation record, name id", OBLIGATION)
MATCHING_RULES = Layout(
    matching_rules.MatchingRules,
    "instrument_id u32, limit_band_bp u32, limit_window_ns u64, limit_state_ns u64, top_order u8,"
    "top_min_qty i64, top_max_qty i64, min_allocation_qty i64, lead_member_id u32, lead_bp u32",
)
PRICE_BAND = Layout(
    matching_rules.PriceBandChanged,
    "instrument_id u32, reference_price i64, low i64, high i64, pause_ts_ns u64",
)
RUNAWAY_LIMITS = Layout(
    runaway.RunawayLimits,
    "scope u8, target_id u32, window_ns u64, max_loss u128, max_notional u128, max_executions u64,"
    "max_rejections u64, warning_bp u32, currency name",
)
POSITION_LIMIT = Layout(
    corporate_action.PositionLimitAdjusted, "account_id u32, instrument_id u32, max_position i64"
)
VALUATION = Layout(
    valuation.ValuationChanged,
    "instrument_id u32, protection_bp u32, is_explicit u8, price i64, low i64, high i64,"
    "is_stale u8, withheld_price i64",
)

_BY = "request_id id, operator name"

MARGIN_COMMANDS: dict[int, Layout[Any]] = {
    C.SET_MARGIN_TERMS: Layout(margin.SetMarginTerms, f"terms list, {_BY}", MARGIN_TERMS),
    C.SET_MARKS: Layout(margin.SetMarks, f"valid_ns u64, marks list, {_BY}", SUPPLIED_MARK),
    C.SET_OBLIGATIONS: Layout(
        transfer.SetObligations, f"obligations list, name id, {_BY}, reason text", OBLIGATION
    ),
    C.EXERCISE_OPTION: Layout(
        corporate_action.ExerciseOption,
        f"account_id u32, instrument_id u32, qty i64, cash_settled u8, {_BY}, reason text",
    ),
    C.SET_MATCHING_RULES: Layout(
        matching_rules.SetMatchingRules, f"rules record, {_BY}", MATCHING_RULES
    ),
    C.SET_PRICE_PROTECTION: Layout(
        valuation.SetPriceProtection, f"instrument_id u32, protection_bp u32, is_explicit u8, {_BY}"
    ),
    C.SET_IPO: Layout(matching_rules.SetIpo, f"instrument_id u32, collecting u8, {_BY}"),
    C.SET_RUNAWAY_LIMITS: Layout(runaway.SetRunawayLimits, f"limits record, {_BY}", RUNAWAY_LIMITS),
}

MARGIN_EVENTS: dict[int, Layout[Any]] = {
    E.MARGIN_TERMS_CHANGED: Layout(margin.MarginTermsChanged, "terms record", MARGIN_TERMS),
    E.MARK_CHANGED: MARK_CHANGED,
    E.OBLIGATION_CHANGED: OBLIGATION_CHANGED,
    E.OPTION_EXERCISED: Layout(
        corporate_action.OptionExercised,
        "account_id u32, instrument_id u32, qty i64, price i64, underlying_qty i64,"
        "underlying_price i64, amount i256",
    ),
    E.LIQUIDATION_ORDERED: Layout(
        margin.LiquidationOrdered,
        "account_id u32, instrument_id u32, order_id u64, qty i64, equity i256, requirement i256,"
        "target i256, is_strategy u8, currency name",
    ),
    E.MATCHING_RULES_CHANGED: Layout(
        matching_rules.MatchingRulesChanged, "rules record", MATCHING_RULES
    ),
    E.PRICE_BAND_CHANGED: PRICE_BAND,
    E.VALUATION_CHANGED: VALUATION,
    E.IPO_CHANGED: Layout(matching_rules.IpoChanged, "instrument_id u32, collecting u8"),
    E.RUNAWAY_LIMITS_CHANGED: Layout(runaway.RunawayLimitsChanged, "limits record", RUNAWAY_LIMITS),
    E.RUNAWAY_ALERT: Layout(
        runaway.RunawayAlert,
        "scope u8, target_id u32, member_id u32, measure u8, tripped u8, value i256, limit i256,"
        "currency name",
    ),
    E.POSITION_LIMIT_ADJUSTED: POSITION_LIMIT,
    E.LAST_PRICE_ADJUSTED: Layout(
        corporate_action.LastPriceAdjusted, "instrument_id u32, last_price i64"
    ),
}
