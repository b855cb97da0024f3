"""Convert cash units (1e-18) to and from exact decimal strings."""

from __future__ import annotations

from exchange.errors import invalid
from exchange.model.notation.decimals import decimal_text, field_units
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX


def cash_text(amount: int) -> str:
    """Cash units as a decimal number without trailing zeros."""
    return decimal_text(amount, CASH_DECIMALS)


def cash_amount(text: str, field: str) -> int:
    """Signed cash units of a decimal number; "" = 0; ClientFault INVALID_FIELD names the field."""
    return field_units(text or None, CASH_DECIMALS, field, NOTIONAL_MAX)


def cash_bound(text: str, field: str) -> int:
    """As `cash_amount`, not negative."""
    amount = cash_amount(text, field)
    if amount < 0:
        raise invalid(field, f"{text.strip()} is negative")
    return amount
