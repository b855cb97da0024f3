"""The order store on one shard, through gRPC, REST and the Binance dialect."""

from __future__ import annotations

import asyncio
import struct
import time
from unittest import mock

import pytest

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.order_service_pb2 import SubmitOrderRequest
from exchange.api.v1.order_service_pb2_grpc import OrderServiceStub
from exchange.client import NotFoundError, cancel_order, new_order
from exchange.client.messages import FeeSchedule, Instrument
from exchange.config.node_config import LimitsConfig
from exchange.model.orders.identity import session_scope
from exchange.model.orders.order_record import ORDER_STATE
from exchange.model.orders.order_state import OrderState
from exchange.services.orders import paging, retention
from exchange.services.orders.config import Config
from exchange.services.orders.records import StoredOrder, decode, done, encode
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.peers import order_history
from tests.exchange.services.web.binance.test_binance import padded, signed
from tests.service_rig import refusal, venue
from tests.waiting import eventually
from tests.web_rig import pick, web_venue

PX = 10**9


async def trade(v, qty, price="100", symbol="ABC", **options):
    await v.client("bob").submit_order(symbol, "sell", qty, price)
    return await v.client("alice").submit_order(symbol, "buy", qty, price, **options)


async def quote(client, count, account="", prefix="q"):
    """Enter and cancel orders that do not trade."""
    async with client.order_session() as session:
        for at in range(0, count, 500):
            commands = []
            for name in (f"{prefix}{number}" for number in range(at, min(at + 500, count))):
                order = new_order("ABC", "buy", 1, 99 * PX, cl_ord_id=name, account=account)
                commands += order, cancel_order(name)
            assert all(x.reports[0].order_id for x in await session.send(commands))


