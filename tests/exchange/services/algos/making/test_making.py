"""The market maker, and the measurement of obligations."""

from __future__ import annotations

import asyncio
import json
import time
from decimal import Decimal
from functools import partial

import pytest

from exchange.api.v1.common_pb2 import Order
from exchange.client import instrument
from exchange.services.algos.config import MakerConfig
from exchange.services.algos.making.live import LiveMaker
from exchange.services.algos.making.obligations import ObligationTally
from exchange.services.algos.making.quoter import Quoter, black_scholes
from exchange.sim import Market
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index, set_terms, trade
from tests.service_rig import venue
from tests.waiting import eventually

S, CENT = 10**9, 10**7
CONFIG = MakerConfig("mm1", "ABC", Decimal(10), Decimal(55), Decimal(100), stale_s=1)


def test_black_scholes():
    assert black_scholes(100, 100, 1, 0.2, 0.05, is_call=True) == pytest.approx(10.4506, abs=1e-4)
    assert black_scholes(100, 100, 1, 0.2, 0.05, is_call=False) == pytest.approx(5.5735, abs=1e-4)
    assert black_scholes(90, 100, 0, 0.2, 0.05, is_call=False) == 10


def test_quotes_lean_against_inventory_and_stop_at_limits():
    quoter = Quoter(CONFIG, Market().add_instrument("ABC"))
    quoter.observe(0, 100 * S)
    assert quoter.quotes(0) == {1: (9997 * CENT, 10), -1: (10_003 * CENT, 10)}
    quoter.fill(50, 100 * S)
    assert quoter.quotes(0) == {1: (9996 * CENT, 5), -1: (10_002 * CENT, 10)}
    assert not quoter.quotes(2 * S)
    quoter.observe(2 * S, 98 * S)
    assert not quoter.quotes(2 * S)
    assert quoter.breach == "the loss of 100.00 reached max_loss 100"


def test_only_displayed_size_meets_an_obligation():
    tally, bid = ObligationTally("mm1", 1, 200, 10, 90), Order(side=1, price=99, leaves_qty=10)
    for ask in ({}, {"price": 102}, {"leaves_qty": 9}, {"flags": 2}, {"terms": {"display_qty": 1}}):
        tally.observe([bid, Order(**{"side": 2, "price": 101, "leaves_qty": 10} | ask)], 0)
    assert (tally.samples, tally.two_sided, tally.compliant) == (5, 2, 1)


async def quoted(client, symbol, count):
    async def look():
        orders = await client.list_orders(symbol=symbol, live_only=True)
        return len(orders) == count and [sorted(order.price / S for order in orders)]

    return (await eventually(look))[0]


async def test_quotes_are_pulled_when_data_hangs(tmp_path):
    async with venue(tmp_path, "algos") as v:
        quoter = Quoter(CONFIG, v.context("algos").directory.instrument_by_symbol("ABC"))
        client, flowing = v.client("mm1"), asyncio.Event()

        async def refresh():
            await flowing.wait()
            quoter.observe(time.time_ns(), 100 * S)

        task = asyncio.create_task(LiveMaker(client, [quoter], print).run(refresh, 0.05))
        for change, count in (
            (flowing.set, 2),
            (flowing.clear, 0),
            (flowing.set, 2),
            (task.cancel, 0),
        ):
            change()
            assert len(await quoted(client, "ABC", count)) == count
        await asyncio.wait([task])


async def test_a_hosted_maker_values_an_option_and_stays_out_after_a_breach(tmp_path):
    limits = {"member": "mm1", "qty": 10, "max_position": 10, "max_loss": 5, "volatility": 0.2}
    makers = [limits | {"symbol": symbol} for symbol in ("ABC", "CALL")]
    async with venue(tmp_path, "algos", config={"algos": {"makers": makers}}) as v:
        mm, bob = v.client("mm1"), v.client("bob")
        await eventually(
            lambda: "not listed" in v.context("algos").alarms.get("maker mm1/CALL", "")
        )
        call = instrument("CALL", "option", currency="USD", mic="XLOC", tick_size="0.01")
        call.option.MergeFrom(
            type(call.option)(underlying="ABC", strike_price=100 * S, option_type=1, style=1)
        )
        call.expiry_time.FromSeconds(int(time.time()) + 365 * 86_400)
        await v.admin.create_instrument(call)
        await v.admin.open_session("CALL")
        await v.restart("algos")
        assert await quoted(mm, "CALL", 2) == [7.96, 7.97]

        async def sold():
            return (await bob.submit_order("ABC", "sell", 50, "99", tif="IOC")).cum_qty

        assert await eventually(sold) == 10
        await bob.submit_order("ABC", "sell", 50, "98")
        await eventually(lambda: "max_loss" in v.context("algos").alarms.get("maker mm1/ABC", ""))
        await quoted(mm, "ABC", 0)
        for _as_written_and_unreadable in range(2):
            await v.restart("algos")
            await eventually(
                lambda: "before the restart" in v.context("algos").alarms.get("maker mm1/ABC", "")
            )
            await v.admin.put_record("algos.breaches", "mm1/ABC", b'{"format": 2}')


