"""The decimal parser and formatter of every interface. Nothing is rounded.

A number is what `decimal.Decimal` reads: `1.50`, `.5`, `5.`, `+5`, `1e2` or `1_000`, with or
without spaces around it. Errors are ValueErrors that begin with `what`, the name of the value.
"""

from __future__ import annotations

from decimal import Decimal, InvalidOperation  # det-ok: converts typed numbers; no engine does

from exchange.errors import invalid

INT64_MAX = (1 << 63) - 1
EXPONENT_MAX = 80
CHARS_MAX = 1024
_PLAIN_CHARS = 40


def parse_decimal(value: str | Decimal | int, what: str = "") -> Decimal:
    """A finite number that is small enough to compute with."""
    text = str(value)
    try:
        number = Decimal(value)
    except InvalidOperation:
        raise ValueError(f"{what} {text[:50]!r} is not a decimal number".lstrip()) from None
    if not number.is_finite() or abs(number.adjusted()) > EXPONENT_MAX or len(text) > CHARS_MAX:
        raise ValueError(f"{what} {text.strip()[:50]} is out of range".lstrip())
    return number


def parse_units(
    value: str | Decimal, decimals: int, what: str = "", most: int | None = INT64_MAX
) -> int:
    """A number in units of 10**-decimals, from `-most` to `most`."""
    text = str(value)
    whole, _, part = text.partition(".")
    if (
        whole.isdecimal()
        and len(text) < _PLAIN_CHARS
        and (not part or (len(part) <= decimals and part.isdecimal()))
    ):
        units = int(whole + part.ljust(decimals, "0"))  # the usual order, without a Decimal
    else:
        numerator, denominator = parse_decimal(value, what).as_integer_ratio()
        units, rest = divmod(numerator * int(10**decimals), denominator)
        if rest:
            raise ValueError(f"{what} {_shown(value)} has more than {decimals} decimals".lstrip())
    if most is not None and abs(units) > most:
        bound = decimal_text(most, decimals)
        raise ValueError(f"{what} {_shown(value)} is out of range: at most {bound}".lstrip())
    return units


def field_units(
    value: str | Decimal | None, decimals: int, field: str, most: int = INT64_MAX
) -> int:
    """The units in a request field; 0 for None. Raises ClientFault."""
    try:
        return 0 if value is None else parse_units(value, decimals, "", most)
    except ValueError as error:
        raise invalid(field, str(error)) from None


def decimal_text(units: int, decimals: int, shown: int = 0) -> str:
    """`units` of 10**-decimals, without exponent, and with trailing zeros up to `shown` places."""
    if not decimals and not shown:
        return str(units)
    if units < 0:
        return "-" + decimal_text(-units, decimals, shown)
    digits = str(units).zfill(decimals + 1)
    point = len(digits) - decimals
    part = digits[point:].rstrip("0").ljust(shown, "0")
    return f"{digits[:point]}.{part}" if part else digits[:point]


def decimal_of(units: int, decimals: int) -> Decimal:
    """`units` of 10**-decimals as a plain decimal number, without trailing zeros."""
    return Decimal(decimal_text(units, decimals))


def trimmed_text(number: Decimal) -> str:
    """A number without exponent and trailing zeros. `normalize()` would round it to 28 digits."""
    text = f"{number:f}"
    return text.rstrip("0").removesuffix(".") if "." in text else text


def decimal_places(number: str | Decimal) -> int:
    """How many decimals a number needs: 3 for 0.0010."""
    return len(trimmed_text(parse_decimal(number)).partition(".")[2])


def _shown(value: str | Decimal) -> str:
    return (value.strip() if isinstance(value, str) else f"{value:f}")[:100]
