"""A venue with token authentication, and clients of two members."""

from __future__ import annotations

import pytest

from tests.web_rig import web_venue


@pytest.fixture
async def rig(tmp_path):
    async with web_venue(tmp_path, secure=True) as running:
        yield running


@pytest.fixture
async def alice(rig):
    return await rig.http("alice")


@pytest.fixture
async def bob(rig):
    return await rig.http("bob")
