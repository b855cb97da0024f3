"""Databento's DBN, historical or captured live: its framing, symbols and definitions."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from datetime import date
from typing import IO, Any

import databento_dbn as dbn
import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events.blocks import INT_MAX, Column
from exchange.backtest.instruments import InstrumentKey, Terms, checked_terms
from exchange.backtest.readers.dbn_records import FIELDS, DbnRecords, index_times
from exchange.backtest.readers.source import CHUNK_BYTES, ColumnReader, InstrumentBlock, Wanted
from exchange.model.units import DAY_NS

Records = Iterator[tuple[int, Column, Column]]
"""A record type, records of it, and their numbers in the file."""

_METADATA_MAX = 1 << 28
_HEAD_BYTES = 16
_DEFINITION, _MAPPING, _OLD_BAR = 0x13, 0x16, 0x11
_BAR_TYPES = {"ohlcv-1s": 0x20, "ohlcv-1m": 0x21, "ohlcv-1h": 0x22, "ohlcv-1d": 0x23}
_KINDS = {"F": "future", "S": "future", "K": "equity", "C": "option", "P": "option"}
_UNDEFINED = {0, (1 << 31) - 1, INT_MAX}


class Dbn(ColumnReader):
    """Reader of Databento's DBN market data files.

    An instrument id stands for a symbol between the dates of its mapping.
    """

    unit = "record"

    def parts(self, wanted: Wanted) -> Iterator[InstrumentBlock]:
        """Each record type is a source of its own."""
        found: dict[tuple[InstrumentKey, int], DbnRecords] = {}
        with self.file.open() as stream:
            self._read_metadata(stream)
            for rtype, records, numbers in self._records(stream):
                for key, mask in self._instruments(records):
                    if mask.any() and wanted(key):
                        one = found.setdefault((key, rtype), DbnRecords(rtype, self.error))
                        block = one.convert(records.compress(mask), numbers[mask])
                        yield InstrumentBlock(key, f"dbn {self._schema} {rtype}", block)
        for (key, rtype), one in found.items():
            yield InstrumentBlock(key, f"dbn {self._schema} {rtype}", one.rest())

    def _read_metadata(self, stream: IO[bytes]) -> None:
        head = stream.read(8)
        head += stream.read(min(int.from_bytes(head[4:], "little"), _METADATA_MAX))
        self._decoder = dbn.DBNDecoder()
        try:
            metadata: Any = dbn.Metadata.decode(head)
            self._decoder.write(head)
            self._decoder.decode()
        except dbn.DBNError as error:
            raise self.error(0, f"the metadata is truncated or damaged: {error}") from None
        self._schema, self._venue = str(metadata.schema), metadata.dataset.lower()
        if self._schema in {"statistics", "imbalance"}:
            cause = f"the schema {self._schema} has no book, trades, bars or terms; leave it out"
            raise m.DataError(f"{self.file.path}: {cause}")
        self._suffix = [("ts_out", "V8")] * metadata.ts_out
        self._spans: dict[int, list[tuple[int, int, InstrumentKey]]] = defaultdict(list)
        rolls = metadata.stype_in == dbn.SType.CONTINUOUS
        for symbol, spans in metadata.mappings.items():
            for span in spans:
                name, number = symbol, span["symbol"]
                if metadata.stype_in == dbn.SType.INSTRUMENT_ID:
                    name, number = number, name
                if number.isdecimal():
                    name += f".{number}" * name.endswith((".FUT", ".OPT"))  # a whole family
                    times = _midnight(span["start_date"]), _midnight(span["end_date"])
                    self._spans[int(number)].append(
                        (*times, InstrumentKey(self._venue, name, number * rolls))
                    )

    def _instruments(self, records: Column) -> Iterator[tuple[InstrumentKey, Column]]:
        times, masks = index_times(records), dict[InstrumentKey, Column]()
        first, last = times.min(), times.max()
        for number in np.unique(records["id"]).tolist():
            unmapped = (
                [] if self._spans else [(0, INT_MAX, InstrumentKey(self._venue, str(number)))]
            )
            for start, end, key in self._spans.get(number, unmapped):
                if start <= last and first < end:
                    mask = (records["id"] == number) & (times >= start) & (times < end)
                    masks[key] = masks.get(key, mask) | mask
        for key, mask in masks.items():
            if not self._venue.startswith("dbeq"):
                yield key, mask
                continue
            for one in np.unique(records["publisher"][mask]):  # a book for each exchange
                yield key._replace(venue=f"{key.venue}.{one}"), mask & (records["publisher"] == one)

    def _records(self, stream: IO[bytes]) -> Records:
        count, data = 0, b""
        while chunk := stream.read(4 * CHUNK_BYTES):
            data += chunk
            raw = np.frombuffer(data, np.uint8)
            starts, end = self._starts(data, count)
            types, done = raw[starts + 1], 0
            types[types == _OLD_BAR] = _BAR_TYPES.get(self._schema, _OLD_BAR)
            for cut in [*np.flatnonzero(np.isin(types, (_DEFINITION, _MAPPING))), len(starts)]:
                for rtype in sorted(FIELDS.keys() & np.unique(types[done:cut]).tolist()):
                    own = done + np.flatnonzero(types[done:cut] == rtype)
                    numbers = count + 1 + own
                    yield rtype, self._gathered(raw, starts[own], rtype, numbers), numbers
                for at in starts[cut : cut + 1]:
                    self._describe(data[at : at + 4 * data[at]], int(count + cut + 1))
                done = int(cut) + 1
            count, data = count + len(starts), data[end:]
        if data:
            raise self.error(count + 1, f"the file is truncated after {len(data)} bytes of it")

    def _starts(self, data: bytes, count: int) -> tuple[Column, int]:
        """Where the whole records begin, and where the last ends."""
        size = 4 * data[0]
        if size >= _HEAD_BYTES and not data[::size].strip(data[:1]):
            return np.arange(len(data) // size) * size, len(data) // size * size
        starts, at = list[int](), 0
        while at < len(data) and at + (size := 4 * data[at]) <= len(data):
            if size < _HEAD_BYTES:
                raise self.error(count + len(starts) + 1, f"it is damaged: it has {size} bytes")
            starts.append(at)
            at += size
        return np.array(starts, int), at

    def _gathered(self, raw: Column, starts: Column, rtype: int, numbers: Column) -> Column:
        layout, sizes = np.dtype(FIELDS[rtype] + self._suffix), 4 * raw[starts].astype(int)
        for at in np.flatnonzero(sizes != layout.itemsize):
            cause = f"it has {sizes[at]} bytes, and its schema has {layout.itemsize}"
            raise self.error(numbers[at], cause)
        windows = np.lib.stride_tricks.sliding_window_view(raw, layout.itemsize)
        return np.asarray(windows[starts].view(layout)[:, 0])

    def _describe(self, data: bytes, number: int) -> None:
        """Take in a definition, or the symbol that a live session gives an id from now on."""
        try:
            self._decoder.write(data)
            record: Any = self._decoder.decode()[0]
            key = record.instrument_id
            if data[1] == _MAPPING:
                self._spans[key] = [
                    (0, INT_MAX, InstrumentKey(self._venue, record.stype_out_symbol))
                ]
                return
            terms = _terms(record)
            size = record.unit_of_measure_qty
            guessed = {} if size in _UNDEFINED else checked_terms({"multiplier": m.displayed(size)})
            for name in (
                InstrumentKey(self._venue, record.raw_symbol),
                InstrumentKey(self._venue, str(key)),
            ):
                self.stated[name], self.guessed[name] = terms, guessed
        except (dbn.DBNError, ValueError) as error:
            raise self.error(number, f"it is damaged: {error}") from None


def _midnight(day: date) -> int:
    return min((day - date(1970, 1, 1)).days * DAY_NS, INT_MAX)


def _terms(record: Any) -> Terms:
    """A contract's size counts as its multiplier only if the value of a tick confirms it."""
    kind = _KINDS.get(str(record.instrument_class))
    terms: Terms = {"kind": kind, "currency": record.currency or None}
    if record.min_price_increment not in _UNDEFINED:
        terms["tick"] = m.displayed(record.min_price_increment)
    if kind == "equity":
        terms["multiplier"] = 1
    elif record.unit_of_measure_qty not in _UNDEFINED:
        tick_value = record.min_price_increment_amount, record.display_factor
        if "tick" in terms and not _UNDEFINED.intersection(tick_value):
            # Grain is quoted in cents and bonds in percent, which shows in the value of a tick.
            per_point = m.displayed(tick_value[0]) / m.displayed(tick_value[1]) / terms["tick"]
            if m.displayed(record.unit_of_measure_qty) in {per_point, per_point * 100}:
                terms["multiplier"] = per_point
    if kind == "future" and record.expiration and record.expiration < INT_MAX:
        terms["expiry_ns"] = record.expiration
    return checked_terms(terms)
