"""Limits on orders that the engine enforces and that gateways publish."""

from __future__ import annotations

from typing import Final

WHOLE_BP: Final = 10_000

CONTINGENT_MAX: Final = 100
"""Live contingent orders of one account in one instrument (R3.5)."""

TRANCHES_MAX: Final = 1_000
"""Tranches of an iceberg, which bounds the trades of one command (R4.5)."""

LIST_SIZES = (2, 3)
"""How many orders a list can have (R3.10)."""
