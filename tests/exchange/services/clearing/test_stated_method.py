"""Whether `option_adjustment` was stated is read from the accepted requests in the log."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.api.v1.clearing_service_pb2 import SetClearingRulesRequest
from exchange.client import SeqNotAvailableError
from exchange.model.store.namespaces import CLEARING_REQUESTS
from exchange.model.store.record_store import RecordChanged, StoredRecord
from exchange.services.clearing.stated_method import was_stated
from exchange.services.runtime import Position
from tests.exchange.services.clearing.service_fakes import FakeVenue, client_error

STATE, RESET, OTHER = '{"option_adjustment": "ratio"}', '{"option_adjustment": null}', "{}"


def change(request_id, patch, key="SetClearingRulesRequest", value=None):
    request = SetClearingRulesRequest(request_id=request_id, rules_json=patch)
    value = value or request.SerializeToString()
    return RecordChanged(0, StoredRecord(1, 1, CLEARING_REQUESTS, key, value, "", ""))


def venue_with(*events):
    """The log has a page for each event, and refuses to read beyond them."""

    async def pages():
        for seq, event in enumerate(events, 1):
            batch = SimpleNamespace(of_kinds=lambda _, event=event: [SimpleNamespace(event=event)])
            yield SimpleNamespace(batches=[batch], position=Position(seq))
        raise client_error("PRUNED", SeqNotAvailableError)

    venue = FakeVenue()
    venue.answers["home.events"] = lambda *_, **__: pages()
    return venue


@pytest.mark.parametrize(
    ("patches", "expected"),
    [([OTHER], False), ([STATE, OTHER], True), ([STATE, RESET], False), ([RESET, STATE], True)],
)
async def test_the_last_change_that_names_the_rule_decides(patches, expected):
    accepted = {str(number): patch for number, patch in enumerate(patches)}
    venue = venue_with(*(change(*item) for item in accepted.items()))
    assert await was_stated(venue.ctx, set(accepted), 99) is expected
    assert venue.calls.take() == [call.home.events(0, kinds=ANY)]


async def test_refused_damaged_and_other_records_do_not_count():
    venue = venue_with(
        change("refused", STATE),
        change("a", STATE, key="RunSettlementRequest"),
        change("a", STATE, value=b"\xff"),
        object(),
        change("a", OTHER),
    )
    assert await was_stated(venue.ctx, {"a"}, 99) is False


async def test_without_any_change_the_log_is_not_read():
    venue = venue_with()
    assert (await was_stated(venue.ctx, set(), 99), venue.calls.take()) == (False, [])


@pytest.mark.parametrize(("through_seq", "notices"), [(1, 0), (2, 1)])
async def test_a_change_that_is_missing_may_have_stated_it(through_seq, notices):
    venue = venue_with(change("a", OTHER))
    assert await was_stated(venue.ctx, {"a", "gone"}, through_seq) is True
    assert len(venue.calls.take("notice")) == notices
