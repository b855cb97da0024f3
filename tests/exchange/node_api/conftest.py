"""One market behind a server, new for each test."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from tests.clock import Clock, loop_clock
from tests.exchange.node_api.venue import Venue

__all__ = ["loop_clock"]


@pytest.fixture
async def venue(loop_clock: Clock) -> AsyncIterator[Venue]:
    """A stocked market: members m1 and m2, instrument ABC in continuous trading."""
    async with Venue() as made:
        yield made
