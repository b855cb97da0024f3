"""The preview of a manual price says what it would pay instead of the valuation price."""

from __future__ import annotations

from functools import partial

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.services.clearing.api.servicer import ClearingServicer
from exchange.services.clearing.books.records import Obligation
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    STAFF,
    TODAY,
    XYZ,
    FakeVenue,
)


@pytest.fixture
def venue():
    return FakeVenue()


async def impact(venue, price, **what):
    request = pb.PreviewClearingPriceRequest(price=price, **what)
    answer = await ClearingServicer(venue.keeper).PreviewClearingPrice(request, STAFF)
    assert answer.edition == "0.5"
    return answer.impact


def open_position(venue, key, qty):
    venue.books.settled.add((ALICE, f"#{key}"), qty)
    venue.books.settled.add((BOB, f"#{key}"), -qty)
    return key


def far(symbol, price=110, valuation=100):
    return (
        f"the final price {price} of {symbol} is more than 5 % above the valuation price "
        f"{valuation}. At settlement, "
    )


async def test_a_far_price_for_a_failing_delivery(venue):
    for key, qty in ((1, -10), (2, 0)):
        one = Obligation(key, 2, ABC, TODAY, parts={BOB: (qty, 0)})
        venue.keeper.unread.append(partial(venue.books.obligations.put, key, one))
    assert await impact(venue, "110", obligation_id=1) == (
        "the price 110 of ABC is more than 5 % above the valuation price 100. "
        "bob would pay 1100 USD instead of 1000 for all 10 ABC."
    )
    for key, price in ((1, "105"), (2, "110"), (3, "110")):
        assert await impact(venue, price, obligation_id=key) == ""


async def test_a_futures_price_also_settles_the_options_that_do_not_expire_earlier(venue):
    future = open_position(venue, venue.add_future("F", contract_multiplier=10), 4)
    moved = "the difference moves 400 USD from short to long positions"
    assert await impact(venue, "110", symbol="F") == f"{far('F')}{moved}."
    open_position(venue, venue.add_call("SAME", 95, future), 2)
    open_position(venue, venue.add_call("EARLY", 95, future, days=9), 2)
    assert await impact(venue, "110", symbol="F") == (
        f"{far('F')}{moved}, and the long positions in SAME are worth 3000 USD instead of 1000."
    )
    assert await impact(venue, "105", symbol="F") == ""


async def test_an_options_final_price_is_that_of_all_that_it_delivers(venue):
    option = open_position(venue, venue.add_call("C", 95, qty_decimals=1), 25)
    worth = "the long positions in C are worth {} USD instead of {}.".format
    assert await impact(venue, "110", symbol="C") == far("ABC") + worth(3750, 1250)
    venue.market.extras[option] = {XYZ: 5}  # for each tenth of a contract, so 50 more per share
    assert await impact(venue, "160", symbol="C") == far("ABC", 160, 150) + worth(16250, 13750)


async def test_a_shares_price_settles_only_the_options_that_wait_for_it(venue):
    waiting = open_position(venue, venue.add_call("WAITS", 95), 1)
    open_position(venue, venue.add_call("LIVE", 95), 1)
    assert await impact(venue, "110", symbol="ABC") == ""
    venue.books.price_waits["expiry", waiting] = "it is stale"
    assert await impact(venue, "110", symbol="ABC") == (
        far("ABC") + "the long positions in WAITS are worth 1500 USD instead of 500."
    )
