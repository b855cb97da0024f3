"""The messages that every reader produces, and the terms of a recorded instrument."""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from operator import itemgetter
from typing import Any, Final

import msgspec

from exchange.model.notation.decimals import decimal_of
from exchange.model.notation.price_scale import PriceScale

DECIMALS: Final = 9
ONE: Final[int] = 10**DECIMALS
COIN_PLACES: Final = 12

Message = tuple[int, int, int, int, int, int, int]
"""Time in ns, kind, order reference, side, price, quantity, and the line or record in its file.

Prices and quantities are in units of 1e-9. The side is always that of the resting order.
"""

BID: Final = 1
ASK: Final = 2

ADD: Final = 0
"""An order has this price and quantity. A known one keeps its place if it only shrinks."""
REDUCE: Final = 1
"""This much of an order is canceled."""
EXECUTE: Final = 2
"""This much of an order trades."""
LEVEL: Final = 3
"""A price has this total quantity."""
TRADE: Final = 4
"""A trade that names no order. It takes the front of its level."""
HIDDEN: Final = 5
"""A trade that leaves the displayed book as it is. Its side is 0 if unknown."""
CLEAR: Final = 6
HALT: Final = 7
RESUME: Final = 8
FILL: Final = 9
"""As EXECUTE, for the orders of one trade in any sequence. A HIDDEN with the rest ends them."""
SNAPSHOT: Final = 10
"""The LEVEL and ADD messages up to the next SNAPSHOT_END are the whole book."""
SNAPSHOT_END: Final = 11
OPEN: Final = 12
"""A price of a bar, with the bar's volume. The other three come at the bar's end."""
HIGH: Final = 13
LOW: Final = 14
CLOSE: Final = 15
INDEX: Final = 16
MARK: Final = 17
FUNDING: Final = 18
"""Long positions pay the share of their value that stands in the place of the price."""
DIVIDEND: Final = 19
"""Each share that is held receives the price in cash. It comes before the ex-date's open."""

KIND_NAMES: Final = (
    *("add", "reduce", "execute", "level", "trade", "hidden", "clear", "halt", "resume", "fill"),
    *("snapshot", "snapshot_end", "open", "high", "low", "close", "index", "mark", "funding"),
    "dividend",
)
TRADES: Final = (EXECUTE, FILL, TRADE, HIDDEN)
BARS: Final = (OPEN, HIGH, LOW, CLOSE)


class DataError(ValueError):
    """A market data file cannot be used. The text names the file, the place and the cause."""


class Contract(msgspec.Struct, frozen=True):
    """The terms of a recorded instrument, such as tick, lot and currency, in displayed units.

    Attributes:
        multiplier: what one contract stands for.
        base_asset: the coin of a crypto pair.
        inverse: quantities are amounts of `currency`, and P&L is in the coin.
        venue: where it was recorded, if the data says so.
        kind: of a recording: "equity", "spot", "future", "perpetual" or "option".
        expiry_ns: when a future is settled; 0 is never.
    """

    symbol: str
    tick: Decimal
    lot: Decimal
    currency: str = "USD"
    multiplier: int | Decimal = 1
    base_asset: str = ""
    inverse: bool = False
    venue: str = ""
    kind: str = ""
    expiry_ns: int = 0

    @property
    def unit(self) -> int | Decimal:
        """The engine's quantity for one contract. Its multipliers are whole numbers."""
        return self.multiplier if self.multiplier % 1 else 1

    def value(self, qty: Decimal, price: Decimal) -> Decimal:
        """What a signed quantity costs at a price, in the currency that P&L is in."""
        size = qty * self.multiplier
        return round(-size / price, COIN_PLACES) if self.inverse else size * price

    @classmethod
    def of(cls, instrument: Any) -> Contract:
        """The terms of an instrument of the model or of the API."""
        return cls(
            instrument.symbol,
            PriceScale.of(instrument).steps.decimal(instrument.tick_size),
            decimal_of(instrument.lot_size, instrument.qty_decimals),
            instrument.currency,
            instrument.contract_multiplier,
            instrument.base_asset,
        )


def displayed(units: int) -> Decimal:
    """A message's price or quantity as a number."""
    return decimal_of(units, DECIMALS)


def merged(streams: Sequence[Iterator[Any]], key: Any = itemgetter(0)) -> Iterator[Any]:
    """Streams in time order; at one time, the earlier stream goes first."""
    return streams[0] if len(streams) == 1 else iter(heapq.merge(*streams, key=key))


Levels = Mapping[tuple[int, int], int]
"""Quantities by side and price."""


def level_changes(before: Levels, after: Levels, ts_ns: int, number: int) -> Iterator[Message]:
    """The messages that turn one snapshot into the next.

    Unchanged levels are repeated, because a trade may have taken from them in between.
    """
    for side, price in before:
        if (side, price) not in after:
            yield ts_ns, LEVEL, 0, side, price, 0, number
    for (side, price), qty in after.items():
        yield ts_ns, LEVEL, 0, side, price, qty, number
