"""A crash does not flood the node's log."""

from __future__ import annotations

from exchange.feeds.members.risk_notices import LOGGED_PER_S, RiskNotices
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.wire.codec import encode_batch, encode_event


def test_liquidations_are_all_kept_but_only_some_are_logged(caplog):
    notices, event = RiskNotices(Directory()), LiquidationOrdered(1, 1, 1, -1, 0, 1, 1, 0, "USD")
    for second in (1, 2):
        records = [encode_event(event, 0)] * 100
        notices.on_batch(EventBatch(encode_batch(second, second * 10**9, second * 100, records)))
    assert len(list(notices.newest(0, 0, 0))) == 200
    assert len(caplog.records) == 2 * (LOGGED_PER_S + 1)
    assert caplog.messages[-1].startswith("more liquidations follow")
