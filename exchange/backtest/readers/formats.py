"""Choose the reader for a file or a frame, by its content."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from exchange.backtest.messages import DataError
from exchange.backtest.readers import itch, json_tables, lobster
from exchange.backtest.readers.source import DataFile, Reader, Selection
from exchange.backtest.readers.table import Table
from exchange.backtest.readers.table_sources import ArrowSource


def reader_of(source: Any, selection: Selection) -> Reader:
    """`source` is a Path or a table in memory. Raises DataError."""
    if not isinstance(source, Path):
        name = f"{selection.symbol.replace('/', '-') or 'DATA'} ({type(source).__name__})"
        return Table(Path(name), selection, ArrowSource(source))
    if source.is_dir():
        if not (source / "events").is_dir():
            raise DataError(f"{source} is no history store; name files, or DATA/services/history")
        from exchange.backtest.readers.history import History  # noqa: PLC0415 - loads the services

        return History(source, selection)
    with DataFile(source).open() as stream:
        head = stream.read(64)
    if head.startswith(b"DBN"):
        from exchange.backtest.readers.dbn import Dbn  # noqa: PLC0415 - an optional library

        return Dbn(source, selection)
    if head.startswith(itch.STARTS):
        return itch.Itch(source, selection)
    if head.startswith(b"PAR1"):
        return Table(source, selection, ArrowSource(source))
    if head.startswith(b"ARROW1"):
        return Table(source, selection, ArrowSource(source, is_feather=True))
    if json_tables.START.match(head):
        table, is_named = json_tables.json_table(DataFile(source))
        return Table(source, selection, ArrowSource(table, is_named=is_named))
    if re.search(rb"[\x01-\x08]|\0\0", head):
        kinds = "LOBSTER, ITCH 5.0, DBN with its metadata, Parquet, Feather, JSON or CSV"
        raise DataError(f"{source} is not {kinds}: it starts with the bytes {head[:12].hex(' ')}")
    return (lobster.Lobster if lobster.has_messages(source) else Table)(source, selection)
