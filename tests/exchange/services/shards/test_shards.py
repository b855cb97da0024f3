"""A venue of several shards, as clients see it."""

from __future__ import annotations

import asyncio

import pytest

from cli.local.demo.starter_market import equity
from exchange.api.v1.risk_service_pb2 import AccountLimits, FeeSchedule, Restriction
from exchange.client import (
    AsyncClient,
    Client,
    RefusedError,
    ShardsUnconfirmedError,
    UnavailableError,
    cancel_order,
    kill_target,
    mass_cancel,
    new_order,
)
from exchange.config.node_config import OuchConfig
from exchange.model.enums import ExecType, Phase
from exchange.model.store.shards import shard_number
from exchange.node_api.server import NodeApiServer
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def test_a_client_of_any_shard_reaches_every_symbol_and_order(tmp_path):
    async with sharded(tmp_path) as rig:
        placed = {row.name: list(row.symbols) for row in await rig.shards["s2"].operator().shards()}
        assert placed == {"s1": ["ABC", "BTC-USD"], "s2": ["XYZ"]}
        alice, other = rig.shards["s2"].client("alice"), rig.client("alice")
        async with alice.executions() as reports:
            abc = await alice.submit_order("ABC", "buy", 10, "99", cl_ord_id="a")
            xyz = await alice.submit_order("XYZ", "buy", 10, "24", cl_ord_id="x")
            assert {(await anext(reports)).cl_ord_id for _ in "ax"} == {"a", "x"}
        assert [shard_number(one.order_id) for one in (abc, xyz)] == [0, 1]
        assert [row.symbol for row in await other.list_orders()] == ["ABC", "XYZ"]
        assert (await other.get_order(order_id=xyz.order_id)).cl_ord_id == "x"
        assert not (await other.replace_order("x", qty=20, cl_ord_id="y")).is_rejected
        await rig.client("bob").submit_order("XYZ", "sell", 5, "24")
        assert [row.symbol for row in await other.positions()] == ["XYZ"]
        assert (await other.mass_cancel()).report.canceled_count == 2
        assert (await other.cancel_order("never")).is_rejected

        async with alice.executions(1) as everything:
            assert (
                len(
                    {
                        (row.symbol, row.exec_id)
                        for row in [await anext(everything) for _ in range(6)]
                    }
                )
                == 6
            )


async def test_a_retry_through_any_shard_executes_once(tmp_path):
    async with sharded(tmp_path) as rig:
        await rig.client("bob").submit_order("XYZ", "sell", 9, "25")
        order = new_order("XYZ", "buy", 1, "25", cl_ord_id="once")
        clients = [shard.client("alice", routed=True) for shard in rig.shards.values()]
        answers = await asyncio.gather(*(one.send(order) for one in clients))
        assert await refusal(rig.client("alice", routed=False).send(order)) == "WRONG_SHARD"
        assert len({one.order_id for one in answers}) == 1
        assert sorted(row.qty for row in await rig.admin.positions()) == [-1, 1]


async def test_a_wrong_shard_names_the_right_one(tmp_path):
    async with sharded(tmp_path) as rig:
        alice, s2 = rig.client("alice", routed=False), rig.shards["s2"]
        for call in (alice.submit_order("XYZ", "buy", 1, 10**9), alice.order_book("XYZ")):
            with pytest.raises(RefusedError) as refused:
                await call
            assert refused.value.reason == "WRONG_SHARD"
            assert refused.value.fault.metadata == {
                "shard": "s2",
                "endpoints": s2.endpoint,
                "symbol": "XYZ",
            }
        async with alice.order_session() as session:
            there, here = await session.send([new_order(x, "buy", 1, "25") for x in ("XYZ", "ABC")])
        assert there.fault.reason == "WRONG_SHARD"
        assert s2.endpoint in there.fault.message
        assert here.reports[0].order_id
        with pytest.raises(RefusedError, match=f"home shard s1 at {rig.endpoint}"):
            await s2.admin.create_member("carol")


async def test_a_session_answers_in_the_order_sent(tmp_path):
    async with sharded(tmp_path) as rig:
        symbols = ["ABC", "XYZ", "XYZ", "NOPE", "ABC"]
        orders = [new_order(x, "buy", 1, "25", cl_ord_id=f"o{n}") for n, x in enumerate(symbols)]
        async with rig.client("alice").order_session() as session:
            *entered, canceled, rest = await session.send(
                [*orders, cancel_order("o1"), mass_cancel()]
            )
        assert [one.reports[0].cl_ord_id for one in entered] == [one.cl_ord_id for one in orders]
        assert [bool(one.reports[0].order_id) for one in entered] == [x != "NOPE" for x in symbols]
        assert canceled.reports[0].order_id == entered[1].reports[0].order_id
        assert rest.mass_cancel_report.canceled_count == 3


