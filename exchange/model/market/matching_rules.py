"""Limit up-limit down, priority in pro-rata allocation, and IPO calls (R4.10, R6.7, R7.6)."""

from __future__ import annotations

import msgspec

from exchange.model.market.trading_rules import WINDOW_MAX_NS
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.units import LARGE_QTY_MAX, NS_PER_S

LIMIT_WINDOW_NS = 300 * NS_PER_S
LIMIT_STATE_NS = 15 * NS_PER_S


class MatchingRules(msgspec.Struct, frozen=True, gc=False):
    """An instrument's optional matching rules; 0 = off. Quantities are base units.

    Attributes:
        limit_band_bp: the width of the limit up-limit down bands on each side of their reference.
        limit_window_ns: the reference is the mean price of this time; 0 = five minutes.
        limit_state_ns: a limit state that lasts this long pauses trading; 0 = 15 seconds.
        top_order: 1 = the order that sets a better price is filled before the pro-rata shares.
        top_min_qty: the least that such an order must display.
        top_max_qty: the most that it gets in this way.
        min_allocation_qty: a smaller pro-rata share is dropped.
        lead_member_id, lead_bp: a lead market maker, and its share ahead of the pro-rata ones.
    """

    instrument_id: int
    limit_band_bp: int = 0
    limit_window_ns: int = 0
    limit_state_ns: int = 0
    top_order: int = 0
    top_min_qty: int = 0
    top_max_qty: int = 0
    min_allocation_qty: int = 0
    lead_member_id: int = 0
    lead_bp: int = 0

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        checks = (
            ("limit_band_bp", self.limit_band_bp < BASIS_POINTS),
            ("limit_window_ns", self.limit_window_ns <= WINDOW_MAX_NS),
            ("limit_state_ns", self.limit_state_ns <= WINDOW_MAX_NS),
            ("top_order", self.top_order <= 1),
            ("top_min_qty", 0 <= self.top_min_qty <= LARGE_QTY_MAX),
            ("top_max_qty", 0 <= self.top_max_qty <= LARGE_QTY_MAX),
            ("min_allocation_qty", 0 <= self.min_allocation_qty <= LARGE_QTY_MAX),
            (
                "lead_bp",
                self.lead_bp <= BASIS_POINTS and bool(self.lead_bp) == bool(self.lead_member_id),
            ),
        )
        return next((name for name, valid in checks if not valid), "")


class SetMatchingRules(msgspec.Struct, frozen=True, gc=False):
    """Command: replace an instrument's matching rules."""

    rules: MatchingRules
    request_id: str
    operator: str


class MatchingRulesChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an instrument's matching rules as they are now."""

    rules: MatchingRules


class PriceBandChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: the limit up-limit down bands; all 0 = none apply.

    In a limit state, `pause_ts_ns` is when trading pauses unless the state ends first.
    """

    instrument_id: int
    reference_price: int = 0
    low: int = 0
    high: int = 0
    pause_ts_ns: int = 0


class SetIpo(msgspec.Struct, frozen=True, gc=False):
    """Command: start (`collecting` 1) the opening auction of an IPO, or release (0) it."""

    instrument_id: int
    collecting: int
    request_id: str
    operator: str


class IpoChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an IPO call started (`collecting` 1) or was released."""

    instrument_id: int
    collecting: int
