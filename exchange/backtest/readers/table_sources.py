"""CSV files, Parquet files and data frames, read in pieces as Arrow columns."""

from __future__ import annotations

from collections.abc import Generator, Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
from pyarrow import csv, parquet

from exchange.backtest.events.blocks import ROWS, Column
from exchange.backtest.messages import DataError
from exchange.backtest.readers import headings
from exchange.backtest.readers.source import LINE_MAX, DataFile

Piece = tuple[dict[str, pa.Array], Column]
"""Columns under our names, and the line of each row."""
TITLE_ROWS_MAX = 10
CSV_BYTES = 1 << 20
_CELLS_MAX = 16 * ROWS
_WORDS = {"venue", "symbol", "event", "side", "is_snapshot", "is_buyer_maker"}
_NUMBERS = ("price", "qty", "bid_", "ask_", "open", "high", "low", "volume")


class CsvSource:
    """Arrow parses plain CSV. Python takes over at anything else, and words the errors."""

    unit = "line"

    def __init__(self, path: Path, mapped: Mapping[str, str]) -> None:
        self._file = DataFile(path)
        self.metadata: dict[bytes, bytes] = {}
        rows = list(islice(self._file.rows(), TITLE_ROWS_MAX + 1)) or [(0, [])]
        known = (x for x in rows if headings.shape_of(headings.places_of(x[1], mapped)))
        number, self.first_row = next(known, rows[0])
        if not self.first_row:
            raise DataError(f"{path} is no market data: it is empty")
        self.names = headings.names_for(self.first_row) or self.first_row
        self._skipped = number if self.names is self.first_row else number - 1

    def pieces(self, places: Mapping[str, int]) -> Iterator[Piece]:
        """The columns at some positions."""
        done = yield from self._plain(places)
        if done is None:
            return
        rows, width = (one for one in self._file.rows() if one[0] > done), len(self.names)
        needed = max(at for at, name in enumerate(self.first_row, 1) if name)
        while some := list(islice(rows, max(_CELLS_MAX // width, 1))):
            for number, row in some:
                if len(row) < needed or any(row[width:]):
                    cause = f"it has {len(row)} of {width} columns: truncated or damaged"
                    raise DataError(f"{self._file.path}, line {number}: {cause}")
                row.extend([""] * (width - len(row)))
            columns = {k: pa.array([row[at] for _, row in some]) for k, at in places.items()}
            yield columns, np.array([number for number, _ in some])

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
    """A Parquet file, or a table in memory: pandas, Polars, Arrow or a dict of columns."""

    unit = "row"

    def __init__(self, source: Any) -> None:
        self._name = source if isinstance(source, Path) else f"the {type(source).__name__}"
        try:
            if isinstance(source, Path):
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
        self.metadata: dict[bytes, bytes] = schema.metadata or {}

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


def _filterable(column: pa.Array) -> pa.Array:
    return column.cast(pa.string()) if column.type == pa.string_view() else column
