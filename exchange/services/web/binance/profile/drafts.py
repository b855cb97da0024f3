"""The orders that a request asks for, read as far as the filters need them."""

from __future__ import annotations

from decimal import Decimal, InvalidOperation
from fractions import Fraction
from typing import NamedTuple

from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.profile.formats import DIGITS_MAX, text_of
from exchange.services.web.binance.profile.weights import is_true

PREFIXES = {
    "POST order": ("",),
    "POST order/test": ("",),
    "POST order/cancelReplace": ("",),
    "POST order/oco": ("stop", "limit"),
    "POST orderList/oco": ("above", "below"),
    "POST orderList/oto": ("working", "pending"),
    "POST orderList/otoco": ("working", "pendingAbove", "pendingBelow"),
}
"""The spot requests that have orders, with the prefix of each order's parameters."""
_FORMER_OCO = {
    "stop": {"price": "stopLimitPrice", "stopPrice": "stopPrice", "trailingDelta": "trailingDelta"},
    "limit": {"price": "price"},
}


class OrderDraft(NamedTuple):
    """A Binance order as parsed for the filter checks. A missing or malformed number is None."""

    side: str
    kind: str
    quantity: Fraction | None = None
    price: Fraction | None = None
    stop_price: Fraction | None = None
    iceberg_qty: Fraction | None = None
    quote_qty: Fraction | None = None
    trailing_delta: Fraction | None = None
    closes: bool = False

    @property
    def is_buy(self) -> bool:
        """Its side."""
        return self.side == "BUY"

    @property
    def is_algo(self) -> bool:
        """Whether it has a trigger."""
        return self.kind.startswith(("STOP", "TAKE", "TRAILING"))

    @property
    def waits_for_rise(self) -> bool:
        """Whether its trigger lies above the market."""
        return self.is_buy == self.kind.startswith("STOP")


def number(value: object) -> Fraction | None:
    """An exact number. The dialect refuses what is none, or is too long."""
    try:
        found = Decimal(text_of(value))
    except InvalidOperation:
        return None
    is_usable = found.is_finite() and len(found.as_tuple().digits) <= 2 * DIGITS_MAX
    return Fraction(found) if is_usable and abs(found.adjusted()) <= DIGITS_MAX else None


def shown(value: Fraction) -> str:
    """A number as a decimal."""
    return f"{Decimal(value.numerator) / value.denominator:f}"


def field_name(route: str, prefix: str, name: str) -> str:
    """What a request calls a parameter of one of its orders."""
    if route == "POST order/oco" and name in _FORMER_OCO[prefix]:
        return _FORMER_OCO[prefix][name]
    if name in {"side", "quantity"}:  # the two orders of an OCO share these
        prefix = next((x for x in ("working", "pending") if prefix.startswith(x)), "")
    return prefix + name[0].upper() + name[1:] if prefix else name


def spot_draft(route: str, prefix: str, fields: Json) -> OrderDraft:
    """One order of a spot request."""

    def given(name: str) -> object:
        return fields.get(field_name(route, prefix, name))

    kind = str(given("type")).upper()
    if route == "POST order/oco":
        kind = "STOP_LOSS" + "_LIMIT" * bool(given("price")) if prefix == "stop" else "LIMIT_MAKER"
    names = "quantity", "price", "stopPrice", "icebergQty", "quoteOrderQty", "trailingDelta"
    quantity, price, stop, iceberg, amount, delta = (number(given(name)) for name in names)
    side = str(given("side")).upper()
    return OrderDraft(side, kind, quantity, price, stop, iceberg or None, amount, delta)


def futures_draft(fields: Json) -> OrderDraft:
    """An order in a perpetual. In hedge mode, one against its `positionSide` closes."""
    side, is_whole = str(fields.get("side")).upper(), is_true(fields, "closePosition")
    is_against = (side, fields.get("positionSide")) in (("SELL", "LONG"), ("BUY", "SHORT"))
    return OrderDraft(
        side,
        str(fields.get("type")).upper(),
        None if is_whole else number(fields.get("quantity")),
        number(fields.get("price")),
        number(fields.get("triggerPrice") or fields.get("activatePrice")),
        closes=is_whole or is_against or is_true(fields, "reduceOnly"),
    )
