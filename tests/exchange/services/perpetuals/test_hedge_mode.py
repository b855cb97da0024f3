"""Hedge mode in clearing, FIX and REST, and on shards. Each desk ends by reconciling both sides."""

from __future__ import annotations

import pytest

from exchange.api.v1.clearing_service_pb2 import GetStatementRequest
from exchange.client import Terms
from exchange.client.messages import Instrument
from tests import perpetual_rig
from tests.exchange.services.clearing.accounting.test_accounting import bad_debt_on
from tests.exchange.services.clearing.defaults.test_defaults import (
    BOB,
    account,
    assert_rebuilds,
    debts,
)
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.exchange.services.perpetuals.test_perpetual_books import statement
from tests.perpetual_rig import PERP, set_index
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually
from tests.web_rig import pick, web_venue

slow = pytest.mark.slow


async def hedge(v, short, price, *, mode="cross", name="bob"):
    """An account of bob's has 300, a long of 10 from 100, and a short. Alice is the other side."""
    bob, alice = v.client("bob"), v.client("alice")
    await fund(v.admin, "bob", "300", account=name)
    await fund(v.admin, "alice", "1000")
    await bob.set_position_mode("hedge", account=name)
    await bob.set_leverage(PERP, mode=mode, account=name)
    await alice.submit_order(PERP, "sell", 10, "100")
    await bob.submit_order(PERP, "buy", 10, "100", account=name, terms=Terms(position_side="long"))
    await alice.submit_order(PERP, "buy", short, price)
    terms = Terms(position_side="short")
    await bob.submit_order(PERP, "sell", short, price, account=name, terms=terms)


async def test_statements_show_both_sides_of_a_net_position_of_zero(tmp_path):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await hedge(desk, 10, "103")
        await set_index(desk.admin, "102")
        (held,) = (await desk.admin.portfolios("bob"))[0].holdings
        assert (held.qty, held.long_qty, held.short_qty, held.unrealised) == (0, 10, 10, "30")
        await desk.go(january(10, 1))
        await desk.reconcile()
        sides = "bob", "Position sides", "side qty price pnl"
        for end in ("2040-01-09", "2040-01-10"):
            both = await statement(desk, *sides, end_date=end)
            assert both == ["long 10 100 20.00", "short -10 103 10.00"]
            held = await statement(desk, "bob", "Balances", "asset closing value", end_date=end)
            assert held == [f"{PERP} 0 30.00", "USD 300.00 300.00"]
            names = "value accruals other_changes"
            assert await statement(desk, "bob", "Summary", names) == ["330.00 0.00 0.00"]
        document = await desk.admin.call(GetStatementRequest(member="bob", format="pdf"))
        assert document.content.startswith(b"%PDF")

        await desk.admin.bust_trade(1, "error")
        await desk.reconcile()
        assert await statement(desk, *sides, end_date="2040-01-09") == ["short -10 103 10.00"]
        retired = Instrument(symbol=PERP, status="INSTRUMENT_STATUS_RETIRED")
        await desk.admin.update_instrument(retired, ["status"])
        assert await desk.balances("bob") == {"USD": "310"}


@slow
@pytest.mark.parametrize(
    ("mode", "short", "left", "taken"),
    [("cross", (10, "96"), "260", "0 0"), ("isolated", (4, "100"), "180", "6 80")],
)
async def test_a_default_closes_both_sides(tmp_path, mode, short, left, taken):
    async with open_desk(tmp_path) as desk:
        terms = {**BOB, "prices": [f"{PERP}=80"]}
        await list_perpetual(desk.admin)
        await hedge(desk, *short, mode=mode)
        await desk.cash("mm1", "1000")
        await desk.admin.set_position_mode("hedge", member="mm1")
        await desk.refused("is in hedge mode", "DeclareDefault", **terms)
        await desk.admin.set_position_mode("one_way", member="mm1")
        await desk.do("DeclareDefault", **terms)
        assert await debts(desk) == []
        assert await desk.balances("bob") == {"USD": left}
        assert (
            lines((await desk.admin.perpetual_account(member="bob")).positions, "qty") == ["0"] * 2
        )
        held = (await desk.admin.perpetual_account(member="mm1")).positions
        assert lines(held, "qty entry_price") == [taken]
        sold = await statement(desk, "bob", "Closed lots", "qty pnl")
        assert sold == ["10 -200.00", "-10 160.00" if mode == "cross" else "-4 80.00"]
        await assert_rebuilds(desk)


@slow
@pytest.mark.parametrize("mode", ["cross", "isolated"])
async def test_a_defaulters_customer_keeps_its_hedge(tmp_path, mode):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await account(desk, "ann", independent=True)
        await hedge(desk, 10, "103", mode=mode, name="ann")
        before = await desk.admin.perpetual_account("ann", member="bob")
        await desk.do("DeclareDefault", prices=[f"{PERP}=100"], **BOB)
        after = await desk.admin.perpetual_account("ann", member="mm1")
        assert lines(after.positions, "qty entry_price") == ["10 100", "-10 103"]
        assert (after.wallets, after.positions) == (before.wallets, before.positions)
        assert await desk.balances("bob", account="ann") == {}
        assert await desk.lots("bob", account="ann") == []
        assert sorted(await desk.lots("mm1", "qty", account="ann")) == ["-10", "10"]


