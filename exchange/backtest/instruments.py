"""Which instrument a row belongs to, and its terms: stated by the user or a file, or guessed."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from exchange.backtest import messages as m
from exchange.backtest.pair_names import USUAL_PAIR, split_pair
from exchange.errors import OperatorFault
from exchange.files import documents
from exchange.model.notation.spelling import choose
from exchange.sim import arguments as a

KINDS = ("equity", "spot", "future", "perpetual", "option")
METADATA_KEY = b"lockstep.instruments.1"
TRUTH = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
Terms = dict[str, Any]

_SUFFIXED = re.compile(r"(.+)[-_:]([A-Z0-9]+)")
_INVERSE = re.compile(
    r"bitmex:(XBT)(?:USD|[A-Z]\d\d)|deribit:([A-Z]+)-(?:PERPETUAL|\d+[A-Z]{3}\d\d)"
    r"|bybit:([A-Z]+)USD|binance-delivery:([A-Z]+)USD_\w+|okex-\w+:([A-Z]+)-USD-\w+"
    r"|huobi-dm-swap:([A-Z]+)-USD|huobi-dm:([A-Z]+)_[CN][WQ]"
)
_PERPETUAL_VENUES = re.compile(r".*-(futures|swap|derivatives)|bybit|hyperliquid|dydx.*")
_NO_SYMBOL = re.compile(
    "DAILY|WEEKLY|MONTHLY|INTRADAY|ADJUSTED|EXTENDED|HISTORICAL|HISTORY|DATA|PRICES?|STOCKS?|"
    r"QUOTES?|OHLCV?|BARS|DOWNLOAD|CSV|TXT|JSON|\d+(MIN|[MHDW])|BINANCE|BITSTAMP|COINBASE|KRAKEN|"
    "BITFINEX|BYBIT|GEMINI|OKX|KUCOIN|NASDAQ|NYSE|AMEX|BATS|NSE|BSE|MOEX|OANDA|FX|FOREXCOM|TVC|DLY"
)


class InstrumentKey(NamedTuple):
    """The identity of an instrument in a market data source: venue, symbol and contract.

    Attributes:
        contract: tells apart the contracts for which a symbol such as ES.c.0 stands in turn.
    """

    venue: str
    symbol: str
    contract: str = ""

    def names(self) -> list[str]:
        """What a user may call it, in plain form, the most specific last."""
        return [plain(self.symbol), plain(f"{self.venue}:{self.symbol}")]


class InstrumentMetadata(msgspec.Struct, frozen=True):
    """An instrument's metadata in an event table. `day` and `layout` are as in `EventTrack`."""

    key: InstrumentKey
    stated: Terms
    guessed: Terms
    day: date | None = None
    layout: str = ""


def plain(symbol: str) -> str:
    """A name without case and separators."""
    return re.sub(r"[-_/ ]", "", symbol.upper())


def listable(name: str) -> str:
    """A name in the characters of a symbol."""
    return re.sub(r"[^A-Z0-9.-]", "-", name.upper())


def symbol_in_name(name: str, first: str) -> str:
    """Where a file's first word is no symbol, as in daily_IBM.csv, the one in capitals after it."""
    if not _NO_SYMBOL.fullmatch(first.upper()):
        return ""
    words = (x for x in re.split(r"[_., ]+", name) if not _NO_SYMBOL.fullmatch(x.upper()))
    return next((x for x in words if re.fullmatch(r"[A-Z][A-Z0-9-]{0,15}", x)), "")


def _split(venue: str, symbol: str) -> tuple[str, str] | None:
    return split_pair(symbol, is_binance=venue in {"binance", "binance-futures"})


def guess_terms(key: InstrumentKey) -> Terms:
    """What the names of a crypto venue and symbol suggest."""
    symbol = key.symbol.upper()
    kind = "future" if re.search(r"(\d|_[CN][WQ])$", symbol) else "perpetual"
    if found := _INVERSE.fullmatch(f"{key.venue}:{symbol}"):
        coin, size = "".join(found.groups("")), 1
        if key.venue.startswith(("binance", "okex", "huobi")):  # these count contracts
            size = 100 if coin == "BTC" else 10
        return {"inverse": True, "base_asset": coin, "kind": kind, "multiplier": size}
    found = _SUFFIXED.fullmatch(symbol)
    pair = found and _split(key.venue, found[1])
    if found and pair and re.fullmatch(rf"SWAP|PERP|PERPETUAL|{pair[1]}|\d{{6}}", found[2]):
        return {"base_asset": pair[0], "currency": pair[1], "kind": kind}
    is_derivative = _PERPETUAL_VENUES.fullmatch(key.venue)
    if pair := _split(key.venue, symbol):
        names = {"symbol": "-".join(pair)} if USUAL_PAIR.fullmatch(symbol) else {}
        names |= {"base_asset": pair[0], "currency": pair[1]}
        return names | {"kind": kind if is_derivative else "spot"}
    return {"kind": kind} if is_derivative else {}


def guess_basic_terms(key: InstrumentKey) -> Terms:
    """The guesses of edition 0.3, which knows no contract sizes, linear swaps or Huobi."""
    symbol = key.symbol.upper()
    terms: Terms = {"currency": "USD", "multiplier": 1, "base_asset": "", "inverse": False}
    inverse = _INVERSE.fullmatch(f"{key.venue}:{symbol}")
    if inverse and not key.venue.startswith("huobi"):
        return terms | {"inverse": True, "base_asset": "".join(inverse.groups(""))}
    if pair := _split(key.venue, symbol):
        return terms | {"base_asset": pair[0], "currency": pair[1]}
    return terms


def checked_terms(given: Mapping[str, Any]) -> Terms:
    """Fields of `Contract` from a user's values. Raises ValueError."""
    terms = {name.strip().lower().replace("-", "_"): value for name, value in given.items()}
    a.check_names("term", terms, m.Contract.__struct_fields__)
    return {name: _term(name, value) for name, value in terms.items() if value is not None}


def _term(name: str, value: Any) -> object:
    if name in {"tick", "lot", "multiplier"}:
        units = a.unsigned(name, value, decimals=m.DECIMALS)
        if not units:
            raise ValueError(f"{name}: 0 must be positive")
        return units // m.ONE if name == "multiplier" and not units % m.ONE else m.displayed(units)
    if name == "expiry_ns":
        return a.unsigned(name, value)
    text = str(value).strip()
    try:
        if name == "inverse":
            return TRUTH[choose(text, TRUTH)]
        if name == "kind":
            return text and choose(text, KINDS)
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None
    return text.lower() if name == "venue" else text.upper()


class DefinitionFile(msgspec.Struct, forbid_unknown_fields=True):
    """An instrument definition file: terms by instrument, and names of the source's columns."""

    instruments: dict[str, Terms] = {}
    columns: dict[str, str] = {}


def read_definitions(path: Path) -> DefinitionFile:
    """A TOML file. Raises DataError."""
    try:
        found = documents.load(path, DefinitionFile, parse_float=Decimal)
    except OperatorFault as error:
        raise m.DataError(str(error)) from error
    for name, terms in found.instruments.items():
        try:
            if any(isinstance(value, dict) for value in terms.values()):
                raise ValueError('put a symbol with dots in quotes, as in [instruments."ES.c.0"]')
            found.instruments[name] = checked_terms(terms)
        except ValueError as error:
            raise m.DataError(f"{path}, instrument {name}: {error}") from None
    return found
