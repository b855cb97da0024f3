"""Ex-dates (R1.2): open limit orders are adjusted in their order of priority."""

from __future__ import annotations

import msgspec
import pytest

from exchange.model.command import CloseSession, OpenSession
from exchange.model.enums import OrderFlag, TimeInForce
from exchange.model.market.corporate_action import ApplyExDate
from tests.recorder import ABC, buy, sell
from tests.risk_desk import risk_desk

GTC = {"time_in_force": TimeInForce.GTC}


@pytest.fixture
def desk():
    desk = risk_desk(
        msgspec.structs.replace(ABC, lot_size=1, min_order_qty=1, tick_size=5, static_band_bp=0)
    )
    desk.send(buy(1, "low", 10, 990, **GTC), buy(1, "high", 11, 995, **GTC))
    desk.send(buy(1, "cheap", 1, 5, **GTC), sell(2, "ask", 7, 1_005, **GTC))
    desk.send(sell(2, "quote", 9, 1_100, flags=OrderFlag.QUOTE, **GTC))
    return desk


def go_ex(desk, num, den, dividend):
    """The open orders afterwards."""
    desk.send(CloseSession(1, *desk.tail()), ApplyExDate(1, num, den, dividend, *desk.tail(), "ex"))
    desk.send(OpenSession(1, *desk.tail()))
    return open_orders(desk)


def open_orders(desk):
    views = desk.engine.orders(0, 0, 0, 10, live=True)
    return {one.order.cl_ord_id: (one.order.leaves_qty, one.order.price) for one in views}


def test_a_split_rounds_away_from_the_market_and_keeps_priority(desk):
    assert go_ex(desk, 2, 1, 0) == {"low": (20, 495), "high": (22, 495), "ask": (14, 505)}
    desk.send(sell(2, "hit", 23, 495))
    assert open_orders(desk) == {"low": (19, 495), "ask": (14, 505)}


def test_a_dividend_lowers_only_the_bids(desk):
    assert go_ex(desk, 1, 1, 12) == {"low": (10, 975), "high": (11, 980), "ask": (7, 1_005)}


def test_a_reverse_split_cancels_everything(desk):
    assert go_ex(desk, 1, 2, 0) == {}


@pytest.mark.parametrize("terms", [(1, 1, 0), (1, 1, -1), (2, 1, 5), (0, 0, 0)])
def test_it_is_either_a_split_or_a_dividend(desk, terms):
    before = open_orders(desk)
    assert go_ex(desk, *terms) == before
