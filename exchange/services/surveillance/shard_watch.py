"""Surveillance's work per order: the detectors of one shard, on that shard's events.

It stores nothing, so it runs alike in the home copy and in a shard's own copy of the service.
"""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import aclosing
from typing import NamedTuple, Protocol

import msgspec

from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_filter import filtered
from exchange.model.batches.event_scan import kinds_of
from exchange.model.command import CommandKind
from exchange.model.event import AdminAccepted, InstrumentChanged, PhaseChanged
from exchange.model.money.risk_event import EmergencyClosed
from exchange.model.store.record_store import RecordChanged
from exchange.services.runtime import Page, Position, Shard
from exchange.services.runtime.shard import LONG_PAGE_MS
from exchange.services.surveillance import watch_lists
from exchange.services.surveillance.detection.state import Alert, Market
from exchange.services.surveillance.monitoring.monitor import Monitor, baselines_of

LINGER_MS = LONG_PAGE_MS
SCORES_MAX = 100
_HALTS = kinds_of(PhaseChanged, EmergencyClosed)
_OF_HALTS = kinds_of(PhaseChanged, EmergencyClosed, InstrumentChanged)
_LISTINGS, _RECORDS = kinds_of(InstrumentChanged), kinds_of(RecordChanged)
_LISTS = frozenset(watch_lists.NAMESPACES.values())


class Report(msgspec.Struct, tag=True):
    """What a shard's detectors found up to a position. Ids are the shard's own.

    Attributes:
        evicted: how many active owners were dropped for lack of memory.
        halts: filtered batches with changes of phase and emergency closes.
        arrivals: the instruments that the next batch brings from another shard.
        arrival_ns: the log time of that batch.
    """

    position: Position
    alerts: list[Alert] = []
    evicted: int = 0
    halts: list[bytes] = []
    has_list_changes: bool = False
    arrivals: list[int] = []
    arrival_ns: int = 0

    @property
    def has_news(self) -> bool:
        """Whether it says more than its position."""
        return self != Report(self.position)


class Score(NamedTuple):
    """An owner's anomaly score in an instrument, with the length of its baseline."""

    score: float
    feature: str
    owner: int
    instrument_id: int
    minutes: int


class Watch(Protocol):
    """The detectors of one shard, in this process or another."""

    def reports(self) -> AsyncGenerator[Report]:
        """Their findings in log order. They stand still until the next report is asked for."""

    async def save(self) -> bytes:
        """Their state at the last report, as a checkpoint."""

    async def relate(self, owners: dict[str, bytes]) -> None:
        """Use the home shard's list of related accounts for all events from now on."""

    async def inherit(self, instrument_id: int, baselines: Market) -> None:
        """Begin one of the last report's `arrivals` with another shard's baselines."""

    async def baselines(self, instrument_id: int) -> Market | None:
        """What an instrument takes along to another shard; None if it is unknown."""

    async def progress(self) -> Position:
        """The last event that they have seen. While an arrival waits, the time is after it."""

    async def scores(self, accounts: set[int]) -> list[Score]:
        """The SCORES_MAX highest of some owners, or of all."""


class ShardWatch:
    """A `Watch` that runs in this process."""

    def __init__(self, shard: Shard, monitor: Monitor, after: Position) -> None:
        self._shard, self._monitor = shard, monitor
        self._position = self._progress = after
        self._owners: dict[str, bytes] | None = None
        self._busy = asyncio.Lock()  # held while a thread uses the monitor
        state = monitor.state
        if (state.markets or state.main_accounts) and not state.account_ids:  # an older checkpoint
            monitor.load(shard.directory)
        if state.edition is None:
            monitor.set_edition(shard.directory.edition)

    async def reports(self) -> AsyncGenerator[Report]:
        async with aclosing(self._shard.events(self._position, linger_ms=LINGER_MS)) as pages:
            async for page in pages:
                for part, arriving in _before_arrivals(page, self._position):
                    report = await self._feed(part)
                    self._position = self._progress = part.position
                    if arriving:
                        report.arrivals = self._new_instruments(arriving)
                        report.arrival_ns = arriving.head.ts_ns
                        self._progress = Position(part.position.seq, report.arrival_ns + 1)
                    yield report

    async def save(self) -> bytes:
        async with self._busy:
            return await asyncio.to_thread(self._monitor.save)

    async def relate(self, owners: dict[str, bytes]) -> None:
        self._owners = owners

    async def inherit(self, instrument_id: int, baselines: Market) -> None:
        async with self._busy:
            self._monitor.inherit(instrument_id, baselines)

    async def baselines(self, instrument_id: int) -> Market | None:
        async with self._busy:
            market = self._monitor.state.markets.get(instrument_id)
            return baselines_of(market, instrument_id) if market else None

    async def progress(self) -> Position:
        return self._progress

    async def scores(self, accounts: set[int]) -> list[Score]:
        async with self._busy:
            found = (
                Score(*one.score, one.owner, market.instrument_id, len(one.baseline))
                for market in self._monitor.state.markets.values()
                for one in market.traders.values()
                if one.score and (not accounts or one.owner in accounts)
            )
            return heapq.nlargest(SCORES_MAX, found)

    async def _feed(self, page: Page) -> Report:
        monitor, (batches, position) = self._monitor, page
        if not batches:
            return Report(position)
        evicted = monitor.state.evicted
        async with self._busy:
            if self._owners is not None:
                monitor.set_owners(self._owners)
            alerts = await asyncio.to_thread(monitor.feed, batches)
        changes = rows(having(batches, _RECORDS), RecordChanged, "record.namespace")
        return Report(
            position,
            alerts,
            evicted=monitor.state.evicted - evicted,
            halts=filtered(having(batches, _HALTS), _OF_HALTS),
            has_list_changes=any(name in _LISTS for (name,) in changes),
        )

    def _new_instruments(self, batch: EventBatch) -> list[int]:
        listed = rows([batch], InstrumentChanged, "instrument.instrument_id")
        return sorted({number for (number,) in listed} - self._monitor.state.markets.keys())


def _before_arrivals(page: Page, after: Position) -> Iterator[tuple[Page, EventBatch | None]]:
    """A page in parts, each with the batch that follows it if that imports a symbol."""
    start = 0
    for batch in _imports(page.batches):
        end = page.batches.index(batch, start)
        if end:
            last = page.batches[end - 1].head
            after = Position(last.last_seq, last.ts_ns)
        yield Page(page.batches[start:end], after), batch
        start = end
    yield Page(page.batches[start:], page.position), None


def _imports(batches: Sequence[EventBatch]) -> Iterator[EventBatch]:
    for batch in having(batches, _LISTINGS):
        if (CommandKind.IMPORT_SYMBOL,) in rows([batch], AdminAccepted, "command_kind"):
            yield batch
