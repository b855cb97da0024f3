"""Five tests, each of which fails for `faulty_bot` and passes `fixed_bot`."""

from __future__ import annotations

import re
from datetime import timedelta
from decimal import Decimal
from importlib import import_module

import pytest
from binance import Client

# The clock starts at a whole minute, and so does the window of the weight limit.
pytestmark = pytest.mark.lockstep(funds={"USDT": 10_000}, start="2024-03-04 12:00")


@pytest.fixture(params=["faulty_bot", "fixed_bot"])
def bot(request, lockstep_venue):
    venue = lockstep_venue
    venue.set_book("BTC-USDT", bids=[(59_990, 5)], asks=[(60_000, 5)])
    client = Client(*venue.keys["alice"], ping=False)
    for name in dir(client):
        if name.endswith("_URL"):  # one that is left out would go to Binance
            setattr(client, name, re.sub(r"^\w+://[^/]+", venue.url, getattr(client, name)))

    def sleep(seconds):
        venue.advance(timedelta(seconds=seconds))

    yield import_module(request.param).Bot(client, sleep)
    client.close_connection()


def test_it_buys_once_after_a_time_out(bot, lockstep_venue):
    for accepted in (True, False):
        lockstep_venue.time_out_next(accepted=accepted)
        bot.buy(Decimal(600))

    assert [str(order.filled.normalize()) for order in lockstep_venue.orders()] == ["0.01", "0.01"]


def test_it_sells_what_it_received(bot, lockstep_venue):
    bot.buy(Decimal(600))
    bot.sell()

    assert [order.filled for order in lockstep_venue.orders()] == [
        Decimal("0.01"),
        Decimal("0.00999"),
    ]


def test_it_skips_an_order_below_the_filters(bot, lockstep_venue):
    lockstep_venue.set_book("BTC-USDT", bids=[(19_990, 5)], asks=[(20_000, 5)])

    bot.buy(Decimal(4))

    assert lockstep_venue.orders() == []


def test_it_writes_a_small_quantity_in_full(bot, lockstep_venue):
    bot.buy(Decimal("5.5"))

    assert [order.filled for order in lockstep_venue.orders()] == [Decimal("0.00009")]


def test_it_keeps_to_the_weight_limit(bot):
    assert list(bot.watch(30)) == [1] * 30
