"""Valuing pools at supposed prices, in both engines."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.stress_views import StressQuery
from exchange.model.money.margin import SuppliedMark
from tests.exchange.engine.test_perpetuals import FLAT, MAKER, TRADER, Venue, units


@pytest.mark.parametrize("name", BUILT_ENGINES)
def test_a_hedged_pool_loses_only_if_one_leg_moves_and_nothing_changes(name):
    venue = Venue(engine := build_engine(name))
    venue.open(FLAT, FLAT, wallet="300")
    for number, sides in ((1, (TRADER, MAKER)), (2, (MAKER, TRADER))):
        venue.index(100, number)
        venue.trade(*sides, 10, 100, number)
    before = engine.snapshot()

    (hedged,), after = engine.stress(StressQuery(after=MAKER, move_bp=5000))
    (short,), _ = engine.stress(StressQuery(within=0, move_bp=5000, marks=(SuppliedMark(2),)))

    assert (hedged.equity, hedged.distance, after) == (units(300, 18), 96_000, 0)
    assert (short.equity, short.distance, short.instrument_id) == (units(-200, 18), -84_000, 2)
    assert engine.stress(StressQuery(budget=4)).after == MAKER
    assert engine.snapshot() == before
