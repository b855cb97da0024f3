"""A node with the equity template follows real moves without a change of settings."""

from __future__ import annotations

import time
from datetime import date, datetime

import pytest

from exchange.client import AsyncClient
from exchange.model.enums import Phase
from exchange.schedule.document import TOML, write_document
from exchange.schedule.generation import generate
from exchange.testing.in_process_venue import InProcessVenue
from exchange.venue.apply import plan, send
from exchange.venue.document import TEMPLATES, read_venue

DAY = date(2036, 11, 24)
UNIT = 10**9


@pytest.fixture
async def site(tmp_path):
    hours = generate("XNYS", (DAY, DAY), "equity")
    (tmp_path / "hours.toml").write_text(write_document(hours, TOML))
    text = (TEMPLATES / "equity.toml").read_text()
    text = text.replace("# [[schedules]]\n# file", "[[schedules]]\nfile")
    (tmp_path / "venue.toml").write_text(text.replace("price = 25", "price = 68"))
    site = InProcessVenue(tmp_path)
    try:
        await site.start_node(from_copy=False)
        await send(await plan(site.operator, read_venue(tmp_path / "venue.toml")))
        async with (
            AsyncClient(site.node.endpoint, member="broker") as site.buyer,
            AsyncClient(site.node.endpoint, member="maker") as site.seller,
        ):
            yield site
    finally:
        await site.stop()


async def at(site, clock):
    moment = datetime.fromisoformat(f"{DAY}T{clock}-05:00")
    await site.set_clock(int(moment.timestamp()) * UNIT - time.time_ns())


async def enter_orders(site, symbol, price):
    await site.seller.submit_order(symbol, "sell", 1500, price)
    await site.buyer.submit_order(symbol, "buy", 1000, price, cl_ord_id="limit")
    await site.buyer.submit_order(symbol, "buy", 500, cl_ord_id="market")


async def check_trading(site, symbol, price):
    await site.seller.submit_order(symbol, "sell", 10, price)
    await site.buyer.submit_order(symbol, "buy", 10, cl_ord_id="later")
    for name, qty in (("limit", 1000), ("market", 500), ("later", 10)):
        order = await site.buyer.get_order(name)
        assert (name, order.cum_qty, order.avg_px) == (name, qty, int(price) * UNIT)


async def test_a_share_opens_40_percent_down_and_the_index_halts_it(site):
    await at(site, "09:00")
    await enter_orders(site, "ACME", "60")
    for minute in range(25, 50):
        await at(site, f"09:{minute}")
    await check_trading(site, "ACME", "60")
    (status,) = await site.buyer.trading_status("ACME")
    assert (status.limit_down_px, status.limit_up_px) == (57 * UNIT, 63 * UNIT)

    await site.operator.set_index("INDEX", "930")
    assert (await site.operator.trading_state("ACME")).phase == Phase.HALTED


async def test_an_ipo_offered_at_68_opens_at_146(site):
    await site.operator.start_ipo("BOLT")
    await at(site, "10:00")
    await enter_orders(site, "BOLT", "146")
    await at(site, "13:30")
    await site.operator.release_ipo("BOLT")
    await check_trading(site, "BOLT", "146")
