"""Every call that moves money has an idempotency key, in each interface."""

from __future__ import annotations

import asyncio
import inspect
import time
from functools import partial

import aiohttp
import pytest
from msgspec.structs import replace

from exchange.client import AsyncClient
from exchange.rpc.catalogue import all_rpcs
from exchange.services.web.binance import server
from exchange.services.web.http.routing import ROUTES
from tests.binance_rig import ETH, Key, futures_venue
from tests.exchange.services.funding.rig import funded, incoming
from tests.reference_pages import PROGRAMS, commands
from tests.web_rig import web_venue

MONEY_PERMISSIONS = {"funds", "payments", "clearing", "margin", "trade_adjust"}
MONEY_FIELDS = {"amount", "legs", "funds"}
KEYED_OTHERWISE = {
    "CancelDeposit": "id",
    "CancelWithdrawal": "id",
    "ReceiveFunds": "funds",
    "RepairFunds": "expected_total",
}
MOVE_NOTHING = {
    "RemoveWithdrawalAddress",
    "PublishLiabilities",
    "ReconcileCustody",
}


def test_each_rpc_that_may_move_money_has_a_key():
    fields = {x: {*x.method.input_type.fields_by_name} for x in all_rpcs() if not x.rules.read}
    unkeyed = {
        rpc.name
        for rpc, names in fields.items()
        if rpc.rules.permission in MONEY_PERMISSIONS or names & MONEY_FIELDS
        if KEYED_OTHERWISE.get(rpc.name, "request_id") not in names
    }
    assert unkeyed == MOVE_NOTHING


def test_each_client_method_and_command_that_takes_an_amount_takes_a_key():
    takes = {
        name: {*inspect.signature(method).parameters}
        for name, method in inspect.getmembers(AsyncClient, inspect.iscoroutinefunction)
    }
    takes |= {
        x.command_path: {p.name for p in x.command.params}
        for x in commands(PROGRAMS["exctl"], "exctl")
    }
    moving = {name for name, names in takes.items() if "amount" in names}
    assert moving >= {"move_margin", "exctl cash adjust"}
    assert {name for name in moving if "request_id" not in takes[name]} == set()


def test_each_binance_call_that_takes_an_amount_takes_a_key():
    takes = {
        x.path: {*getattr(x.takes, "__struct_fields__", ())} for x in server.ENDPOINTS if x.rejected
    }
    moving = {path for path, names in takes.items() if "amount" in names}
    assert "/sapi/v1/asset/transfer" in moving
    assert {x for x in moving if not takes[x] & {"client_tran_id", "withdraw_order_id"}} == set()


async def open_isolated(v):
    await v.trader.post("marginType", symbol=ETH, marginType="ISOLATED")
    await v.dealer.limit("SELL", 1, 3000)
    await v.trader.limit("BUY", 1, 3000)


async def isolated_margin(v):
    (position,) = await v.trader.get("/fapi/v3/positionRisk", symbol=ETH)
    return float(position["isolatedWallet"])


@pytest.mark.parametrize(("edition", "left"), [("0.4", 98_990), ("0.3", 98_980)])
async def test_a_repeated_binance_transfer_moves_once(tmp_path, edition, left):
    async with futures_venue(tmp_path, edition=edition) as v:
        trader, now = v.trader, time.time_ns() // 10**6
        first = await trader.transfer(1000, clientTranId="a")
        assert await trader.transfer(1000, clientTranId="a") == first
        assert (await trader.transfer(7, clientTranId="a"))["code"] < 0
        assert "tranId" in await v.dealer.transfer(7, clientTranId="a")
        for _ in range(2):
            assert "tranId" in await trader.transfer(10, timestamp=now)
        assert float((await trader.balances())["USDT"][0]) == left

        await open_isolated(v)
        for _ in range(2):
            await trader.post("positionMargin", symbol=ETH, amount=50, type=1, clientTranId="b")
        assert await isolated_margin(v) == 3000 / 5 + 50


async def test_a_resent_withdrawal_is_made_once_and_rest_routes_have_keys(tmp_path):
    async with funded(tmp_path, rig=web_venue) as d, aiohttp.ClientSession(d.v.url) as session:
        await d.report(incoming("a", "10"))
        ann, path = Key(session, *d.token.split(":")), "/sapi/v1/capital/withdraw/apply"
        terms = {
            "coin": "BTC",
            "address": "home",
            "amount": 1,
            "timestamp": time.time_ns() // 10**6,
        }
        assert await ann.post(path, **terms) == await ann.post(path, **terms)
        assert await d.booked() == "9"

    moving = [
        x for x in ROUTES if {"amount", "trade_id"} & {*getattr(x.takes, "__struct_fields__", ())}
    ]
    assert {x.key_field for x in moving if x.method == "POST"} == {"requestId"}


@pytest.mark.slow
async def test_an_answer_during_an_outage_names_the_key_to_repeat_with(tmp_path):
    async with futures_venue(tmp_path) as v:
        terms = {"member": "trader", "currency": "USDT", "amount": "5", "reason": "in"}
        bearer = {"Authorization": f"Bearer {await v.user_token('rita', 'admin')}"}

        async def adjust(**more):
            answer = await v.trader.session.post(
                "/api/v1/admin/cash", json=terms | more, headers=bearer
            )
            return await answer.json()

        await v.caught_up()
        await v.trader.transfer(1000)
        await open_isolated(v)
        add = partial(v.trader.post, "positionMargin", symbol=ETH, amount=50, type=1)
        await v.stop_node()
        rest, dialect = await asyncio.gather(adjust(), add())
        await v.start_node(replace(v.node.config, listen=v.endpoint))
        assert dialect["code"] == -1007
        for _ in range(2):
            await adjust(requestId=rest["requestId"])
            await add(clientTranId=dialect["msg"].rpartition("=")[2])
        assert float((await v.trader.balances())["USDT"][0]) == 99_005
        assert await isolated_margin(v) == 650
