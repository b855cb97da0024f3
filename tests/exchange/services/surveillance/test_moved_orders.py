"""Orders that move to another shard with their symbol."""

from __future__ import annotations

import pytest

from exchange.model.batches.batch import EventBatch
from exchange.model.store.shard_transfer import SetShardNumber
from exchange.services.surveillance.detection.anomaly import CANCELS, ORDERS, VOLUME
from exchange.services.surveillance.monitoring import monitor
from exchange.services.surveillance.thresholds import Thresholds
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.exchange.engine.reference.shards.test_symbol_move import OTHER, move
from tests.recorder import buy, cancel


@pytest.mark.parametrize("fold", [monitor.FOLD, None], ids=["native", "plain"])
def test_a_move_counts_as_no_order_and_no_cancel(fold, monkeypatch):
    def counts(shard, instrument_id):
        watching = monitor.Monitor(Thresholds())
        watching.feed([EventBatch(raw) for raw in shard.batches])
        minute = watching.state.markets[instrument_id].traders[1].minute
        return minute[ORDERS], minute[VOLUME], minute[CANCELS]

    monkeypatch.setattr(monitor, "FOLD", fold)
    source, target = Shard(), Shard()
    source.open_market()
    target.send(SetShardNumber(1, "n", "op"))
    target.open_market(OTHER)
    source.send(buy(1, "a", 10, 1_000), buy(1, "b", 10, 1_000))
    move(source, target)
    target.send(buy(1, "new", 15, 1_000, instrument_id=2), cancel(1, "a", "c"))
    assert counts(source, 1) == (2, 20, 0)
    assert counts(target, 2) == (1, 15, 1)
