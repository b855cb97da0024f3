"""The order store gives the same answers after its rows have moved to S3."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time

import pytest

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.errors import OperatorFault
from exchange.services.orders import cold, retention, segments
from exchange.services.orders.config import Config
from exchange.services.runtime.cold import lists, mover, objects
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.settings import make_plan
from tests.cold_rig import END_NS, bucket, local_rows, mover_of
from tests.exchange.services.orders.test_order_history import PX, quote, trade
from tests.exchange.services.test_sharded import both
from tests.service_rig import refusal, venue
from tests.waiting import eventually

TABLES = "orders", "trades", "runs", "names", "aliases", "pages"


@pytest.fixture
def s3():
    with bucket() as server:
        yield server


@pytest.fixture
def small_steps(monkeypatch):
    for module, name, value in (
        (cold, "STEP_BLOCKS", 1),
        (cold, "STEP_ROWS", 16),
        (segments, "SEGMENT_ROWS", 8),
        (segments, "FANOUT", 2),
        (lists, "CHUNK_ROWS", 8),
        (lists, "_BUCKET_ROWS", 2),
        (lists, "_CHUNKS_AT_ONCE", 2),
    ):
        monkeypatch.setattr(module, name, value)


async def move(v, before_ns=END_NS):
    await v.client("alice").fills(limit=1)
    await cold.move_old(mover_of(v, "orders"), before_ns)


async def answers(v, middle_ns):
    alice, found = v.client("alice"), []
    for oldest_first in (False, True):
        for more in ({}, {"symbol": "ABC"}, {"start_time": timestamp(middle_ns)}):
            asked = {"oldest_first": oldest_first, "page_size": 30, **more}
            found.append(await alice.rows(pb.ListOrderHistoryRequest(**asked)))
            found.append(await alice.rows(pb.ListFillsRequest(**asked | {"page_size": 2})))
        found.append(await alice.trade_history("ABC", oldest_first=oldest_first, net=True))
    for number in (1, 2, 3, 50, 999):
        found.append(await alice.order_history(symbol="ABC", from_order_id=number, limit=2))
        found.append(await alice.fills(symbol="ABC", from_trade_id=number))
        found.append(await alice.fills(order_id=number))
    return [*found, *[await alice.order_record(x) for x in ("a", "c", "q7", "r0", "bad", "open")]]


async def move_and_compare(v):
    """Also run on SeaweedFS and PostgreSQL."""
    alice, bob = v.client("alice"), v.client("bob")
    await alice.submit_order("ABC", "buy", 10, "99.5", cl_ord_id="a")
    await alice.submit_order("ABC", "buy", 5, "98", cl_ord_id="open")
    await alice.replace_order("a", price="100", cl_ord_id="b")
    for size in (1, 2, 3):
        await bob.submit_order("ABC", "sell", size, "100")
    await alice.cancel_order("b", cl_ord_id="c")
    await alice.submit_order("ABC", "buy", 1, "100.001", cl_ord_id="bad")
    await quote(alice, 40)
    await alice.fills()
    middle_ns = time.time_ns()
    await quote(alice, 5, prefix="r")
    await trade(v, 4)
    before = await answers(v, middle_ns)
    assert [len(one) for one in before[:2]] == [49, 4]

    await move(v, middle_ns)
    assert all(await local_rows(v, "orders", "trades", "runs", "names", "cold"))
    assert await answers(v, middle_ns) == before
    await move(v)
    assert await local_rows(v, "orders", *TABLES) == [1, 0, 0, 0, 0, 0]  # the open order stays
    await v.restart("orders")
    await retention.purge(v.context("orders").stores[0], Config(executed_days=1), END_NS)
    assert await answers(v, middle_ns) == before

    await v.admin.bust_trade(1, "error")
    await bob.submit_order("ABC", "sell", 5, "98")
    for _ in range(2):
        record = await alice.order_record("b")
        assert (record.order.cum_qty, record.cl_ord_ids) == (5, ["a", "b", "c"])
        assert [x.report.last_qty for x in await alice.fills(net=True)] == [5, 4, 3, 2]
        assert (await alice.order_record("open")).order.cum_qty == 5
        await move(v)
    assert await local_rows(v, "orders", *TABLES) == [0] * 6


@pytest.mark.slow
@pytest.mark.parametrize("steps", ["", "small_steps"])
async def test_every_query_finds_moved_rows(tmp_path, s3, request, steps):
    if steps:
        request.getfixturevalue(steps)
    async with venue(tmp_path, "orders", config=s3.config) as v:
        await move_and_compare(v)


async def test_a_failing_bucket_loses_nothing_and_stops_only_old_queries(tmp_path, s3, monkeypatch):
    monkeypatch.setattr(mover, "RETRY_S", 0.05)
    monkeypatch.setattr(objects, "SLOW_S", 0.2)
    s3.is_down = True
    async with venue(tmp_path, "orders", config=s3.config) as v:
        alice, alarms = v.client("alice"), v.context("orders").alarms
        await eventually(lambda: "AccessDenied" in alarms.get("cold write", ""))
        await v.admin.create_account("alice", "idle")
        await alice.submit_order("ABC", "buy", 1, "100.001", account="idle")
        await trade(v, 3, cl_ord_id="old")
        with pytest.raises(OSError, match="AccessDenied"):
            await move(v)
        s3.is_down = False
        await eventually(lambda: not alarms)
        s3.on_write = lambda body: body[::-1]
        with pytest.raises(OSError, match="differs from what was written"):
            await move(v)
        assert all(await local_rows(v, "orders", *TABLES[:3]))
        s3.on_write = bytes
        await move(v)

        s3.is_down, s3.delay_s, since = True, 0.3, timestamp(time.time_ns())
        await trade(v, 4, cl_ord_id="new")
        await quote(alice, 3)
        reads = s3.reads
        page = await alice.call(pb.ListOrderHistoryRequest(symbol="ABC", page_size=2))
        assert [x.first_cl_ord_id for x in page.records] == ["q2", "q1"]
        assert (await alice.order_record("new")).order.cum_qty == 4
        assert [x.report.last_qty for x in await alice.fills(start_time=since)] == [4]
        assert s3.reads == reads
        assert await refusal(alice.fills()) == "COLD_STORAGE_UNAVAILABLE"
        await eventually(lambda: "AccessDenied" in alarms.get("cold read", ""))
        s3.is_down = False
        await eventually(lambda: not alarms)
        assert len(await alice.fills()) == 2

        s3.objects = {name: body[::-1] for name, body in s3.objects.items()}
        await v.restart("orders")
        await eventually(lambda: "is damaged" in v.context("orders").alarms.get("cold read", ""))
        await v.host.stop()
        v.host = await v.start_services("orders")
        await eventually(lambda: "cold_storage.url" in str(v.context("orders").alarms))


@pytest.mark.slow
async def test_nothing_moves_to_another_url_until_the_objects_are_there(tmp_path, s3, monkeypatch):
    monkeypatch.setattr(mover, "RETRY_S", 0.05)
    async with venue(tmp_path, "orders", config=s3.config) as v:
        await trade(v, 3)
        await move(v)
        await trade(v, 4)
        await v.host.stop()
        names = set(s3.objects)
        other = s3.config["cold_storage"] | {"url": "s3://lockstep/venu", "after_days": 1e-9}
        v.host = await v.start_services("orders", config={"cold_storage": other})
        alarms = v.context("orders").alarms
        await eventually(lambda: "went to s3://lockstep/venue at" in alarms.get("cold write", ""))
        assert set(s3.objects) == names
        s3.objects |= {name.replace("/venue/", "/venu/"): s3.objects[name] for name in names}
        await eventually(lambda: not alarms and len(s3.objects) > 2 * len(names))
        assert [x.report.last_qty for x in await v.client("alice").fills()] == [4, 3]


async def test_an_order_that_changes_during_its_upload_keeps_the_change(tmp_path, s3):
    async with venue(tmp_path, "orders", config=s3.config) as v:
        await trade(v, 3, cl_ord_id="a")
        loop, alice = asyncio.get_running_loop(), v.client("alice")

        async def correct():
            await v.admin.correct_trade(1, "error", qty=2)
            await alice.fills()

        def on_write(body):
            if not body.startswith(b"Lockstep"):
                s3.on_write = bytes
                asyncio.run_coroutine_threadsafe(correct(), loop).result()
            return body

        s3.on_write = on_write
        await move(v)
        assert (await alice.order_record("a")).order.cum_qty == 2


@pytest.mark.slow
@pytest.mark.parametrize("is_moved", [False, True])
async def test_a_fork_takes_back_moved_rows_too(tmp_path, s3, is_moved):
    async with venue(tmp_path, "orders", config=s3.config) as v:
        alice = v.client("alice")
        await trade(v, 1, cl_ord_id="kept")
        await move(v)
        point = v.fork_point()
        await trade(v, 2, cl_ord_id="lost")
        await (move(v) if is_moved else alice.fills())
        await v.fork(point)
        await v.rewound()
        assert [x.first_cl_ord_id for x in await alice.order_history()] == ["kept"]
        assert [x.report.last_px for x in await alice.fills()] == [100 * PX]
        assert await refusal(alice.order_record("lost")) == "UNKNOWN_ORDER"
        lost = await alice.lost_activity()
        assert [x.fill.report.last_qty for x in lost if x.HasField("fill")] == [2]


@pytest.mark.slow
@pytest.mark.timeout(400)
async def test_an_order_that_changed_shards_is_one_order_after_the_move(tmp_path, s3):
    await move_between_shards(tmp_path, s3.config)


async def move_between_shards(path, config):
    """Also run on SeaweedFS and PostgreSQL."""
    async with both(path, "orders", config=config) as v:
        alice, bob = v.client("alice"), v.client("bob")
        await alice.submit_order("XYZ", "buy", 9, "25", cl_ord_id="a")
        for qty, shard in ((2, "s1"), (3, "s2"), (4, "s1")):
            await bob.submit_order("XYZ", "sell", qty, "25")
            await move(v)
            await v.admin.move_symbol("XYZ", shard)
        record = await alice.order_record("a")
        assert (record.order.cum_qty, len(record.order_ids)) == (9, 3)
        assert [x.report.last_qty for x in await alice.fills()] == [4, 3, 2]
        assert [x.first_cl_ord_id for x in await alice.order_history()] == ["a"]
        assert await local_rows(v, "orders", "trades", "runs") == [0, 0]


@pytest.mark.slow
def test_a_process_ends_while_an_upload_hangs():
    script = (
        "import asyncio, time; from exchange.services.runtime.cold.mover import detached\n"
        "asyncio.run(asyncio.wait_for(detached(time.sleep, 3600), 0.1))"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, check=False)
    assert done.stderr.endswith(b"TimeoutError\n")


@pytest.mark.parametrize(
    ("table", "text"),
    [
        ({"url": "/mnt/cold"}, "must be s3://BUCKET/PREFIX, not '/mnt/cold'"),
        ({"url": "s3://bucket/cold "}, "not 's3://bucket/cold '"),
        ({"after_days": 3}, "must be s3://BUCKET/PREFIX, not ''"),
        ({"url": "s3://key:secret@bucket"}, "takes no credentials"),
        ({"url": "s3://bucket", "s3_endpoint": "s3.example.com"}, "must be https://HOST:PORT"),
        ({"url": "s3://bucket", "after_days": 0}, "after_days"),
    ],
)
def test_a_wrong_setting_is_refused(tmp_path, table, text):
    with pytest.raises(OperatorFault, match=text):
        make_plan({}, {"cold_storage": table}, tmp_path)
