"""Terms of special orders. An int is in API units; a str or Decimal is in displayed units."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from exchange.api.v1.common_pb2 import ChangedTerms, OrderTerms
from exchange.client.api_number import number
from exchange.client.decimals import Number, amount_text, price_units, quantity_units
from exchange.client.orders.generated import TermFields
from exchange.model.enums import TrailUnit
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale
from exchange.model.orders.term_table import NAMED_TERMS, Term, TermUnit

BASIS_POINTS = "bp"


@dataclass(frozen=True)
class Terms(TermFields):
    """Optional order terms beyond price and quantity; `TermFields` describes them."""

    def numbers(self, *units: TermUnit) -> list[Number]:
        """The terms of these units that are given."""
        found = (getattr(self, term.option) for term in NAMED_TERMS if term.unit in units)
        return [one for one in found if one is not None]

    def prices(self) -> list[Number]:
        """The prices and price differences that are given."""
        return self.numbers(TermUnit.PRICE, TermUnit.TRAIL, TermUnit.OFFSET)

    def quantities(self) -> list[Number]:
        """The quantities that are given."""
        return [qty for qty in self.numbers(TermUnit.QUANTITY) if qty]

    def needs_scale(self) -> bool:
        """Whether a quantity is decimal, so that the instrument's decimals must be known."""
        return any(not isinstance(qty, int) for qty in self.quantities())

    def order_terms(self, qty_decimals: int = 0, scale: PriceScale = DEFAULT_SCALE) -> OrderTerms:
        """Build a new order's terms. Raises TypeError for a float, ValueError for a bad value."""
        message = OrderTerms(**self._in_api_units(NAMED_TERMS, qty_decimals, scale))
        if self.trail is not None:
            unit = TrailUnit.BASIS_POINTS if _is_in_points(self.trail) else TrailUnit.PRICE
            message.trail_unit = number(TrailUnit, unit)
        return message

    def changed_terms(
        self, qty_decimals: int = 0, scale: PriceScale = DEFAULT_SCALE
    ) -> ChangedTerms:
        """Build a replace's terms. A trail keeps the order's unit.

        Raises:
            TypeError, ValueError: as `order_terms`; also for terms that no replace changes.
        """
        changeable = [term for term in NAMED_TERMS if term.replace]
        if any(getattr(self, term.option) for term in NAMED_TERMS if not term.replace):
            *first, last = (term.option for term in changeable)
            raise ValueError(f"a replace changes only {', '.join(first)} and {last}")
        return ChangedTerms(**self._in_api_units(changeable, qty_decimals, scale))

    def _in_api_units(
        self, terms: Iterable[Term], qty_decimals: int, scale: PriceScale
    ) -> dict[str, Any]:
        return {
            term.name: _api_value(term, value, qty_decimals, scale)
            for term in terms
            if (value := getattr(self, term.option)) not in (None, getattr(Terms, term.option))
        }


Terms.__doc__ = TermFields.__doc__


def _is_in_points(trail: Number) -> bool:
    return isinstance(trail, str) and trail.endswith(BASIS_POINTS)


def _api_value(term: Term, value: Any, qty_decimals: int, scale: PriceScale) -> Any:
    match term.unit:
        case TermUnit.TRAIL if _is_in_points(value):
            value = quantity_units(value.removesuffix(BASIS_POINTS), 0)
        case TermUnit.PRICE | TermUnit.TRAIL | TermUnit.OFFSET:
            value = price_units(value, scale if term.unit is TermUnit.PRICE else scale.steps)
        case TermUnit.QUANTITY:
            value = quantity_units(value, qty_decimals)
        case TermUnit.CASH:
            value = amount_text(value)
        case TermUnit.CHOICE:
            value = number(term.choices, value)
    return value