async def test_the_blocking_client_routes_too(tmp_path):
    def trade(endpoint):
        with Client(endpoint, member="alice", timeout=60) as alice:
            ids = [alice.submit_order(x, "buy", 1, "25").order_id for x in ("XYZ", "ABC", "XYZ")]
            assert not alice.cancel_order(order_id=ids[0]).is_rejected
            return ids, [row.order_id for row in alice.shard("s2").list_orders(live_only=True)]

    async with sharded(tmp_path) as rig:
        ids, live = await asyncio.to_thread(trade, rig.endpoint)
        assert live == [ids[2]]


async def test_members_limits_and_keys_hold_on_every_shard(tmp_path):
    async with sharded(tmp_path, secure=True) as rig:
        admin, s2 = rig.admin, rig.shards["s2"]
        await admin.create_member("carol", lei="529900T8BM49AURSDO55")
        await admin.create_account("alice", "hedge")
        await admin.update_account("alice", "hedge", "disabled")
        await admin.set_account_limits("carol", "carol", AccountLimits(max_order_qty=5))
        await admin.set_fee_schedule(FeeSchedule(taker_ppm=100))
        await admin.set_fee_schedule(FeeSchedule(symbol="XYZ", taker_ppm=7))
        await admin.add_restriction(Restriction(member="bob"), "review")
        assert await s2.admin.list_members() == await admin.list_members()
        settings = await admin.risk_settings()
        assert [(row.symbol, row.taker_ppm) for row in settings.fee_schedules] == [
            ("", 100),
            ("XYZ", 7),
        ]
        assert (await s2.admin.risk_settings()).restrictions == settings.restrictions

        key, secret = await rig.api_key("carol")
        carol = s2.client(token=f"{key}:{secret}", routed=False)
        assert [(await carol.submit_order("XYZ", "buy", n, "25")).is_rejected for n in (5, 6)] == [
            False,
            True,
        ]
        await admin.revoke_api_key(key)
        assert await refusal(carol.list_orders()) == "INVALID_TOKEN"
        await admin.remove_restriction(Restriction(member="bob"), "cleared")
        await admin.set_account_limits("carol", "carol", AccountLimits())
        assert (await s2.admin.risk_settings()).account_limits == (
            await admin.risk_settings()
        ).account_limits
        assert not (await rig.client("bob").submit_order("XYZ", "buy", 6, "25")).is_rejected
        assert await refusal(rig.client("bob").add_shard("s3", s2.endpoint)) == "OPERATOR_REQUIRED"


@pytest.mark.parametrize(("dead", "live", "symbol"), [("s1", "s2", "XYZ"), ("s2", "s1", "ABC")])
async def test_the_others_trade_while_a_shard_is_down_and_it_catches_up(
    tmp_path, dead, live, symbol
):
    async with sharded(tmp_path) as rig:
        everywhere = [shard.endpoint for shard in rig.shards.values()]
        gone = {"ABC": "XYZ", "XYZ": "ABC"}[symbol]
        alice = rig.client("alice")
        await alice.submit_order(gone, "buy", 1, "20", cl_ord_id="rests")
        await rig.client("bob").submit_order(gone, "buy", 1, "20")
        async with alice.executions() as reports:
            await rig.stop_shard(dead)
            async with AsyncClient(
                everywhere, member="alice", operator="root", timeout=60
            ) as fresh:
                assert (await fresh.submit_order(symbol, "buy", 1, "20", cl_ord_id="live")).order_id
                assert (await anext(reports)).cl_ord_id == "live"
                assert not (await fresh.cancel_order("live")).is_rejected
                fresh.via(dead).timeout_s = 0.1
                with pytest.raises(UnavailableError, match=f"shard {dead}"):
                    await fresh.list_orders()
                with pytest.raises(ShardsUnconfirmedError) as killed:
                    await fresh.engage_kill_switch(kill_target("member", member="alice"), "test")
                with pytest.raises(ShardsUnconfirmedError) as halted:
                    await fresh.halt("test")
            assert list(killed.value.shards) == list(halted.value.shards) == [dead]
            assert symbol in halted.value.answer.symbols

            await rig.start_shard(dead)
            assert [(await anext(reports)).cl_ord_id for _ in range(2)][1] == "rests"
        admin = rig.operator()

        async def is_halted():
            return (await admin.get_instrument(gone)).phase == Phase.HALTED

        await eventually(is_halted)
        assert [row.member for row in await admin.list_orders(live_only=True)] == ["bob"]
        assert len(await admin.list_kill_switches()) == 1
        assert {symbol, gone} <= {*(await admin.resume("test", direct=True)).symbols}
        assert await refusal(admin.resume("again")) == "WRONG_PHASE"


