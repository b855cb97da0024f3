"""A venue with token authentication, and clients of two members."""

from __future__ import annotations

import pytest

from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market.active_rules import ActiveRules
from tests.web_rig import web_venue


@pytest.fixture
def edition():
    """Parametrize a test with `edition` to give `rig` another."""
    return NEWEST_EDITION


@pytest.fixture
async def rig(tmp_path, edition):
    async with web_venue(tmp_path, secure=True, edition=edition) as running:
        yield running


@pytest.fixture
async def alice(rig):
    return await rig.http("alice")


@pytest.fixture
async def bob(rig):
    return await rig.http("bob")


@pytest.fixture
def rules_10(monkeypatch):
    """Name it before `rig`."""
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
