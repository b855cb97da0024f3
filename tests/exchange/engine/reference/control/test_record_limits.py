"""R12.1: the limit on all records together."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.retirement_views import table_limits
from exchange.model.store.record_store import PutRecord
from exchange.model.versions.rules_version import ActivateRules
from tests.recorder import Recorder


@pytest.mark.slow
@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_version_11_makes_room_in_a_full_market(engine):
    venue = Recorder(build_engine(engine))
    venue.start_under(10)

    def put(number):
        return PutRecord(0, "notes", f"{number:08}", bytes(16_384 - 8), venue.request_id(), "op")

    for first in range(0, 16_384, 64):
        venue.send(*map(put, range(first, first + 64)))
    assert ("record bytes", 256 << 20, 256 << 20) in table_limits(venue.engine.usage(), 10)
    assert venue.told(put(16_384)) == ["admin_rejected LIMIT_REACHED 268435456 bytes of records"]

    venue.send(ActivateRules(11, venue.request_id(), "op"))
    venue.send(put(16_384))
    assert ("records", 16_385, 8_000_000) in table_limits(venue.engine.usage(), 11)