async def test_a_shard_gets_the_changes_that_it_missed(tmp_path):
    async with sharded(tmp_path) as rig:
        key, secret = await rig.api_key("alice")
        await rig.stop_shard("s2")
        await rig.admin.create_member("carol")
        with pytest.raises(ShardsUnconfirmedError, match="s2"):
            await rig.admin.revoke_api_key(key)
        await rig.restart_node()
        await rig.start_shard("s2")
        s2 = rig.shards["s2"]

        await eventually(lambda: s2.node.core.directory.member_by_name("carol"))
        assert (
            await refusal(s2.client(token=f"{key}:{secret}", routed=False).list_orders())
            == "INVALID_TOKEN"
        )


async def test_a_halt_of_one_shard_stays_there_and_a_plain_one_spreads(tmp_path):
    async with sharded(tmp_path) as rig:
        s1, s2 = (await rig.admin.shard_clients()).values()
        await s1.halt("only here")
        await rig.shards["s2"].admin.engage_kill_switch(kill_target("member", member="bob"), "all")
        await eventually(s1.list_kill_switches)
        assert (await s2.get_instrument("XYZ")).phase == Phase.CONTINUOUS


async def test_a_client_with_a_stale_directory_finds_new_symbols_and_shards(tmp_path):
    async with sharded(tmp_path) as rig:
        alice, old = rig.client("alice"), rig.operator()
        async with alice.order_session() as session:
            await old.shards()
            await rig.admin.add_shard("s3", (await rig.start_cluster("s3")).endpoint)
            for symbol in ("NEW", "NEXT"):
                await rig.admin.create_instrument(equity(symbol, "10"), shard="s3")
            assert list((await old.open_session()).symbols) == ["NEW", "NEXT"]
            (result,) = await session.send([new_order("NEW", "buy", 1, "10")])
        assert shard_number(result.reports[0].order_id) == 2
        assert [
            row.exec_type
            for row in (await alice.cancel_order(order_id=result.reports[0].order_id)).reports
        ] == [ExecType.CANCELED]


async def test_a_symbol_is_listed_once_and_only_an_empty_cluster_joins(tmp_path):
    async with sharded(tmp_path) as rig:
        admin, s2 = rig.admin, rig.shards["s2"]
        assert (
            await refusal(admin.create_instrument(equity("XYZ", "1"), shard="s1"))
            == "SYMBOL_EXISTS"
        )
        assert await refusal(s2.admin.create_instrument(equity("ABC", "1"))) == "WRONG_SHARD"
        assert await refusal(admin.rename_instrument("ABC", "XYZ")) == "SYMBOL_EXISTS"
        assert (
            await refusal(admin.create_instrument(equity("Q", "1"), shard="s9")) == "INVALID_FIELD"
        )
        await admin.rename_instrument("XYZ", "ZYX")
        await admin.create_instrument(equity("XYZ", "1"), shard="s1")
        assert [await rig.operator().shard_of(one) for one in ("XYZ", "ZYX")] == ["s1", "s2"]

        used = await rig.start_cluster("s3")
        await used.admin.create_member("dave")
        for endpoint, text in (
            (used.endpoint, "empty"),
            (s2.endpoint, "already"),
            (rig.endpoint, "already"),
        ):
            with pytest.raises(RefusedError, match=text):
                await admin.add_shard("s3", endpoint)
        assert [row.name for row in await rig.operator().shards()] == ["s1", "s2"]


async def test_ouch_names_the_right_shard(tmp_path):
    async with sharded(tmp_path, node={"ouch": OuchConfig("127.0.0.1:0")}) as rig:
        s2 = rig.shards["s2"]
        here = await OuchClient.connect(await ouch_endpoint(rig.admin), "alice")
        assert await here.next() == ("S", "S")
        here.send(enter("a", stock="XYZ", price=25_0000))
        assert await here.packet() == (b"+", f"XYZ belongs to shard s2 at {s2.endpoint}".encode())
        assert (await here.next()).reason == "S"
        there = await OuchClient.connect(await ouch_endpoint(s2.admin), "alice")
        assert await there.next() == ("S", "S")
        assert (
            shard_number((await there.ask(enter("a", stock="XYZ", price=25_0000))).reference) == 1
        )
        here.close()
        there.close()


