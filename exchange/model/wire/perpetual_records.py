"""The byte layouts of perpetual futures."""

from __future__ import annotations

from typing import Any

from exchange.model.command import CommandKind as C
from exchange.model.event import EventKind as E
from exchange.model.layout import Layout
from exchange.model.money import perpetual as p
from exchange.model.versions.rules_version import RULES_11, RULES_12

PERPETUAL_TERMS = Layout(
    p.PerpetualTerms,
    "instrument_id u32, insurance_account_id u32, tiers list, default_leverage u32,"
    "funding_interval_ns u64, interest_rate i64, interest_clamp u32, funding_cap u32,"
    "impact_notional u128, basis_window_ns u64, basis_cap u32, price_band u32, liquidation_fee u32"
    "| premium_period_ns u64, open_interest_cap u128, fund_budget u128, backstop_ns u64",
    Layout(p.MarginTier, "notional_cap u128, max_leverage u32, maintenance_rate u32"),
    since=RULES_11,
)

_BY = "request_id id, operator name"
_LEVERAGE = "account_id u32, instrument_id u32, leverage u32, mode u8"
_MOVE = "account_id u32, instrument_id u32, isolated u8, amount i256"

PERPETUAL_COMMANDS: dict[int, Layout[Any]] = {
    C.SET_PERPETUAL: Layout(p.SetPerpetual, f"terms record, {_BY}", PERPETUAL_TERMS),
    C.SET_LEVERAGE: Layout(p.SetLeverage, f"{_LEVERAGE}, {_BY}"),
    C.MOVE_MARGIN: Layout(p.MoveMargin, f"{_MOVE}, {_BY} | position_side u8", since=RULES_12),
    C.SET_POSITION_MODE: Layout(p.SetPositionMode, f"account_id u32, hedge_mode u8, {_BY}"),
}

PERPETUAL_EVENTS: dict[int, Layout[Any]] = {
    E.PERPETUAL_CHANGED: Layout(p.PerpetualChanged, "terms record", PERPETUAL_TERMS),
    E.LEVERAGE_CHANGED: Layout(p.LeverageChanged, _LEVERAGE),
    E.MARGIN_MOVED: Layout(
        p.MarginMoved, f"{_MOVE}, currency name | position_side u8", since=RULES_12
    ),
    E.POSITION_SIDE_CHANGED: Layout(
        p.PositionSideChanged,
        "account_id u32, instrument_id u32, position_side u8, qty i256, cost i256",
    ),
    E.MARGIN_WARNING: Layout(
        p.MarginWarning,
        "account_id u32, instrument_id u32, is_isolated u8, equity i256, maintenance i256,"
        "currency name | position_side u8",
        since=RULES_12,
    ),
    E.FUNDING_FIXED: Layout(
        p.FundingFixed,
        "instrument_id u32, funding_ts_ns u64, rate i64, mark i64, open_interest i256",
    ),
}
