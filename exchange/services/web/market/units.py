"""Convert between the integers of the gRPC API and exact decimal text."""

from __future__ import annotations

import functools
import re
import time
from datetime import UTC, datetime, timedelta
from decimal import Decimal

from google.protobuf.timestamp_pb2 import Timestamp
from msgspec.structs import replace

from exchange.client.messages import Order, Trade
from exchange.errors import invalid
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import INT64_MAX, decimal_text, field_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.rpc.translate.money import cash_text
from exchange.services.runtime import Context
from exchange.services.web.config import Config
from exchange.services.web.problems import Problem

_text = functools.lru_cache(maxsize=8192)(decimal_text)


@functools.lru_cache(maxsize=64)
def time_text(ns: int) -> str:
    """RFC 3339 in UTC, with nanoseconds."""
    seconds, nanos = divmod(ns, NS_PER_S)
    return f"{_second_text(seconds)}.{nanos:09d}Z"


@functools.lru_cache(maxsize=64)
def _second_text(seconds: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds))


def transact_ns(row: AnyReport | Order) -> int:
    """When an order last changed."""
    return row.ts_ns if isinstance(row, PlainReport) else row.transact_time.ToNanoseconds()


def transact_text(row: AnyReport | Order) -> str | None:
    """When an order last changed, as text; None if it is unset."""
    return time_text(row.ts_ns) if isinstance(row, PlainReport) else stamp_text(row.transact_time)


def stamp_text(stamp: Timestamp) -> str | None:
    """A protobuf time as text; None if it is unset."""
    return time_text(stamp.seconds * NS_PER_S + stamp.nanos) if stamp.seconds else None


def datetime_ns(moment: datetime | None, field: str) -> int:
    """Nanoseconds since the Unix epoch; 0 for None."""
    if moment is None:
        return 0
    ns = (moment - datetime.fromtimestamp(0, UTC)) // timedelta(microseconds=1) * 1000
    if not 0 <= ns <= INT64_MAX:
        raise invalid(field, f"{moment.isoformat()} is not between 1970 and 2262")
    return ns


class Market:
    """An instrument with its converters between API integers and decimal text."""

    def __init__(self, instrument: Instrument) -> None:
        self.instrument = instrument
        self.symbol = instrument.symbol
        self.qty_decimals = instrument.qty_decimals
        self.scale = PriceScale.of(instrument)
        self.order_flags = self.scale.order_flags

    def at(self, row: AnyReport | Trade | Order) -> Market:
        """The market at the time of a report, trade or finished order."""
        if isinstance(row, PlainReport) or not row.HasField("former_terms"):
            return self
        names = "qty_decimals", "currency", "contract_multiplier"
        former = {name: getattr(row.former_terms, name) for name in names}
        return Market(replace(self.instrument, **former))

    @property
    def min_notional(self) -> str:
        """The smallest order value, in the quote currency."""
        return cash_text(self.instrument.min_order_notional)

    def price(self, units: int) -> str:
        """A displayed price."""
        return _text(units - self.instrument.price_offset, self.instrument.price_decimals)

    def price_if(self, units: int) -> str | None:
        """A displayed price; None for the API's 0."""
        return self.price(units) if units else None

    def step(self, units: int) -> str:
        """A displayed difference of prices, such as a tick."""
        return decimal_text(units, self.instrument.price_decimals)

    def quantity(self, units: int | str) -> str:
        """A displayed quantity."""
        return _text(int(units or 0), self.qty_decimals)

    def notional(self, units: int | str, quantity: int | str) -> str:
        """A sum of price times quantity over a total `quantity`, in the quote currency."""
        value = int(units or 0) - self.instrument.price_offset * int(quantity or 0)
        return cash_text(value * self.instrument.cash_scale)

    def price_units(self, value: Decimal | None, field: str) -> int:
        """The API's integer of a displayed price; 0 for None."""
        if value is None:
            return 0
        units = self.step_units(value, field) + self.instrument.price_offset
        if not 0 < units <= PRICE_MAX:
            raise invalid(
                field, f"{value} must be above {self.price(0)} and at most {self.price(PRICE_MAX)}"
            )
        return units

    def step_units(self, value: Decimal | None, field: str) -> int:
        """The API's integer of a difference of prices; 0 for None."""
        return field_units(value, self.instrument.price_decimals, field)

    def quantity_units(self, value: Decimal | None, field: str) -> int:
        """The API's integer of a positive displayed quantity; 0 for None."""
        units = field_units(value, self.qty_decimals, field)
        if value is not None and units <= 0:
            raise invalid(field, f"{value} must be greater than 0")
        return units


class Markets:
    """Looks up instruments, with their unit converters, in the web service's directory."""

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx = ctx
        self._known: dict[int, Market] = {}

    async def all(self) -> list[Market]:
        """Every instrument, in listing order."""
        await self._ctx.sync()
        return self.last_seen()

    def last_seen(self) -> list[Market]:
        """As `all`, without asking the primary whether the directory is current."""
        return [Market(row) for row in self._ctx.directory.instruments()]

    async def get(self, symbol: str, status: int = 404) -> Market:
        """An instrument by symbol in any case, or by a unique spelling without punctuation."""
        wanted = symbol.strip().upper()
        if found := self._ctx.directory.instrument_by_symbol(wanted):
            market = self._known.get(found.instrument_id)
            if market is None or market.instrument is not found:
                market = self._known[found.instrument_id] = Market(found)
            return market
        markets = await self.all()
        matches = [each for each in markets if each.symbol == wanted] or [
            each for each in markets if re.sub(r"[-/_]", "", each.symbol) == wanted
        ]
        if len(matches) != 1:
            detail = f"unknown symbol {symbol[:40]!r}; GET /api/v1/instruments lists them"
            raise Problem(status, "UNKNOWN_SYMBOL", detail, field="symbol")
        return matches[0]

    async def moves(self, symbol: str, *, fresh: bool) -> int:
        """How often a symbol has moved between shards."""
        if fresh and self._ctx.is_sharded:
            await self._ctx.sync()
        placed = self._ctx.directory.shards.placement(symbol)
        return placed.moves if placed else 0

    async def filter(self, symbol: str) -> str:
        """The listed spelling of a symbol that may be ""."""
        return (await self.get(symbol)).symbol if symbol else ""