@slow
@pytest.mark.parametrize("index", ["80", "120"])
async def test_a_past_day_does_not_cover_an_isolated_side_with_the_other(tmp_path, index):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await hedge(desk, 10, "100", mode="isolated")
        await desk.admin.close_session(PERP)
        await set_index(desk.admin, index)  # one side loses 200, and has 100
        await eventually(desk.client("bob").risk_notices)
        await desk.go(january(10, 1))
        assert await bad_debt_on(desk, 9) == "-100"


async def test_fix(tmp_path):
    async with venue(tmp_path, "fix", "orders", secure=True) as v:
        await list_perpetual(v.admin)
        for member in ("alice", "bob"):
            await fund(v.admin, member, "1000")
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice"), "ALICE").logon()
        change, order = "35=AL|709=3|712=1", f"35=D|55={PERP}|40=2|38=10"
        await fix.ask(f"{change}|710=a|20010=X", "35=AM|722=2")
        await fix.ask(f"{change}|710=b|20010=H", "35=AM|722=3")
        await fix.ask(f"{change}|710=c|55={PERP}|20006=I", "35=AM|722=3")
        refused = await fix.ask(f"{order}|11=x|54=1|44=100|77=O", "150=8|103=11")
        assert "hedge mode" in refused[58]
        await fix.ask(f"{order}|11=y|54=1|44=100|20009=3", "150=8")

        await v.client("bob").submit_order(PERP, "sell", 10, "100")
        await fix.ask(f"{order}|11=in|54=1|44=100|20009=1", "150=0|20009=1")
        await fix.expect("150=F")
        await fix.ask(f"{order}|11=out|54=2|44=104|20009=1", "150=0|18=E|20009=1")
        again = f"35=G|55={PERP}|40=2|38=10|54=2|44=103|41=out"
        await fix.ask(f"{again}|11=turn|20009=2", "35=9")
        await fix.ask(f"{again}|11=nearer|20009=1", "150=5|44=103")
        await fix.ask(f"35=AY|895=0|55={PERP}|902=m|903=0|53=40|20006=I|20009=1", "905=1")
        await fix.ask("35=AN|710=p|724=0", "35=AO|727=2")
        long = await fix.expect("35=AP|704=10|705=0|708=0,140")
        assert long[58].startswith("position_side=1 ")
        assert (await fix.expect("35=AP|704=0|705=0"))[58].startswith("position_side=2 ")


async def test_rest(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        await list_perpetual(v.admin)
        await hedge(v, 10, "100")
        send = (await v.http(token="bob-token")).request
        one_way = {"mode": "one_way"}
        assert "POSITIONS_EXIST" in str(
            await send("POST", "/perpetuals/position-mode", one_way, status=422)
        )
        (held,) = (await send("GET", "/portfolio/bob"))["positions"]
        assert pick(held, "quantity longQuantity shortQuantity") == ["0", "10", "10"]

        order = {"symbol": PERP, "side": "SELL", "quantity": "1", "price": "102"}
        entry = order | {"positionSide": "SHORT", "takeProfitPrice": "97", "stopLossPrice": "104"}
        listed = (await send("POST", "/order-lists/bracket", entry, status=201))["orders"]
        assert [x["positionSide"] for x in listed] == ["SHORT"] * 3
        assert [x.get("reduceOnly", False) for x in listed] == [False, True, True]
        exits = order | {"positionSide": "long", "stopPrice": "96", "clientOrderId": "exits"}
        for _ in range(2):  # the second is a retry
            listed = (await send("POST", "/order-lists/oco", exits, status=201))["orders"]
            assert [pick(x, "positionSide reduceOnly") for x in listed] == [["LONG", True]] * 2
        assert len(await v.client("bob").list_orders(live_only=True)) == 5


@slow
async def test_the_mode_changes_on_all_shards_or_on_none(tmp_path):
    async with sharded(tmp_path, "shards", secure=True) as v:
        await v.admin.create_member("fund")
        await perpetual_rig.list_perpetual(v.admin, shard="s2")
        await perpetual_rig.list_perpetual(v.admin, "HOME-PERP", shard="s1")
        alice, long = v.client("alice", routed=True), Terms(position_side="long")
        for symbol in (PERP, "HOME-PERP"):
            await fund(v.admin, "alice", "100", symbol)
        await alice.submit_order(PERP, "buy", 1, "99")
        assert await refusal(alice.set_position_mode("hedge")) == "OPEN_ORDERS_EXIST"
        await alice.submit_order("HOME-PERP", "buy", 1, "99")
        await alice.mass_cancel()
        for is_retry in (False, True):
            assert (await alice.set_position_mode("hedge", request_id="go")).poss_dup == is_retry
        assert await refusal(alice.set_position_mode("hedge")) == "NO_CHANGE"
        for symbol in (PERP, "HOME-PERP"):
            await alice.submit_order(symbol, "buy", 1, "99", terms=long)
        assert len(await alice.list_orders(live_only=True)) == 2
        await v.admin.add_shard("s3", (await v.start_cluster("s3")).endpoint)
        await perpetual_rig.list_perpetual(v.admin, "NEW-PERP", shard="s3")
        await fund(v.admin, "alice", "100", "NEW-PERP")
        assert not (await alice.submit_order("NEW-PERP", "buy", 1, "99", terms=long)).reject_reason
