"""A filtered batch reads as the whole one does, for the kinds that were asked for."""

from __future__ import annotations

import random

import pytest

from exchange.model.batches import event_scan
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_filter import filtered, kinds_numbered, numbers_of
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import EventKind, Trade
from exchange.model.layout import CodecError
from exchange.model.wire.codec import BATCH_FORMAT, decode_batch, filter_batch
from exchange.model.wire.records import EVENTS
from tests.exchange.engine.native.whole_market import random_batches


@pytest.fixture(params=["native", "python"])
def either_scan(request, monkeypatch):
    if request.param == "python":
        monkeypatch.setattr(event_scan, "NATIVE_SCAN", False)


@pytest.mark.usefixtures("either_scan")
def test_wanted_events_keep_their_numbers_commands_and_times(seed):
    chance = random.Random(seed)
    for whole in random_batches(chance, 60):
        wanted = kinds_numbered(chance.sample(sorted(EVENTS), chance.randint(0, len(EVENTS))))
        (raw,) = filtered([whole], wanted)
        assert raw == filter_batch(whole.raw, wanted.flags)
        batch = EventBatch(raw)
        assert batch.head == whole.head
        assert batch.kinds == whole.kinds & wanted.mask
        assert batch.events == batch.of_kinds(wanted) == whole.of_kinds(wanted)
        names = "seq", "ts_ns", "log_index", "command_no", "trade_id"
        trades = [whole] if wanted.flags[EventKind.TRADE] else []
        assert list(rows([batch], Trade, *names)) == list(rows(trades, Trade, *names))
        fewer = kinds_numbered(numbers_of(wanted)[::2])
        assert filtered([batch], fewer) == filtered([whole], fewer)


@pytest.mark.usefixtures("either_scan")
def test_a_damaged_batch_is_refused():
    whole = max(random_batches(random.Random(0), 3), key=lambda batch: len(batch.raw))
    for damaged in (whole.raw[:20], whole.raw[:-1], whole.raw[:4] + bytes(4) + whole.raw[8:]):
        with pytest.raises(CodecError):
            filtered([EventBatch(damaged)], kinds_of(Trade))


@pytest.mark.usefixtures("either_scan")
def test_a_whole_batch_cannot_have_a_gap():
    (raw,) = filtered(random_batches(random.Random(0), 1), kinds_of(Trade))
    posing = BATCH_FORMAT.to_bytes(2, "little") + raw[2:]
    with pytest.raises(CodecError, match="unknown event kind 0"):
        decode_batch(posing)
    with pytest.raises(CodecError, match="unknown event kind 0"):
        list(rows([EventBatch(posing)], Trade, "seq"))
