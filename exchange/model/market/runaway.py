"""Runaway protection: limits that engage a kill switch by themselves (R9.5)."""

from __future__ import annotations

from enum import IntEnum

import msgspec

from exchange.model.enums import KillScope
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.units import NOTIONAL_MAX, NS_PER_S

RUNAWAY_OPERATOR = "runaway-protection"
"""The operator of a kill switch that a limit engaged."""
WARNING_BP = 8_000
RUNAWAY_WINDOW_MAX_NS = 7 * 24 * 3_600 * NS_PER_S


class RunawayMeasure(IntEnum):
    """What a runaway limit counts."""

    LOSS = 1
    NOTIONAL = 2
    EXECUTIONS = 3
    REJECTIONS = 4


class RunawayLimits(msgspec.Struct, frozen=True, gc=False):
    """Limits of an account or member per window; 0 = none. A target has one set per currency.

    Attributes:
        scope: `KillScope.ACCOUNT` or `KillScope.MEMBER`.
        max_loss, max_notional: cash units, over the instruments quoted in `currency`.
        max_executions, max_rejections: over all instruments.
        warning_bp: the part of a limit that raises a warning; 0 = 80 %.
        currency: may be "" without `max_loss` and `max_notional`.
    """

    scope: int
    target_id: int
    window_ns: int = 0
    max_loss: int = 0
    max_notional: int = 0
    max_executions: int = 0
    max_rejections: int = 0
    warning_bp: int = 0
    currency: str = ""

    def maxima(self) -> tuple[int, int, int, int]:
        """The limits in the order of `RunawayMeasure`."""
        return self.max_loss, self.max_notional, self.max_executions, self.max_rejections

    def fault(self) -> str:
        """Name of the first field that is out of range, or ""."""
        needs_currency = self.max_loss or self.max_notional or self.currency
        checks = (
            ("scope", self.scope in {KillScope.ACCOUNT, KillScope.MEMBER}),
            ("window_ns", any(self.maxima()) <= self.window_ns <= RUNAWAY_WINDOW_MAX_NS),
            ("max_loss", self.max_loss <= NOTIONAL_MAX),
            ("max_notional", self.max_notional <= NOTIONAL_MAX),
            ("warning_bp", self.warning_bp <= BASIS_POINTS),
            ("currency", not needs_currency or bool(CURRENCY_PATTERN.fullmatch(self.currency))),
        )
        return next((name for name, valid in checks if not valid), "")


class SetRunawayLimits(msgspec.Struct, frozen=True, gc=False):
    """Command: replace a set of limits and restart its window. One without any limit is removed."""

    limits: RunawayLimits
    request_id: str
    operator: str


class RunawayLimitsChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: a set of limits as it is now."""

    limits: RunawayLimits


class RunawayAlert(msgspec.Struct, frozen=True, gc=False):
    """Event: a `RunawayMeasure` reached its warning level, or (`tripped` 1) its limit.

    `value` and `limit` are cash units of `currency`, or counts. A trip is followed by the events of
    the kill switch.
    """

    scope: int
    target_id: int
    member_id: int
    measure: int
    tripped: int
    value: int
    limit: int
    currency: str
