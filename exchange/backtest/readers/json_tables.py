"""Find the table in a JSON file: freqtrade's arrays, or the saved answer of a vendor's API."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import pyarrow as pa

from exchange.backtest.messages import DataError
from exchange.backtest.readers import headings
from exchange.backtest.readers.source import DataFile

START = re.compile(rb'(\xef\xbb\xbf)?\s*(\[\s*[\[{\]]|\{\s*")')
BYTES_MAX = 1 << 28
_DEPTH_MAX, _WIDTH_MIN = 3, 2
_FREQTRADE_TRADES = ["time", "id", "type", "side", "price", "qty", "cost"]
_Columns = dict[str, list[Any]]


def json_table(file: DataFile) -> tuple[pa.Table, bool]:
    """The cells as text, and whether the file names its columns. Raises DataError."""
    with file.open() as stream:
        data = stream.read(BYTES_MAX + 1)
    if len(data) > BYTES_MAX:
        raise DataError(f"{file.path} has over {BYTES_MAX >> 20} MiB of JSON; save it as Feather")
    decoder = json.JSONDecoder(parse_float=str, parse_int=str, parse_constant=str)
    try:
        text = data.decode("utf-8-sig").strip()
        document, end = decoder.raw_decode(text)
        if end < len(text):  # one record on each line
            document = [decoder.decode(line) for line in text.splitlines() if line.strip()]
    except (ValueError, RecursionError) as error:
        raise DataError(f"{file.path} is damaged JSON: {error}") from error
    tables = list(_tables(document, _DEPTH_MAX))
    if len(tables) != 1:
        raise DataError(
            f"{file.path} holds {len(tables)} tables; save one list of rows in each file, or as CSV"
        )
    [(columns, is_named)] = tables
    cells = {
        k: pa.array([x if x is None else str(x) for x in v], "string") for k, v in columns.items()
    }
    return pa.table(cells), is_named


def _tables(node: Any, depth: int) -> Iterator[tuple[_Columns, bool]]:
    values = list(node.values()) if isinstance(node, dict) else node
    if not (values and isinstance(values, list)):
        return
    if isinstance(node, list):
        if all(isinstance(row, dict) for row in node):
            yield _of_records(node), True
        elif _is_grid(node):
            yield dict(zip(_names(node), map(list, zip(*node, strict=True)), strict=True)), False
    elif all(isinstance(row, dict) and key[:1].isdigit() for key, row in node.items()):
        yield _of_records([{"time": key} | row for key, row in node.items()]), True
    elif len(columns := {k: v for k, v in node.items() if _is_row(v)}) >= _WIDTH_MIN and _is_grid(
        list(columns.values())
    ):
        yield columns, True
    elif depth:
        for value in values:
            yield from _tables(value, depth - 1)


def _is_row(node: Any) -> bool:
    return isinstance(node, list) and not any(isinstance(cell, list | dict) for cell in node)


def _is_grid(rows: list[Any]) -> bool:
    return all(_is_row(row) and 0 < len(row) == len(rows[0]) for row in rows)


def _of_records(rows: list[dict[str, Any]]) -> _Columns:
    return {
        key: [row.get(key) for row in rows] for key in dict.fromkeys(k for x in rows for k in x)
    }


def _names(rows: list[list[Any]]) -> list[str]:
    first = rows[0]
    if len(first) == len(_FREQTRADE_TRADES) and first[3] in {"buy", "sell"}:
        return _FREQTRADE_TRADES
    sample = [["0" if cell is None else str(cell) for cell in row] for row in rows[:20]]
    return headings.names_for(sample[0], sample) or [str(n + 1) for n in range(len(first))]