async def test_a_client_follows_its_orders_through_a_move(tmp_path):
    async with sharded(tmp_path) as rig:
        clients = [rig.client("alice") for _ in range(5)]  # each learns of the move by itself
        ids = [
            (await x.submit_order("ABC", "buy", 1, "90", cl_ord_id=f"o{n}")).order_id
            for n, x in enumerate(clients)
        ]
        by_id, by_name, entering, in_session, in_mass = clients
        await rig.client("bob").submit_order("ABC", "sell", 1, "90")
        async with (
            by_id.executions() as reports,
            in_session.order_session() as session,
            in_mass.order_session() as other,
        ):
            await rig.admin.move_symbol("ABC", "s2")
            restated = [await anext(reports) for _ in range(4)]
            assert {row.exec_type for row in restated} == {ExecType.RESTATED}

            assert (await by_id.cancel_order(order_id=ids[0])).reject_reason.name == "TOO_LATE"
            assert not (await by_id.cancel_order(order_id=ids[1])).is_rejected
            assert not (await by_name.replace_order("o2", qty=2)).is_rejected
            assert (await entering.submit_order("ABC", "buy", 1, "90", cl_ord_id="o4")).poss_dup
            sent = await session.send([cancel_order("o3"), new_order("ABC", "buy", 1, "90")])
            assert [one.reports[0].exec_type for one in sent] == [ExecType.CANCELED, ExecType.NEW]
            (result,) = await other.send([mass_cancel(symbol="ABC")])
            assert result.mass_cancel_report.canceled_count == 3
        assert sorted(row.symbol for row in await rig.operator().list_instruments()) == [
            "ABC",
            "BTC-USD",
            "XYZ",
        ]
        raw = rig.client("alice", routed=False)
        assert await refusal(raw.submit_order("ABC", "buy", 1, 10**9)) == "WRONG_SHARD"


async def test_a_session_goes_on_without_a_shard_and_takes_it_back(tmp_path):
    async with sharded(tmp_path) as rig:
        alice = rig.client("alice")
        await alice.shards()
        await rig.stop_shard("s2")
        pinned = alice.pinned

        def impatient(name, *more):
            view = pinned(name, *more)
            view.timeout_s = view.timeout_s if rig.shards[name].is_up else 0.1
            return view

        alice.pinned = impatient
        async with alice.order_session() as session:

            async def faults():
                sent = await session.send([new_order(x, "buy", 1, "20") for x in ("ABC", "XYZ")])
                return [one.fault.reason for one in sent]

            async def is_back():
                return await faults() == ["", ""]

            assert await faults() == await faults() == ["", "SHARD_UNAVAILABLE"]
            await rig.start_shard("s2")
            await eventually(is_back)
        assert len(await rig.client("alice").list_orders(symbol="XYZ")) == 1


async def test_a_book_stream_follows_a_move_and_statuses_come_from_all_shards(
    tmp_path, monkeypatch
):
    monkeypatch.setitem(NodeApiServer.__init__.__kwdefaults__, "heartbeat_s", 0.1)
    async with sharded(tmp_path) as rig:
        alice = rig.client("alice")
        async with alice.watch_trading_status() as statuses, alice.watch_book("ABC") as books:
            seen = set()
            while len(seen) < 3:
                seen |= {row.symbol for row in (await anext(statuses)).statuses}
            await rig.admin.move_symbol("ABC", "s2")
            await rig.client("bob").submit_order("ABC", "buy", 7, "90")
            while not (book := await anext(books)).bids():
                pass
            assert book.bids()[0].qty == 7


async def test_trades_and_a_status_follow_a_move(tmp_path, monkeypatch):
    monkeypatch.setitem(NodeApiServer.__init__.__kwdefaults__, "heartbeat_s", 0.1)

    async def trade(qty):
        await rig.client("bob").submit_order("ABC", "sell", qty, "100")
        await rig.client("mm1").submit_order("ABC", "buy", qty, "100")

    async with sharded(tmp_path) as rig:
        alice = rig.client("alice")
        async with (
            alice.trades("ABC", follow_moves=True) as trades,
            alice.watch_trading_status("ABC", "XYZ") as statuses,
        ):
            await trade(1)
            for qty, shard in ((2, "s2"), (3, "s1")):
                await rig.admin.move_symbol("ABC", shard)
                await trade(qty)
                expected = [1, 2] if qty == 2 else [3]
                assert [(await anext(trades)).qty for _ in expected] == expected
            await rig.admin.move_symbol("ABC", "s2")
            await rig.admin.halt("news", symbol="ABC")
            while Phase.HALTED not in {row.phase for row in (await anext(statuses)).statuses}:
                pass
