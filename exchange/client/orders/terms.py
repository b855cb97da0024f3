"""Terms of special orders. An int is in API units; a str or Decimal is in displayed units."""

from __future__ import annotations

from dataclasses import dataclass

from exchange.api.v1.common_pb2 import ChangedTerms, OrderTerms
from exchange.client.api_number import number
from exchange.client.decimals import Number, amount_text, price_units, quantity_units
from exchange.model.enums import PegType, TrailUnit
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale

BASIS_POINTS = "bp"


@dataclass(frozen=True)
class Terms:
    """Optional order terms beyond price and quantity (RULEBOOK R3.1, R3.3); None = not set.

    Attributes:
        stop: stop price.
        trail: distance of a trailing stop: a price, or basis points as "50bp".
        peg: what a PEGGED order follows: "primary", "market", "midpoint".
        offset: signed, added to what the peg follows.
        cap: worst price of the peg.
        display: tranche of an iceberg.
        min_qty: an IOC order executes at least this much at once, or nothing.
        stp_group: narrows self-trade prevention to the orders of the same group; 0 = none.
        oco: cl_ord_id of the live order that this one is linked to.
        cash_qty: a market order with quantity 0 trades this amount of the currency.
        parent: cl_ord_id of the entry that this order is a bracket exit of.
    """

    stop: Number | None = None
    trail: Number | None = None
    peg: PegType | str | int | None = None
    offset: Number | None = None
    cap: Number | None = None
    display: Number | None = None
    min_qty: Number | None = None
    stp_group: int = 0
    oco: str = ""
    cash_qty: Number | None = None
    parent: str = ""

    def prices(self) -> list[Number]:
        """The prices and price differences that are given."""
        return [x for x in (self.stop, self.trail, self.offset, self.cap) if x is not None]

    def quantities(self) -> list[Number]:
        """The quantities that are given."""
        return [qty for qty in (self.display, self.min_qty) if qty]

    def needs_scale(self) -> bool:
        """Whether a quantity is decimal, so that the instrument's decimals must be known."""
        return any(not isinstance(qty, int) for qty in self.quantities())

    def order_terms(self, qty_decimals: int = 0, scale: PriceScale = DEFAULT_SCALE) -> OrderTerms:
        """Build a new order's terms. Raises TypeError for a float, ValueError for a bad value."""
        trail, unit = _trail(self.trail, scale.steps)
        return OrderTerms(
            stop_price=_price(self.stop, scale),
            trail=trail,
            trail_unit=number(TrailUnit, unit),
            peg=number(PegType, self.peg),
            peg_offset=_price(self.offset, scale.steps),
            peg_limit=_price(self.cap, scale),
            display_qty=_qty(self.display, qty_decimals),
            min_qty=_qty(self.min_qty, qty_decimals),
            stp_group=self.stp_group,
            oco_cl_ord_id=self.oco,
            cash_qty="" if self.cash_qty is None else amount_text(self.cash_qty),
            parent_cl_ord_id=self.parent,
        )

    def changed_terms(
        self, qty_decimals: int = 0, scale: PriceScale = DEFAULT_SCALE
    ) -> ChangedTerms:
        """Build a replace's terms: stop, trail (in the order's unit), offset, cap and display.

        Raises:
            TypeError, ValueError: as `order_terms`; also for terms that no replace changes.
        """
        if (
            self.peg is not None
            or self.min_qty is not None
            or any((self.stp_group, self.oco, self.parent, self.cash_qty))
        ):
            raise ValueError("a replace changes only stop, trail, offset, cap and display")
        return ChangedTerms(
            stop_price=_price(self.stop, scale),
            trail=_trail(self.trail, scale.steps)[0],
            peg_offset=None if self.offset is None else _price(self.offset, scale.steps),
            peg_limit=_price(self.cap, scale),
            display_qty=_qty(self.display, qty_decimals),
        )


def _price(value: Number | None, scale: PriceScale) -> int:
    return 0 if value is None else price_units(value, scale)


def _qty(value: Number | None, qty_decimals: int) -> int:
    return 0 if value is None else quantity_units(value, qty_decimals)


def _trail(value: Number | None, scale: PriceScale) -> tuple[int, TrailUnit | None]:
    if value is None:
        return 0, None
    if isinstance(value, str) and value.endswith(BASIS_POINTS):
        return quantity_units(value.removesuffix(BASIS_POINTS), 0), TrailUnit.BASIS_POINTS
    return price_units(value, scale), TrailUnit.PRICE
