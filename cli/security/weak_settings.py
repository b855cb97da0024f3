"""Settings that are allowed, and let a member take what is not his: warnings on stderr.

Room: two of them, each told to the operator who sets one side of it.

- A member buys from a friend at one end of the static band and sells back to him at the other. What
  that costs him beyond his initial margin the venue pays (RULEBOOK R7.1, R8.11).
- One lot in a gap of the book trips the breaker of an instrument, unless a narrower dynamic band
  keeps such a trade from printing (RULEBOOK R7.2, R7.3).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from cli.framework.output import enum_name, warn

if TYPE_CHECKING:
    from exchange.client.messages import AccountLimits, Instrument, TradingRules

INITIAL_MARGIN_BP = 5_000
"""What stands for 0."""

WHOLE_BP = 10_000


def loss_bp(static_band_bp: int) -> int:
    """What a position can lose within a static band, of its value: a short one, from end to end."""
    if not 0 < static_band_bp < WHOLE_BP:
        return WHOLE_BP * WHOLE_BP
    return -(-2 * static_band_bp * WHOLE_BP // (WHOLE_BP - static_band_bp))


def warn_of_margin(
    instruments: Iterable[Instrument], account_limits: Iterable[AccountLimits]
) -> None:
    """Warn where a position can lose more within the static band than the initial margin."""
    margins = [
        (row.initial_margin_bp or INITIAL_MARGIN_BP, f"{row.member}/{row.account}")
        for row in account_limits
        if enum_name(row, "account_type") == "margin"
    ]
    losses = [
        (loss_bp(row.static_band_bp if row.reference_price else 0), row.symbol)
        for row in instruments
        if enum_name(row, "status") == "active"
    ]
    if not margins or not losses:
        return
    (margin, account), (loss, symbol) = min(margins), max(losses)
    if loss > margin:
        warn(
            f"the static band of {symbol} is too wide, or there is none, for the initial margin of "
            f"{account} ({margin} bp): what it loses to a friend beyond that, nobody pays"
        )


def warn_of_breaker(symbol: str, rules: TradingRules) -> None:
    """Warn where one lot in a gap of the book could trip the breaker of an instrument."""
    is_banded = 0 < rules.dynamic_band_bp < rules.breaker_levels_bp[0]
    if enum_name(rules, "breaker_scope") == "instrument" and not is_banded:
        warn(
            f"one lot in a gap of the book can halt {symbol}; a dynamic band below "
            f"{rules.breaker_levels_bp[0]} bp prevents it (exctl band set)"
        )
