"""The fixture `sim`: the funding service on a simulated venue."""

from __future__ import annotations

import pytest


@pytest.fixture
async def sim(monkeypatch):
    from tests.exchange.services.funding.simulation import Simulation

    simulation = Simulation(monkeypatch)
    try:
        await simulation.furnish()
        yield simulation
    finally:
        await simulation.stop()