async def test_a_hosted_maker_counts_more_than_its_fills(tmp_path):
    alarms = {
        "SPLIT": "was split 1 for 10",
        "GIVEN": "max_position",
        "BUST": "max_position",
        "PRICE": "the loss of 10.00",
        "COIN": "max_position",
        PERP: "max_loss",
    }
    limits = {"member": "mm1", "qty": 1, "max_position": 10, "max_loss": 4}
    makers = [limits | {"symbol": symbol} for symbol in (*alarms, "ABC")]
    async with venue(tmp_path, "algos", config={"algos": {"makers": makers}}) as v:
        admin, mm, bob = v.admin, v.client("mm1"), v.client("bob")
        await v.stop("algos")
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "reference_price": "100"}
        for symbol in alarms.keys() - {PERP}:
            asset = "CN" if symbol == "COIN" else ""
            await admin.create_instrument(instrument(symbol, "crypto", base_asset=asset, **terms))
            await admin.open_session(symbol)
        await list_perpetual(admin)
        for member in ("mm1", "bob"):
            await fund(admin, member, "10000")
        bought = {symbol: await trade(mm, bob, 5, "100", symbol) for symbol in alarms}
        await trade(bob, mm, 12, "100", "BUST")
        for side, price in (("buy", "99"), ("sell", "101")):
            await bob.submit_order("PRICE", side, 1, price)
        await v.restart("algos")
        for symbol in alarms:
            await quoted(mm, symbol, 2)

        await admin.adjust_position("bob", "bob", "ABC", 50, price="100", reason="in")
        await admin.close_session("SPLIT")
        await admin.split_instrument("SPLIT", 1, 10, "reverse")
        await admin.adjust_position("mm1", "mm1", "GIVEN", 6, price="100", reason="in")
        await admin.bust_trade(bought["BUST"], "error")
        await admin.correct_trade(bought["PRICE"], "error", price="102")
        for amount in ("5.5", "0.5"):
            await admin.adjust_cash("mm1", "mm1", "CN", amount, reason="in")
        await set_terms(
            admin,
            interest_rate="0.01",
            interest_clamp="0.01",
            funding_cap="0.01",
            funding_interval_ns=S,
        )
        await set_index(admin, "100")
        raised = v.context("algos").alarms
        for symbol, text in alarms.items():
            assert text in await eventually(partial(raised.get, f"maker mm1/{symbol}"))
            await quoted(mm, symbol, 0)
        await quoted(mm, "ABC", 2)


@pytest.mark.slow
async def test_a_hosted_makers_loss_outlasts_a_restart(tmp_path):
    maker = {"member": "mm1", "symbol": "ABC", "qty": 1, "max_position": 10, "max_loss": 14}
    async with venue(tmp_path, "algos", config={"algos": {"makers": [maker]}}) as v:
        mm, bob = v.client("mm1"), v.client("bob")

        def alarm():
            return v.context("algos").alarms.get("maker mm1/ABC", "")

        def saved():
            return v.context("algos").records.decoded("algos.pnl", "mm1/ABC", dict) or {}

        await v.stop("algos")
        bought = await trade(mm, bob, 5, "100", "ABC")
        for side, price in (("buy", "97"), ("sell", "103")):
            await bob.submit_order("ABC", side, 1, price)
        await v.restart("algos")
        await quoted(mm, "ABC", 2)
        await v.admin.correct_trade(bought, "error", price="102")
        await eventually(lambda: saved().get("pnl", {}).get("profit"))
        await v.stop("algos")
        await quoted(mm, "ABC", 0)
        await bob.submit_order("ABC", "sell", 1, "101")  # the position loses 5 more
        await v.restart("algos")
        assert "the loss of 15.00" in await eventually(alarm)

        await v.stop("algos")
        await v.admin.delete_record("algos.breaches", "mm1/ABC")
        former = {"settings": maker | {"max_loss": 13}, "pnl": {"profit": -(10**30)}}
        await v.admin.put_record("algos.pnl", "mm1/ABC", json.dumps(former).encode())
        await v.restart("algos")
        await quoted(mm, "ABC", 2)
        await v.stop("algos")
        await v.admin.put_record("algos.pnl", "mm1/ABC", b'{"format": 2}')
        await v.restart("algos")
        assert "cannot be read" in await eventually(alarm)
