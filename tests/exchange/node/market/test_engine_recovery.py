"""What a start takes: the events of a long log are compared with the stored ones as they come."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from exchange.engine.port import REFERENCE
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from exchange.node.market import engine_recovery
from storage.data_directory import DataDirectory
from storage.event_layout import EventBatchRecord
from tests.recorder import Recorder, buy


def test_a_start_holds_few_events_in_memory_however_large_the_entries_are(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    market = Recorder()
    market.open_market()
    for number in range(60):
        market.send(*(buy(1, f"{number}-{each}", 1, 1000) for each in range(9)))
    held: list[int] = []

    class Watched(EventIndex[Any]):
        def replayed(self, batches: list[EventBatch]) -> None:
            held.append(sum(len(batch.raw) for batch in batches))
            super().replayed(batches)

    bound = 5_000
    monkeypatch.setattr(engine_recovery, "REPLAY_STORE_BYTES", bound)
    with DataDirectory.open(tmp_path / "data", create=True, cluster_id="c1") as data:
        data.journal.append(list(enumerate(market.entries, 1)))
        for _ in range(2):  # the second time all events are stored
            history = Watched(data.events, EventBatchRecord, raising)
            last = data.journal.last_index
            engine, _ = engine_recovery.recover_engine(REFERENCE, data, history, last)
            assert engine.digest() == market.engine.digest()
            assert history.last_seq == market.engine.next_event_seq - 1
    largest = max(map(len, market.batches))
    assert max(held) < bound + largest
    assert sum(held) == 2 * sum(map(len, market.batches))


def raising(error: BaseException) -> None:
    raise AssertionError("the event index failed") from error
