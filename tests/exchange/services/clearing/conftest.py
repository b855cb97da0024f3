"""A venue with the clearing service."""

from __future__ import annotations

import pytest

from exchange.model.versions.rules_version import RULES_9, RULES_11
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.clearing.rig import open_desk


@pytest.fixture
def without_fences(monkeypatch):
    """Rules version 11, for what a fence would refuse."""
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_11)


@pytest.fixture
async def desk(tmp_path, request):
    options = {"edition": "0.4"} if "without_fences" in request.fixturenames else {}
    async with open_desk(tmp_path, **options) as found:
        yield found


@pytest.fixture
async def old_desk(tmp_path, monkeypatch):
    """The same under rules version 9."""
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_9)
    async with open_desk(tmp_path, edition=None) as found:
        yield found
