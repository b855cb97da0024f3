"""Ordinary orders that ask to be routed, their holds, and their fills in the back office."""

from __future__ import annotations

import asyncio
import csv
from contextlib import asynccontextmanager
from functools import partial

import pytest

from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.api.v1.clearing_service_pb2 import GetStatementRequest
from exchange.client import instrument
from exchange.client.away_fill import AwayFill
from exchange.client.messages import AccountLimits, Instrument
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.versions.rules_version import RULES_9
from exchange.node.market.active_rules import ActiveRules
from exchange.services.algos.execution.costs import analyse
from exchange.services.algos.execution.parent import Parent
from exchange.services.algos.execution.simulation import Simulation
from exchange.services.algos.execution.terms import parse_terms
from exchange.services.algos.venues.holds import AwayOrderHold
from exchange.sim import Market
from tests.exchange.services.algos.rig import Algos, position
from tests.exchange.services.algos.test_failures import ChildTrap
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import refusal, venue
from tests.waiting import TIMEOUT_S, eventually
from tests.web_rig import web_venue


@asynccontextmanager
async def routing(
    path,
    *services,
    cash="3000.3",
    kind="CASH",
    config=None,
    start=venue,
    edition=NEWEST_EDITION,
    **limits,
):
    """East offers 30 ABC at 100, for a fee of 0.30."""
    (path / "away").mkdir()
    async with venue(path / "away", edition=edition) as away:
        await away.client("bob").submit_order("ABC", "sell", 30, "100")
        away.relay = await away.cleanup.enter_async_context(ChildTrap(away.endpoint))
        entry = {"name": "east", "address": away.relay.address, "member": "mm2", "fee_ppm": 100}
        config = {"algos": {"venues": [entry], "stale_ms": 30_000}, **(config or {})}
        async with start(path, "algos", *services, config=config, edition=edition) as home:
            terms = AccountLimits(account_type=f"ACCOUNT_TYPE_{kind}", **limits)
            await home.admin.set_account_limits("alice", "alice", terms)
            await home.admin.adjust_cash("alice", "alice", "USD", cash, reason="deposit")
            yield home, away, Algos(home.client("alice"))


@asynccontextmanager
async def in_flight(home, away, alice, side="buy", symbol="ABC"):
    """A child has traded at east, and the service stops before it hears so."""
    trap = away.relay.trap = asyncio.Future()
    key = await alice.submit("route", 30, side=side, symbol=symbol, duration="5m")
    deliver, done = await asyncio.wait_for(trap, TIMEOUT_S)
    deliver()
    await eventually(lambda: position(away.client("mm2")))
    await home.stop("algos")
    yield
    done.set()
    await home.restart("algos")
    await alice.until(key, state="filled")


async def funds(client):
    (balance,) = (await client.portfolios())[0].balances
    assert not await client.amounts_owed()
    return balance.cash, await position(client)


@pytest.mark.parametrize(
    ("kind", "cash", "left"), [("CASH", "3000.3", "0"), ("MARGIN", "1500", "-1500.3")]
)
async def test_canceling_everything_frees_nothing_of_an_away_child(tmp_path, kind, cash, left):
    async with routing(tmp_path, kind=kind, cash=cash) as (home, away, alice):
        async with in_flight(home, away, alice):
            await alice.client.mass_cancel()
            other = await alice.client.submit_order("XYZ", "buy", 1, "25")
            assert other.reject_reason.name == f"INSUFFICIENT_{kind}"
            withdrawal = home.admin.adjust_cash("alice", "alice", "USD", "-1", reason="out")
            assert await refusal(withdrawal) == "INSUFFICIENT_BALANCE"
        assert await funds(alice.client) == (left, 30)


@pytest.mark.parametrize("cause", ["cancel", "tick"])
async def test_shares_cannot_be_sold_twice(tmp_path, cause):
    async with routing(tmp_path, cash="1") as (home, away, alice):
        await home.admin.adjust_position("alice", "alice", "ABC", 30, price="90", reason="in")
        await away.client("bob").submit_order("ABC", "buy", 30, "99.99")
        async with in_flight(home, away, alice, "sell"):
            if cause == "cancel":
                await alice.client.mass_cancel()
            else:
                wider = Instrument(symbol="ABC", tick_size=50_000_000)
                await home.admin.update_instrument(wider, ["tick_size"])
            assert not await alice.client.list_orders(live_only=True)
            again = await alice.client.submit_order("ABC", "sell", 30, "99")
            assert again.reject_reason.name == "INSUFFICIENT_POSITION"
            assert "frozen" in str(again.reports[0])
        assert await funds(alice.client) == ("3000.40003", 0)
        assert not (await alice.client.submit_order("ABC", "buy", 1, "99")).reject_reason


