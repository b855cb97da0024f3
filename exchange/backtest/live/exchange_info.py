"""Read saved answers of Binance's `exchangeInfo` and `myFilters`, or ccxt's markets."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Iterable
from decimal import Decimal, InvalidOperation
from pathlib import Path
from typing import Any, NamedTuple

from exchange.errors import OperatorFault
from exchange.files.text import read_text
from exchange.services.web.binance.profile.settings import (
    FUTURES_FILTERS,
    INTERVALS_S,
    SPOT_FILTERS,
    Filters,
    MarketRules,
    RateLimitRule,
)

FILES_MAX, DIGITS_MAX = 20, 20
LIMIT_TYPES = ("REQUEST_WEIGHT", "ORDERS", "RAW_REQUESTS", "CONNECTIONS")
PRECISIONS = ("baseAssetPrecision", "quoteAssetPrecision", "pricePrecision", "quantityPrecision")
FLAGS = (
    *("icebergAllowed", "ocoAllowed", "otoAllowed", "quoteOrderQtyMarketAllowed"),
    *("allowTrailingStop", "cancelReplaceAllowed", "amendAllowed"),
)
_WHOLE = re.compile(r"limit|maxNum\w+|\w+Delta|avgPriceMins")
_HOW = "save the answer of GET /api/v3/exchangeInfo or /fapi/v1/exchangeInfo"

Row = dict[str, Any]


class SavedSymbol(NamedTuple):
    """One symbol of a saved Binance `exchangeInfo` or ccxt markets file.

    It is checked only if it is used, since a file has thousands.
    """

    path: str
    row: Row

    @property
    def is_futures(self) -> bool:
        """Which API it is from."""
        return "contractType" in self.row

    @property
    def assets(self) -> tuple[str, str]:
        """Base and quote."""
        return self.row["baseAsset"], self.row["quoteAsset"]

    def rules(self) -> MarketRules:
        """Raises ValueError."""
        row = self.row
        try:
            fields: Row = {x: int(amount(x, row[x], is_whole=True)) for x in PRECISIONS if x in row}
            if max(fields.values(), default=0) > DIGITS_MAX:
                raise ValueError(f"a precision is above {DIGITS_MAX}")
            fields |= {name: _flag(name, row[name]) for name in FLAGS if name in row}
            for name in ("status", "defaultSelfTradePreventionMode"):
                fields |= {name: str(row[name]).upper()} if row.get(name) else {}
            for name in (
                () if self.is_futures else ("orderTypes", "allowedSelfTradePreventionModes")
            ):
                fields |= {name: list(map(str, _list(name, row[name])))} if name in row else {}
            filters = _list("filters", row.get("filters"))
            return MarketRules(checked_filters(filters, is_futures=self.is_futures), fields)
        except ValueError as error:
            raise ValueError(f"{self.path}, {row['symbol']}: {error}") from None


class ExchangeInfo:
    """The symbols and filters of several saved `exchangeInfo` files; a later file wins.

    Keys begin with whether they are of futures.
    """

    def __init__(self, paths: Iterable[str | Path]) -> None:
        self.markets: dict[tuple[bool, str], SavedSymbol] = {}
        self.limits: dict[bool, tuple[RateLimitRule, ...]] = {}
        self.account_filters: list[Row] = []
        if len(paths := list(paths)) > FILES_MAX:
            raise ValueError(f"exchange_info: {len(paths)} files are more than {FILES_MAX}")
        for path in paths:
            try:
                self._add(str(path), _parse(read_text(path)))
            except OperatorFault as error:
                raise ValueError(str(error)) from error
            except ValueError as error:
                raise ValueError(f"{path}: {error}") from None

    def _add(self, path: str, document: Any) -> None:
        top = document if isinstance(document, dict) else {}
        markets = [SavedSymbol(path, row) for row in _symbol_rows(document)]
        if not markets and "assetFilters" not in top:
            said = f", only the error {top['msg']!r:.200}" if "msg" in top else ""
            raise ValueError(f"has no symbols{said}; {_HOW}")
        for one in markets:
            if not all(isinstance(one.row.get(x), str) for x in ("baseAsset", "quoteAsset")):
                raise ValueError(f"{one.row['symbol']:.40} needs a baseAsset and a quoteAsset")
            is_linear = one.row.get("marginAsset", one.assets[1]) == one.assets[1]
            if is_linear and str(one.row.get("contractType", "PERPETUAL")).endswith("PERPETUAL"):
                self.markets[one.is_futures, one.row["symbol"]] = one
        if markets and (limits := _list("rateLimits", top.get("rateLimits") or [])):
            self.limits[markets[0].is_futures] = tuple(map(_limit, limits))
        for name in ("exchangeFilters", "assetFilters"):
            for row in _list(name, top.get(name) or []):
                checked_filters([row], is_futures=False)
                self.account_filters.append(row)


def _parse(text: str) -> Any:
    """JSON, also after curl's headers, in a browser's page or in the WebSocket API's envelope."""
    if text.startswith("HTTP/"):
        text = text[max(text.find("\n{"), 0) :]
    elif page := re.match(r"\s*<.*?<pre[^<>]*>(.*)</pre>", text, re.DOTALL | re.IGNORECASE):
        text = html.unescape(page[1])
    try:
        document = json.loads(text, parse_float=Decimal)
    except (ValueError, ArithmeticError, RecursionError) as error:
        raise ValueError(f"is not JSON: {error}; {_HOW}") from None
    return document.get("result", document) if isinstance(document, dict) else document