async def follow_one_order(v):
    """Also run on PostgreSQL."""
    alice, bob = v.client("alice"), v.client("bob")
    await v.admin.set_fee_schedule(FeeSchedule(maker_ppm=1000, taker_ppm=2000))
    await alice.submit_order("ABC", "buy", 10, "99", cl_ord_id="a")
    await alice.replace_order("a", price="100", cl_ord_id="b")
    for size in (1, 2, 3):
        await bob.submit_order("ABC", "sell", size, "100")
    await alice.cancel_order("b", cl_ord_id="c")
    await alice.submit_order("ABC", "buy", 7, "100", cl_ord_id="a")
    await alice.submit_order("ABC", "buy", 1, "100.001", cl_ord_id="off-tick")
    await alice.submit_order("ABC", "buy", 1, "98", cl_ord_id="day")

    for name in "abc":
        record = await alice.order_record(name)
        assert (record.order.cum_qty, record.order.price) == (6, 100 * PX)
        assert record.order == await alice.get_order(order_id=1)
        assert record.cancel_reason == api.CANCEL_REASON_REQUESTED
        assert (record.order_ids, record.cl_ord_ids) == ([1], ["a", "b", "c"])
    assert "tick" in (await alice.order_record("off-tick")).text
    assert await refusal(bob.order_record(order_id=1)) == "UNKNOWN_ORDER"
    assert await refusal(bob.fills(member="alice")) == "NOT_YOURS"

    await v.admin.bust_trade(1, "error")
    await v.admin.correct_trade(2, "error", price=99 * PX)
    await v.admin.close_session()
    await v.restart("orders")

    def shown(fills):
        return [(x.report.trade_id, x.report.last_px // PX, x.report.commission) for x in fills]

    assert [x.report.trade_id for x in await alice.fills(order_id=1)] == [2, 1, 3, 2, 1]
    assert shown(await alice.fills(net=True)) == [(3, 100, "0.3"), (2, 99, "0.198")]
    assert shown(await bob.fills(symbol="abc", from_trade_id=3, net=True)) == [(3, 100, "0.6")]
    assert [x.trade.exec_type for x in await bob.trade_history("ABC", oldest_first=True)] == [
        *(api.EXEC_TYPE_TRADE_CANCEL, api.EXEC_TYPE_TRADE_CORRECT, api.EXEC_TYPE_TRADE)
    ]
    record = await alice.order_record("a")
    assert (record.order.cum_qty, int(record.order.cum_notional)) == (5, 498 * PX)
    records = await alice.rows(pb.ListOrderHistoryRequest(page_size=1))
    assert [(x.order.cl_ord_id, x.order.reject_reason, x.cancel_reason) for x in records] == [
        ("day", 0, api.CANCEL_REASON_END_OF_DAY),
        ("off-tick", api.REJECT_REASON_PRICE_NOT_A_TICK_MULTIPLE, 0),
        ("a", api.REJECT_REASON_DUPLICATE_CL_ORD_ID, 0),
        ("b", 0, api.CANCEL_REASON_REQUESTED),
    ]
    assert await alice.order_history(executed_only=True, symbol="ABC") == records[3:]

    (store,), later = v.context("orders").stores, time.time_ns() + 91 * retention.DAY_NS
    await retention.purge(store, Config(), later)
    assert await alice.order_history() == records[3:]
    for call in (alice.order_history(start_time=timestamp(1)), alice.order_record(order_id=5)):
        assert await refusal(call) == "BEYOND_RETENTION"
    assert len(await alice.fills(start_time=timestamp(1))) == 5
    await retention.purge(store, Config(executed_days=90), later)
    assert await alice.fills() == await alice.order_history() == []
    for call in (alice.fills(order_id=1), alice.trade_history("ABC", from_trade_id=0)):
        assert await refusal(call) == "BEYOND_RETENTION"


async def test_an_order_keeps_its_ids_fills_and_reason_until_retention(tmp_path):
    async with venue(tmp_path, "orders", secure=True) as v:
        await follow_one_order(v)


@pytest.mark.parametrize(
    ("quotes", "scanned"), [(60, 20), pytest.param(65_000, 20_000, marks=pytest.mark.long)]
)
async def test_a_fill_is_found_after_any_number_of_quotes(tmp_path, monkeypatch, quotes, scanned):
    """The only bound on a search is that of one page, and the quotes exceed it three times."""
    monkeypatch.setattr(paging, "SCAN_MAX", scanned)
    async with web_venue(tmp_path, secure=True, node={"limits": LimitsConfig(member_rate=0)}) as v:
        await v.admin.create_account("alice", "maker")
        await v.admin.adjust_cash("alice", "maker", "USD", "1000", reason="deposit")
        alice, order_id = await v.http("alice"), (await trade(v, 3)).reports[0].order_id
        await quote(v.client("alice"), quotes // 2, "maker")
        await v.admin.close_session()
        await v.admin.open_session()
        await quote(v.client("alice"), quotes // 2, prefix="r")

        for query in ("", "startTime=1", f"orderId={order_id}", "fromId=0"):
            (fill,) = await signed(alice, "GET", "myTrades", f"symbol=ABC&{query}")
            assert pick(fill, "qty orderId") == ["3.00000000", order_id]
        for query in ("limit=5", "limit=5&startTime=1"):
            assert len(await signed(alice, "GET", "allOrders", f"symbol=ABC&{query}")) == 5
        executed = await v.client("alice").order_history(executed_only=True)
        assert [record.order.order_id for record in executed] == [order_id]


async def test_binance_lists_page_by_id_and_time(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        alice = await v.http("alice")
        await v.client("bob").submit_order("ABC", "sell", 100, "100")
        for size in range(1, 8):
            await asyncio.sleep(0.002)  # its times are milliseconds
            await alice.order("BUY", size, 100)

        for path, size, from_id, time_field in (
            ("allOrders", "origQty", "orderId=4", "time"),
            ("myTrades", "qty", "fromId=3", "time"),
            ("historicalTrades", "qty", "fromId=3", "time"),
            ("aggTrades", "q", "fromId=3", "T"),
        ):
            times = [x[time_field] for x in await signed(alice, "GET", path, "symbol=ABC")]
            for query, sizes in (
                ("limit=2", "67"),
                (f"{from_id}&limit=2", "34"),
                (f"{from_id[:-1]}0&limit=3", "123"),
                (f"{from_id}00", ""),
                (f"startTime={times[4]}", "567"),
                (f"endTime={times[4]}&limit=2", "45"),
            ):
                rows = await signed(alice, "GET", path, f"symbol=ABC&{query}")
                assert [row[size] for row in rows] == padded(*sizes), (
                    path,
                    query,
                )


@pytest.mark.slow
async def test_a_filled_stop_is_found_after_the_engine_forgot_it(tmp_path, monkeypatch):
    monkeypatch.setattr(order_history, "FRESH_S", 0)
    async with web_venue(tmp_path, secure=True) as v:
        alice, node = await v.http("alice"), v.client("alice")
        await v.admin.set_id_window(ids_per_member=1, horizon_s=1, recent=1)
        stop = "symbol=ABC&side=SELL&type=STOP_LOSS&quantity=2&stopPrice=99&newClientOrderId=s"
        number = (await signed(alice, "POST", "order", stop))["orderId"]
        assert (await node.order_record("s")).order.is_waiting
        await v.client("mm1").submit_order("ABC", "buy", 9, "99")
        await v.client("bob").submit_order("ABC", "sell", 1, "99")

        async def is_forgotten():
            await node.submit_order("XYZ", "buy", 1, "25", tif="IOC")
            await v.admin.close_session()
            await v.admin.open_session()
            await asyncio.sleep(0.2)
            found = await asyncio.gather(node.get_order(order_id=number), return_exceptions=True)
            return isinstance(found[0], NotFoundError)

        await eventually(is_forgotten)

        for name in (f"orderId={number}", "origClientOrderId=s"):
            found = await signed(alice, "GET", "order", f"symbol=ABC&{name}")
            assert pick(found, "status executedQty stopPrice") == ["FILLED", *padded(2, 99)]
            assert (await signed(alice, "DELETE", "order", f"symbol=ABC&{name}"))["code"] == -2011
        assert (await alice.delete(f"/orders/{number}", status=409))["code"] == "TOO_LATE"
        await v.stop("orders")
        await v.host.shared.link.report()
        await alice.get(f"/orders/{number}", status=503)
        await v.restart("orders")


async def test_rows_have_the_symbol_and_decimals_of_their_time(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        alice = await v.http("alice")
        await trade(v, 500)
        await v.client("alice").submit_order("ABC", "sell", 500, "100")
        await v.client("bob").submit_order("ABC", "buy", 500, "100")
        await v.admin.close_session()
        await v.admin.update_instrument(Instrument(symbol="ABC", qty_decimals=4), ["qty_decimals"])
        await v.admin.rename_instrument("ABC", "NEW")
        await v.admin.open_session()
        await trade(v, "0.05", symbol="NEW")

        for symbol in ("NEW", "ABC"):
            for path, name in (("trades", "trades"), ("order-history", "orders")):
                rows = (await alice.get(f"/{path}?symbol={symbol}"))[name]
                assert [pick(row, "symbol quantity") for row in rows] == [
                    *(["NEW", "0.05"], ["ABC", "500"], ["ABC", "500"])
                ]
        rows = (await alice.get("/market-data/trade-history/NEW"))["trades"]
        assert [row["quantity"] for row in rows] == ["0.05", "500", "500"]


async def test_investors_see_only_their_account_and_a_late_store_is_an_error(tmp_path):
    async with venue(tmp_path, "orders", secure=True) as v:
        await v.admin.create_account("alice", "ann")
        await v.admin.adjust_cash("alice", "ann", "USD", "1000", reason="deposit")
        ann = v.client(token=await v.user_token("ann", "investor", member="alice", account="ann"))
        await trade(v, 1, cl_ord_id="firm")
        await trade(v, 2, account="ann")

        assert [fill.report.last_qty for fill in await ann.fills()] == [2]
        assert [record.order.order_qty for record in await ann.order_history()] == [2]
        assert await ann.fills(order_id=2) == []
        for call in (ann.order_record("firm"), ann.order_record(order_id=2)):
            assert await refusal(call) == "UNKNOWN_ORDER"
        assert await refusal(ann.fills(account="alice")) == "NOT_YOURS"
        assert await refusal(ann.fills(symbol="NOPE")) == "UNKNOWN_SYMBOL"
        assert await refusal(ann.call(pb.ListFillsRequest(page_token="x"))) == "INVALID_PAGE_TOKEN"

        ctx, released = v.context("orders"), asyncio.Event()
        ctx.config, write = Config(wait_ms=50), ctx.stores[0].write

        async def stalled(*arguments, **options):
            await released.wait()
            return await write(*arguments, **options)

        with mock.patch.object(ctx.stores[0], "write", stalled):
            await trade(v, 3, account="ann")
            assert await refusal(ann.fills()) == "ORDERS_INCOMPLETE"
            ctx.config = Config(wait_ms=60_000)
            released.set()
            assert len(await ann.fills()) == 2


async def test_a_client_order_id_is_looked_up_in_its_own_scope(tmp_path):
    async with venue(tmp_path, "orders") as v:
        alice = v.client("alice")
        for size, name in enumerate(("EAST", "WEST"), 1):
            command = new_order("ABC", "buy", size, 99 * PX, cl_ord_id="1")
            command.id_scope, command.source, command.tags = session_scope(name), name, "desk=7"
            await alice.send(command)
            if size == 1:
                assert (await alice.order_record("1")).order.source == "EAST"

        assert await refusal(alice.order_record("1")) == "AMBIGUOUS_CL_ORD_ID"
        await alice.submit_order("ABC", "buy", 3, "99", cl_ord_id="1")
        for name, size in (("EAST", 1), ("WEST", 2), ("NORTH", 3)):
            request = pb.GetOrderRecordRequest(cl_ord_id="1", id_scope=session_scope(name))
            order = (await alice.call(request)).record.order
            assert (order.order_qty, order.tags) == (size, "desk=7" * (size < 3))


async def test_without_the_service_lists_fail_and_the_nodes_answer_the_rest(tmp_path):
    async with web_venue(tmp_path, orders=False, secure=True) as v:
        alice = await v.http("alice")
        await trade(v, 1)

        assert "service run orders" in (await alice.get("/trades", status=503))["detail"]
        for path in ("myTrades", "allOrders"):
            assert (await signed(alice, "GET", path, "symbol=ABC"))["code"] == -1001
        assert (await alice.get("/orders/2"))["status"] == "FILLED"
        assert len(await signed(alice, "GET", "trades", "symbol=ABC")) == 1


async def test_orders_that_name_nothing_valid_are_listed(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        orders = v.client("alice").api(OrderServiceStub)
        plain = {"side": "SIDE_BUY", "ord_type": "ORD_TYPE_LIMIT", "order_qty": 1, "price": PX}
        for number, fields in enumerate(
            ({"symbol": "NOPE"}, {"account": "nope"}, {"order_qty": 0}, {"price": 1})
        ):
            order = {"cl_ord_id": str(number), "symbol": "ABC"} | plain | fields
            await orders.SubmitOrder(SubmitOrderRequest(order=order))

        rows = (await (await v.http("alice")).get("/order-history?oldestFirst=true"))["orders"]
        assert [pick(row, "clientOrderId status") for row in rows] == [
            [name, "REJECTED"] for name in "0123"
        ]
        assert pick(rows[0], "rejectReason symbol") == ["UNKNOWN_SYMBOL", ""]


def test_the_document_of_an_order_keeps_its_layout():
    state = OrderState(7, 1, 2, 3, 4, 1, 2, 1, 2, 4, 0, 9, 5, 0, 100, 0, 500, "b")
    record = StoredOrder(10, 11, 12, 13, 14, 15, True, state, "a", "why", "in", "out")
    content = struct.pack("<4QIHB", 10, 11, 12, 13, 14, 15, 1) + ORDER_STATE.encode(state)
    content += b"\1a\3why\2in\3out"
    doc = struct.pack("<qH", 7, 10 + len(content)) + content
    assert (encode(7, record), decode(doc)) == (doc, record)
    assert done(doc) == (True, 13)
