"""Markets with and without the native modules."""

from __future__ import annotations

import pytest

from exchange.model.batches import event_scan
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.sim import Market, native


@pytest.fixture(params=["auto", "reference"])
def market(request, monkeypatch):
    if request.param == "reference":
        monkeypatch.setattr(native, "CALLS", None)
        monkeypatch.setattr(event_scan, "NATIVE_SCAN", False)
    made = Market(request.param, record=True, edition=NEWEST_EDITION)
    made.add_instrument("ABC", tick="0.01")
    return made
