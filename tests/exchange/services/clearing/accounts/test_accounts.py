"""Lots, returns, charges, statements and notices."""

from __future__ import annotations

import asyncio
import csv
import json
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from aiosmtpd.smtp import SMTP

from exchange.api.v1.risk_service_pb2 import FeeSchedule
from exchange.model.venue.venue_settings import PAPER_MIC
from exchange.services.runtime.outbound.webhooks import Signer
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.service_rig import refusal
from tests.waiting import eventually


async def test_fifo_lifo_and_specific_lots(desk):
    alice = desk.of("alice")
    for price in (100, 101, 102):
        await desk.trade(f"alice bob 10 ABC {price}")
    await desk.trade("bob alice 5 ABC 110")
    await alice.call("SelectTaxLots", method="LIFO")
    await desk.trade("bob alice 5 ABC 110")
    await desk.trade("bob alice 12 ABC 110")
    await alice.call("SelectTaxLots", trade_id=6, lot_ids=["t2"])
    assert await refusal(alice.call("SelectTaxLots", trade_id=6, lot_ids=["T9"])) == "INVALID_FIELD"
    assert await desk.lots("alice", "lot_id qty pnl", closed=True) == [
        "T1 5 50",
        "T3 5 40",
        "T2 10 90",
        "T3 2 16",
    ]
    assert lines((await alice.call("GetPerformance")).results, "realised unrealised value") == [
        "196 74 270"
    ]


async def test_spending_a_coin_closes_its_lot(desk):
    await desk.add("ETH/USD", "crypto", "2000", base_asset="ETH")
    await desk.add("SOL/ETH", "crypto", "0.1", base_asset="SOL", currency="ETH")
    for trade in ("alice bob 2 ETH/USD 2000", "mm1 bob 1 ETH/USD 2500", "alice bob 10 SOL/ETH 0.1"):
        await desk.trade(trade)
    assert await desk.lots("alice") == ["ETH 1 2000", "SOL 10 2500"]
    assert await desk.lots("alice", "asset pnl currency", closed=True) == ["ETH 500 USD"]


async def test_a_fee_in_the_coin_is_booked_and_a_bust_returns_it(desk):
    fees = FeeSchedule(taker_ppm=1000, in_received_asset=True)
    assert await refusal(desk.admin.set_fee_schedule(fees)) == "INVALID_FIELD"  # on a real venue
    await desk.add("ETH/USD", "crypto", "3000", base_asset="ETH", mic=PAPER_MIC)
    await desk.admin.set_fee_schedule(fees)
    await desk.trade("alice bob 2 ETH/USD 3000")
    await desk.reconcile()
    assert await desk.balances("alice") == {"ETH": "1.998", "USD": "-6000"}
    assert await desk.entries("fee conversion") == ["alice -0.002", "alice 6"]
    assert await desk.entries("withdrawal") == []
    await desk.admin.bust_trade(1, reason="wrong price")
    await desk.reconcile()
    assert await desk.balances("alice") == {}


async def test_a_deposit_does_not_count_as_return(desk):
    await desk.cash("alice", "1000")
    await desk.trade("alice bob 10 ABC 100")
    await desk.trade("mm1 bob 1 ABC 110")
    await desk.go(10)
    await desk.cash("alice", "900")
    await desk.trade("mm1 bob 1 ABC 100")
    for period, expected in (
        ({}, "4.5 0"),
        ({"end_date": "2040-01-09"}, "10 100"),
        ({"start_date": "2040-01-10"}, "-5 0"),
    ):
        response = await desk.call("GetPerformance", member="alice", **period)
        assert lines(response.results, "return_percent unrealised") == [expected]


async def test_interest_is_paid_and_charged_monthly_on_settled_cash(desk):
    await desk.configure(
        interest={"USD": {"credit_bp": 100, "debit_bp": 500}}, securities_lending=True
    )
    await desk.trade("alice bob 360 ABC 100")
    await desk.go(january(1).replace(month=2))
    assert await desk.entries("interest") == ["alice -105", "bob 21", "treasury 84"]


async def test_commissions_tiers_and_the_statement(desk):
    await desk.admin.require_cash_accounts(False)  # the statement shows an overdraft
    await desk.admin.create_account("alice", "client")
    await desk.admin.set_fee_schedule(FeeSchedule(taker_ppm=1000))
    await desk.configure(
        commissions={"alice": {"bp": 5, "minimum": 1}},
        tiers=[{"volume": 10_000, "tier": 1, "rebate_bp": 0.5}],
    )
    await desk.trade("alice bob 100 ABC 100", "client")
    await desk.go(10)
    await desk.trade("alice bob 1 ABC 100", "client")
    await desk.admin.adjust_cash("alice", "client", "USD", "16", reason="=1+1")
    assert lines(await desk.of("alice").rows("ListClearedTrades"), "fee commission") == [
        "10 5",
        "0 1",
    ]
    assert await desk.balances("alice", account="alice") == {"USD": "5.5"}
    file = await desk.of("alice").call(
        "GetStatement", account="client", format="CSV", start_date="2040-01-10"
    )
    _, _, cash, trade, deposit = csv.DictReader(file.content.decode().splitlines())
    assert (cash["opening"], trade["net_amount"], cash["closing"]) == (
        "-10015.00",
        "-101.00",
        "-10100.00",
    )
    assert deposit["detail"] == "'=1+1"
    await desk.go(january(10).replace(month=2))
    assert not any(row.fee_tier for row in (await desk.admin.risk_settings()).member_limits)


@pytest.mark.slow
async def test_notices_arrive_by_signed_webhook_and_by_mail_after_a_refusal(tmp_path):
    secret, hooks, mails, replies = "s" * 32, [], [], ["451 try later"]
    (tmp_path / "secret").write_text(secret)

    async def on_hook(request):
        signed = (request.headers[f"webhook-{name}"] for name in ("id", "timestamp", "signature"))
        Signer(secret).verify(*signed, await request.read())
        hooks.append(json.loads(await request.read()))
        return web.Response()

    async def on_mail(_server, _session, envelope):
        if replies:
            return replies.pop()
        mails.append(envelope.content.decode())
        return "250 OK"

    handler, loop = SimpleNamespace(handle_DATA=on_mail), asyncio.get_running_loop()
    smtp = await loop.create_server(lambda: SMTP(handler, hostname="test"), "127.0.0.1", 0)
    async with smtp, RawTestServer(on_hook) as http:
        config = {
            "smtp": {
                "host": "127.0.0.1",
                "port": smtp.sockets[0].getsockname()[1],
                "security": "none",
                "sender": "ccp@venue.test",
            },
            "notify": [
                {
                    "member": "alice",
                    "email": "ops@alice.test",
                    "webhook": str(http.make_url("/")),
                    "secret_file": "secret",
                }
            ],
        }
        async with open_desk(tmp_path, config={"clearing": config}) as desk:
            await desk.configure(margin_calls=True)
            await desk.trade("alice bob 10 ABC 100")
            await desk.do("RunSettlement")
            await eventually(lambda: len(hooks) == 2 and "Amount: 150" in "".join(mails))
    assert [hook["type"] for hook in hooks] == ["trade.confirmed", "clearing_margin.called"]
    assert "Net amount: -1000" in mails[0]
    assert "bob" not in str(hooks + mails)
