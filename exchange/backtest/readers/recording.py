"""Recognise data files, group them by instrument, infer its terms and check every message."""

from __future__ import annotations

import heapq
import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from itertools import islice, takewhile
from math import gcd
from operator import itemgetter
from pathlib import Path
from typing import Any

from exchange.backtest import messages as m
from exchange.backtest.messages import HIDDEN, TRADE, Contract, DataError, Message, displayed
from exchange.backtest.readers import itch, lobster, tardis
from exchange.backtest.readers.source import DataFile, Reader, Selection
from exchange.model.notation.spelling import suggestion
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.schedule.moments import show_moment
from exchange.sim import arguments as a

SAMPLE = 5_000
"""The tick and the lot are inferred from so many messages of each file."""
JUMP_MAX = 50
"""A trade at this multiple or fraction of the one before is taken for a wrong scale."""
_NAMED_MAX = 8


class Recording:
    """One instrument's messages from one or more files, in time order. It can be read again.

    Attributes:
        contract: the instrument's terms.
        first_ns: the time of the first message.
        first_price: the median price of the first messages.
    """

    def __init__(self, readers: Sequence[Reader], terms: dict[str, Any], end_ns: int) -> None:
        self._end_ns = end_ns
        samples = [list(islice(self._until_end(reader), SAMPLE)) for reader in readers]
        self._readers = sorted(readers, key=lambda reader: not reader.is_tape)
        symbol = readers[0].selection.symbol
        rows = [row for sample in samples for row in sample if row[5]]
        if not rows:
            raise DataError(f"{readers[0].file.path} has no orders or trades of {symbol} to replay")
        self.first_ns = min(sample[0][0] for sample in samples if sample)
        self.first_price = displayed(sorted(row[4] for row in rows)[len(rows) // 2])
        prices = {row[4] for row in rows if row[1] < TRADE} or {row[4] for row in rows}
        sizes = str(gcd(m.ONE, *{row[5] for row in rows}))
        found: dict[str, Any] = {
            "symbol": re.sub(r"[^A-Z0-9.-]", "-", symbol.upper()),
            "tick": displayed(gcd(readers[0].coarsest_tick, *prices)),
            "lot": displayed(10 ** (len(sizes) - len(sizes.rstrip("0")))),
        }
        self.contract = Contract(**found | readers[0].terms | terms)

    @property
    def progress(self) -> float:
        """How much has been read, from 0 to 1."""
        return sum(reader.progress for reader in self._readers) / len(self._readers)

    def __iter__(self) -> Iterator[Message]:
        return merged([self._checked(reader) for reader in self._readers])

    def _until_end(self, reader: Reader) -> Iterator[Message]:
        if self._end_ns == TIMESTAMP_MAX_NS:
            return reader.messages()
        return takewhile(lambda message: message[0] <= self._end_ns, reader.messages())

    def _checked(self, reader: Reader) -> Iterator[Message]:
        contract = self.contract
        tick, lot = int(contract.tick * m.ONE), int(contract.lot * m.ONE)
        last_ns = traded = 0
        for message in self._until_end(reader):
            ts_ns, kind, _, _, price, qty, number = message
            if ts_ns < last_ns:
                times = f"{show_moment(ts_ns)} is before {show_moment(last_ns)}"
                raise reader.error(number, f"it is out of order: {times}")
            last_ns = ts_ns
            if qty and (qty % lot or qty < 0 or price <= 0 or (price % tick and kind < TRADE)):
                raise reader.error(number, _misfit(contract, price, qty))
            if kind in _TRADES and qty:
                if traded and not traded // JUMP_MAX < price < traded * JUMP_MAX:
                    jump = f"a trade at {displayed(price)} follows one at {displayed(traded)}"
                    raise reader.error(number, f"{jump}: one of them is wrongly scaled")
                traded = price
            yield message


_TRADES = frozenset({m.EXECUTE, m.FILL, TRADE, HIDDEN})


def merged(streams: Sequence[Iterator[Any]], key: Any = itemgetter(0)) -> Iterator[Any]:
    """Streams in time order; at one time, the earlier stream goes first."""
    return streams[0] if len(streams) == 1 else iter(heapq.merge(*streams, key=key))


def _misfit(contract: Contract, price: int, qty: int) -> str:
    if qty < 0 or price <= 0:
        return f"{displayed(qty)} at {displayed(price)}: quantity and price must be positive"
    what, value, name, step = "price", price, "tick", contract.tick
    if qty % int(contract.lot * m.ONE):
        what, value, name, step = "quantity", qty, "lot", contract.lot
    return (
        f"the {what} {displayed(value):f} is no multiple of the {name} {step:f}. "
        f"It is wrongly scaled, or you need a smaller --{name}"
    )


def open_recordings(
    *paths: str | Path,
    symbols: Iterable[str] = (),
    day: date | None = None,
    start_ns: int = 0,
    end_ns: int = TIMESTAMP_MAX_NS,
    **terms: Any,
) -> list[Recording]:
    """One recording for each instrument in the files. Raises DataError.

    Args:
        *paths: LOBSTER, ITCH, DBN or Tardis files, or the folder of a history store.
        symbols: which instruments; needed if a file has several.
        day: the date of LOBSTER and ITCH files that have none in their name.
        start_ns: a history store skips to here. Other formats need their start to build the book.
        end_ns: later messages are not read.
        **terms: fields of `Contract` that replace what the files state or suggest.
    """
    a.check_names("term", terms, Contract.__struct_fields__)
    terms = {name: value for name, value in terms.items() if value is not None}
    for name in terms.keys() & {"tick", "lot"}:
        terms[name] = displayed(a.unsigned(name, terms[name], decimals=m.DECIMALS))
        if not terms[name]:
            raise ValueError(f"{name}: 0 must be positive")
    wanted = {_plain(symbol): symbol for symbol in symbols}
    readers: dict[str, list[Reader]] = {}
    seen: list[str] = []
    named = (Path(path).resolve() for path in paths)
    for path in dict.fromkeys(lobster.sibling(x, "orderbook", "message") or x for x in named):
        kind = _recognise(path)
        seen += (listed := kind(path, Selection()).symbols())
        if not listed:
            raise DataError(f"{path} names no instrument; it is empty or truncated")
        if len(listed) > 1 and not wanted:
            raise DataError(f"{path} has {_some(listed)}; choose with --symbol")
        for symbol in listed:
            if not wanted or _plain(symbol) in wanted:
                reader = kind(path, Selection(symbol, day, start_ns))
                readers.setdefault(_plain(symbol), []).append(reader)
    for key, symbol in wanted.items():
        if key not in readers:
            hint = suggestion(symbol, seen) or f"; it has {_some(seen)}"
            raise DataError(f"the data has no symbol {symbol!r}{hint}")
    return [Recording(group, terms, end_ns) for group in readers.values()]


def _plain(symbol: str) -> str:
    return re.sub(r"[-_/ ]", "", symbol.upper())


def _some(symbols: Sequence[str]) -> str:
    more = f" and {len(symbols) - _NAMED_MAX} more" if len(symbols) > _NAMED_MAX else ""
    return ", ".join(symbols[:_NAMED_MAX]) + more


def _recognise(path: Path) -> type[Reader]:
    if path.is_dir():
        if not (path / "events").is_dir():
            raise DataError(f"{path} is no history store; name files, or DATA/services/history")
        from exchange.backtest.readers.history import History  # noqa: PLC0415 - loads the services

        return History
    with DataFile(path).open() as stream:
        head = stream.read(3)
    if head == b"DBN":
        from exchange.backtest.readers.dbn import Dbn  # noqa: PLC0415 - an optional library

        return Dbn
    if head in itch.STARTS:
        return itch.Itch
    first = next((row for _, row in DataFile(path).rows()), [])
    if {cell.strip().lower() for cell in first} >= tardis.HEADINGS:
        return tardis.Tardis
    if len(first) in {lobster.COLUMNS, lobster.COLUMNS + 1}:  # newer files add a participant
        return lobster.Lobster
    start = f"it starts with {','.join(first)!r:.60}" if first else "it is empty"
    raise DataError(f"{path} is not LOBSTER messages, ITCH 5.0, DBN or Tardis CSV: {start}")
