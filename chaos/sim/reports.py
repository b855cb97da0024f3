"""Members that come and go, and the judge of their reports (invariant I17).

A member gets every report once, whichever node leads and however that node got its data. It resumes
from its position at the node that serves. A node may report a gap only if retention has pruned
those events, or if no node's disk has them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from chaos.sim.checks import Violation
from chaos.sim.histories import NodeHistory
from chaos.sim.network import Network
from chaos.sim.node import SimNode
from chaos.sim.venue import MEMBERS
from chaos.sim.world import MS, SECOND, World
from exchange.engine.reference.engine import ReferenceEngine
from exchange.errors import NotServing
from exchange.feeds.readers.subscription import HistoryGone
from exchange.model.batches.batch import EventBatch
from exchange.model.event import Accepted, Event, Trade

CATCH_UP_NS = 30 * SECOND
BATCHES_READ = 8


class Report(NamedTuple):
    """An event that a member must learn of."""

    seq: int
    event: Event


def _reports_in(batch: EventBatch, member_id: int) -> Iterator[Report]:
    for seq, _, event in batch.events:
        match event:
            case Accepted(order=order) if order.member_id == member_id:
                yield Report(seq, event)
            case Trade(buy=buy, sell=sell) if member_id in {buy.member_id, sell.member_id}:
                yield Report(seq, event)


def _serves(history: NodeHistory) -> bool:
    return history.is_running and history.node.replica.may_serve(history.node.now())


class Reader:
    """A member's stream of reports.

    Attributes:
        position: the next event that it needs.
        gaps: the ranges of events that a node reported as pruned.
    """

    def __init__(self, member_id: int) -> None:
        self.member_id = member_id
        self.position = 1
        self.received: list[Report] = []
        self.gaps: list[range] = []


class ReportCheck:
    """Gives the nodes their event histories, lets members read them, and judges what they get."""

    def __init__(
        self, world: World, nodes: dict[str, SimNode], network: Network, figures: Counter[str]
    ) -> None:
        self._world = world
        self._figures = figures
        kept_events = world.rng.choice((0, 0, 150, 400))
        self._histories: dict[str, NodeHistory] = {}
        for name, node in nodes.items():
            self._histories[name] = NodeHistory(world, node, network, kept_events, self._histories)
        self._readers = [Reader(number) for number in range(1, MEMBERS + 1)]
        for reader in self._readers:
            self._come_back_later(reader)

    def finish(self, log: Iterable[bytes]) -> None:
        """Let the members catch up, and compare what they got with a cold replay of the log."""
        engine = ReferenceEngine()
        batches = [EventBatch(engine.apply(entry)) for entry in log]
        end = engine.next_event_seq
        deadline = self._world.now + CATCH_UP_NS
        while late := [reader for reader in self._readers if reader.position < end]:
            if self._world.now > deadline:
                raise Violation("I17", f"member {late[0].member_id} waits at {late[0].position}")
            for reader in late:
                self._read(reader)
            self._world.run(self._world.now + 50 * MS)
        for reader in self._readers:
            due = [
                report
                for batch in batches
                for report in _reports_in(batch, reader.member_id)
                if not any(report.seq in gap for gap in reader.gaps)
            ]
            received = [report for report in reader.received if report.seq < end]
            if received != due:
                counts = f"{len(received)} reports, and {len(due)} are due"
                raise Violation("I17", f"member {reader.member_id} got {counts}")
            self._figures["reports"] += len(due)

    def _come_back_later(self, reader: Reader) -> None:
        def visit() -> None:
            has_read = self._read(reader)
            if has_read and world.odds(30):
                self._come_back_later(reader)
            else:
                world.after(world.between(10, 100) * MS, visit)

        world = self._world
        world.after(world.between(500, 12_000) * MS, visit)

    def _read(self, reader: Reader) -> bool:
        """Resume at the node that serves; False if none does, or it refuses the position."""
        history = next((one for one in self._histories.values() if _serves(one)), None)
        if history is None or reader.position > history.index.last_seq + 1:
            return False
        index = history.index
        try:
            index.refuse_start(reader.position)
        except NotServing:
            self._figures["waits for a copy of events"] += 1
            return False
        except HistoryGone as gone:
            gap = range(reader.position, gone.oldest)
            self._judge_gap(reader, history, gap)
            reader.gaps.append(gap)
            reader.position = gone.oldest
            return False
        while starts := index.member_batches(reader.member_id, reader.position, BATCHES_READ):
            for batch in map(index.batch_at, starts):
                reader.received += _reports_in(batch, reader.member_id)
                reader.position = batch.head.last_seq + 1
        reader.position = index.last_seq + 1
        return True

    def _judge_gap(self, reader: Reader, leader: NodeHistory, gap: range) -> None:
        self._figures["gaps announced"] += 1
        last = gap[-1]
        holders = [name for name, one in self._histories.items() if last in one.stored]
        if holders and last >= leader.pruned_before:
            raise Violation(
                "I17",
                f"{leader.node.name} reports to member {reader.member_id} that events {gap.start} "
                f"to {last} are gone, but event {last} is on {' and '.join(holders)}",
            )
