"""Open market data as one recording for each instrument, with its name and terms."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy
from datetime import date, tzinfo
from functools import partial
from math import gcd, isclose
from pathlib import Path
from typing import Any

import numpy as np
from msgspec.structs import replace

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events import overlap
from exchange.backtest.events.track import EventSpool, EventTrack
from exchange.backtest.instruments import (
    InstrumentKey,
    InstrumentMetadata,
    Terms,
    checked_terms,
    guess_basic_terms,
    guess_terms,
    listable,
    plain,
    read_definitions,
)
from exchange.backtest.messages import Contract, DataError, Message, displayed
from exchange.backtest.pair_names import COINS
from exchange.backtest.readers import lobster
from exchange.backtest.readers.actions.adjustment import ActionAdjuster
from exchange.backtest.readers.bundles import unbundled
from exchange.backtest.readers.conventions import OF_BAR_TABLES, by_source, checked_conventions
from exchange.backtest.readers.conversion import InstrumentSources, SourceConverter
from exchange.backtest.readers.formats import reader_of
from exchange.backtest.readers.source import Reader, Selection
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.spelling import suggestion
from exchange.model.units import LARGE_QTY_MAX, SYMBOL_MAX, TIMESTAMP_MAX_NS
from exchange.model.venue.editions import default_of
from exchange.schedule.moments import show_moment
from exchange.sim import arguments as a

_SAME_PRICE = 0.01
_CENT, _TICKS_MIN = m.ONE // 100, 1_000
_COIN_DECIMALS = 6
_SHOWN_TERMS = ("kind", "tick", "lot", "multiplier", "currency")


class Recording:
    """One instrument's recorded market data from one or more sources, in time order.

    It can be read again.

    Attributes:
        contract: the instrument's terms.
        guessed: the names of the terms that neither the user nor a file stated.
        sources: the names of the files.
        overlapping: those without a venue that have the same kinds of event at one time.
        first_ns, last_ns: the times of the first and the last event.
        first_price: a price from the start of the data.
        has_book, has_trades, has_bars, has_only_bars: what the data holds.
        has_arrivals: the data says when its events arrived.
        funding_step_ns: each recorded funding is at a multiple of this; 0 if there is none.
        dividends: "reinvest", "cash" or "ignore"; `for_edition` sets it unless the user did.
        assumptions: sentences on how the sources were read, and on splits and dividends.
        warnings: sentences on what may make the results wrong.
        progress: how much has been replayed, from 0 to 1.
    """

    def __init__(
        self, readers: Sequence[Reader] | InstrumentSources, terms: Terms, end_ns: int
    ) -> None:
        """`readers` have one symbol selected, unless they are converted already."""
        found, given = (
            readers if isinstance(readers, InstrumentSources) else _converted(readers, end_ns),
            terms,
        )
        self._end_ns = end_ns
        self._arrival_tracks: list[EventTrack] = []
        self._use_tracks(found.tracks, f"{found.reader.file.path}", found.key.symbol)
        tracks = self._tracks
        self.has_book = any(map(overlap.has_book, tracks))
        self.has_trades = any(track.count(*m.TRADES) for track in tracks)
        self.has_bars = any(track.count(*m.BARS) for track in tracks)
        self.has_arrivals = any(track.has_arrivals for track in tracks)
        self.funding_step_ns = gcd(*(track.funding_step_ns for track in tracks))
        self.progress = 0.0
        steps = self._steps(found, given)
        stated = {k: v for k, v in found.stated.items() if steps.get(k, v) == v} | given
        guessed: Terms = {"symbol": listable(found.key.symbol), "venue": found.key.venue}
        guessed |= found.guessed | steps | ({"kind": "perpetual"} if self.funding_step_ns else {})
        terms = guessed | stated
        terms["kind"] = terms.get("kind") or ("spot" if terms.get("base_asset") else "equity")
        self.contract = Contract(**terms)
        self.guessed = [name for name in _SHOWN_TERMS if name not in stated]
        layout = " + ".join(sorted({track.layout for track in tracks}))
        self.description = InstrumentMetadata(found.key, stated, guessed, tracks[-1].day, layout)
        self._check_steps()
        rivals = [] if found.key.venue else list(overlap.rivals(tracks))
        self.overlapping = list(dict.fromkeys(one.name for pair in rivals for one in pair))
        for pair in rivals:
            self._check_same_bars(*pair)
        conventions = found.reader.selection.conventions
        self._findings, self._stated_dividends = found.findings, conventions.dividends
        self._adjustment = ActionAdjuster(self.contract.symbol, found.findings)
        if self.has_bars and not (self.has_book or self.has_trades):
            self._adjustment.judge_bars(
                overlap.combined(tracks), conventions.adjusted, self.contract
            )
        else:
            self._adjustment.judge_finer_data(self.first_ns, self.last_ns)
        self._use_dividends("cash")
        guessed["tick"] = self.contract.tick
        names = {one.symbol for one in found.findings if one.origin == "bars"}
        self._better_symbol = names.pop() if len(names) == 1 and "symbol" not in stated else ""
        if self._stated_dividends not in {"", "cash"}:
            self._use_dividends(self._stated_dividends)

    def with_dividends(self, way: str) -> Recording:
        """This recording with its dividends as "reinvest", "cash" or "ignore", in any edition."""
        recording = copy(self)
        way = recording._stated_dividends = checked_conventions(dividends=way).dividends  # noqa: SLF001
        recording._use_dividends(way)  # noqa: SLF001
        return recording

    def _use_dividends(self, way: str) -> None:
        self.dividends, adjustment, tracks = way, self._adjustment, self._tracks
        is_bare = all(x.count(*m.BARS) == x.counts.sum() for x in tracks)
        self.has_only_bars = is_bare and not adjustment.pays(way)
        notes = [*self._findings, adjustment.notes]
        applied = (
            adjustment.notes.source,
            adjustment.describe(way, is_stated=bool(self._stated_dividends)),
        )
        self.assumptions = list(by_source([*((x.source, x.assumptions) for x in notes), applied]))
        self.warnings = list(by_source((x.source, x.warnings) for x in notes))
        self.first_price = self._first_price
        if adjustment.changes_prices(way):
            self._fit_adjusted_prices()

    def _fit_adjusted_prices(self) -> None:
        """A guessed tick only gets finer, so that it fits them and whole cents."""
        tick = int(self.contract.tick * m.ONE)
        step, first, lowest = tick, 0, b.INT_MAX
        for block in self._adjusted():
            if (prices := block[b.PRICE, b.is_kind(block, m.BARS)]).size:
                step, first = gcd(step, int(np.gcd.reduce(prices))), first or int(prices[0])
                lowest = min(lowest, int(prices.min()))
        self.first_price = displayed(first)
        if "tick" in self.guessed:
            self.contract = replace(self.contract, tick=displayed(gcd(step, _CENT)))
        elif step != tick and lowest < _TICKS_MIN * tick:
            self.warnings.append(
                f"{self.contract.symbol}: fills are rounded to the stated tick {displayed(tick):f}"
                f", which is coarse for adjusted prices down to {displayed(lowest):f}; leave it out"
            )

    def _adjusted(self) -> Iterator[b.Block]:
        blocks, decimals = overlap.combined(self._tracks), decimal_places(self.contract.lot)
        return self._adjustment.apply(blocks, self.dividends, decimals)

    def _use_tracks(self, unordered: Sequence[EventTrack], path: str, symbol: str) -> None:
        tracks = self._tracks = overlap.in_replay_order(unordered)
        priced = sorted((x.spans[0][0], x.first_price) for x in tracks if x.first_price)
        if not priced:
            raise DataError(f"{path} has no orders or trades of {symbol} to replay")
        self.sources = [track.name for track in tracks]
        self.first_price = self._first_price = displayed(priced[0][1])
        trading = [x for x in tracks if x.first_price or not x.count(m.FUNDING, m.INDEX, m.MARK)]
        self.first_ns = min(track.spans[0][0] for track in trading)
        self.last_ns = max(track.spans[-1][1] for track in trading)
        self._is_trimmed = len(trading) < len(tracks)  # a month of funding with a day of quotes

    def for_edition(self, edition: str) -> Recording:
        """This recording with the times, terms and dividends of an edition, unless stated."""
        recording = self
        source = self.description
        is_dbn = any(map(_is_dbn, self._tracks))
        if is_dbn and default_of(edition, "backtest_dbn_time") == "ts_recv":
            recording = copy(recording)
            tracks = self._tracks_by_arrival()
            recording._use_tracks(tracks, self.sources[0], source.key.symbol)  # noqa: SLF001
        is_tardis = "local_timestamp" in source.layout
        if is_tardis and not default_of(edition, "backtest_contract_terms"):
            guesses = guess_basic_terms(source.key)
            unstated = {name: guesses[name] for name in guesses.keys() - source.stated.keys()}
            recording = copy(recording)
            recording.contract = replace(self.contract, **unstated)
        if default_of(edition, "backtest_bar_terms") and (terms := self._terms_of_bars()):
            recording = copy(recording)
            recording.contract = replace(recording.contract, **terms)
        way = self._stated_dividends or str(default_of(edition, "backtest_dividends"))
        if way != self.dividends and self._adjustment.pays("cash"):
            recording = copy(recording)
            recording._use_dividends(way)  # noqa: SLF001
        return recording

    def _terms_of_bars(self) -> Terms:
        """A share may have a coin's symbol, but has no bars on Saturdays."""
        terms: Terms = {}
        if self._better_symbol:
            terms = {"symbol": self._better_symbol} | guess_terms(
                InstrumentKey("", self._better_symbol)
            )
        coin = terms.get("base_asset") or self.contract.base_asset
        if not coin and any(one.has_weekends for one in self._findings):
            coin = terms.get("symbol", self.contract.symbol)
        is_coin = COINS.fullmatch(coin) or coin in {"BITCOIN", "ETHEREUM"}
        is_plain = self.contract.lot == self.contract.multiplier == 1 and not self.contract.inverse
        if is_coin and is_plain and self.has_only_bars:
            largest = max(1, *(track.largest_qty for track in self._tracks))
            fitting = (x for x in range(_COIN_DECIMALS + 1) if largest * 10**x <= LARGE_QTY_MAX)
            terms["lot"] = displayed(m.ONE // 10 ** max(fitting, default=0))
        return {k: v for k, v in terms.items() if k not in self.description.stated}

    def _tracks_by_arrival(self) -> list[EventTrack]:
        """Converted on first use, and kept for further runs."""
        if not self._arrival_tracks:
            spool = EventSpool()
            tracks = [
                track.timed_by_arrival(self._end_ns, spool) if _is_dbn(track) else track
                for track in self._tracks
            ]
            self._arrival_tracks = [track for track in tracks if track.spans]
        return self._arrival_tracks

    def _check_same_bars(self, earlier: EventTrack, later: EventTrack) -> None:
        ts_ns = later.spans[0][0]
        first, second = overlap.open_at(earlier, ts_ns), overlap.open_at(later, ts_ns)
        if first and second and not isclose(first, second, rel_tol=_SAME_PRICE):
            raise DataError(
                f"{earlier.name} and {later.name} both count as {self.contract.symbol}, but at "
                f"{show_moment(ts_ns)} open at {displayed(first):f} and {displayed(second):f}. "
                "Give each instrument a symbol column, or start its file's name with its symbol; "
                "in Python, pass {symbol: table}. If they are one instrument, remove the overlap"
            )

    def _steps(self, found: InstrumentSources, given: Terms) -> Terms:
        """The coarsest tick and lot that fit all events, and divide those that a file gives."""
        tracks, known = self._tracks, found.guessed | found.stated
        prices = gcd(*(x.book_step for x in tracks)) or gcd(*(x.trade_step for x in tracks))
        tick = int(known.get("tick", 0) * m.ONE) or found.reader.coarsest_tick
        decimals = max(track.qty_decimals for track in tracks)
        size = (known | given).get("multiplier", 1)
        while decimals and (  # a finer lot would not fit the engine; quantities are rounded down
            max(x.largest_qty for x in tracks) * 10**decimals > LARGE_QTY_MAX
            or size * 10 ** (m.DECIMALS - decimals) % 1
        ):
            decimals -= 1
        lot, stated_lot = 10 ** (m.DECIMALS - decimals), int(found.stated.get("lot", 0) * m.ONE)
        self._is_lot_stated = "lot" in given or bool(stated_lot and not stated_lot % lot)
        lot = stated_lot if self._is_lot_stated else gcd(lot, stated_lot)
        return {"tick": displayed(gcd(tick, prices)), "lot": given.get("lot") or displayed(lot)}

    def _check_steps(self) -> None:
        contract = self.contract
        lot = int(contract.lot * m.ONE) if self._is_lot_stated else 1
        decimals = decimal_places(contract.lot * contract.unit)
        for track in self._tracks:
            largest = track.largest_qty * float(contract.unit) * 10**decimals
            if decimals > m.DECIMALS or largest > LARGE_QTY_MAX:
                raise DataError(
                    f"{contract.symbol}: the lot {contract.lot:f} is too fine for the multiplier "
                    f"{contract.multiplier} and quantities up to {track.largest_qty:g}; raise it"
                )
            track.check_steps(int(contract.tick * m.ONE), lot)

    def describe(self) -> str:
        """The terms in words, and which of them were guessed."""
        one = self.contract
        return (
            f"{'inverse ' * one.inverse}{one.kind}{f' at {one.venue}' * bool(one.venue)}, tick "
            f"{one.tick:f}, lot {one.lot:f}, multiplier {one.multiplier}, currency {one.currency}"
        ) + f" (guessed: {', '.join(self.guessed)})" * bool(self.guessed)

    def blocks(self) -> Iterator[b.Block]:
        """The events in columns. Bars have a side only if orders are to fill against them."""
        for whole in self._adjusted():
            block, times = whole, whole[b.TS]
            if self._is_trimmed:
                block = b.where(whole, (times >= self.first_ns) & (times <= self.last_ns))
            if self.has_bars:
                block[b.SIDE][b.is_kind(block, m.BARS)] = (
                    0 if self.has_book or self.has_trades else m.BID
                )
            if block.size:
                yield block
                done_ns = int(block[b.TS, -1]) - self.first_ns
                self.progress = (done_ns + 1) / (self.last_ns - self.first_ns + 1)

    def in_lots(self) -> Iterator[b.Block]:
        """As `blocks`, with quantities rounded down to the lot and in its decimals."""
        decimals = decimal_places(self.contract.lot)
        lot = int(self.contract.lot.scaleb(decimals))
        for block in self.blocks():
            block[b.QTY], block[b.SCALE] = b.in_decimals(block, decimals) // lot * lot, decimals
            yield block

    def __iter__(self) -> Iterator[Message]:
        return (message for block in self.in_lots() for message in b.to_messages(block))


def _is_dbn(track: EventTrack) -> bool:
    return track.layout.startswith("dbn ")


def _converted(readers: Sequence[Reader], end_ns: int) -> InstrumentSources:
    conversion = SourceConverter([symbol := readers[0].selection.symbol], end_ns)
    for reader in readers:
        conversion.read(reader)
    first, *others = conversion.instruments()
    if others:
        raise DataError(f"{symbol} stands for several instruments; use open_recordings")
    return first


def open_recordings(
    *paths: Any,
    symbols: Iterable[str] = (),
    day: date | None = None,
    start_ns: int = 0,
    end_ns: int = TIMESTAMP_MAX_NS,
    instruments: Mapping[str, Mapping[str, Any]] | None = None,
    columns: Mapping[str, str] | None = None,
    dividends: str | None = None,
    adjusted: str | None = None,
    stamp: str | None = None,
    zone: str | tzinfo | None = None,
    date_order: str | None = None,
    decimal: str | None = None,
    bar_length: a.Duration | None = None,
    bad_bars: str | None = None,
    **terms: Any,
) -> list[Recording]:
    """Convert market data, and return one recording for each instrument. Raises DataError.

    Args:
        *paths: data files, definition files, the folder of a history store, or tables in memory.
            Also a list of them, or a dict by symbol of tables that name none, or of lists of such.
        symbols: which instruments, as SYMBOL or VENUE:SYMBOL; needed if a vendor's file has many.
        day: the date of LOBSTER and ITCH files that have none in their name.
        start_ns: a history store skips to here. Other formats need their start to build the book.
        end_ns: later events are left out.
        instruments: fields of `Contract`, by SYMBOL or VENUE:SYMBOL.
        columns: a table's name for each of our columns that is not recognised.
        dividends: "reinvest" lowers earlier prices, "cash" pays them, and "ignore" does neither.
            The default is the edition's.
        adjusted: the actions that the bars' prices already contain: "none", "splits" or "all".
        stamp: whether a bar's time is its "start" or its "end".
        zone: of bars' times that state none, such as "America/New_York".
        date_order: of dates such as 03/04/24: "dmy", "mdy" or "ymd".
        decimal: the decimal mark of bars, "point" or "comma".
        bar_length: such as "5m". This and the five before it are inferred by default.
        bad_bars: "refuse", "repair" or "skip" bars that contradict themselves or their order.
        **terms: fields of `Contract` for all instruments. `instruments` wins over them.
    """
    conventions = checked_conventions(
        dividends=dividends,
        adjusted=adjusted,
        stamp=stamp,
        zone=zone,
        date_order=date_order,
        decimal=decimal,
        bar_length=bar_length,
        bad_bars=bad_bars,
    )
    terms, symbols = checked_terms(terms), [symbols] if isinstance(symbols, str) else list(symbols)
    stated, mapped, sources = list[tuple[str, Terms]](), dict[str, str](), dict[object, Any]()
    for symbol, one in unbundled(paths):
        if not isinstance(one, str | os.PathLike):
            sources[symbol, id(one)] = symbol, one
        elif (path := Path(one).resolve()).suffix.lower() == ".toml":
            definitions = read_definitions(path)
            stated += definitions.instruments.items()
            mapped |= definitions.columns
        else:
            path = lobster.sibling(path, "orderbook", "message") or path
            sources[symbol, path] = symbol, path
    if paths and not sources:
        raise DataError(f"{paths[0]} has terms, so add a file of market data")
    stated += [(name, checked_terms(given)) for name, given in (instruments or {}).items()]
    unnamed = symbols[0] if len(symbols) == 1 else terms.get("symbol", "")
    mapped |= columns or {}
    conventions = conventions.with_multipliers(
        plain(name) for name, given in (("", terms), *stated) if given.get("multiplier", 1) != 1
    )
    conversion = SourceConverter(symbols, end_ns)
    for symbol, source in sources.values():
        selection = Selection(symbol or unnamed, day, start_ns, end_ns, mapped, conventions)
        conversion.read(reader_of(source, selection))
    found = conversion.instruments()
    _check_names([name for name, _ in stated], instruments or (), found)
    if not any(x.origin == "bars" for one in found for x in one.findings):
        for name in filter(partial(getattr, conventions), OF_BAR_TABLES):
            raise DataError(f"{name} is for tables of bars, and the data has none; leave it out")
    recordings = []
    for one in found:
        own = (given for x in one.key.names() for name, given in stated if plain(name) == x)
        recordings.append(Recording(one, terms | {k: v for x in own for k, v in x.items()}, end_ns))
    _tell_apart(recordings, found)
    return recordings


def _check_names(
    stated: list[str], needed: Iterable[str], found: Sequence[InstrumentSources]
) -> None:
    """A definition file may have other instruments, but not only others."""
    known, symbols = {x for one in found for x in one.key.names()}, [x.key.symbol for x in found]
    for name in needed if known.intersection(map(plain, stated)) else stated:
        if plain(name) not in known:
            hint = suggestion(name, symbols) or f"; it has {', '.join(symbols):.200}"
            raise DataError(f"there are terms for {name!r}, which is not in the data{hint}")


def _tell_apart(recordings: Sequence[Recording], found: Sequence[InstrumentSources]) -> None:
    """Add the first day to the contracts of a symbol that rolls, and the venue to a shared one."""
    names = [
        one.contract.symbol + f":{show_moment(x.since_ns)[:10]}" * bool(x.since_ns)
        for one, x in zip(recordings, found, strict=True)
    ]
    counts = Counter(names)
    taken = Counter(plain(x) for x in (*names, *(one._better_symbol for one in recordings)))  # noqa: SLF001
    for one, name in zip(recordings, names, strict=True):
        if taken[plain(one._better_symbol)] > 1:  # noqa: SLF001
            one._better_symbol = ""  # noqa: SLF001
        venue = listable(one.contract.venue) * (counts[name] > 1)
        symbol = f"{venue}:{name}"[-SYMBOL_MAX:] if venue else name
        one.contract = replace(one.contract, symbol=symbol)
