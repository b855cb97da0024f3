"""Parent orders on live nodes, through each interface."""

from __future__ import annotations

import asyncio
import json
import time
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from exchange.api.v1.dark_service_pb2 import DarkRules
from exchange.client import kill_target
from exchange.client.messages import AccountLimits
from exchange.services.algos.execution.parent import ChildOrder
from exchange.services.algos.venues.markets import RoutedMarkets
from tests.cli.conftest import Exctl
from tests.exchange.services.algos.rig import Algos, position
from tests.exchange.services.fix.dialogues import parent_orders, play
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import refusal, venue
from tests.waiting import eventually
from tests.web_rig import web_venue


async def test_life_of_a_parent_over_rest(tmp_path):
    async with web_venue(tmp_path, "algos", secure=True) as v:
        http, alice, bob = await v.http("alice"), Algos(v.client("alice")), v.client("bob")
        order = {"requestId": "r", "symbol": "ABC", "side": "buy", "qty": "100", "limit": "99"}
        order |= {"strategy": "iceberg", "displayQty": "10", "variance": "0"}
        key = (await http.post("/algos/parents", order))["parent"]["parentId"]
        assert (await http.post("/algos/parents", order))["parent"]["parentId"] == key
        assert (await http.post("/algos/parents", order | {"qty": 100}))["parent"]["qty"] == "100"
        problem = await http.post("/algos/parents", order | {"size": "7"}, status=400)
        assert problem["field"] == "size"
        await http.post("/algos/parents", order | {"qty": "7"}, status=409)
        assert await refusal(Algos(bob).call("CancelParent", parent_id=key)) == "NOT_FOUND"
        assert not (await Algos(bob).call("ListParents")).parents
        await bob.submit_order("ABC", "sell", 14, "99")
        await alice.until(key, filled_qty="14")
        await eventually(lambda: alice.client.list_orders(live_only=True))
        await v.restart("algos")
        assert len(await alice.client.list_orders(live_only=True)) == 1
        await http.post(f"/algos/parents/{key}/pause", {})
        await alice.until(key, state="paused", working_qty="0")
        assert not await alice.client.list_orders(live_only=True)
        assert await refusal(alice.call("AmendParent", parent_id=key, qty="13")) == "INVALID_FIELD"
        await alice.call("AmendParent", parent_id=key, qty="30", limit="100")
        await bob.submit_order("ABC", "sell", 500, "100")
        await http.post(f"/algos/parents/{key}/resume", {})
        await alice.until(key, state="filled", avg_price="99.533333333")
        assert await position(alice.client) == 30


async def test_halts_and_kill_switches(tmp_path):
    async with venue(tmp_path, "algos", "marketdata") as v:
        alice = Algos(v.client("alice"))
        await v.client("bob").submit_order("ABC", "sell", 500, "100")
        await v.admin.halt("news", symbol="ABC")
        key = await alice.submit("vwap", 100, duration="2h", interval="1h")
        await alice.until(key, note="ABC is not in continuous trading (halted)")
        await v.admin.resume("done", symbol="ABC", direct=True)
        await alice.until(key, filled_qty="50")
        await v.admin.engage_kill_switch(kill_target("member", member="alice"), "test")
        await alice.until(key, state="canceled", note="50 unfilled: a kill switch was engaged")

        other = Algos(v.client("mm1"))
        key = await other.submit("twap", 100, duration="1h", limit="90")
        await v.stop("algos")
        await v.admin.engage_kill_switch(kill_target("member", member="mm1"), "test")
        await v.admin.release_kill_switch(kill_target("member", member="mm1"), "test")
        await v.client("bob").submit_order("ABC", "sell", 500, "90")
        await v.restart("algos")
        await other.until(key, state="canceled", filled_qty="0")


async def test_todays_trades_do_not_bend_a_vwap_schedule(tmp_path):
    async with venue(tmp_path, "algos", "marketdata") as v:
        alice = Algos(v.client("alice"))
        await v.client("bob").submit_order("ABC", "sell", 500, "100")
        await alice.client.submit_order("ABC", "buy", 10, "100")
        await v.caught_up()
        key = await alice.submit("vwap", 100, duration="2h", interval="1h")
        await alice.until(key, filled_qty="50")


async def test_a_released_kill_switch_does_not_cancel_a_later_parent(tmp_path):
    async with venue(tmp_path, "algos") as v:
        alice, target = Algos(v.client("alice")), kill_target("member", member="alice")
        await v.admin.engage_kill_switch(target, "test")
        await v.admin.release_kill_switch(target, "test")
        key = await alice.submit("twap", 10, duration="1h", interval="1h", limit="100")
        await v.restart("algos")
        await v.client("bob").submit_order("ABC", "sell", 10, "100")
        await alice.until(key, state="filled")


async def test_exctl(tmp_path):
    async with venue(tmp_path, "algos") as v:

        async def algo(line, code=0):
            return (
                await asyncio.to_thread(Exctl(v.endpoint), "algo", *line.split(), code=code)
            ).stdout

        await v.client("bob").submit_order("ABC", "sell", 70, "100")
        await v.client("bob").submit_order("ABC", "sell", 70, "101")
        await v.client("bob").submit_order("ABC", "buy", 70, "99")
        assert "101" in await algo("book ABC")
        line = "submit --member alice ABC buy 100 --strategy sweep --duration 1m --limit 100.50"
        assert "30 unfilled: no venue quotes" in await algo(f"{line} --wait", 1)
        key = (await Algos(v.admin).call("ListParents")).parents[0].parent_id
        assert key in await algo("list")
        assert "lit 70 at 100" in await algo(f"routes {key}")
        await algo(f"cancel --member alice {key}", 1)
        assert "50.2513" in await algo(f"report --out {tmp_path}/report.html")
        assert "<svg" in (tmp_path / "report.html").read_text()
        assert len(json.loads(await algo("report -o json"))["costs"]) == 1
        await algo("designate bob ABC --max-spread-bp 200 --min-qty 70")

        async def measured():
            return (await Algos(v.admin).call("ListMakerObligations")).obligations

        (row,) = await eventually(measured)
        assert (row.presence, row.spread_bp, row.qty, row.met) == (100, 200, "70", True)
        assert "bob" in await algo("obligations")


