"""Instruments, numbers and times as the dialect spells them."""

from __future__ import annotations

import re
import time
from collections import Counter
from typing import Any, NamedTuple

from exchange.api.v1.order_history_service_pb2 import DisplayTerms
from exchange.client.messages import Order, Trade
from exchange.errors import invalid
from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_places, decimal_text
from exchange.model.store.namespaces import SETTINGS
from exchange.model.units import NS_PER_MS
from exchange.model.venue.editions import default_of
from exchange.model.venue.venue_settings import BINANCE_STRICT, PAPER_MIC, SPOT_SUFFIX
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.runtime import Context
from exchange.services.runtime.peers.order_history import displayed
from exchange.services.web.market.units import Market, Markets
from exchange.services.web.problems import Problem

PLACES = 8
NAMES_FRESH_S = 1.0
TIME_UNITS = {"MILLISECOND": NS_PER_MS, "MICROSECOND": 1000}


def padded(text: str, places: int) -> str:
    """A decimal with at least so many places. Nothing is rounded."""
    whole, _, part = text.partition(".")
    return f"{whole}.{part.ljust(places, '0')}" if places else text


def perpetual_base(row: Instrument) -> str:
    """What a perpetual follows: BTC for BTC-PERP, BTC-USDT-PERP and BTCUSDT."""
    return re.sub(rf"(?<=.)([-/_]?{re.escape(row.currency)})?([-/_.]?PERP)?$", "", row.symbol)


def _spot_symbol(row: Instrument) -> str:
    """On a paper venue, ETH-USDT.SPOT stands in the spot API for the perpetual ETH-USDT."""
    return row.symbol.removesuffix(SPOT_SUFFIX) if row.mic == PAPER_MIC else row.symbol


class Style(NamedTuple):
    """How the Binance dialect formats times and numbers for one client.

    It has the venue's `binance_strict` setting, the client's unit of time, and which API it uses.
    """

    is_strict: bool
    unit_ns: int
    is_futures: bool = False

    def time(self, ns: int) -> int:
        """A time as clients get it."""
        return ns // self.unit_ns

    def now(self) -> int:
        """The server's time."""
        return time.time_ns() // self.unit_ns

    def amount(self, text: str) -> str:
        """An amount of money or a rate; "" is 0."""
        return padded(text or "0", PLACES * self.is_strict)


class Pair(Market):
    """An instrument as the Binance dialect shows it, under a name such as BTCUSDT.

    On a strict venue all its prices have as many decimals as its tick, and all quantities as many
    as its lot, because clients take the precision from the text.

    Attributes:
        has_coin_fees: a buyer pays its fee in the base asset (R13.5).
    """

    has_coin_fees = False

    def __init__(self, instrument: Instrument, name: str, style: Style, tick_places: int) -> None:
        super().__init__(instrument)
        self.name, self.style = name, style
        self._tick_places = tick_places
        self._price_places = max(PLACES, tick_places) * style.is_strict
        self._qty_places = max(PLACES, instrument.qty_decimals) * style.is_strict

    @property
    def is_listed(self) -> bool:
        """Whether lists of all symbols show it. One with a contract multiplier is not spot."""
        row = self.instrument
        return row.status == InstrumentStatus.ACTIVE and row.contract_multiplier == 1

    @property
    def base_asset(self) -> str:
        """What is bought: the asset of a spot pair, else the symbol without its currency."""
        row = self.instrument
        if self.style.is_futures:
            return perpetual_base(row)
        return row.base_asset or re.sub(rf"[-/_]{row.currency}$", "", _spot_symbol(row))

    def at(self, row: AnyReport | Trade | Order) -> Pair:
        """The pair with the units that it had at a report, trade or finished order."""
        then = super().at(row)
        return self if then is self else self._with(then.instrument)

    def stored(self, symbol: str, terms: DisplayTerms) -> Pair:
        """The pair with the symbol and units of a row of the order store."""
        return self._with(displayed(symbol, terms))

    def _with(self, row: Instrument) -> Pair:
        name = self.name if self.style.is_strict else row.symbol
        then = Pair(row, name, self.style, self._tick_places)
        then.has_coin_fees = self.has_coin_fees
        return then

    def price(self, units: int) -> str:
        """A displayed price."""
        return padded(super().price(units), self._price_places)

    def price_or_zero(self, units: int) -> str:
        """A displayed price; Binance writes a missing one as 0."""
        return self.price(units) if units else padded("0", self._price_places)

    def step(self, units: int) -> str:
        """A displayed difference of prices."""
        return padded(super().step(units), self._price_places)

    def quantity(self, units: int | str) -> str:
        """A displayed quantity."""
        return padded(super().quantity(units), self._qty_places)

    def notional(self, units: int | str, quantity: int | str) -> str:
        """A sum of price times quantity, in the quote currency."""
        return self.style.amount(super().notional(units, quantity))


