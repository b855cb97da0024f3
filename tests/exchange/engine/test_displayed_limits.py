"""Quantity limits in displayed units follow each instrument's decimals, in both engines."""

from __future__ import annotations

import msgspec
import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.money.risk import DISPLAY_FLAGS
from tests.recorder import ABC, buy, replace
from tests.risk_desk import RiskDesk


@pytest.mark.parametrize(
    ("decimals", "most", "rest"), [(0, 2, 1), (2, 250, 50), (9, 25 * 10**8, 5 * 10**8)]
)
def test_orders_of_two_and_a_half_within_a_position_of_three(decimals, most, rest):
    terms = {"qty_decimals": decimals, "lot_size": 1, "min_order_qty": 1, "max_order_qty": 10**12}
    desks = [RiskDesk(build_engine(name)) for name in BUILT_ENGINES]
    for desk in desks:
        desk.open_market(msgspec.structs.replace(ABC, **terms))
        desk.limit(1, flags=int(DISPLAY_FLAGS), max_order_qty=2_500_000, max_position=3_000_000)
        for command, result in (
            (buy(1, "a", most + 1, 1000), "ABOVE_MAX_ORDER_QTY"),
            (buy(1, "b", most, 1000), "accepted"),
            (replace(1, "b", "c", qty=most + 1), "ABOVE_MAX_ORDER_QTY"),
            (buy(1, "d", rest + 1, 1000), "POSITION_LIMIT_EXCEEDED"),
            (buy(1, "e", rest, 1000), "accepted"),
        ):
            assert result in desk.told(command)[0]
    assert desks[0].batches == desks[-1].batches
