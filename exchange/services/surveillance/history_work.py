"""Measures and charts from the shards' history. DuckDB runs on a thread, off the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from exchange.services.runtime import Context, Shard, lookups
from exchange.services.runtime.history.duck import literal
from exchange.services.surveillance.cases import account_label
from exchange.services.surveillance.monitoring.memory import MonitorState
from exchange.services.surveillance.monitoring.owners import BeneficialOwners
from exchange.services.surveillance.ranking import from_history
from exchange.services.surveillance.ranking.case import RankedCase
from exchange.services.surveillance.ranking.charts import (
    LOOKBACK,
    EpisodeChart,
    episode_chart,
    span_of,
)
from exchange.services.surveillance.ranking.measures.day import forget_before, measure_day
from exchange.services.surveillance.ranking.rank import rank
from exchange.services.surveillance.ranking.workspace import (
    MEASURES,
    Database,
    insert_rows,
)
from exchange.services.surveillance.shard_history import read_history

INTERRUPT_S = 0.05
ACCOUNTS_PER_TURN = 1000


class HistoryWork:
    """A workspace with the venue's owners and instruments.

    Its methods raise ClientFault if a history cannot be read, and OperatorFault or OSError if
    DuckDB or the temporary folder fails.
    """

    def __init__(self, ctx: Context[Any], db: Database, folder: Path) -> None:
        self._ctx, self._db, self._folder = ctx, db, folder

    @classmethod
    async def start(cls, ctx: Context[Any], db: Database, folder: Path) -> HistoryWork:
        """Fill an empty workspace."""
        work = cls(ctx, db, folder)
        await work._run(partial(from_history.set_owners, db, await work._owners()))
        directories = [shard.directory for shard in ctx.shards]
        underlyings = ctx.config.thresholds.underlyings
        insert_rows(db, "instruments", from_history.instrument_rows(directories, underlyings))
        return work

    async def _owners(self) -> dict[tuple[str, str], str]:
        """The directory belongs to the event loop, so other tasks get a turn in between."""
        directory, joins_members = self._ctx.directory, self._ctx.config.thresholds.wash_same_member
        owners = BeneficialOwners(MonitorState(), joins_members=joins_members)
        owners.load(directory)
        labels = {}
        for number, account in enumerate(list(directory.account_ids(0)), 1):
            if (party := owners.party_of(account)) != account:
                labels[lookups.account_names(directory, account)] = account_label(directory, party)
            if number % ACCOUNTS_PER_TURN == 0:
                await asyncio.sleep(0)
        return labels

    async def restore(self, measures: Mapping[str, bytes]) -> None:
        """Add a day that `measure` has returned."""

        def insert() -> None:
            for table in MEASURES:
                (path := self._folder / "day.parquet").write_bytes(measures[table])
                self._db.execute(f"INSERT INTO {table} FROM read_parquet({literal(path)})")

        await self._run(insert)

    async def measure(
        self, day: int, period: range, first_kept_day: int, *, is_over: bool
    ) -> dict[str, bytes]:
        """Measure a day of all shards. Returns its rows of each table, as Parquet."""
        shard_orders = await self._load(self._ctx.shards, period)

        def measure() -> dict[str, bytes]:
            forget_before(self._db, first_kept_day)
            measure_day(self._db, day, period.stop, shard_orders, is_over=is_over)
            return {table: self._export(table, day) for table in MEASURES}

        return await self._run(measure)

    def _export(self, table: str, day: int) -> bytes:
        path = self._folder / "day.parquet"
        rows = f"FROM {table} WHERE day = {day}"
        self._db.execute(f"COPY ({rows}) TO {literal(path)} (FORMAT parquet, COMPRESSION zstd)")
        return path.read_bytes()

    async def rank(self, day: int, reviewed: Sequence[tuple[str, str, int]]) -> list[RankedCase]:
        """The cases as of a day, without the evidence that analysts have decided on."""

        def run() -> list[RankedCase]:
            self._db.execute("DELETE FROM reviewed")
            insert_rows(self._db, "reviewed", reviewed)
            return rank(self._db, day)

        return await self._run(run)

    async def charts(self, case: RankedCase) -> list[EpisodeChart]:
        """One for each episode."""
        charts = []
        for episode in case.episodes:
            span, symbol = span_of(episode), episode.symbol
            shards = [x for x in self._ctx.shards if x.directory.instrument_by_symbol(symbol)]
            period = range(span.start - LOOKBACK, span.stop)
            orders = " UNION ALL ".join(await self._load(shards or self._ctx.shards, period))
            draw = partial(episode_chart, self._db, "trades", f"({orders})", case, episode)
            charts.append(await self._run(draw))
        return charts

    async def _load(self, shards: Sequence[Shard], period: range) -> list[str]:
        """Fill the table `trades`, and return each shard's query for its orders."""
        await self._run(partial(self._db.execute, "DELETE FROM trades"))
        queries = []
        for shard in shards:
            folder = self._folder / f"shard-{shard.number}"
            await read_history(
                shard, period.stop, partial(from_history.fetch_period, folder, period)
            )
            queries.append(
                await self._run(partial(from_history.load_period, self._db, folder, period))
            )
        return queries

    async def _run[T](self, work: Callable[[], T]) -> T:
        """A cancellation interrupts the query, and waits until the database is free to close."""
        running = asyncio.ensure_future(asyncio.to_thread(work))
        try:
            return await asyncio.shield(running)
        except asyncio.CancelledError:
            while not running.done():
                self._db.interrupt()
                await asyncio.wait([running], timeout=INTERRUPT_S)
            running.exception()  # that of the interruption
            raise
