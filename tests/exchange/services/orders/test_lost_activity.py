"""The order store after a fork, a rebuild, and a first start on a pruned log."""

from __future__ import annotations

import shutil
import time

import pytest

from exchange.api.v1 import common_pb2 as api
from exchange.services.orders import retention
from exchange.services.orders.config import Config
from exchange.services.runtime.lookups import timestamp
from tests.exchange.services.orders.test_order_commands import exctl, order
from tests.exchange.services.orders.test_order_history import PX, trade
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually
from tests.web_rig import pick, web_venue

pytestmark = pytest.mark.slow


async def test_a_fork_reopens_orders_and_lists_what_was_lost(tmp_path):
    async with web_venue(tmp_path) as v:
        alice, bob = v.client("alice"), v.client("bob")
        await v.stop("orders")  # so that the fork falls inside one of its transactions
        for name, price in (("fills", "99"), ("canceled", "98"), ("replaced", "97"), ("same", "1")):
            await alice.submit_order("ABC", "buy", 5, price, cl_ord_id=name)
        await bob.submit_order("ABC", "sell", 1, "99")
        before, point = await alice.list_orders(), v.fork_point()
        await bob.submit_order("ABC", "sell", 1, "99")
        await alice.cancel_order("canceled")
        await v.restart("orders")
        await alice.fills()
        await bob.submit_order("ABC", "sell", 3, "99")
        await alice.replace_order("replaced", price="96", cl_ord_id="second")
        await v.admin.bust_trade(1, "error")
        await v.admin.create_member("gone")
        await v.admin.adjust_cash("gone", "gone", "USD", "665", reason="deposit")
        await v.client("gone").submit_order("ABC", "buy", 7, "95", cl_ord_id="new")
        assert len(await alice.fills()) == 4

        await v.fork(point)
        await v.rewound()
        await v.admin.create_member("heir")  # gets the id of "gone"

        history = await alice.order_history(oldest_first=True)
        assert [record.order for record in history] == before
        assert [fill.report.trade_id for fill in await alice.fills(net=True)] == [1]
        assert await refusal(alice.order_record("second")) == "UNKNOWN_ORDER"
        lost = await alice.lost_activity()
        assert [x.fill.report.trade_id for x in lost if x.HasField("fill")] == [1, 3, 2]
        assert {
            x.order.order.cl_ord_id: (x.order.order.leaves_qty, x.restored.order)
            for x in lost
            if x.HasField("order")
        } == {"fills": (0, before[0]), "canceled": (0, before[1]), "second": (5, before[2])}
        v.url = v.endpoints["http"]
        heir = v.client("heir")
        assert await heir.lost_activity() == await heir.order_history() == []
        assert await refusal(heir.lost_activity(member="gone")) == "NOT_YOURS"
        rows = (await (await v.http("bob")).get("/lost-activity"))["lost"]
        assert [
            (*pick(x["order"], "quantity status"), x["restored"] and x["restored"]["status"])
            for x in rows
            if x["order"]
        ] == [("1", "CANCELED", "FILLED"), ("3", "FILLED", None), ("1", "FILLED", None)]
        listed = await order(v, "lost", "-o", "csv")
        assert "order,gone,gone," in listed
        assert 'canceled,"new, 5 open at 98"' in listed

        await bob.submit_order("ABC", "sell", 2, "99")
        assert (await alice.order_record("fills")).order.cum_qty == 3
        await v.fork(point)
        await v.rewound()
        assert await alice.order_history(oldest_first=True) == history
        assert len(await alice.lost_activity()) == len(lost) + 2

        former = v.context("orders")
        await exctl(v, "service", "rebuild", "orders", "--yes")
        await eventually(lambda: v.context("orders") is not former)
        await v.rewound()
        assert await alice.order_history(oldest_first=True) == history
        assert len(await alice.lost_activity()) == len(lost) + 2


async def test_a_fork_beyond_the_kept_states_rebuilds_the_store(tmp_path):
    async with venue(tmp_path, "orders") as v:
        alice = v.client("alice")
        await alice.submit_order("ABC", "buy", 5, "99", cl_ord_id="a")
        point = v.fork_point()
        await v.client("bob").submit_order("ABC", "sell", 5, "99")
        await alice.fills()
        later = time.time_ns() + 91 * retention.DAY_NS
        await retention.purge(v.context("orders").stores[0], Config(), later)

        await v.fork(point)
        await v.rewound()

        assert (await alice.order_record("a")).order.leaves_qty == 5
        assert await alice.fills() == []
        assert [row.fill.report.last_px for row in await alice.lost_activity()] == [99 * PX]


async def test_an_order_whose_arrival_was_lost_is_open_under_its_old_id(tmp_path):
    async with sharded(tmp_path, "orders") as v:
        alice = v.client("alice")
        await alice.submit_order("ABC", "buy", 5, "99", cl_ord_id="a")
        point = v.shards["s2"].fork_point()
        await v.admin.move_symbol("ABC", "s2")
        await v.client("bob").submit_order("ABC", "sell", 5, "99")
        assert (await alice.order_record(order_id=1)).order.ord_status == api.ORD_STATUS_FILLED

        await v.shards["s2"].fork(point)
        await v.rewound()

        (record,) = await alice.order_history()
        assert (record.order_ids, record.order.order_id, record.order.leaves_qty) == ([], 1, 5)
        (lost,) = (x for x in await alice.lost_activity() if x.order.order.symbol)
        assert (lost.order.first_order_id, lost.order.order.leaves_qty) == (1, 0)
        assert (lost.restored.order.order_id, lost.restored.order.leaves_qty) == (1, 5)


async def test_a_first_start_on_a_pruned_log_says_from_when_it_is_complete(tmp_path, monkeypatch):
    # A replay process for the missing archive would use up the wait of the first query.
    monkeypatch.delattr("exchange.node.archive_replay.ArchiveReplays._start")
    async with venue(tmp_path, "marketdata") as v:
        alice = v.client("alice")
        await trade(v, 1)
        await alice.submit_order("ABC", "buy", 5, "99", cl_ord_id="open", tif="GTC")
        await v.prune()
        shutil.rmtree(tmp_path / "node/archive")
        await v.client("bob").submit_order("ABC", "sell", 2, "99")

        patient = {"wait_ms": 60_000}  # it first gives a history service 2 s to register
        await v.start_services("orders", config={"data_dir": "later", "orders": patient})

        assert (await alice.order_record("open")).order == await alice.get_order("open")
        assert [(x.report.symbol, x.report.last_qty) for x in await alice.fills()] == [("ABC", 2)]
        assert await refusal(alice.fills(start_time=timestamp(1))) == "BEYOND_RETENTION"
        assert await refusal(alice.order_record(order_id=2)) == "BEYOND_RETENTION"
