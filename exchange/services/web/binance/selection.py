"""Parameters that several queries share: which instruments, and which period."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from exchange.errors import invalid
from exchange.model.enums import Phase
from exchange.services.web.binance.endpoints import BinanceCall, Moment
from exchange.services.web.binance.errors import BAD_COMBINATION, BinanceError
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.decoding import Limit, Name, Params

ROWS_MAX = 1000
STATUSES: dict[int, str] = {
    Phase.CONTINUOUS: "TRADING",
    Phase.HALTED: "HALT",
    Phase.CLOSED: "BREAK",
    Phase.POST_CLOSE: "BREAK",
}

Status = Literal["TRADING", "HALT", "BREAK"]


def status_of(call: BinanceCall, pair: Pair) -> str:
    """The trading phase under Binance's name."""
    return STATUSES.get(call.ctx.directory.phase(pair.instrument.instrument_id), "AUCTION_MATCH")


def require_status(call: BinanceCall, pair: Pair, wanted: Status | None) -> Pair:
    """Refuse an instrument that does not have the `symbolStatus` of a request."""
    if wanted not in {None, status := status_of(call, pair)}:
        raise BinanceError(
            -1220, "OTHER_STATUS", f"{pair.name} has the status {status}, not {wanted}"
        )
    return pair


class OneSymbol(Params, frozen=True):
    """Parameters of a Binance request about one symbol."""

    symbol: Name


class AnySymbol(Params, frozen=True):
    """Parameters of a Binance request about one symbol, or all."""

    symbol: Name = ""


class Symbols(Params, frozen=True, forbid_unknown_fields=False):
    """Parameters of a Binance request about one symbol, a JSON array of them, or all."""

    symbol: Name = ""
    symbols: str | list[str] = ""
    symbol_status: Status | None = None

    async def pairs(self, call: BinanceCall) -> list[Pair]:
        """The instruments that are meant."""
        if self.symbol and self.symbols and call.style.is_strict:
            raise BinanceError(BAD_COMBINATION, "INVALID_FIELD", "send symbol or symbols, not both")
        names = self.symbol or self.symbols
        if isinstance(names, str):
            names = [name.strip('[]" ') for name in names.split(",")] if names else []
        named = [await call.pairs.get(name) for name in dict.fromkeys(names)]
        if self.symbol:
            return [require_status(call, pair, self.symbol_status) for pair in named]
        found = named or await call.pairs.listed()
        return [pair for pair in found if self.symbol_status in {None, status_of(call, pair)}]


class Window(Params, frozen=True, kw_only=True):
    """A Binance request's time range and limit: the first rows from a start, or the newest."""

    start_time: Moment | None = None
    end_time: Moment | None = None
    limit: Limit = 500


class Period(Window, frozen=True, kw_only=True):
    """A Binance request's symbol, time range and row limit."""

    symbol: Name


class PublicPeriod(Period, frozen=True, kw_only=True):
    """A Binance market data request's symbol, time range and row limit.

    Binance's two APIs treat a large limit differently.
    """

    limit: Annotated[int, msgspec.Meta(ge=1)] = 500

    def row_count(self, call: BinanceCall, futures_max: int = ROWS_MAX) -> int:
        """Spot gives as many rows as it can. Futures refuses."""
        if not call.style.is_futures:
            return min(self.limit, ROWS_MAX)
        if self.limit > futures_max:
            raise invalid("limit", f"{self.limit} is too many; ask for at most {futures_max}")
        return self.limit
