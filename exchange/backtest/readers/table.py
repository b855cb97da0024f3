"""Tables of quotes, trades, levels, bars, funding or events: Tardis, Binance and a user's own."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import msgspec
import numpy as np

from exchange.backtest.instruments import METADATA_KEY, Description, Key, checked_terms, guess_terms
from exchange.backtest.messages import DataError
from exchange.backtest.readers import headings
from exchange.backtest.readers.cells import Cells
from exchange.backtest.readers.source import ColumnReader, Part, Selection, Wanted
from exchange.backtest.readers.table_rows import TableRows
from exchange.backtest.readers.table_sources import ArrowSource, CsvSource

HEADINGS = frozenset({"exchange", "symbol", "timestamp", "local_timestamp"})
"""Those of every Tardis file."""
_BINANCE = re.compile(
    r"([A-Z0-9_]+)-(?:\d+(?:[smhdw]|mo)|trades|aggTrades|bookTicker|fundingRate)-\d{4}-\d\d"
)
_NOT_TRADES = {"action", "order_id", "update_type"}
_US = 1_000


class Table(ColumnReader):
    """Without a column for the symbol, it is the selected one or starts the file's name."""

    def __init__(
        self, path: Path, selection: Selection, source: CsvSource | ArrowSource | None = None
    ) -> None:
        super().__init__(path, selection)
        self._source = source = source or CsvSource(path, selection.columns)
        self._places = headings.places_of(source.names, selection.columns)
        self._shape, self.unit = headings.shape_of(self._places), source.unit
        names = {name.strip().lower() for name in source.names}
        if not self._shape:
            raise DataError(f"{path} {headings.how_to_map(source.first_row)}")
        if self._shape == "trades" and (odd := names & _NOT_TRADES) and not selection.columns:
            raise DataError(
                f"{path} has the column {min(odd)!r}, so its rows may be changes of a book. If all "
                "are trades, leave that column out; otherwise write them as an event table"
            )
        self._unit_ns = _US if names >= HEADINGS and isinstance(source, CsvSource) else 0
        self.needs_choice = bool(self._unit_ns)
        self._layout, self._unnamed = ",".join(sorted(names)), self._key_of_file()
        try:
            saved = source.metadata.get(METADATA_KEY, b"{}")
            self._saved = msgspec.json.decode(saved, type=dict[str, Description])
        except msgspec.DecodeError as error:
            raise DataError(f"{path}: its instruments' terms are damaged: {error}") from error

    def parts(self, wanted: Wanted) -> Iterator[Part]:
        """Split the rows by venue and symbol."""
        found: dict[Key, TableRows] = {}
        layouts = {one.key: one.layout for one in self._saved.values()}
        for columns, lines in self._source.pieces(self._places):
            cells = Cells(columns, lines, self.error)
            if not found and self._shape == "trades" and "id" not in columns:
                sides = {word.lower().rstrip("s") for word in cells.words("side")[1]}
                self._shape = "levels" if sides & {"bid", "ask"} else "trades"
            for key, mask in self._instruments(cells):
                if wanted(key):
                    rows = found.setdefault(key, TableRows(self._shape, self._unit_ns))
                    block = rows.convert(cells.where(mask))
                    layouts.setdefault(key, f"{self._shape} {rows.bar_ns} {self._layout}")
                    yield Part(key, layouts[key], block)
        for key, rows in found.items():
            yield Part(key, layouts[key], rows.snapshots.rest())

    def _instruments(self, cells: Cells) -> Iterator[tuple[Key, np.ndarray]]:
        (venue_codes, venues), (codes, symbols) = cells.words("venue"), cells.words("symbol")
        if len(venues) == len(symbols) == 1:
            return iter([(self._key(venues[0].lower(), symbols[0]), np.ones(len(codes), bool))])
        codes = venue_codes.astype(np.int64) * len(symbols) + codes
        spellings: dict[Key, list[int]] = {}
        for code in np.unique(codes).tolist() if codes.any() else [0]:
            key = self._key(venues[code // len(symbols)].lower(), symbols[code % len(symbols)])
            spellings.setdefault(key, []).append(code)
        return ((key, np.isin(codes, own)) for key, own in spellings.items())

    def _key(self, venue: str, symbol: str) -> Key:
        saved, unnamed = self._saved.get(symbol), self._unnamed
        key = saved.key if saved else Key(venue or unnamed.venue, symbol.upper() or unnamed.symbol)
        if key not in self.guessed:
            self.guessed[key] = checked_terms(saved.guessed) if saved else guess_terms(key)
            if saved:
                self.stated[key], self.fresh_day = checked_terms(saved.stated), saved.day
        return key

    def _key_of_file(self) -> Key:
        name, source = self.file.path.name, self._source
        if not (found := _BINANCE.match(name)):
            return Key(
                "", self.selection.symbol or re.split(r"[_. ]|-(?![A-Z]+(?![a-z]))", name)[0]
            )
        # Only spot files lack a heading, and only spot trades have a column after the maker's.
        is_spot = source.names is not source.first_row and source.names[-1] != "is_buyer_maker"
        venue = "binance-delivery" if "USD_" in found[1] else "binance" + "-futures" * (not is_spot)
        return Key(venue if isinstance(source, CsvSource) else "", found[1])
