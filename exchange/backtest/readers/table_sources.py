"""CSV, Parquet and Feather files and data frames, read in pieces as Arrow columns."""

from __future__ import annotations

import re
from collections.abc import Generator, Iterable, Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
from pyarrow import csv, parquet

from exchange.backtest.events.blocks import INT_MAX, ROWS, Column
from exchange.backtest.messages import DataError
from exchange.backtest.readers import headings
from exchange.backtest.readers.actions.listed import OWN_ROW
from exchange.backtest.readers.bars.columns import action_columns, bar_columns
from exchange.backtest.readers.source import LINE_MAX, DataFile, row_error

Piece = tuple[dict[str, pa.Array], Column]
"""Columns under our names, and the line of each row."""
TITLE_ROWS_MAX = 10
WHOLE_ROWS_MAX = 50_000_000
"""A table of bars is held in memory while it is converted."""
LEGACY_ENCODINGS = ("gb18030", "cp950", "cp932", "cp949", "cp1251", "cp1252")
CSV_BYTES = 1 << 20
_CELLS_MAX = 16 * ROWS
_TICKER_ROWS = {"", "ticker", "tickers", "symbol", "symbols"}
_FIELD_ROWS = {"", "price", "attributes"}
_WORDS = {"venue", "symbol", "event", "side", "is_snapshot", "is_buyer_maker"}
_NUMBERS = ("price", "qty", "bid_", "ask_", "open", "high", "low", "volume")


