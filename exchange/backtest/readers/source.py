"""What the readers share: opening compressed files, CSV rows and errors that name a place."""

from __future__ import annotations

import codecs
import csv
import io
import re
import zipfile
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import date
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow as pa

from exchange.backtest.events import blocks as b
from exchange.backtest.instruments import InstrumentKey, Terms
from exchange.backtest.messages import ONE, DataError, Message
from exchange.backtest.readers.conventions import BarFileOptions, ReaderNotes
from exchange.model.units import TIMESTAMP_MAX_NS

LINE_MAX = 65_536
CHUNK_BYTES = 1 << 18
_COMPRESSION = {b"\x1f\x8b": "gzip", b"\x28\xb5\x2f\xfd": "zstd", b"BZh": "bz2"}
_DATES = (
    r"(?<!\d)(?P<y>(?:19|20)\d\d)-?(?P<m>\d\d)-?(?P<d>\d\d)(?!\d)",
    r"(?<!\d)(?P<m>\d\d)(?P<d>\d\d)(?P<y>20\d\d)(?!\d)",  # Nasdaq's file names
)
_SAMPLE_LINES = 30
_UNKNOWN_DAY = date(2026, 1, 5)


class RowError(DataError):
    """A market data file has a fault in the line or record `number`."""

    number = 0


def row_error(path: Path, unit: str, number: int, cause: object) -> RowError:
    """The error that names a line or record."""
    error = RowError(f"{path}, {unit} {number}: {cause}")
    error.number = int(number)
    return error


class DataFile:
    """A market data file that may be compressed. `delimiter` is known once `rows` has begun."""

    def __init__(self, path: Path) -> None:
        self.path, self.delimiter, self.encoding = path, ",", ""

    @contextmanager
    def open(self) -> Iterator[io.BufferedReader[Any]]:
        """The uncompressed bytes. A failure to read them is a DataError."""
        try:
            with self.path.open("rb") as raw:
                head = raw.peek(4)
                if head.startswith(b"PK\x03\x04"):
                    with zipfile.ZipFile(raw) as archive, self._only_member(archive) as member:
                        yield io.BufferedReader(member)
                    return
                codec = next((v for k, v in _COMPRESSION.items() if head.startswith(k)), None)
                yield io.BufferedReader(pa.CompressedInputStream(raw, codec)) if codec else raw
        except OSError as error:
            cause = error.strerror or f"{error}; download it again"
            raise DataError(f"{self.path}: {cause}") from error
        except (zipfile.BadZipFile, zlib.error) as error:
            raise DataError(f"{self.path}: {error}; download it again") from error

    def _only_member(self, archive: zipfile.ZipFile) -> Any:
        names = [x for x in archive.namelist() if not x.endswith("/") and "__MACOSX" not in x]
        if len(names) != 1:
            cause = f"an archive of {len(names)} files; unpack it, or save a workbook as CSV"
            raise DataError(f"{self.path} is {cause}")
        try:
            return archive.open(names[0])
        except RuntimeError as error:  # encrypted, or an unknown compression
            raise DataError(f"{self.path}: {error}; unpack it") from error

    def rows(self, *, as_written: bool = False) -> Iterator[tuple[int, list[str]]]:
        """The line number and cells of each CSV row that is not blank.

        Unless they are wanted `as_written`, commas within the cells become decimal points.
        """
        with self.open() as stream:
            text = io.TextIOWrapper(
                stream, self.encoding or _encoding(stream.peek(4)[:4]), "replace"
            )
            lines = iter(partial(text.readline, LINE_MAX), "")
            filled = ((n, x) for n, x in enumerate(lines) if x.strip() and x[:4] != "sep=")
            skipped, first = next(filled, (0, ""))
            head = [first, *islice(lines, _SAMPLE_LINES)]
            delimiter = self.delimiter = _delimiter([line for line in head if line.strip()])
            reader = csv.reader(chain(head, lines), delimiter=delimiter, skipinitialspace=True)
            try:
                for row in reader:
                    if delimiter != "," and not as_written:
                        row[:] = [cell.replace(",", ".") for cell in row]
                    if any(row):
                        yield skipped + reader.line_num, row
            except csv.Error as error:
                raise DataError(f"{self.path}, line {reader.line_num}: {error}") from error


def _encoding(head: bytes) -> str:
    if head[:2] in {codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE}:
        return "utf-16"
    if re.fullmatch(rb"([^\0]\0){2}|(\0[^\0]){2}", head):
        return "utf-16-le" if head[0] else "utf-16-be"
    return "utf-8-sig"


