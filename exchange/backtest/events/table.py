"""Recordings as the public event table, in Arrow or Parquet."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.instruments import METADATA_KEY
from exchange.backtest.readers.recording import Recording

_TIME, _WORD = pa.timestamp("ns", "UTC"), pa.dictionary(pa.int32(), pa.string())
SCHEMA = pa.schema(
    {
        "time": _TIME,
        "arrival": _TIME,
        "venue": _WORD,
        "symbol": _WORD,
        "event": _WORD,
        "side": _WORD,
        "price": pa.float64(),
        "qty": pa.float64(),
        "id": pa.uint64(),
        "source": _WORD,
        "line": pa.int64(),
    }
)


def event_table(recordings: Sequence[Recording]) -> pa.RecordBatchReader:
    """The events as a stream, one instrument after another. `read_all()` makes it a table.

    Bars are adjusted for splits, and dividends are events, whatever the option `dividends` says.
    """
    saved = {one.contract.symbol: one.description for one in recordings}
    schema = SCHEMA.with_metadata({METADATA_KEY: msgspec.json.encode(saved)})
    batches = (batch for one in recordings for batch in _batches(one.with_dividends("cash")))
    return pa.RecordBatchReader.from_batches(schema, batches)


def save_events(recordings: Sequence[Recording], path: str | Path) -> None:
    """Write the event table and the instruments' terms as Parquet, for `open_recordings`."""
    table, partial = event_table(recordings), Path(f"{path}.partial")
    try:
        with pq.ParquetWriter(partial, table.schema, compression="zstd") as writer:
            for batch in table:
                writer.write_batch(batch)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def _batches(recording: Recording) -> Iterator[pa.RecordBatch]:
    for block in recording.blocks():
        first = np.zeros(block.shape[1], np.int32)
        columns = [
            pa.array(block[b.TS], _TIME),
            pa.array(block[b.ARRIVAL], _TIME, mask=block[b.ARRIVAL] == 0),
            _words(first, [recording.contract.venue]),
            _words(first, [recording.contract.symbol]),
            _words(block[b.KIND], m.KIND_NAMES),
            _words(block[b.SIDE], ("", "bid", "ask")),
            block[b.PRICE] / m.ONE,
            block[b.QTY] / b.POWERS[block[b.SCALE]],
            block[b.ORDER].astype(np.uint64),
            _words(block[b.SOURCE], recording.sources),
            block[b.LINE],
        ]
        yield pa.record_batch(columns, schema=SCHEMA)


def _words(codes: b.Column, words: Sequence[str]) -> pa.Array:
    distinct, places = np.unique(words, return_inverse=True)
    return pa.DictionaryArray.from_arrays(places.astype(np.int32)[codes], distinct.tolist())