class CsvSource:
    """A CSV file of market data, read in pieces as Arrow columns.

    Arrow parses plain CSV. Python takes over at anything else, and words the errors.
    """

    unit = "line"

    def __init__(self, path: Path, mapped: Mapping[str, str]) -> None:
        self._file = DataFile(path)
        self.metadata: dict[bytes, bytes] = {}
        rows = self._first_rows(mapped)
        self.delimiter, cells = self._file.delimiter, [row for _, row in rows]
        titles = list(enumerate(cells[: TITLE_ROWS_MAX + 1]))
        known = (at for at, row in titles if _is_heading(row, mapped))
        timed = (at for at, row in titles if "T" in headings.cell_kinds(row[:2]))
        at = next(known, None)
        if at is None:  # titles may stand above rows without a heading, but no unknown heading
            at = next(timed, 0)
            at *= all(sum(map(bool, row)) == 1 for row in cells[:at])
        number, self.first_row = rows[at]
        if not self.first_row:
            raise DataError(f"{path} is no market data: it is empty")
        is_named = _is_heading(self.first_row, {})  # even if some name is a number
        unnamed = None if is_named else headings.names_for(self.first_row, cells[at:])
        self.names = unnamed or self.first_row
        self._skipped = number if self.names is self.first_row else number - 1
        self.tickers: list[str] = []
        if self.names is self.first_row:
            self._read_tickers(cells[at - 1] if at else [], cells[at + 1 : at + 3], mapped)
            if "volume" not in mapped and _is_metatrader(self.names, cells[at + 1 : at + 2]):
                self.names[-1] = "tick_volume"

    def _first_rows(self, mapped: Mapping[str, str]) -> list[tuple[int, list[str]]]:
        """Text that is no Unicode gets the first encoding in which it has a known heading."""
        tried = []
        for encoding in ("", *LEGACY_ENCODINGS):
            self._file.encoding = encoding
            rows = list(islice(self._file.rows(as_written=True), 2 * TITLE_ROWS_MAX)) or [(0, [])]
            tried.append(rows)
            titles = [row for _, row in rows[: TITLE_ROWS_MAX + 1]]
            is_unicode = not encoding and "\ufffd" not in "".join(map("".join, titles))
            if is_unicode or any(_is_heading(row, mapped) for row in titles):
                return rows
        self._file.encoding = ""
        return tried[0]

    def _read_tickers(
        self, above: list[str], below: list[list[str]], mapped: Mapping[str, str]
    ) -> None:
        """Pandas writes two levels of columns as two rows, and the index's name as a third."""
        for row in (above, *below[:1]):
            if len(row) == len(self.names) and headings.bare(row[0]) in _TICKER_ROWS:
                tickers = ["", *(x * (not x.startswith("Unnamed: ")) for x in row[1:])]
                names = list(self.names)
                if headings.bare(names[0]) in _FIELD_ROWS:
                    is_dated = headings.bare(names[1]) in {"date", "datetime"}
                    names[0] = "row" if is_dated else "time"
                if bar_columns(names, mapped, tickers):
                    self.names = self.first_row = names
                    self.tickers = tickers

    def whole(self, places: Mapping[str, int], before: int = INT_MAX) -> Piece:
        """The rows before a line, as written. A note or an action may have fewer cells."""
        plain = self._plain_text(places)
        return _cut(plain or _joined(self._file.path, self._parsed(places, None, before)), before)

    def pieces(self, places: Mapping[str, int]) -> Iterator[Piece]:
        """The columns at some positions."""
        done = yield from self._plain(places)
        if done is not None:
            yield from self._parsed(places, done)

    def _parsed(
        self, places: Mapping[str, int], done: int | None, before: int = INT_MAX
    ) -> Iterator[Piece]:
        """The rows after a line, or those of `whole`."""
        is_whole, done = done is None, self._skipped if done is None else done
        rows = (one for one in self._file.rows(as_written=is_whole) if done < one[0] < before)
        needed, width = (
            max(at for at, name in enumerate(self.first_row, 1) if name),
            len(self.names),
        )
        # Stooq leaves the volume out of the rows from before it was recorded.
        lacks_volume = is_whole and self._ends_with_close_and_volume(needed)
        while some := list(islice(rows, max(_CELLS_MAX // width, 1))):
            for number, row in some:
                lacks_volume &= len(row) == needed - 1
                is_odd = (len(row) < needed and not lacks_volume) or any(row[width:])
                if is_odd and not (is_whole and _is_note(row)):
                    cause = f"it has {len(row)} of {width} columns: truncated or damaged"
                    raise row_error(self._file.path, self.unit, number, cause)
                row.extend([""] * (width - len(row)))
            columns = {k: pa.array([row[at] for _, row in some]) for k, at in places.items()}
            yield columns, np.array([number for number, _ in some])

    def _ends_with_close_and_volume(self, width: int) -> bool:
        own = bar_columns(self.names, {}).get("", {})
        return (own.get("close"), own.get("volume")) == (width - 2, width - 1)

    def _plain_text(self, places: Mapping[str, int]) -> Piece | None:
        """None unless each line is one row of the heading's width, in UTF-8 without quotes."""
        names = list(map(str, range(len(self.names))))
        converting = csv.ConvertOptions(
            column_types=dict.fromkeys(names, pa.string()),
            include_columns=[str(at) for at in set(places.values())],
        )
        parsing = csv.ParseOptions(
            delimiter=self.delimiter, quote_char=False, ignore_empty_lines=False
        )
        reading = csv.ReadOptions(column_names=names, use_threads=False, block_size=2 * CSV_BYTES)
        pieces, done = [], self._skipped
        with self._file.open() as stream:
            if any(b"\r" in stream.readline(LINE_MAX).rstrip() for _ in range(done)):
                return None
            while data := stream.read(CSV_BYTES) + stream.readline(LINE_MAX):
                if b"\0" in data or b'"' in data or self.delimiter == " ":
                    return None
                try:
                    table = csv.read_csv(pa.BufferReader(data), reading, parsing, converting)
                except pa.ArrowInvalid:
                    return None
                columns = {name: table[str(at)].combine_chunks() for name, at in places.items()}
                pieces.append((columns, np.arange(len(table)) + done + 1))
                done += len(table)
                _check_size(self._file.path, done)
        return _joined(self._file.path, pieces)

    def _plain(self, places: Mapping[str, int]) -> Generator[Piece, None, int | None]:
        """Returns the last line that was read, or None at the end of the file."""
        names, word = list(map(str, range(len(self.names)))), pa.dictionary(pa.int32(), pa.string())
        types = {str(at): pa.float64() for k, at in places.items() if k.startswith(_NUMBERS)}
        types |= {str(at): word for name, at in places.items() if name in _WORDS}
        used = [str(at) for at in set(places.values())]
        reading = csv.ReadOptions(column_names=names, use_threads=False, block_size=2 * CSV_BYTES)
        done = self._skipped
        with self._file.open() as stream:
            if any(b"\r" in stream.readline(LINE_MAX).rstrip() for _ in range(done)):
                return done
            while data := stream.read(CSV_BYTES) + stream.readline(LINE_MAX):
                if b"\0" in data or b'"' in data:
                    return done
                converting = csv.ConvertOptions(column_types=types, include_columns=used)
                parsing = csv.ParseOptions(quote_char=False, ignore_empty_lines=False)
                try:
                    table = csv.read_csv(pa.BufferReader(data), reading, parsing, converting)
                except pa.ArrowInvalid:
                    return done
                columns = {name: table[str(at)].combine_chunks() for name, at in places.items()}
                times = columns["time"]
                if times.null_count or times.type in {pa.float64(), pa.string()}:
                    return done  # blank rows, or digits that a float would lose
                yield columns, np.arange(len(table)) + done + 1
                done += len(table)
        return None


class ArrowSource:
    """A Parquet or Feather file, or a table: pandas, Polars, Arrow or a dict of columns."""

    unit, delimiter = "row", ""

    def __init__(self, source: Any, *, is_feather: bool = False, is_named: bool = True) -> None:
        self.tickers: list[str] = []
        self._name = source if isinstance(source, Path) else f"the {type(source).__name__}"
        try:
            if is_feather:
                stored = pa.ipc.open_file(pa.OSFile(str(source)))
                schema = stored.schema
                self._batches = map(stored.get_batch, range(stored.num_record_batches))
            elif isinstance(source, Path):
                file = parquet.ParquetFile(source, pre_buffer=False)
                schema, self._batches = (
                    file.schema_arrow,
                    file.iter_batches(ROWS, use_threads=False),
                )
            elif isinstance(source, pa.RecordBatchReader):
                schema, self._batches = source.schema, source
            else:
                table = pa.table(source.collect() if hasattr(type(source), "collect") else source)
                schema, self._batches = table.schema, table.to_batches()
        except (pa.ArrowException, OSError, TypeError, ValueError) as error:
            raise DataError(f"{self._name} cannot be read as a table: {error}") from error
        self.names = self.first_row = schema.names
        if not is_named:
            self.first_row = list(self.names)
        self.metadata: dict[bytes, bytes] = schema.metadata or {}

    def whole(self, places: Mapping[str, int], before: int = INT_MAX) -> Piece:
        """The rows before one."""
        return _cut(_joined(self._name, self.pieces(places)), before)

    def pieces(self, places: Mapping[str, int]) -> Iterator[Piece]:
        """The columns at some positions."""
        done, size = 0, min(ROWS, _CELLS_MAX // len(places))
        try:
            for batch in self._batches:
                for piece in (batch.slice(at, size) for at in range(0, len(batch), size)):
                    columns = {name: _filterable(piece[at]) for name, at in places.items()}
                    yield columns, np.arange(len(piece)) + done + 1
                    done += len(piece)
        except (pa.ArrowException, OSError) as error:
            raise DataError(f"{self._name} is damaged after row {done}: {error}") from error


def _is_heading(row: list[str], mapped: Mapping[str, str]) -> bool:
    if headings.shape_of(headings.places_of(row, mapped)):
        return True
    is_led = bool(row) and headings.bare(row[0]) in _FIELD_ROWS
    rows = [row, ["time", *row[1:]]] if is_led else [row]
    return any(bar_columns(one, mapped) or action_columns(one, mapped) for one in rows)


def _is_metatrader(names: list[str], rows: list[list[str]]) -> bool:
    """The export of MetaTrader 4 under a heading."""
    is_named = " ".join(map(headings.bare, names)) == "date time open high low close volume"
    form = r"\d{4}\.\d\d\.\d\d,\d\d?:\d\d,.*,\d+"
    return is_named and any(re.fullmatch(form, ",".join(row)) for row in rows)


def _cut(piece: Piece, before: int) -> Piece:
    columns, lines = piece
    count = int(np.searchsorted(lines, before))
    return {name: column.slice(0, count) for name, column in columns.items()}, lines[:count]


def _is_note(row: list[str]) -> bool:
    """A row without a date or a number, or one that states an action."""
    has_action = any(re.match(OWN_ROW, cell) for cell in row)
    return has_action or not (set(headings.cell_kinds(row)) & set("TN") or row[0][:1].isdigit())


def _check_size(name: object, rows: int) -> None:
    if rows > WHOLE_ROWS_MAX:
        raise DataError(f"{name} has more than {WHOLE_ROWS_MAX:,} bars; split it by year or symbol")


def _joined(name: object, pieces: Iterable[Piece]) -> Piece:
    found, count = [], 0
    for piece in pieces:
        found.append(piece)
        _check_size(name, count := count + len(piece[1]))
    if not count:
        return {}, np.zeros(0, int)
    columns = {x: pa.concat_arrays([_decoded(one[x]) for one, _ in found]) for x in found[0][0]}
    return columns, np.concatenate([lines for _, lines in found])


def _decoded(column: pa.Array) -> pa.Array:
    return column.dictionary_decode() if pa.types.is_dictionary(column.type) else column


def _filterable(column: pa.Array) -> pa.Array:
    return column.cast(pa.string()) if column.type == pa.string_view() else column
