"""Feeds and routing through ccxt, against our own Binance dialect on loopback."""

from __future__ import annotations

import csv
import time

import pytest
from lxml import etree
from msgspec.structs import replace

from exchange.api.v1.clearing_service_pb2 import GetStatementRequest
from exchange.client import instrument
from exchange.client.messages import AccountLimits, Instrument
from exchange.services.algos.execution.parent import ChildOrder
from exchange.services.algos.venues.markets import RoutedMarkets
from tests.conformance.judges import public_data
from tests.exchange.services.algos.rig import Algos
from tests.exchange.services.algos.test_routed_orders import routing
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.consolidator.rig import (
    ccxt_access,
    fix_feed,
    folder,
    itch_feed,
    quote,
    reaches,
    settings,
)
from tests.exchange.services.reporting.test_reports import ALICE, BOB
from tests.service_rig import refusal
from tests.web_rig import web_venue


@pytest.mark.conformance
async def test_four_protocols_give_the_same_book_and_tape(tmp_path):
    async with web_venue(folder(tmp_path, "out"), "fix", "itch") as out:
        await quote(out.client("mm1"), "99.9", "100.1")
        feeds = {
            "grpc": {"address": out.endpoint, "symbols": ["abc", "NONE"]},
            "fix": await fix_feed(tmp_path, out) | {"symbols": ["ABC", "NONE"]},
            "itch": itch_feed(out) | {"symbols": ["ABC", "NONE"]},
            "ccxt": await ccxt_access(out.url) | {"symbols": {"ABC": "ABC/USD", "NONE": "NO/NE"}},
        }
        config = settings(*({"name": name} | feed for name, feed in feeds.items()))
        async with web_venue(tmp_path, "consolidator", config=config) as v:

            async def offers():
                (market,) = await v.client().consolidated_markets(["abc"], depth=5)
                return {level.price: dict(level.venues) for level in market.book.asks}

            async def tape():
                rows = await v.admin.consolidated_trades("ABC")
                return sorted((x.venue, x.price, x.qty, x.kind) for x in rows)

            await v.client("bob").submit_order("ABC", "sell", 7, "100.2")
            home = {"100.2": {"lit": "7"}}
            await reaches(offers, {"100.1": dict.fromkeys(feeds, "10")} | home)
            http = await v.http("alice")
            socket = await http.socket()
            first = await socket.subscribe("consolidated", market="ABC")
            assert first["data"]["asks"][0]["qty"] == "40"

            await out.client("bob").submit_order("ABC", "buy", 4, "100.1")
            await reaches(offers, {"100.1": dict.fromkeys(feeds, "6")} | home)
            await reaches(tape, [(name, "100.1", "4", "trade") for name in sorted(feeds)])
            streamed = []
            while len(streamed) < 4:
                streamed += (await socket.next())["data"]["trades"]
            path = "/consolidated/trades/ABC?pageSize=3"
            page = await http.request("GET", path)
            rest = await http.request("GET", f"{path}&pageToken={page['nextPageToken']}")
            assert sorted(page["trades"] + rest["trades"], key=lambda x: x["seq"]) == streamed

            await out.admin.halt("news", symbol="ABC")
            await reaches(offers, {"100.1": {"ccxt": "6"}} | home)
            assert {x.problem[:5] for x in await v.admin.outside_feeds()} == {"NONE:"}
            assert await refusal(v.admin.consolidated_markets(["XYZ"])) == "UNKNOWN_SYMBOL"
            await http.request("GET", "/consolidated/markets?depth=51", status=400)


@pytest.mark.conformance
async def test_orders_are_routed_through_ccxt(tmp_path):
    steps = {"tick_size": "0.01", "lot_size": "0.001", "qty_decimals": 8}
    pair = instrument("ETH-USD", "crypto", base_asset="ETH", currency="USD", mic="XLOC", **steps)
    async with web_venue(folder(tmp_path, "out"), secure=True) as out:
        (tmp_path / "key").write_text((await out.http("mm2")).token)
        entry = await ccxt_access(out.url) | {"name": "south", "token_file": "key"}
        entry["symbols"] = {"ETH-USD": "ETH/USD"}
        config = {"algos": {"venues": [entry], "stale_ms": 30_000}}
        async with web_venue(tmp_path, "algos", "clearing", config=config) as v:
            for each in (out, v):
                await each.admin.create_instrument(pair)
                await each.admin.open_session("ETH-USD")
            for order in ("sell 0.1 3000.01", "sell 0.2 3000.02", "buy 1 2900"):
                await out.client("bob").submit_order("ETH-USD", *order.split())
            limits = AccountLimits(account_type="ACCOUNT_TYPE_CASH")
            await v.admin.set_account_limits("alice", "alice", limits)
            await v.admin.adjust_cash("alice", "alice", "USD", "1000", reason="deposit")
            http, alice = await v.http("alice"), Algos(v.client("alice"))
            for side, limit in (("buy", "3001"), ("sell", "2900")):
                order = {"requestId": side, "symbol": "ETH-USD", "side": side, "limit": limit}
                answer = await http.post(
                    "/algos/parents", order | {"qty": "0.3", "strategy": "route"}
                )
                await alice.until(answer["parent"]["parentId"], state="filled")
            balances = (await alice.client.portfolios())[0].balances
            assert {x.currency: x.withdrawable for x in balances if x.cash != "0"} == {
                "USD": "969.995"
            }
            statement = await alice.client.call(GetStatementRequest(format="csv"))
            summary = next(csv.DictReader(statement.content.decode().splitlines()))
            assert float(summary["realised"]) == pytest.approx(-30.005, abs=0.006)

            ctx = v.context("algos")
            south = (await RoutedMarkets.open(ctx)).away["south"][1]
            eth = ctx.directory.instrument_by_symbol("ETH-USD")
            await south.book(eth)
            sent = ChildOrder("sent", "south", -1, 10**7, 2900 * 10**9, time.time_ns())
            outcome = await south.send(eth, sent)
            assert outcome == await south.resolve(eth, sent) == (10**7, 29 * 10**18, 0, True, "")
            with pytest.raises(ConnectionError, match="OrderNotFound"):
                await south.resolve(eth, replace(sent, id="recent", sent_ns=2**62))
            old = replace(sent, id="old", sent_ns=0)
            assert (await south.send(eth, old)).reject
            assert (await south.resolve(eth, old)).reject == "UNVERIFIED"


@pytest.mark.conformance
async def test_an_away_fill_is_a_valid_transaction_report(tmp_path):
    config = {"reporting": {"venue_lei": BOB, "profile": "basic"}}
    async with routing(tmp_path, "history", "reporting", config=config) as (v, _, alice):
        await v.admin.set_member_lei("alice", ALICE)
        await v.admin.update_instrument(Instrument(symbol="ABC", isin="US0378331005"), ["isin"])
        await alice.until(await alice.submit("route", 30, limit="100"), state="filled")
        text = await exctl(v, "report", "transactions", "--from", "2020-01-01")
    document = etree.fromstring(text.encode())
    etree.XMLSchema(file=str(public_data("iso20022/auth.016.001.03.xsd"))).assertValid(document)
    found = [x.text for x in document.iter("{*}LEI", "{*}Unit", "{*}Amt", "{*}TradVn")]
    assert found == [ALICE, BOB, "30", "100", "XOFF"]
