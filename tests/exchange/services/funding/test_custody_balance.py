"""The answers that a custodian may give to `balance.get`."""

from __future__ import annotations

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from exchange.services.funding.custodian_clients import (
    CustodianBalance,
    CustodyUnavailable,
    HttpCustodian,
)
from exchange.services.runtime.outbound.webhooks import Signer


async def balance(answer, status=200):
    async def handle(request):
        assert await request.json() == {"type": "balance.get", "asset": "USDT", "network": "ETH"}
        return web.json_response(answer, status=status)

    app = web.Application()
    app.router.add_post("/", handle)
    async with TestServer(app, host="127.0.0.1") as server, aiohttp.ClientSession() as http:
        vault = HttpCustodian("vault", str(server.make_url("/")), Signer("s" * 16), http)
        return await vault.balance("USDT", "ETH")


@pytest.mark.promise("back-office/custody.md", "Balances are exact, and `costs` defaults to 0")
async def test_a_balance_is_exact_and_costs_are_optional():
    answer = {"balance": "2.000000000000000001", "costs": "0.5"}
    assert await balance(answer) == CustodianBalance(2 * 10**18 + 1, 5 * 10**17)
    assert await balance({"balance": "-1"}) == CustodianBalance(-(10**18), 0)


@pytest.mark.promise("back-office/custody.md", "`balance.get` is optional")
@pytest.mark.parametrize("status", [400, 404, 501])
async def test_a_custodian_may_lack_the_instruction(status):
    assert await balance({}, status) is None


@pytest.mark.parametrize(
    ("answer", "status"),
    [
        ({}, 200),
        ({"balance": ""}, 200),
        ({"balance": "1 coin"}, 200),
        ({"balance": "1", "costs": "-1"}, 200),
        ({"balance": "1"}, 500),
    ],
)
async def test_an_unusable_answer_is_not_taken_for_a_balance(answer, status):
    with pytest.raises(CustodyUnavailable):
        await balance(answer, status)
