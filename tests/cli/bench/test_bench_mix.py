"""The requests of the market maker's mix."""

from __future__ import annotations

import asyncio
from collections import Counter

import pytest

from cli.bench.maker import BenchMaker, MakerMixMarket
from exchange.client.messages import Instrument

LISTED = Instrument(tick_size=1, lot_size=1, tick_table=[{"from_price": 100, "tick_size": 5}])


def test_quotes_follow_the_tick_table():
    assert MakerMixMarket(LISTED, 110).quote_prices(buys=True) == [105, 100, 99, 98, 97]
    assert MakerMixMarket(LISTED, 98).quote_prices(buys=False) == [99, 100, 105, 110, 115]


def test_the_shares_hold_with_many_requests_in_flight():
    kinds, live = Counter(), {}

    async def ask(request):
        kinds["trade" if request.price == 50 else request.kind] += 1
        if request.kind != "new":
            assert live.pop(request.target) != request.price
        await asyncio.sleep(0)
        if request.kind != "cancel":
            live[request.cl_ord_id] = request.price
        return ""

    async def run():
        maker = BenchMaker(MakerMixMarket(LISTED, 50), ask, buys=True)
        await asyncio.gather(*(maker.send([""]) for _ in range(4000)))

    asyncio.run(run())

    assert kinds == pytest.approx({"replace": 2400, "cancel": 600, "new": 600, "trade": 400}, 0.03)
