"""The HTTP client of a custodian: the fields that it sends, and the answers that it accepts."""

from __future__ import annotations

import json

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from exchange.errors import OperatorFault
from exchange.services.funding.custodian_clients import CustodyUnavailable, HttpCustodian
from exchange.services.funding.payment import Payment
from exchange.services.runtime.outbound.webhooks import Signer
from tests.exchange.services.funding.fakes import units
from tests.exchange.services.funding.rig import SECRET

KEY = "W" + "1" * 24
PAYOUT = Payment(
    KEY,
    "withdrawal",
    "m",
    "a",
    1,
    "BTC",
    units(100),
    units(5),
    network="ETH",
    address="x",
    memo="7",
)


async def instruct(verb, status=200, size=0):
    """Returns the instruction that arrived."""
    received = []

    async def handle(request):
        received.append(await request.read())
        body = json.dumps({"id": KEY, "status": "pending"}).ljust(size)
        code = 200 if request.path == "/moved" else status
        return web.Response(text=body, status=code, headers={"Location": "/moved"})

    async with RawTestServer(handle, host="127.0.0.1") as server, aiohttp.ClientSession() as http:
        vault = HttpCustodian("vault", str(server.make_url("/")), Signer(SECRET), http)
        assert (await vault.withdrawal(verb, PAYOUT)).status == "pending"
    return json.loads(received[0])


async def test_only_send_has_the_payouts_details_and_its_amount_is_net():
    assert await instruct("cancel") == {"type": "withdrawal.cancel", "id": KEY}
    assert await instruct("send") == {
        "type": "withdrawal.send",
        "id": KEY,
        "account": "m/a",
        "asset": "BTC",
        "network": "ETH",
        "amount": "95",
        "fee": "5",
        "address": "x",
        "memo": "7",
    }


async def test_an_answer_has_a_2xx_status_and_up_to_16_kib():
    await instruct("status", 299, 16_384)
    for status, size, problem in (
        (300, 0, "HTTP 300"),
        (307, 0, "HTTP 307"),
        (200, 16_385, "over"),
    ):
        with pytest.raises(CustodyUnavailable, match=problem):
            await instruct("status", status, size)


def test_a_custodian_on_another_host_needs_https():
    with pytest.raises(OperatorFault, match="https"):
        HttpCustodian("vault", "http://vault.invalid/", Signer(SECRET), None)
