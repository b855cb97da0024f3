"""A venue with the clearing service."""

from __future__ import annotations

import pytest

from exchange.model.versions.rules_version import RULES_9
from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.clearing.rig import open_desk


@pytest.fixture
async def desk(tmp_path):
    async with open_desk(tmp_path) as found:
        yield found


@pytest.fixture
async def old_desk(tmp_path, monkeypatch):
    """The same under rules version 9."""
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_9)
    async with open_desk(tmp_path, edition=None) as found:
        yield found