async def test_fix(tmp_path):
    async with venue(tmp_path, "algos", "fix") as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await play(parent_orders, fix, v)
        await fix.ask("35=D|11=x|55=ABC|54=1|40=2|38=5|44=99|847=1001|111=50", "150=0")
        await fix.logout()
        await v.restart("fix")
        await v.client("bob").submit_order("ABC", "sell", 5, "99")
        await fix.logon()
        await fix.expect("150=F|11=x|39=2|32=5")
        await fix.logout()


@asynccontextmanager
async def two_venues(path, protocol, **settings):
    (path / "away").mkdir()
    async with venue(path / "away", "fix") as away:
        (path / "key").write_text(":".join(await away.api_key("mm2")))
        address = away.endpoints["fix"] if protocol == "fix" else away.endpoint
        entry = {"name": "east", "protocol": protocol, "address": address, "token_file": "key"}
        config = {"algos": {"venues": [entry | {"fee_ppm": 100} | settings], "stale_ms": 30_000}}
        async with venue(path, "algos", config=config) as home:
            yield home, away


@pytest.mark.parametrize("protocol", ["grpc", "fix"])
async def test_routing_risk_checks_and_booking(tmp_path, protocol):
    async with two_venues(tmp_path, protocol) as (home, away):
        alice, bob = Algos(home.client("alice")), home.client("bob")
        await home.admin.set_account_limits(
            "alice", "alice", AccountLimits(account_type="ACCOUNT_TYPE_CASH")
        )
        await away.client("bob").submit_order("ABC", "sell", 30, "100")
        key = await alice.submit("sweep", 100, limit="101", duration="5m")
        await alice.until(key, state="paused", note="a child was rejected: INSUFFICIENT_CASH")
        assert await position(away.client("mm2")) == 0
        await alice.call("CancelParent", parent_id=key)

        await home.admin.adjust_cash("alice", "alice", "USD", "20000", reason="test")
        await home.admin.set_dark_rules(
            "ABC", DarkRules(is_open=True, is_continuous=True, min_block_qty=20)
        )
        await bob.submit_order("ABC", "sell", 500, "101")
        await bob.submit_order("ABC", "buy", 500, "98")
        await bob.submit_order("ABC", "sell", 20, book="dark")
        key = await alice.submit("sweep", 100, limit="101", duration="5m")
        await alice.until(key, state="filled")
        (cost,) = (await alice.call("GetExecutionCosts", parent_id=key)).costs
        assert [(x.venue, x.filled_qty, x.avg_price, x.fees) for x in cost.venues] == [
            ("dark", "20", "99.5", "0"),
            ("east", "30", "100", "0.3"),
            ("lit", "50", "101", "0"),
        ]
        await away.client("bob").submit_order("ABC", "buy", 10, "100")
        await alice.until(
            await alice.submit("sweep", 10, side="sell", limit="99", duration="5m"), state="filled"
        )
        (balance,) = (await alice.client.portfolios())[0].balances
        assert (balance.cash, balance.reserved, await position(alice.client)) == (
            "10959.6",
            "0",
            90,
        )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "settings"), [("grpc", {}), ("fix", {}), ("fix", {"check_terms": False})]
)
async def test_a_venue_with_other_terms_is_left_out(tmp_path, protocol, settings):
    async with two_venues(tmp_path, protocol, **settings) as (home, away):
        await away.client("bob").submit_order("ABC", "sell", 30, "100")
        ctx = home.context("algos")
        abc = ctx.directory.instrument_by_symbol("ABC")
        markets = await RoutedMarkets.open(ctx)
        for key, (name, ours) in enumerate((("currency", "EUR"), ("contract_multiplier", 10))):
            view = await markets.view(replace(abc, instrument_id=key, **{name: ours}))
            assert ("east" in [one.venue for one in view.books]) == bool(settings)
            assert settings or f"there and {ours} here" in ctx.alarms["venue east"]


@pytest.mark.parametrize("protocol", ["grpc", "fix"])
async def test_resolving_finds_a_fill_or_shuts_out_a_late_child(tmp_path, protocol):
    async with two_venues(tmp_path, protocol) as (home, away):
        await away.client("bob").submit_order("ABC", "sell", 30, "100")
        ctx = home.context("algos")
        east, abc = (
            (await RoutedMarkets.open(ctx)).away["east"][1],
            ctx.directory.instrument_by_symbol("ABC"),
        )
        arrived, late = (ChildOrder(x, "east", 1, 10, 10**11, time.time_ns()) for x in "ab")
        sent = await east.send(abc, arrived)
        assert await east.resolve(abc, arrived) == sent == (10, 10**12, 0, True, "")
        assert await east.resolve(abc, late) is None
        assert (await east.send(abc, late)).reject
        assert await east.resolve(abc, late) is None
        assert await position(away.client("mm2")) == 10
