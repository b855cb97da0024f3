"""Tables of quotes, trades, levels, bars, funding, corporate actions or events."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from pathlib import Path

import msgspec
import numpy as np

from exchange.backtest.events import blocks as b
from exchange.backtest.instruments import (
    METADATA_KEY,
    InstrumentKey,
    InstrumentMetadata,
    checked_terms,
    guess_terms,
    symbol_in_name,
)
from exchange.backtest.messages import DIVIDEND, ONE, DataError, displayed
from exchange.backtest.readers import headings
from exchange.backtest.readers.actions import listed
from exchange.backtest.readers.bars.columns import action_columns, bar_columns
from exchange.backtest.readers.bars.numbers import matches
from exchange.backtest.readers.bars.table import BarTable, VendorFormat
from exchange.backtest.readers.cells import TableChunk
from exchange.backtest.readers.conventions import ListedAction, ReaderNotes
from exchange.backtest.readers.source import (
    ColumnReader,
    InstrumentBlock,
    RowError,
    Selection,
    Wanted,
)
from exchange.backtest.readers.table_rows import TableRows
from exchange.backtest.readers.table_sources import ArrowSource, CsvSource
from exchange.model.units import TIMESTAMP_MAX_NS

HEADINGS = frozenset({"exchange", "symbol", "timestamp", "local_timestamp"})
"""Those of every Tardis file."""
_BINANCE = re.compile(
    r"([A-Z0-9_]+)-(?:\d+(?:[smhdw]|mo)|trades|aggTrades|bookTicker|fundingRate)-\d{4}-\d\d"
)
_FREQTRADE = re.compile(
    r"([A-Z0-9]+)_([A-Z]+)(?:_([A-Z]+))?-(?:\d+[smhdwM]o?|trades)(?:-futures)?\.(?:feather|json)"
)
_HISTDATA, _HISTDATA_ZONE = re.compile(r"DAT_[A-Z]+_([A-Z]{6})_M1_"), "Etc/GMT+5"
_TICK_VOLUME = re.compile(r"\W*tick[ _]?vol", re.IGNORECASE)
_NOT_TRADES = {"action", "order_id", "update_type"}
_STOOQ = re.compile(r".+\.(us|uk|de|jp|hk|hu)\.txt")
_FAULTS_MAX = 8
_US = 1_000


def _has_trade_sizes(names: Sequence[str], places: Mapping[str, int]) -> bool:
    """Bars whose close is headed "price" call their quantity a volume."""
    return "vol" not in names[places["qty"]].lower()


class Table(ColumnReader):
    """Reader of tabular market data, such as CSV or Parquet files of quotes, trades or bars.

    Without a column for the symbol, it is the selected one or starts the file's name.
    """

    def __init__(
        self, path: Path, selection: Selection, source: CsvSource | ArrowSource | None = None
    ) -> None:
        super().__init__(path, selection)
        self._source = source = source or CsvSource(path, selection.columns)
        self._places = headings.places_of(source.names, selection.columns)
        self._shape, self.unit = headings.shape_of(self._places), source.unit
        self._bars = bar_columns(source.names, selection.columns, source.tickers)
        if self._shape == "trades" and _has_trade_sizes(source.names, self._places):
            self._bars = {}  # a ticker repeats the day's open, high and low beside each trade
        self._actions = action_columns(source.names, selection.columns)
        self._shape = "bars" if self._bars else self._shape or "actions" * bool(self._actions)
        names = {name.strip().lower() for name in source.names}
        if not self._shape and "\ufffd" in "".join(source.first_row):
            raise DataError(
                f"{path}: its heading is not in UTF-8, and is no known one in the usual other "
                "encodings; save the file as UTF-8, or map its columns as in --column time=1"
            )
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
            self._saved = msgspec.json.decode(saved, type=dict[str, InstrumentMetadata])
        except msgspec.DecodeError as error:
            raise DataError(f"{path}: its instruments' terms are damaged: {error}") from error

    def parts(self, wanted: Wanted) -> Iterator[InstrumentBlock]:
        """Split the rows by venue and symbol."""
        if self._bars:
            has_end = self.selection.end_ns < TIMESTAMP_MAX_NS
            return iter(self._bars_to_end(wanted)) if has_end else self._bar_parts(wanted)
        return self._action_parts() if self._actions else self._row_parts(wanted)

    def _row_parts(self, wanted: Wanted) -> Iterator[InstrumentBlock]:
        found: dict[InstrumentKey, TableRows] = {}
        layouts = {one.key: one.layout for one in self._saved.values()}
        for columns, lines in self._source.pieces(self._places):
            cells = TableChunk(columns, lines, self.error)
            if not found and self._shape == "trades" and "id" not in columns:
                sides = {word.lower().rstrip("s") for word in cells.words("side")[1]}
                self._shape = "levels" if sides & {"bid", "ask"} else "trades"
            for key, mask in self._instruments(cells):
                if wanted(key):
                    rows = found.setdefault(key, TableRows(self._shape, self._unit_ns))
                    block = rows.convert(cells.where(mask))
                    if self._shape == "events":
                        block = self._without_dividends(key, block)
                    elif self._is_unnamed():
                        self.findings.setdefault(key, self._findings("rows"))
                    layouts.setdefault(key, f"{self._shape} 0 {self._layout}")
                    yield InstrumentBlock(key, layouts[key], block)
        for key, rows in found.items():
            yield InstrumentBlock(key, layouts[key], rows.snapshots.rest())

    def _without_dividends(self, key: InstrumentKey, block: b.Block) -> b.Block:
        """Take the dividends out of an event block, and add them to those of other sources."""
        is_dividend = block[b.KIND] == DIVIDEND
        for ts_ns, price, line in block[:, is_dividend][[b.TS, b.PRICE, b.LINE]].T.tolist():
            if price <= 0:
                raise self.error(line, "a dividend needs a positive price")
            findings = self.findings.setdefault(key, ReaderNotes(self.file.path.name, "events"))
            findings.dividends.append(ListedAction(ts_ns, price / ONE))
        return b.where(block, ~is_dividend)

    def _bars_to_end(self, wanted: Wanted) -> list[InstrumentBlock]:
        """A fault does not count if the rows before it are oldest first and pass the end.

        With a symbol column it does, since the rows of another symbol may follow.
        """
        faults: list[RowError] = []
        while len(faults) < _FAULTS_MAX:
            try:
                parts = list(self._bar_parts(wanted, faults[-1].number if faults else b.INT_MAX))
            except RowError as error:
                if any("symbol" in own for own in self._bars.values()):
                    raise
                faults.append(error)
                continue
            if not faults:
                return parts
            lasts = {one.key: one.block[b.TS, -1] for one in parts}
            is_ordered = all((np.diff(one.block[b.LINE]) >= 0).all() for one in parts)
            is_one = all(one.block[b.LINE, 0] == one.block[b.LINE, -1] for one in parts)
            if is_one or not is_ordered or min(lasts.values()) <= self.selection.end_ns:
                break
            for key in lasts:
                self.findings[key].warnings.append(
                    f"it is not read from {self.unit} {faults[-1].number} on, which has a fault "
                    "and follows the end of the run"
                )
            return parts
        raise faults[0]

    def _bar_parts(self, wanted: Wanted, before: int = b.INT_MAX) -> Iterator[InstrumentBlock]:
        source, given = self._source, self.selection.conventions
        places = {f"{x}\n{k}": at for x, own in self._bars.items() for k, at in own.items()}
        columns, lines = source.whole(places, before)
        for ticker, own in self._bars.items() if lines.size else ():
            cells = TableChunk(
                {name: columns[f"{ticker}\n{name}"] for name in own}, lines, self.error
            )
            names = {name: source.names[at] for name, at in own.items()}
            shared, table = self._findings("bars", names), None
            symbol = ticker if len(self._bars) > 1 or not self.selection.symbol else ""
            for key, rows in self._rows_by_key(cells, symbol, "close"):
                if not wanted(key):
                    continue
                table = table or BarTable(cells, given, self._habits(names), shared)
                findings = self.findings[key] = deepcopy(shared)
                if not (self.selection.symbol or symbol or "symbol" in own):
                    findings.symbol = symbol_in_name(self.file.path.name, key.symbol)
                has_multiplier = not given.multiplied.isdisjoint(["", *key.names()])
                bars = table.convert(rows, findings, has_multiplier=has_multiplier)
                if bars.had_noise:  # orders may be as fine as the prices that the file has
                    self.guessed[key] = self.guessed[key] | {"tick": displayed(1)}
                for block in bars.blocks:
                    yield InstrumentBlock(key, f"bars {bars.length_ns} {self._layout}", block)

    def _action_parts(self) -> Iterator[InstrumentBlock]:
        """A table of actions has findings, and no events."""
        source, places = self._source, self._actions
        columns, lines = source.whole(places)
        shared = self._findings("actions", {k: source.names[at] for k, at in places.items()})
        shared.is_shared = "symbol" in places
        self.findings[self._unnamed] = shared
        if lines.size:
            cells, given = TableChunk(columns, lines, self.error), self.selection.conventions
            actions, local = listed.alone(cells, given, source.delimiter, shared)
            self.findings.clear()
            for key, rows in self._rows_by_key(cells, "", "time"):
                self.findings[key] = deepcopy(shared)
                actions.note_own_rows(rows, local, self.findings[key])
        return iter(())

    def _rows_by_key(
        self, cells: TableChunk, ticker: str, needed: str
    ) -> list[tuple[InstrumentKey, b.Column]]:
        """A repeated heading or a note names no instrument."""
        (venue_codes, venues), (codes, symbols) = cells.words("venue"), cells.words("symbol")
        codes = venue_codes.astype(np.int64) * len(symbols) + codes
        order = np.argsort(codes, kind="stable")
        groups = np.split(order, np.flatnonzero(np.diff(codes[order])) + 1)
        if len(groups) > 1:
            is_filled = matches(cells.text(needed), r"\d") | matches(cells.text("time"), r"^\d")
            groups = [rows for rows in groups if is_filled[rows].any()]
        found: dict[InstrumentKey, list[b.Column]] = {}
        for rows in groups:
            venue, symbol = divmod(int(codes[rows[0]]), len(symbols))
            key = self._key(venues[venue].lower(), symbols[symbol] or ticker)
            found.setdefault(key, []).append(rows)
        return [(key, np.sort(np.concatenate(some))) for key, some in found.items()]

    def _is_unnamed(self) -> bool:
        """Whether its columns were guessed, which those of Binance's dumps are not."""
        source = self._source
        is_told = self.selection.columns or _BINANCE.match(self.file.path.name)
        return source.names is not source.first_row and not is_told

    def _findings(self, origin: str, names: Mapping[str, str] | None = None) -> ReaderNotes:
        found, source = ReaderNotes(self.file.path.name, origin), self._source
        own = {ours: headings.bare(theirs) for ours, theirs in (names or {}).items()}
        found.is_yahoo = own.get("split") == "stocksplits" or (
            origin == "actions" and own.get("dividend") == "dividends"
        )
        found.has_adjusted_prices = "adj" in own.get("close", "")
        if self._is_unnamed():
            shown = ", ".join("unused" if name.isdigit() else name for name in source.names)
            found.assumptions.append(f"it has no heading, so its columns are taken as {shown}")
        if "volume" not in own and any(_TICK_VOLUME.match(x) for x in source.names):
            found.assumptions.append("its tick volume counts quotes, so it is no volume")
        if "volume" in own and own["time"] in {"gmttime", "localtime"}:
            found.warnings.append(
                "Dukascopy's volumes are often in millions, and would then limit fills too much; "
                "--column volume=none leaves them out"
            )
        if side := re.search("bid|ask", own.get("open", "")):
            found.assumptions.append(f"its {side[0]} prices are used")
        return found

    def _habits(self, names: Mapping[str, str]) -> VendorFormat:
        source, name = self._source, self.file.path.name
        if _HISTDATA.match(name) and self._is_unnamed():
            return VendorFormat(names, source.delimiter, _HISTDATA_ZONE)
        is_ninjatrader = source.delimiter == ";" and re.match(r"\d{8} \d{6}$", source.first_row[0])
        is_stooq = bool(_STOOQ.match(name)) and "openint" in map(headings.bare, source.names)
        return VendorFormat(names, source.delimiter, "", bool(is_ninjatrader), is_stooq)

    def _instruments(self, cells: TableChunk) -> Iterator[tuple[InstrumentKey, np.ndarray]]:
        (venue_codes, venues), (codes, symbols) = cells.words("venue"), cells.words("symbol")
        if len(venues) == len(symbols) == 1:
            return iter([(self._key(venues[0].lower(), symbols[0]), np.ones(len(codes), bool))])
        codes = venue_codes.astype(np.int64) * len(symbols) + codes
        spellings: dict[InstrumentKey, list[int]] = {}
        for code in np.unique(codes).tolist() if codes.any() else [0]:
            key = self._key(venues[code // len(symbols)].lower(), symbols[code % len(symbols)])
            spellings.setdefault(key, []).append(code)
        return ((key, np.isin(codes, own)) for key, own in spellings.items())

    def _key(self, venue: str, symbol: str) -> InstrumentKey:
        saved, unnamed = self._saved.get(symbol), self._unnamed
        key = (
            saved.key
            if saved
            else InstrumentKey(venue or unnamed.venue, symbol.upper() or unnamed.symbol)
        )
        if key not in self.guessed:
            self.guessed[key] = checked_terms(saved.guessed) if saved else guess_terms(key)
            if saved:
                self.stated[key], self.fresh_day = checked_terms(saved.stated), saved.day
        return key

    def _key_of_file(self) -> InstrumentKey:
        name, source = self.file.path.name, self._source
        named = _FREQTRADE.match(name) or (self._is_unnamed() and _HISTDATA.match(name))
        if named and not self.selection.symbol:
            return InstrumentKey("", "-".join(filter(None, named.groups())))
        if not (found := _BINANCE.match(name)):
            return InstrumentKey(
                "", self.selection.symbol or re.split(r"[_. ]|-(?![A-Z]+(?![a-z]))", name)[0]
            )
        # Only spot files lack a heading, and only spot trades have a column after the maker's.
        is_spot = source.names is not source.first_row and source.names[-1] != "is_buyer_maker"
        venue = "binance-delivery" if "USD_" in found[1] else "binance" + "-futures" * (not is_spot)
        return InstrumentKey(venue if isinstance(source, CsvSource) else "", found[1])
