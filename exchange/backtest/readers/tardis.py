"""Tardis CSV: incremental level 2 books, book snapshots, quotes and trades."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import partial
from itertools import islice

from exchange.backtest import messages as m
from exchange.backtest.readers.source import Reader, level_changes
from exchange.model.notation.decimals import parse_units
from exchange.sim.arguments import Memo

HEADINGS = frozenset({"exchange", "symbol", "timestamp", "local_timestamp"})
_SYMBOL_ROWS = 10_000
_MICROSECONDS = range(10**15, 10**16)
_RESTING = {"bid": m.BID, "ask": m.ASK, "sell": m.BID, "buy": m.ASK, "unknown": 0}
_PAIR = re.compile(r"([A-Z0-9]{2,}?)[-_/]?(FDUSD|USDT|USDC|USD|EUR|GBP|JPY|BTC|ETH)")
_INVERSE = re.compile(
    r"bitmex:(XBT)(?:USD|[A-Z]\d\d)|deribit:([A-Z]+)-(?:PERPETUAL|\d+[A-Z]{3}\d\d)"
    r"|bybit:([A-Z]+)USD|binance-delivery:([A-Z]+)USD_\w+|okex-\w+:([A-Z]+)-USD-\w+"
)


class Tardis(Reader):
    """Rows are in order of arrival. Their time is the exchange's, which is kept from falling."""

    def symbols(self) -> list[str]:
        """Those of the first rows."""
        rows = islice(self._rows(), _SYMBOL_ROWS)
        return list(dict.fromkeys(row["symbol"].strip() for _, row in rows))

    def messages(self) -> Iterator[m.Message]:
        """The kind of file follows from its headings."""
        self._units = Memo(partial(parse_units, decimals=m.DECIMALS, most=None))
        self._levels: dict[tuple[int, int], int] = {}
        self._in_snapshot = False
        arrived_ns = ts_ns = 0
        for number, row in self._rows():
            if row["symbol"].strip() != self.selection.symbol:
                continue
            if not ts_ns:
                self._read_terms(row)
            try:
                before_ns, arrived_ns = arrived_ns, _time(row, "local_timestamp")
                if arrived_ns < before_ns:
                    raise ValueError("local_timestamp goes back; sort the file by it")
                ts_ns = max(ts_ns, _time(row, "timestamp"))
                yield from self._convert(row, ts_ns, number)
            except KeyError as error:
                raise self.error(1, f"it has no column {error}; use a book or trades") from None
            except ValueError as error:
                raise self.error(number, error) from None

    def _rows(self) -> Iterator[tuple[int, dict[str, str]]]:
        rows = self.file.rows()
        headings = [cell.strip().lower() for cell in next(rows)[1]]
        for number, row in rows:
            if len(row) != len(headings):
                cause = f"it has {len(row)} of {len(headings)} columns: truncated or damaged"
                raise self.error(number, cause)
            yield number, dict(zip(headings, row, strict=True))

    def _read_terms(self, row: dict[str, str]) -> None:
        self.is_tape = "id" in row
        symbol = self.selection.symbol.upper()
        if found := _INVERSE.fullmatch(f"{row['exchange'].strip().lower()}:{symbol}"):
            self.terms = {"inverse": True, "base_asset": "".join(found.groups(""))}
        elif found := _PAIR.fullmatch(symbol):
            base, quote = found.groups()
            self.terms = {"symbol": f"{base}-{quote}", "base_asset": base, "currency": quote}

    def _convert(self, row: dict[str, str], ts_ns: int, number: int) -> Iterator[m.Message]:
        units = self._units
        if "asks[0].price" in row or "ask_price" in row:
            before, self._levels = self._levels, {}
            for name, price in row.items():
                if name.endswith("price") and price.strip():
                    amount = units[row[name.replace("price", "amount")]]
                    self._levels[_RESTING[name[:3]], units[price]] = amount
            yield from level_changes(before, self._levels, ts_ns, number)
            return
        side = _RESTING.get(row["side"].strip().lower())
        if side is None or not (side or self.is_tape):
            raise ValueError(f"the side {row['side']!r:.40} is not bid, ask, buy or sell")
        kind = m.TRADE if side else m.HIDDEN
        if not self.is_tape:
            kind, is_snapshot = m.LEVEL, row["is_snapshot"].strip().lower() in {"true", "1"}
            if is_snapshot and not self._in_snapshot:
                yield ts_ns, m.CLEAR, 0, 0, 0, 0, number
            self._in_snapshot = is_snapshot
        yield ts_ns, kind, 0, side, units[row["price"]], units[row["amount"]], number


def _time(row: dict[str, str], name: str) -> int:
    text = row[name].strip()
    if not text.isdecimal() or int(text) not in _MICROSECONDS:
        raise ValueError(f"{name} {text!r:.40} is not in microseconds since 1970")
    return int(text) * 1000
