"""Snapshot sections of sessions and price discovery. Places in the book depend on the first."""

from __future__ import annotations

from exchange.engine.reference.control.matching_state import PriceDiscovery, TradingHours
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.model.layout import Layout
from exchange.model.versions.rules_version import RULES_12
from exchange.model.wire.records import SESSION_STEP

TRADING_HOURS = Layout(
    TradingHours,
    "instrument_id u32, extended_from u64, current record, planned list",
    SESSION_STEP,
    SESSION_STEP,
)
PRICE_DISCOVERY = Layout(
    PriceDiscovery,
    "instrument_id u32, low i64, high i64, doubt_qty i64, traded_ns u64, run_price i64,"
    "run_qty i64, former_price i64, former_until_ns u64, pause_price i64, collar_price i64,"
    "widenings u32, has_followers u8, follow_ns u64, is_unbanded u8, next_call_ns u64,"
    "called_id u64, called_price i64, thin_step_ns u64, lending_price i64, lending_ns u64",
)


def _hours_rows(state: State) -> list[TradingHours]:
    rows = (listing.hours for _, listing in sorted(state.listings.items()))
    return [row for row in rows if row != TradingHours(row.instrument_id)]


def _load_hours(state: State, row: TradingHours) -> None:
    state.listings[row.instrument_id].hours = row


def _discovery_rows(state: State) -> list[PriceDiscovery]:
    rows = (listing.discovery for _, listing in sorted(state.listings.items()))
    return [row for row in rows if row != PriceDiscovery(row.instrument_id)]


def _load_discovery(state: State, row: PriceDiscovery) -> None:
    state.listings[row.instrument_id].discovery = row


DISCOVERY_SECTIONS = (
    Section(TRADING_HOURS, _hours_rows, _load_hours, RULES_12),
    Section(PRICE_DISCOVERY, _discovery_rows, _load_discovery, RULES_12),
)