def _symbol_rows(document: Any) -> list[Row]:
    """The symbol rows of an exchangeInfo answer, or of ccxt markets, wrapped or not."""
    rows = document
    if isinstance(document, dict):
        rows = [document] if "symbol" in document else document.get("symbols", [*document.values()])
    rows = [row.get("info", row) for row in _list("symbols", rows) if isinstance(row, dict)]
    return [row for row in rows if isinstance(row, dict) and isinstance(row.get("symbol"), str)]


def _list(name: str, value: object) -> list[Any]:
    if not isinstance(value, list):
        raise ValueError(f"{name} must be a list, not {value!r:.40}")  # noqa: TRY004
    return value


def _flag(name: str, value: object) -> bool:
    if (text := str(value).lower()) not in {"true", "false"}:
        raise ValueError(f"{name}: {value!r:.40} is not true or false")
    return text == "true"


def amount(name: str, value: object, *, is_whole: bool = False) -> str:
    """A number of 0 or more, as a plain decimal. Raises ValueError."""
    try:
        found = Decimal(str(value))
    except InvalidOperation:
        found = Decimal("NaN")
    is_usable = found.is_finite() and found >= 0 and abs(found.adjusted()) <= DIGITS_MAX
    if not is_usable or len(str(found)) > 3 * DIGITS_MAX or (is_whole and found % 1):
        raise ValueError(f"{name}: {value!r:.40} is not a{' whole' * is_whole} number of 0 or more")
    return str(int(found)) if is_whole else f"{found:f}"


def checked_filters(rows: Iterable[Any], *, is_futures: bool) -> Filters:
    """Filters in Binance's form. One of an unknown type is left out. Raises ValueError."""
    filters: Filters = {}
    for row in rows:
        if not (isinstance(row, dict) and isinstance(kind := row.get("filterType"), str)):
            raise ValueError(f"the filter {row!r:.60} has no filterType")  # noqa: TRY004
        if needed := (FUTURES_FILTERS if is_futures else SPOT_FILTERS).get(kind, "").split():
            if missing := [x for x in needed + ["asset"] * (kind == "MAX_ASSET") if x not in row]:
                raise ValueError(f"{kind} needs {' and '.join(missing)}")
            filters[kind] = _filter_fields(kind, row, needed)
    return filters


def _filter_fields(kind: str, row: Row, needed: list[str]) -> Row:
    fields: Row = {}
    for name, value in row.items():
        if name.startswith("apply"):
            fields[name] = _flag(f"{kind}.{name}", value)
        elif name in {*needed, "avgPriceMins", "multiplierDecimal"}:
            is_whole = bool(_WHOLE.fullmatch(name)) and kind != "MAX_ASSET"
            text = amount(f"{kind}.{name}", value, is_whole=is_whole)
            fields[name] = int(text) if is_whole else text
    if fields.get("avgPriceMins", 0) > INTERVALS_S["DAY"] // 60:
        raise ValueError(f"{kind}.avgPriceMins: {fields['avgPriceMins']} is more than a day")
    return fields


def _limit(row: Any) -> RateLimitRule:
    row = row if isinstance(row, dict) else {}
    for name, known in (("rateLimitType", LIMIT_TYPES), ("interval", tuple(INTERVALS_S))):
        if row.get(name) not in known:
            given = row.get(name)
            raise ValueError(f"rateLimits: {name} {given!r:.40} is not one of {', '.join(known)}")
    count, most = (
        int(amount(f"rateLimits: {name}", row.get(name), is_whole=True))
        for name in ("intervalNum", "limit")
    )
    if not 0 < count <= INTERVALS_S["DAY"] or most >> 63:
        raise ValueError(f"rateLimits: {most} in {count} {row['interval']} is out of range")
    return RateLimitRule(row["rateLimitType"], row["interval"], count, most)