async def listed(v, symbol, kind, **terms):
    terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01"} | terms
    await v.admin.create_instrument(instrument(symbol, kind, reference_price="100", **terms))
    await v.admin.open_session(symbol)


async def test_a_routed_future_keeps_to_the_position_limit(tmp_path):
    account = {"kind": "MARGIN", "cash": "90000", "max_position": 30}
    async with routing(tmp_path, **account) as (home, away, alice):
        for v, size in ((home, 10), (away, 50)):
            await listed(v, "FUT", "future", contract_multiplier=10)
            await listed(v, "BIG", "future", contract_multiplier=size)
        for order in ("FUT sell 10 100", "FUT sell 20 100.01", "BIG sell 1 100"):
            await away.client("bob").submit_order(*order.split())
        assert not (await alice.call("GetConsolidatedBook", symbol="BIG")).asks
        async with in_flight(home, away, alice, symbol="FUT"):
            await alice.client.mass_cancel()
            assert (await alice.client.submit_order("FUT", "buy", 30, "99")).reject_reason
        # At the mark of 100, twenty contracts have lost 0.10 each. The fee was 3.0002.
        assert (await alice.client.portfolios())[0].balances[0].equity == "89994.9998"


async def test_a_rest_order_is_routed_unless_it_is_special_or_in_a_bond(tmp_path):
    async with routing(tmp_path, start=partial(web_venue, orders=False)) as (home, away, alice):
        order = partial((await home.http("alice")).order, "BUY", "30", route=True)
        first, retry = [await order("100", clientOrderId="r", status=202) for _ in range(2)]
        assert first["parent"]["parentId"] == retry["parent"]["parentId"]
        await alice.until(first["parent"]["parentId"], state="filled")
        assert await funds(alice.client) == ("0", 30)
        for v in (home, away):
            await listed(v, "T30", "bond")
        wrong = {"postOnly": True, "timeInForce": "GTC", "orderType": "STOP", "symbol": "T30"}
        for name, value in wrong.items():
            assert name in str(await order("100", status=400, **{name: value}))
        for price in (None, "0"):
            await order(price, orderType="LIMIT", status=400)
        book = await alice.call("GetConsolidatedBook", symbol="T30")
        assert list(book.dropped) == ["east: bonds are not routed"]


async def test_a_hold_outlasts_a_split(tmp_path):
    async with routing(tmp_path) as (home, away, alice):
        async with in_flight(home, away, alice):
            await home.admin.close_session("ABC")
            await home.admin.split_instrument("ABC", 2, 1, "split")
            assert (await alice.client.submit_order("XYZ", "buy", 1, "25")).reject_reason
        assert await funds(alice.client) == ("0", 60)


async def test_a_child_stays_if_its_stop_order_goes_before_the_funds_are_held(
    tmp_path, monkeypatch
):
    async with routing(tmp_path, kind="MARGIN") as (_, away, alice):
        owe = AwayOrderHold._owe  # noqa: SLF001 - the moment cannot be hit from outside

        async def late(hold, *terms):
            await alice.client.mass_cancel()
            return await owe(hold, *terms)

        monkeypatch.setattr(AwayOrderHold, "_owe", late)
        await alice.until(await alice.submit("route", 30, limit="100"), state="canceled")
        assert await funds(alice.client) == ("3000.3", 0)
        assert await position(away.client("mm2")) == 0


async def test_under_rules_9_a_cash_account_still_routes_and_the_operator_is_warned(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_9)
    async with routing(tmp_path, edition=None) as (home, _, alice):
        await alice.until(await alice.submit("route", 30, limit="100"), state="filled")

        async def warned():
            return any("cluster upgrade" in str(x.alarms) for x in await home.admin.services())

        await eventually(warned)
        assert await position(alice.client) == 30


async def test_the_fee_and_the_collar_count(tmp_path):
    async with routing(tmp_path, cash="3000.29", retail=True) as (_, away, alice):
        parent = await alice.until(await alice.submit("route", 30, limit="100"), state="canceled")
        assert parent.note.endswith("INSUFFICIENT_CASH")
        for price in ("26.25", "26.26"):
            await away.client("bob").submit_order("XYZ", "sell", 1, price)
        for state in ("filled", "canceled"):
            key = await alice.submit("route", 1, symbol="XYZ", limit="30")
            parent = await alice.until(key, state=state)
        assert "COLLAR" in parent.note
        assert await funds(alice.client) == ("2974.037375", 1)