class _Names:
    """Maps symbols to Binance's names without punctuation, leaving out ambiguous ones."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._fresh_until = 0.0
        self._names: dict[str, str] = {}
        self._symbols: dict[str, str] = {}
        self._companions: dict[str, str] = {}  # spot listings, by their perpetual's symbol

    def name(self, symbol: str) -> str:
        self._refresh(is_due=symbol not in self._names)
        return self._names.get(symbol, symbol)

    def symbol(self, name: str) -> str:
        self._refresh()
        name = self._companions.get(name, name)
        is_symbol = self._ctx.directory.instrument_by_symbol(name)
        return name if is_symbol else self._symbols.get(name, name)

    def _short(self) -> dict[str, str]:
        directory = self._ctx.directory
        rows = directory.instruments()
        short = {row.symbol: re.sub(r"[-/_]", "", row.symbol) for row in rows}
        self._companions = {}
        for row in rows:
            if _spot_symbol(row) == row.symbol:
                continue
            original = directory.instrument_by_symbol(_spot_symbol(row))
            if original and directory.perpetual(original.instrument_id):
                self._companions[original.symbol] = row.symbol
                short[row.symbol] = short.pop(original.symbol)
        return short

    def _refresh(self, *, is_due: bool = False) -> None:
        if is_due or time.monotonic() >= self._fresh_until:
            short = self._short()
            uses = Counter(short.values())
            self._names = {own: name if uses[name] == 1 else own for own, name in short.items()}
            self._symbols = {name: own for own, name in self._names.items()}
            self._fresh_until = time.monotonic() + NAMES_FRESH_S


class _PerpetualNames(_Names):
    """Maps perpetuals to Binance's names, such as BTCUSDT for BTC-PERP in USDT.

    A retired perpetual leaves that name to its successor.
    """

    def symbol(self, name: str) -> str:
        self._refresh(is_due=name not in self._symbols and name not in self._names)
        return name if name in self._names else self._symbols.get(name, name)

    def _short(self) -> dict[str, str]:
        directory = self._ctx.directory
        return {
            row.symbol: re.sub(r"[-/_]", "", perpetual_base(row)) + row.currency
            if row.status == InstrumentStatus.ACTIVE
            else row.symbol
            for row in directory.instruments()
            if directory.perpetual(row.instrument_id)
        }


class Pairs(Markets):
    """Looks up instruments by their names in Binance's spot API, in one `Style`."""

    has_coin_fees = False

    def __init__(self, ctx: Context[Any], style: Style, names: _Names) -> None:
        super().__init__(ctx)
        self.style, self._names = style, names
        self._pairs: dict[str, Pair] = {}

    async def get(self, symbol: str, status: int = 404) -> Pair:
        """An instrument by either spelling, in any case."""
        try:
            market = await super().get(self._names.symbol(symbol.strip().upper()), status)
        except Problem as problem:
            detail = f"unknown symbol {symbol[:40]!r}; GET /api/v3/exchangeInfo lists them"
            raise Problem(problem.status, problem.code, detail) from None
        return self.of(market.instrument)

    async def listed(self) -> list[Pair]:
        """The pairs that lists of all symbols show, in listing order."""
        await self._ctx.sync()
        return self.last_listed()

    def last_listed(self) -> list[Pair]:
        """As `listed`, without asking the primary whether the directory is current."""
        pairs = map(self.of, filter(self.serves, self._ctx.directory.instruments()))
        return [pair for pair in pairs if pair.is_listed]

    def serves(self, row: Instrument) -> bool:
        """Perpetuals belong to the futures API, and all else to the spot API."""
        return bool(self._ctx.directory.perpetual(row.instrument_id)) == self.style.is_futures

    async def served(self, symbol: str) -> Pair | None:
        """The instrument of a row from the cluster, unless it belongs to the other API."""
        row = (await super().get(symbol)).instrument
        return self.of(row) if self.serves(row) else None

    def of(self, row: Instrument) -> Pair:
        """An instrument of the directory."""
        name = self._names.name(row.symbol) if self.style.is_strict else row.symbol
        pair = self._pairs.get(row.symbol)
        if pair is None or pair.instrument is not row or pair.name != name:
            places = decimal_places(decimal_text(row.tick_size, row.price_decimals))
            pair = self._pairs[row.symbol] = Pair(row, name, self.style, places)
            pair.has_coin_fees = self.has_coin_fees and bool(row.base_asset)
        return pair


