"""Display an instrument's quantities and prices."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from decimal import Decimal
from typing import TYPE_CHECKING, NamedTuple

from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale

if TYPE_CHECKING:
    from exchange.client.messages import ExecutionReport, Instrument, Order, Trade


class InstrumentScale(NamedTuple):
    """Converts one instrument's raw quantities and prices to the decimals that `exctl` shows."""

    qty_decimals: int = 0
    prices: PriceScale = DEFAULT_SCALE

    @classmethod
    def of(cls, instrument: Instrument) -> InstrumentScale:
        """The units that an instrument declares."""
        return cls(instrument.qty_decimals, PriceScale.of(instrument))

    def at(self, row: ExecutionReport | Trade | Order) -> InstrumentScale:
        """The units at the time of a report or trade."""
        from exchange.client import qty_decimals_at

        return self._replace(qty_decimals=qty_decimals_at(row, self.qty_decimals))

    def qty(self, units: int) -> Decimal:
        """A displayed quantity."""
        return PriceScale(self.qty_decimals).decimal(units)

    def price(self, units: int) -> Decimal:
        """A displayed price; 0 for none."""
        return self.prices.decimal(units) if units else Decimal(0)


Scales = dict[str, InstrumentScale]


def scales_of(instruments: Iterable[Instrument]) -> Scales:
    """The scale of each instrument, by symbol. An unknown symbol has the default."""
    return defaultdict(
        InstrumentScale, {row.symbol: InstrumentScale.of(row) for row in instruments}
    )
