"""Parse request fields, with errors that name the value."""

from __future__ import annotations

import re
from fractions import Fraction

from exchange.errors import ClientFault, invalid
from exchange.model.market.corporate_action import RATIO_MAX, RATIO_TERM_MAX
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import field_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_DECIMALS, PRICE_MAX
from exchange.schedule.moments import field_date

AMOUNT_MAX = 10**33
YEARS = range(1970, 2200)


def refused(message: str) -> ClientFault:
    """The error for a request that the state of the books does not allow."""
    return ClientFault("FAILED_PRECONDITION", message)


def day(value: str, field: str, today: str = "", *, order: str = "") -> str:
    """An unambiguous date as YYYY-MM-DD; "" stays. With `today`, that word is a date too."""
    if not value:
        return ""
    if today and value.strip().lower() == "today":
        return today
    found = field_date(value, field, order)
    if found.year not in YEARS:
        raise invalid(field, f"{value} is outside the years {YEARS[0]} to {YEARS[-1]}")
    return found.isoformat()


def number(value: str, field: str, decimals: int = CASH_DECIMALS) -> int:
    """A decimal in units of 10**-decimals."""
    return field_units(value, decimals, field, AMOUNT_MAX)


def price(value: str, instrument: Instrument) -> int:
    """A displayed price in the instrument's units."""
    try:
        units = PriceScale.of(instrument).units(value)
    except ValueError as error:
        raise invalid("price", str(error)) from None
    if not 1 <= units <= PRICE_MAX:
        raise invalid("price", f"{value} is outside the range of {instrument.symbol}")
    return units


def percent(value: str, field: str) -> Fraction:
    """`15` or `15%` as a fraction of 1."""
    share = Fraction(number(value.strip().removesuffix("%").strip(), field, 9), 10**11)
    if not 0 <= share <= 1:
        raise invalid(field, f"{value} must be a percentage from 0 to 100")
    return share


def ratio(value: str) -> Fraction:
    """`3:2`, `3/2`, `3-for-2` or `1.5`, exactly."""
    term = r"(\d{1,9}(?:\.\d{1,9})?|\.\d{1,9})"
    found = re.fullmatch(rf"{term}(?:[ -]*(?::|/|for)[ -]*{term})?", value.strip().lower())
    if found and (old := Fraction(found[2] or 1)):
        result = Fraction(found[1]) / old
        if result and result.denominator <= RATIO_TERM_MAX and result <= RATIO_MAX:
            return result
    raise invalid(
        "ratio",
        f"{value[:40]!r} must be NEW:OLD such as 3:2, or a number such as 0.241917 "
        f"with up to 9 decimals, above 0 and up to {RATIO_MAX:,}",
    )