def _delimiter(lines: list[str]) -> str:
    """The first mark that most lines have, or the last two, as titles may stand above."""
    lines = [re.sub(r'"[^"]*"', "", line.strip("\r\n")) for line in lines]
    for mark in ";\t|, ":
        has = [mark in line for line in lines]
        if 2 * sum(has) > len(has) or all(has[-2:]):
            return mark
    return next((mark for mark in ";\t" if mark in lines[0]), ",")


@dataclass(frozen=True)
class Selection:
    """Which symbol, period and columns to read from a market data file.

    `day` is for formats that have only times of day.
    """

    symbol: str = ""
    day: date | None = None
    start_ns: int = 0
    end_ns: int = TIMESTAMP_MAX_NS
    columns: Mapping[str, str] = field(default_factory=dict)
    conventions: BarFileOptions = field(default_factory=BarFileOptions)


class InstrumentBlock(NamedTuple):
    """A block of one instrument's events from a reader. `layout` is as in `EventTrack`."""

    key: InstrumentKey
    layout: str
    block: b.Block


Wanted = Callable[[InstrumentKey], bool]


class Reader(ABC):
    """Base class of the readers of market data files, one instance for each file.

    A format whose messages depend on each other is read symbol by symbol.

    Attributes:
        terms: fields of `Contract` that the file states; complete after the first message.
        coarsest_tick: an upper bound for a tick that is inferred from prices.
        stated, guessed: terms by instrument; complete after `parts`.
        findings: the assumptions and corporate actions by instrument; complete after `parts`.
        needs_choice: the file may hold a whole market, so the user must name symbols.
        fresh_day: the file's day, if the book is empty when that begins.
    """

    unit = "line"
    coarsest_tick = ONE
    needs_choice = True
    fresh_day: date | None = None

    def __init__(self, path: Path, selection: Selection) -> None:
        self.file, self.selection = DataFile(path), selection
        self.terms: dict[str, Any] = {}
        self.stated: dict[InstrumentKey, Terms] = {}
        self.guessed: dict[InstrumentKey, Terms] = {}
        self.findings: dict[InstrumentKey, ReaderNotes] = {}

    @abstractmethod
    def symbols(self) -> list[str]:
        """The instruments that the file announces."""

    @abstractmethod
    def messages(self) -> Iterator[Message]:
        """The selected instrument's messages, from the start."""

    def parts(self, wanted: Wanted) -> Iterator[InstrumentBlock]:
        """The events of the wanted instruments. Those before a fault come before its error."""
        for key in [key for symbol in self.symbols() if wanted(key := InstrumentKey("", symbol))]:
            if self.stated:  # the terms are those of the symbol before
                self.terms = {}
            self.selection = replace(self.selection, symbol=key.symbol)
            some: list[Message] = []
            try:
                for message in self.messages():
                    if message[0] > self.selection.end_ns:
                        break
                    some.append(message)
                    if len(some) == b.ROWS:
                        full, some = some, []
                        yield self._part(key, full)
            except DataError:
                if some:
                    yield self._part(key, some)
                raise
            yield self._part(key, some)

    def _part(self, key: InstrumentKey, some: list[Message]) -> InstrumentBlock:
        self.stated[key] = self.terms
        try:
            return InstrumentBlock(key, type(self).__name__, b.from_messages(some))
        except OverflowError:
            number = max(some, key=lambda message: max(map(abs, message)))[-1]
            raise self.error(number, "a number is too large; check its scale") from None

    def error(self, number: int, cause: object) -> DataError:
        """The error for a line or record."""
        return row_error(self.file.path, self.unit, number, cause)

    def day(self) -> date:
        """The selected date, or else the one in the file's name."""
        for pattern in () if self.selection.day else _DATES:
            if found := re.search(pattern, self.file.path.name):
                with suppress(ValueError):  # digits, but no date
                    return date(*map(int, found.group("y", "m", "d")))
        return self.selection.day or _UNKNOWN_DAY


class ColumnReader(Reader):
    """Base class of market data readers that convert all instruments in one columnar pass."""

    @abstractmethod
    def parts(self, wanted: Wanted) -> Iterator[InstrumentBlock]:
        """The events of the wanted instruments."""

    def symbols(self) -> list[str]:
        return list(dict.fromkeys(part.key.symbol for part in self.parts(lambda _: True)))

    def messages(self) -> Iterator[Message]:
        """The selected instrument's messages."""
        for part in self.parts(lambda key: key.symbol.upper() == self.selection.symbol.upper()):
            yield from b.to_messages(part.block)
