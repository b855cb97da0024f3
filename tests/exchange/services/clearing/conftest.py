"""A venue with the clearing service."""

from __future__ import annotations

import pytest

from tests.exchange.services.clearing.rig import open_desk


@pytest.fixture
async def desk(tmp_path):
    async with open_desk(tmp_path) as found:
        yield found
