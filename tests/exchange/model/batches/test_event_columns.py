"""Columns equal the decoded events, with and without the native scanner."""

from __future__ import annotations

from operator import attrgetter

import pytest

from exchange.engine.build import build_engine
from exchange.model.batches import event_scan
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_columns import HEAD, columns, fields, rows
from exchange.model.event import Accepted, Canceled, Rejected, Trade
from exchange.model.layout import FIXED_CODES, CodecError
from exchange.model.wire.records import EVENTS
from tests.exchange.feeds.random_market import random_batches


@pytest.fixture(scope="module")
def batches():
    return list(random_batches(build_engine("auto"), 1, 100))


@pytest.fixture(autouse=True, params=sorted({False, event_scan.NATIVE_SCAN}))
def _scanner(request, monkeypatch):
    monkeypatch.setattr(event_scan, "NATIVE_SCAN", request.param)


def test_every_field_of_every_event(batches):
    usable = {*FIXED_CODES, "id", "name", "text"}
    for kind, layout in EVENTS.items():
        names = [name for name, type_ in fields(layout) if type_ in usable and name not in HEAD]
        assert list(rows(batches, layout.record, *HEAD, *names)) == [
            (seq, b.head.ts_ns, b.head.log_index, no, kind, *(attrgetter(n)(event) for n in names))
            for b in batches
            for seq, no, event in b.events
            if type(event) is layout.record
        ]


def test_several_classes_merge_in_order_with_blanks_for_missing_fields(batches):
    classes = (Accepted, Canceled, Rejected)
    found = list(rows(batches, classes, "request_cl_ord_id", "reason", "seq"))
    assert len(found) > 100
    assert found == [
        (getattr(event, "request_cl_ord_id", ""), getattr(event, "reason", 0), seq)
        for batch in batches
        for seq, _, event in batch.events
        if isinstance(event, classes)
    ]


def test_unknown_fields_and_damaged_batches_are_refused(batches):
    with pytest.raises(ValueError, match="'cost' must be a number or string field of Trade"):
        columns(batches, Trade, "cost")
    with pytest.raises(CodecError):
        columns([EventBatch(batches[0].raw[:-1])], Trade, "price")