@pytest.mark.parametrize("limits", [{}, {"max_position": 50}])
async def test_a_fix_order_takes_all_venues_and_rests_for_the_day(tmp_path, limits):
    async with routing(tmp_path, "fix", cash="5020.3", **limits) as (home, _, alice):
        await home.client("bob").submit_order("ABC", "sell", 10, "101")
        fix = await Trader(home.endpoints["fix"], await home.api_key("alice")).logon()
        order = "55=ABC|54=1|40=2|38=50|100=SMART"
        await fix.ask(f"35=D|11=gtc|{order}|44=101|59=1", "150=8")
        await fix.ask(f"35=D|11=ioc|{order}|44=99|59=3", "150=0")
        await fix.expect("11=ioc|39=C|14=0")
        await fix.ask(f"35=D|11=day|{order}|44=101", "150=0")
        key = (await alice.call("ListParents")).parents[0].parent_id
        await alice.until(key, filled_qty="40", working_qty="10")
        await eventually(lambda: alice.client.list_orders(live_only=True))
        await home.admin.close_session("ABC")
        await alice.until(key, state="canceled")
        assert await funds(alice.client) == ("1010", 40)


@pytest.mark.slow
async def test_away_fills_are_trades_in_statements_and_reports(tmp_path):
    async with routing(tmp_path, "clearing", "history", "reporting") as (home, away, alice):
        await away.client("bob").submit_order("ABC", "buy", 10, "98")
        for order in ("buy 30 100", "sell 10 98"):
            await exctl(home, *f"order submit --member alice ABC {order} --route".split())
            key = (await alice.call("ListParents")).parents[0].parent_id
            await alice.until(key, state="filled")
        forged = AwayFill("east", "buy", "1", "ABC", "1", "USD", "0", "1").reason()
        legs = [
            TransferLeg(member=x, asset="USD", amount=n) for x, n in (("alice", "-1"), ("bob", "1"))
        ]
        await home.admin.transfer(legs, forged, request_id="algo:forged")

        statement = await alice.client.call(GetStatementRequest(format="csv"))
        rows = list(csv.DictReader(statement.content.decode().splitlines()))
        names = "venue", "side", "qty", "price", "fee", "net_amount"
        assert [[row[x] for x in names] for row in rows if row["section"] == "Trades"] == [
            ["east", "buy", "30", "100", "0.30", "-3000.30"],
            ["east", "sell", "10", "98", "0.098", "979.902"],
        ]
        assert [rows[0][x] for x in ("net_deposits", "realised")] == ["2999.30", "-20.20"]
        assert (await alice.client.call(GetStatementRequest())).content.startswith(b"%PDF")
        await exctl(home, "clearing", "reconcile")
        lines = (await exctl(home, "report", "away-fills", "--from", "2020-01-01")).splitlines()
        assert [line.split(",", 4)[4] for line in lines[1:]] == [
            "east,ABC,buy,30,100,3000,0.3,USD",
            "east,ABC,sell,10,98,980,0.098,USD",
        ]


def simulated(offered, **given):
    market = Market(record=True, edition=NEWEST_EDITION)
    abc = market.add_instrument("ABC")
    market.submit("mm", "ABC", "buy", 1, "99")
    market.submit("mm", "ABC", "sell", offered, "101")
    terms = parse_terms(abc, {"side": "buy", "qty": "100"} | given, market.now_ns)
    parent = Parent("p", terms, market.now_ns)
    return market, Simulation(parent, "ABC", {"lit": market}, fees_ppm={"lit": 1000})


def test_a_passive_slice_rests_first_and_then_crosses():
    market, sim = simulated(500, strategy="twap", duration="10s", interval="10s", passive="60")
    sim.step()
    market.submit("bob", "ABC", "sell", 31, "99")
    filled = []
    for _ in range(6):
        market.advance("1s")
        sim.step()
        filled.append(sim.parent.filled)

    assert filled == [30] * 5 + [100]
    assert sim.parent.value == (30 * 99 + 70 * 101) * 10**9


def test_opportunity_cost_is_the_move_of_what_was_not_filled():
    _, sim = simulated(40, strategy="route", limit="101", time_in_force="IOC")
    sim.step()
    cost = analyse(sim.instrument, sim.parent, sim.children, {}, 105 * 10**9)

    # Of 10,000 at arrival: 60 shares missed 5 each, 40 paid 1 each, and the fee was 4.04.
    assert (cost.opportunity_bp, cost.shortfall_bp) == (300, 344.04)
