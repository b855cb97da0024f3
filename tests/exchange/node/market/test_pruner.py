"""The pruner of a node whose oldest events were copied from a peer."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from exchange.config.node_config import RetentionConfig
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CreateMember
from exchange.node.market.pruner import Pruner
from storage.data_directory import DataDirectory
from storage.event_floor import EventFloor
from storage.event_layout import EventBatchRecord
from tests.recorder import Recorder

JOINED_AT = 20


async def pruned(path, limits, copied_from, *, peers_snapshot=0, copies_meanwhile=False):
    """The entries at which the events begin and the floor stands, after one pass."""
    market = Recorder()
    for number in range(JOINED_AT):
        market.records(CreateMember(f"m{number}", f"r{number}", "op"))

    starts = [EventBatch(raw).head.first_seq for raw in market.batches]
    starts.append(market.engine.next_event_seq)

    def copy(first):
        if older := market.batches[first - 1 : starts.index(history.first_seq)]:
            history.prepend(older, {})

    def consumers():  # asked in the middle of a pass
        if copies_meanwhile:
            copy(1)
        return {}

    async def of_peers():
        return peers_snapshot

    with DataDirectory.open(path / "data", create=True) as data:
        data.journal.begin_after(JOINED_AT, bytes(16))
        history = EventIndex(data.events, EventBatchRecord, pytest.fail)
        history.begin_at(starts[-1])
        copy(copied_from)
        pruner = Pruner(
            limits,
            data,
            SimpleNamespace(first_index=JOINED_AT + 1),
            history,
            alarm=pytest.fail,
            on_fault=pytest.fail,
            consumers=consumers,
            peers_snapshot=of_peers,
        )
        await pruner.prune()
        await pruner.stop()
        await history.stop()
        return tuple(
            starts.index(seq) + 1 for seq in (history.first_seq, EventFloor(data.meta).seq)
        )


@pytest.mark.parametrize(("peers_snapshot", "first"), [(0, 1), (7, 8), (15, 16)])
async def test_no_limit_takes_events_after_a_peers_oldest_snapshot(tmp_path, peers_snapshot, first):
    left = await pruned(tmp_path, RetentionConfig(bytes=1), 1, peers_snapshot=peers_snapshot)
    assert left == (first, first)


@pytest.mark.parametrize("copied_from", [10, JOINED_AT + 1])
async def test_events_that_arrive_during_a_pass_stay(tmp_path, copied_from):
    left = await pruned(tmp_path, RetentionConfig(days=1), copied_from, copies_meanwhile=True)
    assert left == (1, 1)
