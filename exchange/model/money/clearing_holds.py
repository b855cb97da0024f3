"""What the engine holds back for the clearing service (R7.8, R12.4, R14.4)."""

from __future__ import annotations

from exchange.model.units import NS_PER_S

HELD_THROUGH = "held_through"
"""Key in `clearing.progress`: the id of the last trade that the withdrawal holds cover."""
UNHELD_ON = "unheld_on"
"""Key in `clearing.progress`: the unreachable shards that lack those holds, separated by spaces."""
UNSETTLED_PREFIX = "unsettled "
"""With `ACCOUNT INSTRUMENT` ids, a key in `clearing.progress`: the quantity yet to be received."""
EXERCISED_PREFIX = "exercised "
"""With an account id, a key in `clearing.progress`: no hold covers an exercise's delivery yet."""
COLLECTS_INTEREST = "interest"
"""Key in `clearing.progress`: present if clearing debits the accrued interest of bond trades."""
INTEREST_PREFIX = "interest:"
"""With a trade id, the name of the obligation that keeps its accrued interest reserved."""
UNCLEARED_MAX = 20_000
"""The most trades that a withdrawal is checked against. Further behind, nothing is withdrawn."""
BRIEF_HOLD_NS = 60 * NS_PER_S
"""An ex-date hold that ends within this time needs no reopening auction."""
EX_DATE_DETAIL = "a corporate action is due; start clearing, or resume this symbol to go without"
DIGITS_MAX = 19


def number_in(text: bytes) -> int:
    """The decimal number in a record's key or value; 0 if it is anything else."""
    return int(text) if text.isdigit() and len(text) <= DIGITS_MAX else 0


EX_DATE_NOTICE = (
    "ex-date hold on {}: a corporate action is due, and the hold ends when clearing has applied "
    "it; start the clearing service, or see `exctl clearing status`"
)
