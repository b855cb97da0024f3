"""Read each source once, and group its events by instrument."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.track import EventSpool, EventTrack
from exchange.backtest.instruments import InstrumentKey, Terms, plain
from exchange.backtest.messages import DataError
from exchange.backtest.readers.conventions import ReaderNotes
from exchange.backtest.readers.source import Reader
from exchange.model.notation.spelling import suggestion
from exchange.model.units import TIMESTAMP_MAX_NS

SAMPLE = 5_000
"""A fault among so many events of a source is raised at once, and a later one by the replay."""
_NAMED_MAX = 8
_NO_SYMBOL = re.compile(r"DATA|(STOCK|CORPORATE)?(DIV(IDEND)?|SPLIT|ACTION|EVENT)S?")


@dataclass
class InstrumentSources:
    """All data and terms that the sources have of one instrument, before they are merged.

    `since_ns` is set where its symbol rolls.
    """

    key: InstrumentKey
    reader: Reader
    tracks: list[EventTrack] = field(default_factory=list)
    stated: Terms = field(default_factory=dict)
    guessed: Terms = field(default_factory=dict)
    since_ns: int = 0
    findings: list[ReaderNotes] = field(default_factory=list)


class SourceConverter:
    """Reads market data sources and converts them to event tracks by instrument.

    It takes the chosen symbols, or all, up to a time.
    """

    def __init__(self, symbols: Iterable[str], end_ns: int) -> None:
        self._wanted, self._end_ns = {plain(symbol): symbol for symbol in symbols}, end_ns
        self._spool, self._seen = EventSpool(), dict[InstrumentKey, bool]()
        self._found: dict[InstrumentKey, InstrumentSources] = {}
        self._stated: dict[tuple[str, str], Terms] = {}
        self._guessed: dict[tuple[str, str], Terms] = {}
        self._unused: list[Reader] = []
        self._actions: list[Reader] = []

    def read(self, reader: Reader) -> None:
        """Convert a source. Raises DataError."""
        tracks: dict[tuple[InstrumentKey, str], EventTrack] = {}
        symbols: dict[str, None] = {}

        def wanted(key: InstrumentKey) -> bool:
            symbols[key.symbol] = None
            if key not in self._seen:
                self._seen[key] = not self._wanted or bool(self._wanted.keys() & key.names())
            return self._seen[key]

        def check_choice() -> None:
            if len(symbols) > 1 and reader.needs_choice and not self._wanted:
                tracks.clear()
                raise DataError(f"{reader.file.path} has {_some([*symbols])}; choose with --symbol")

        try:
            ended = set()
            for key, layout, block in reader.parts(wanted):
                check_choice()
                kept = b.where(block, block[b.TS] <= self._end_ns)
                if kept.size:
                    new = EventTrack(self._spool, reader.file.path.name, layout, reader.error)
                    tracks.setdefault((key, layout), new).append(kept)
                elif block.size and reader.needs_choice:  # such a source is in time order
                    ended.add((key, layout))
                    if ended >= tracks.keys() and len(ended) >= len(self._wanted):
                        break
            check_choice()
        except DataError as error:
            if not tracks or any(track.counts.sum() < SAMPLE for track in tracks.values()):
                raise
            for track in tracks.values():
                track.fault = error
        if any(one.origin == "actions" for one in reader.findings.values()):
            self._actions.append(reader)
            return
        self._keep(reader, tracks)
        if not (symbols or reader.stated):
            raise DataError(f"{reader.file.path} has no rows of any instrument")

    def _keep(self, reader: Reader, tracks: dict[tuple[InstrumentKey, str], EventTrack]) -> None:
        for key, terms in reader.stated.items():
            name = key.venue, key.contract or plain(key.symbol)
            self._stated.setdefault(name, {}).update(terms)
            self._guessed.setdefault(name, {}).update(reader.guessed.get(key, {}))
        for (key, _), track in tracks.items():
            track.day = reader.fresh_day
            one = self._found.setdefault(
                key._replace(symbol=plain(key.symbol)), InstrumentSources(key, reader)
            )
            one.tracks.append(track)
            one.guessed = reader.guessed.get(key, {}) | one.guessed
        for key, findings in reader.findings.items():
            if known := self._found.get(key._replace(symbol=plain(key.symbol))):
                known.findings.append(findings)
            elif findings.origin == "events":
                self._actions.append(reader)
        if not tracks:
            self._unused.append(reader)

    def instruments(self) -> list[InstrumentSources]:
        """All that were read. Rows without a venue join their symbol's only venue."""
        known = {name for key in self._seen for name in key.names()}
        seen = list(dict.fromkeys(key.symbol for key in self._seen))
        for name, symbol in self._wanted.items():
            if name not in known and (seen or not self._unused):
                hint = suggestion(symbol, seen) or f"; it has {_some(seen)}"
                raise DataError(f"the data has no symbol {symbol!r}{hint}")
        if self._unused and not self._found:
            hint = "; it has terms, so add a file of market data"
            if seen:
                hint = (
                    " before the end" if self._end_ns < TIMESTAMP_MAX_NS else ": no row has prices"
                )
            raise DataError(f"{self._unused[0].file.path} has no orders or trades to replay{hint}")
        families: dict[tuple[str, str], list[InstrumentSources]] = defaultdict(list)
        for key, one in list(self._found.items()):
            defined = key.venue, key.contract or key.symbol
            one.stated = self._stated.get(defined, {})
            one.guessed = self._guessed.get(defined, {}) | one.guessed
            if key.contract:
                families[key.venue, key.symbol].append(one)
            elif not key.venue:
                named = [v for k, v in self._found.items() if k.venue and k.symbol == key.symbol]
                if len(named) == 1:
                    named[0].tracks += self._found.pop(key).tracks
                    named[0].findings += one.findings
        for family in families.values():
            self._roll(family)
        for reader in dict.fromkeys(self._actions):
            self._add_actions(reader)
        return list(self._found.values())

    def _add_actions(self, reader: Reader) -> None:
        """A file whose name is no symbol, such as dividends.csv, is about the only instrument."""
        found, path = list(self._found.values()), reader.file.path
        if not found:
            raise DataError(f"{path} has splits or dividends, so add a file of bars")
        is_used = False
        for key, findings in reader.findings.items():
            owners = [one for one in found if plain(one.key.symbol) == plain(key.symbol)]
            if (
                len(found) == 1
                and not findings.is_shared
                and _NO_SYMBOL.fullmatch(plain(key.symbol))
            ):
                owners = found
            for one in owners:
                one.findings += [findings] * all(findings is not x for x in one.findings)
            is_left_out = any(plain(one.symbol) == plain(key.symbol) for one in self._seen)
            is_used |= bool(owners) or is_left_out
        if not is_used:
            named = _some([key.symbol for key in reader.findings])
            raise DataError(
                f"{path} has splits or dividends of {named}, but the data has "
                f"{_some([one.key.symbol for one in found])}; start its name with the symbol, or "
                "give it a symbol column"
            )

    def _roll(self, family: Sequence[InstrumentSources]) -> None:
        """Halt each contract of a continuous symbol while the data follows another."""
        starts = sorted(
            (span[0], at)
            for at, one in enumerate(family)
            for track in one.tracks
            for span in (track.spans[:1] if track.count(m.HALT) else track.spans)
            if track.first_price
        )
        halts = [EventTrack(self._spool, "", "roll", one.reader.error) for one in family]
        for (_, old), (ts_ns, new) in pairwise(starts):
            if old != new:
                halts[old].append(b.marker(ts_ns, m.HALT))
                if halts[new].spans:
                    halts[new].append(b.marker(ts_ns, m.RESUME))
        for one, track in zip(family, halts, strict=True):
            one.since_ns = min(x.spans[0][0] for x in one.tracks) * (len(family) > 1)
            one.tracks += [track] * bool(track.spans)


def _some(symbols: Sequence[str]) -> str:
    more = f" and {len(symbols) - _NAMED_MAX} more" if len(symbols) > _NAMED_MAX else ""
    return ", ".join(symbols[:_NAMED_MAX]) + more