class Perpetuals(Pairs):
    """Looks up perpetuals by their names in Binance's futures API."""

    async def get(self, symbol: str, status: int = 404) -> Pair:
        """A perpetual by either spelling, in any case."""
        if not (row := self._find(symbol)):
            await self._ctx.sync()
            row = self._find(symbol)
        if not row:
            detail = f"unknown perpetual {symbol[:40]!r}; GET /fapi/v1/exchangeInfo lists them"
            raise Problem(status, "UNKNOWN_SYMBOL", detail)
        return self.of(row)

    def _find(self, name: str) -> Instrument | None:
        row = self._ctx.directory.instrument_by_symbol(self._names.symbol(name.strip().upper()))
        return row if row and self.serves(row) else None


class PairsByStyle:
    """Caches the Binance dialect's instrument look-ups for each `Style`."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx, names = ctx, _Names(ctx)
        styles = (Style(strict, unit) for strict in (False, True) for unit in TIME_UNITS.values())
        self._pairs = {style: Pairs(ctx, style, names) for style in styles}
        for unit in TIME_UNITS.values():
            style = Style(is_strict=True, unit_ns=unit, is_futures=True)
            self._pairs[style] = Perpetuals(ctx, style, _PerpetualNames(ctx))

    def show_coin_fees(self) -> None:
        """Before the first request, say that buyers pay in the coin. Reports do not show it."""
        for pairs in self._pairs.values():
            pairs.has_coin_fees = True

    def current(self, time_unit: str, *, is_futures: bool = False) -> Pairs:
        """For a client that asks for a unit of time; "" is milliseconds."""
        unit_ns = TIME_UNITS.get(time_unit.upper() or "MILLISECOND")
        if unit_ns is None:
            raise invalid("timeUnit", f"{time_unit[:40]!r} is not one of {', '.join(TIME_UNITS)}")
        return self.in_unit(unit_ns, is_futures=is_futures)

    def in_unit(self, unit_ns: int, *, is_futures: bool) -> Pairs:
        """The futures API is always strict."""
        is_strict = is_futures or self._ctx.records.decoded(SETTINGS, BINANCE_STRICT, bool)
        if is_strict is None:
            is_strict = bool(default_of(self._ctx.home.directory.edition, BINANCE_STRICT))
        return self._pairs[Style(is_strict, unit_ns, is_futures)]
