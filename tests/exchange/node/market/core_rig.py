"""A core for tests: its journal, events and snapshots are in memory."""

from __future__ import annotations

from collections.abc import Callable
from types import TracebackType
from typing import Any, Self

from chaos.sim.memory_stores import MemoryEventStore
from exchange.engine.build import build_engine
from exchange.engine.capture import SnapshotBytes
from exchange.engine.port import Engine, digest_of
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import Outcome
from exchange.model.command import Command, CreateInstrument, CreateMember, OpenSession
from exchange.model.wire.codec import encode_command
from exchange.node.market.alarms import Alarms
from exchange.node.market.core import MarketComponents, MarketCore, NodeIdentity
from exchange.node.market.snapshot_pace import SnapshotPace
from exchange.rpc.ports import NodeStatus, SnapshotResult
from exchange.sequencer.clock import SystemClock
from exchange.sequencer.sequencer import QueueLimits
from replication.local_log import LocalLog
from storage.event_layout import EventBatchRecord
from storage.memory import MemoryJournal
from tests.recorder import ABC


class Rig:
    """A core with everything around it in memory; leaving the block stops it."""

    def __init__(
        self,
        *,
        bounds: QueueLimits | None = None,
        every: int = 1_000_000,
        journal: MemoryJournal | None = None,
        events: MemoryEventStore | None = None,
        store: Callable[[int, int, SnapshotBytes], SnapshotResult] | None = None,
        leads: bool = True,
        engine: Engine | None = None,
    ) -> None:
        self.journal = journal or MemoryJournal()
        self.events = events or MemoryEventStore()
        self.faults: list[BaseException] = []
        self.snapshots: list[tuple[int, int, bytes]] = []
        self._bounds = bounds or QueueLimits()
        self.pace = SnapshotPace(every)
        self._leads = leads
        self._engine = engine or build_engine("reference")
        self._store = store or self._keep

    async def __aenter__(self) -> Self:
        history: EventIndex[Any] = EventIndex(self.events, EventBatchRecord, self.faults.append)
        log = LocalLog(self.journal, epoch=3, node_name="n1")
        if not self._leads:
            log.stop()
        self.core = MarketCore(
            NodeIdentity("c1", "n1"),
            MarketComponents(self._engine, log, SystemClock(), history, self._bounds, Alarms()),
            store_snapshot=self._store,
            on_fault=self.faults.append,
            describe=_describe,
            pace=self.pace,
        )
        self.core.start()
        if self._leads:
            await self.core.leadership.until_open()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.core.stop()

    def _keep(self, log_index: int, next_seq: int, payload: SnapshotBytes) -> SnapshotResult:
        self.snapshots.append((log_index, next_seq, bytes(payload)))
        return SnapshotResult(log_index, len(payload), digest_of(payload))

    async def send(self, *commands: Command) -> Outcome:
        body = b"".join(encode_command(command) for command in commands)
        return await self.core.submit(body, len(commands))

    async def stock(self) -> None:
        await self.send(
            CreateMember("m1", "r1", "op"),
            CreateMember("m2", "r2", "op"),
            CreateInstrument(ABC, "r3", "op"),
            OpenSession(0, "r4", "op"),
        )


def _describe(core: MarketCore) -> list[NodeStatus]:
    raise AssertionError(f"nobody asks {core} for its status here")
