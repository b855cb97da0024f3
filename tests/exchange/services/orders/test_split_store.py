"""The order store with a copy on s2, which trades XYZ: outages, forks, databases and retention."""

from __future__ import annotations

import asyncio
import time
from unittest import mock

import msgspec
import pytest
import sqlalchemy as sa

from cli.recovery.move_stores import move_stores
from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2_grpc import OrderShardServiceStub
from exchange.model.store.namespaces import CONSUMERS
from exchange.model.units import DAY_NS
from exchange.node_api.servicers.runtime import runtime_servicer
from exchange.services.orders import (
    cold,
    coverage,
    imports,
    remote_shard,
    retention,
    service,
    shard_reads,
)
from exchange.services.orders.schema import LINKS, MOVED, ORDERS
from exchange.services.runtime.cluster import consumer
from exchange.services.runtime.cold.mover import ColdMover
from exchange.services.runtime.cold.objects import ColdUnavailable
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.state.rebuild_request import rebuild_everywhere
from exchange.services.runtime.state.store import STATE
from tests.cold_rig import END_NS, bucket
from tests.conformance.postgres import postgres
from tests.exchange.services.orders.split_rig import HOME, SPANNING, split_venue
from tests.exchange.services.orders.test_order_history import trade
from tests.exchange.services.test_sharded import take_down
from tests.service_rig import refusal
from tests.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

ORDER_LIST = pb.ListOrderHistoryRequest(member="alice", oldest_first=True)
FILLS = pb.ListFillsRequest(member="alice", oldest_first=True)
LOSSES = pb.ListLostActivityRequest()


async def rest(v, name, symbol="XYZ"):
    alice = v.rig.client("alice")
    return await alice.submit_order(symbol, "buy", 9, "24.9", cl_ord_id=name, tif="GTC")


async def hand_over(v, **config):
    """With a fill of 1 before the hand-over, and one of 2 after it."""
    await trade(v.rig, 1, "25", "XYZ")
    await v.compare(FILLS)
    await v.start("s2", **config)
    await v.handed_over("s2")
    await trade(v.rig, 2, "25", "XYZ")


async def sizes(v, request=FILLS, home=HOME):
    return [one.report.last_qty for one in (await v.call(home, request)).fills]


async def stored(v, name, column):
    return [row[0] for row in await v.context(name).stores[0].rows(sa.select(column))]


async def test_the_home_store_leaves_a_shard_to_its_copy_even_while_that_is_down(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(coverage, "ALARM_S", 0)
    async with split_venue(tmp_path) as v:
        assert max(await stored(v, HOME, STATE.c.schema_version)) == 2
        await hand_over(v)
        assert await sizes(v) == [1, 2]
        assert max(await stored(v, HOME, STATE.c.schema_version)) == 3
        blocks = await stored(v, HOME, ORDERS.c.data)

        await v.stop("s2")
        await trade(v.rig, 3, "25", "XYZ")
        await trade(v.rig, 4)
        await v.restart(HOME)

        assert await refusal(v.call(HOME, FILLS)) == "ORDERS_INCOMPLETE"
        assert await sizes(v, pb.ListFillsRequest(member="alice", symbol="ABC")) == [4]
        page = await v.call(HOME, pb.ListFillsRequest(member="alice", allow_partial=True))
        assert [one.report.last_qty for one in page.fills] == [4, 1]
        assert page.unavailable_shards == ["s2"]
        assert page.seqs[1] == v.coverage("s2").remote.hand_over.seq
        await eventually(lambda: "copy s2" in v.context(HOME).alarms)

        await v.start("s2")
        assert await sizes(v) == [1, 2, 3, 4]
        assert (await stored(v, HOME, ORDERS.c.data))[1:] == blocks
        await eventually(lambda: not v.context(HOME).alarms)
        assert await refusal(v.call("s2", FILLS)) == "ORDERS_INCOMPLETE"


async def test_the_copy_of_a_shard_that_is_down_still_gives_what_it_has(tmp_path):
    async with split_venue(tmp_path) as v:
        await hand_over(v)
        seq = (await v.call(HOME, FILLS)).seqs[1]
        v.rig.host = v.hosts[HOME]
        await take_down(v.rig, "s2", "orders")

        assert await refusal(v.call(HOME, FILLS)) == "ORDERS_INCOMPLETE"
        page = await v.call(HOME, pb.ListFillsRequest(member="alice", allow_partial=True))
        assert [one.report.last_qty for one in page.fills] == [2, 1]
        assert page.unavailable_shards == ["s2"]
        assert page.seqs[1] >= seq


async def test_a_move_during_a_read_starts_the_query_again(tmp_path, monkeypatch):
    read = remote_shard.RemoteShard.read

    async def read_after_a_move(*arguments):
        monkeypatch.setattr(remote_shard.RemoteShard, "read", read)
        await v.rig.admin.move_symbol("XYZ", "s1")
        await v.copy_caught_up("s2")
        return await read(*arguments)

    async with split_venue(tmp_path) as v:
        await hand_over(v)
        await rest(v, "open")
        monkeypatch.setattr(remote_shard.RemoteShard, "read", read_after_a_move)
        request = pb.ListOrderHistoryRequest(member="alice", symbol="XYZ")

        page = await v.call(HOME, request)

        assert page == await v.call(SPANNING, request)
        assert page.records[0].order.order_id != page.records[0].first_order_id


async def test_the_position_that_holds_back_retention_passes_to_the_copy(tmp_path, monkeypatch):
    monkeypatch.setattr(consumer, "PERIOD_S", 0.05)
    monkeypatch.setattr(consumer, "STEP_EVENTS", 8)
    async with split_venue(tmp_path) as v:
        await v.stop(SPANNING)
        await v.stop(HOME)
        shard = v.rig.shards["s2"].admin
        await shard.put_record(CONSUMERS, "orders", b"1")

        async def position():
            return int((await shard.get_record(CONSUMERS, "orders")).value)

        await v.start("s2")
        await trade(v.rig, 1, "25", "XYZ")
        await v.copy_caught_up("s2")
        assert await position() == 1

        await v.start(HOME)
        await v.handed_over("s2")
        for _ in range(5):
            await trade(v.rig, 1, "25", "XYZ")
        seq = (await v.call(HOME, FILLS)).seqs[1]

        async def has_advanced():
            return await position() > seq - 8

        async def is_absent():
            return any(one.state == "absent" for one in await shard.services(absent=True))

        await eventually(has_advanced)
        await v.hosts.pop("s2").stop()
        await v.hosts.pop(SPANNING).stop()
        monkeypatch.setattr(runtime_servicer, "START_S", 0)
        monkeypatch.setattr(runtime_servicer, "LOST_S", 2)
        await eventually(is_absent)
        assert await has_advanced()


@pytest.mark.parametrize(("symbol", "target"), [("XYZ", "s1"), ("ABC", "s2")])
async def test_a_fork_takes_back_the_copys_side_of_a_move(tmp_path, symbol, target):
    async with split_venue(tmp_path) as v:
        await hand_over(v)
        alice, price = v.rig.client("alice"), "24.9" if symbol == "XYZ" else "99"
        await alice.submit_order(symbol, "buy", 9, price, cl_ord_id="moved", tif="GTC")
        point = v.rig.points()["s2"]
        await v.rig.admin.move_symbol(symbol, target)
        await v.rig.client("bob").submit_order(symbol, "sell", 3, price)
        await v.compare(ORDER_LIST)

        await v.take_back("s2", point)

        for _ in range(2):
            (page,) = await v.compare(LOSSES)
            assert [x.restored.order.cl_ord_id for x in page.rows if x.restored.first_order_id] == [
                "moved"
            ]
            await v.compare(ORDER_LIST)
            await v.compare(pb.ListFillsRequest(member="alice", symbol=symbol))
            await v.restart(HOME)


async def test_a_fork_to_before_the_hand_over_takes_back_an_imported_move(tmp_path):
    async with split_venue(tmp_path) as v:
        await rest(v, "moved", "ABC")
        point = v.rig.points()["s2"]
        await hand_over(v)
        await v.rig.admin.move_symbol("ABC", "s2")
        await v.compare(ORDER_LIST)

        await v.take_back("s2", point)

        (page,) = await v.compare(ORDER_LIST)
        assert [one.first_cl_ord_id for one in page.records] == ["moved"]
        await v.compare(LOSSES)


async def test_a_copy_reports_its_position_after_a_first_call_that_was_canceled(tmp_path):
    async with split_venue(tmp_path) as v:
        await v.stop(HOME)
        await v.start("s2")
        ctx, servicer = v.context("s2"), v.shard_servicers["s2"]
        asked = shard_reads.SyncRequest(retention=shard_reads.Retention(0, 0, 0))
        request = pb.SyncOrderShardRequest(document=msgspec.msgpack.encode(asked))
        save_mark, loop = ctx.stores[0].save_mark, asyncio.get_running_loop()

        def save_and_cancel(*arguments):
            save_mark(*arguments)
            loop.call_soon_threadsafe(first.cancel)

        with mock.patch.object(ctx.stores[0], "save_mark", save_and_cancel):
            first = asyncio.create_task(servicer.SyncOrderShard(request, None))
            await asyncio.wait([first])
        assert first.cancelled()

        await servicer.SyncOrderShard(request, None)

        assert not ctx.home._reporter().is_paused  # noqa: SLF001


async def test_an_interrupted_purge_leaves_no_row_behind(tmp_path, monkeypatch):
    delete = remote_shard.RemoteShard.delete

    async def lose_the_answer(*arguments):
        monkeypatch.setattr(remote_shard.RemoteShard, "delete", delete)
        await delete(*arguments)
        raise ColdUnavailable("no answer")

    async with split_venue(tmp_path) as v:
        await rest(v, "before")
        await hand_over(v)
        await v.rig.client("alice").cancel_order("before", symbol="XYZ")
        await v.compare(ORDER_LIST)
        later_ns = time.time_ns() + 1000 * DAY_NS
        await v.shard_servicers["s2"].purge(later_ns)
        monkeypatch.setattr(remote_shard.RemoteShard, "delete", lose_the_answer)
        home = v.retentions[HOME]
        with pytest.raises(ColdUnavailable):
            await home.purge(later_ns)

        await home.purge(later_ns)

        for name in (HOME, "s2"):
            assert b"before" not in b"".join(await stored(v, name, ORDERS.c.data))
        monkeypatch.setattr(retention, "PERIOD_S", 0)
        home.purge = mock.AsyncMock(side_effect=[ColdUnavailable("no answer"), EOFError])
        with pytest.raises(EOFError):
            await home.keep_purging()


async def test_a_copy_that_loses_its_store_after_pruning_says_what_is_missing(tmp_path):
    async with split_venue(tmp_path) as v:
        await rest(v, "before")
        await hand_over(v)
        await rest(v, "in-the-gap")
        await rest(v, "last")  # the log keeps its last entry
        await v.compare(FILLS)
        await v.stop("s2")
        await v.prune("s2")
        await trade(v.rig, 3, "25", "XYZ")
        await v.restart("s2", loses_store=True)

        page = await v.call(HOME, ORDER_LIST)

        open_orders = [x.first_cl_ord_id for x in page.records if x.order.leaves_qty]
        assert open_orders == ["before", "in-the-gap", "last"]
        assert page.HasField("complete_since")
        assert await sizes(v) == [1, 3]
        early = pb.ListFillsRequest(member="alice", start_time=timestamp(1))
        assert await refusal(v.call(HOME, early)) == "BEYOND_RETENTION"
        await eventually(lambda: "pruned" in v.context(HOME).alarms.get("gaps2", ""))


async def test_a_new_home_store_leaves_a_pruned_shard_to_the_copy_that_is_in_use(tmp_path):
    async with split_venue(tmp_path) as v:
        await hand_over(v)
        await rest(v, "last")  # the log keeps its last entry
        await v.compare(FILLS)
        await v.stop("s2")
        await v.prune("s2")

        await v.restart(HOME, loses_store=True)

        assert await refusal(v.call(HOME, FILLS)) == "ORDERS_INCOMPLETE"
        await v.start("s2")
        assert await sizes(v) == [1, 2]


async def test_a_copy_from_a_backup_older_than_the_log_says_what_to_do(tmp_path):
    async with split_venue(tmp_path) as v:
        await hand_over(v)
        await v.compare(FILLS)
        await v.stop("s2")
        for name in ("in-the-gap", "last"):
            await rest(v, name)
        await v.call(SPANNING, FILLS)
        await v.prune("s2")

        await v.start("s2")

        error = await eventually(lambda: v.hosts["s2"].runners["orders"].error)
        assert "move the store aside" in str(error)
        await v.restart("s2", loses_store=True)
        await eventually(lambda: "pruned" in v.context(HOME).alarms.get("gaps2", ""))
        assert await sizes(v) == [1]


@pytest.mark.parametrize("source", ["s1", "s3"])
async def test_an_arrival_that_is_lost_before_home_has_seen_it_is_listed(tmp_path, source):
    async with split_venue(tmp_path, count=3 if source == "s3" else 2) as v:
        await hand_over(v)
        if source == "s3":
            await v.start("s3")
            await v.handed_over("s3")
            await v.rig.admin.move_symbol("ABC", "s3")
        await v.stop(HOME)
        await rest(v, "moved", "ABC")
        point = v.rig.points()["s2"]
        await v.rig.admin.move_symbol("ABC", "s2")
        await v.copy_caught_up("s2")
        await v.call(SPANNING, ORDER_LIST)
        home = v.hosts.pop(HOME)
        await v.take_back("s2", point)
        v.hosts[HOME] = home

        for start in (v.start, v.restart):
            await start(HOME)
            (page,) = await v.compare(LOSSES)
            assert [one.restored.order.cl_ord_id for one in page.rows] == ["moved"]


async def test_rows_expire_by_the_home_copys_settings_in_every_store(tmp_path):
    async with split_venue(tmp_path, config={"orders": {"unfilled_days": 200}}) as v:
        await rest(v, "before")
        await hand_over(v, orders={"unfilled_days": 1})
        alice = v.rig.client("alice")
        await alice.cancel_order("before", symbol="XYZ")
        await rest(v, "moved")
        for shard in ("s1", "s2"):
            await v.rig.admin.move_symbol("XYZ", shard)
        await alice.cancel_order("moved", symbol="XYZ")

        async def names_after(days):
            await v.compare(ORDER_LIST)
            now_ns = time.time_ns() + days * DAY_NS
            for store in (v.shard_servicers["s2"], *v.retentions.values()):
                await store.purge(now_ns)
            (page,) = await v.compare(ORDER_LIST)
            return [one.first_cl_ord_id for one in page.records if not one.order.cum_qty]

        assert await names_after(199) == ["before", "moved"]
        assert await names_after(201) == []
        for name in (HOME, "s2"):
            assert await stored(v, name, LINKS.c.id) == await stored(v, name, MOVED.c.id) == []
            assert b"before" not in b"".join(await stored(v, name, ORDERS.c.data))


async def test_a_copy_takes_over_only_with_cold_storage_if_home_has_it(tmp_path):
    with bucket() as s3:
        async with split_venue(tmp_path, config=s3.config) as v:
            await rest(v, "open")
            await v.start("s2", cold_storage={})
            (finding,) = await eventually(
                lambda: [x for x in service.review(v.context(HOME)) if "cold storage" in x.problem]
            )
            assert "s2" in finding.problem
            await v.hosts.pop("s2").stop()

            await hand_over(v)
            await v.rig.client("alice").cancel_order("open", cl_ord_id="cancel")
            requests = ORDER_LIST, FILLS, pb.GetOrderRecordRequest(member="alice", cl_ord_id="open")
            before = [await v.compare(one) for one in requests]
            for ctx in map(v.context, (HOME, "s2")):
                mover = ColdMover(ctx, ctx.stores[0], moves=True)
                ctx.cleanup.callback(mover.objects.close)
                await cold.move_old(mover, END_NS)

            assert await stored(v, "s2", ORDERS.c.id) == []
            assert [await v.answer(HOME, one) for one in requests] == before
            s3.is_down = True
            later = pb.ListTradeHistoryRequest(symbol="XYZ", page_size=1)
            assert await refusal(v.call(HOME, later)) == "COLD_STORAGE_UNAVAILABLE"


async def test_a_rebuild_covers_every_copy_and_a_new_home_store_reads_no_events_of_s2(tmp_path):
    async with split_venue(tmp_path) as v:
        await rest(v, "moved")
        await hand_over(v)
        for shard in ("s1", "s2"):
            await v.rig.admin.move_symbol("XYZ", shard)

        rebuilt = await rebuild_everywhere(v.rig.admin, "orders", lambda *_: None)

        assert len(rebuilt) == 3
        await v.handed_over("s2")
        await v.start("second home")
        await v.handed_over("s2", home="second home")
        for home in (HOME, "second home"):
            (page,) = await v.compare(ORDER_LIST, home)
            assert len(page.records) == 3
            assert await sizes(v, home=home) == [1, 2]


async def test_postgresql_is_refused_to_a_second_shard_and_shared_with_a_standby(tmp_path):
    with postgres() as home_url, postgres() as shard_url:
        async with split_venue(tmp_path) as v:
            await v.hosts.pop(HOME).stop()
            await v.start(HOME, orders={"database": home_url})
            await v.compare(FILLS)
            await v.start("s2", orders={"database": home_url})
            refused = v.hosts.pop("s2")
            assert "has the orders of the home shard" in str(refused.runners["orders"].error)
            await refused.stop()

            await hand_over(v, orders={"database": shard_url})
            await rest(v, "moved")
            await v.rig.admin.move_symbol("XYZ", "s1")
            await v.compare(ORDER_LIST)
            config = {"data_dir": "standby", "orders": {"database": shard_url}}
            standby = await v.rig.shards["s2"].start_services("orders", config=config)
            await v.hosts.pop("s2").stop()
            await eventually(lambda: standby.runners["orders"].context.state == "running")
            await standby.shared.link.report()
            await eventually(lambda: v.coverage("s2").is_reachable)

            assert await sizes(v) == [1, 2]
            await v.compare(pb.GetOrderRecordRequest(member="alice", cl_ord_id="moved"))


async def test_split_stores_move_to_postgresql(tmp_path):
    with postgres() as home_url, postgres() as shard_url:
        async with split_venue(tmp_path) as v:
            await rest(v, "moved")
            await hand_over(v)
            await v.rig.admin.move_symbol("XYZ", "s1")
            await v.compare(ORDER_LIST)
            hand_over_seq = v.coverage("s2").remote.hand_over.seq

            for name, url in (("s2", shard_url), (HOME, home_url)):
                await v.hosts.pop(name).stop()
                (config := tmp_path / f"{name}.toml").touch()
                move_stores(url, config, tmp_path / f"orders-{name}", print, joins=False)
                await v.start(name, database=url)

            await v.compare(ORDER_LIST)
            assert await sizes(v) == [1, 2]
            assert v.coverage("s2").remote.hand_over.seq == hand_over_seq


async def test_only_services_may_read_a_copy_and_bad_documents_are_refused(tmp_path):
    async with split_venue(tmp_path, secure=True) as v:
        await hand_over(v)

        def read(client, document):
            api = client.redirected([v.context("s2").endpoints["grpc"]], "orders")
            request = pb.ReadOrderShardRequest(document=document)
            return api.api(OrderShardServiceStub).ReadOrderShard(request)

        encode = msgspec.msgpack.encode
        valid = encode(shard_reads.Orders([1]))
        assert await refusal(read(v.rig.client("alice"), valid)) == "OPERATOR_REQUIRED"
        too_many = encode(shard_reads.Orders([1] * (shard_reads.ROWS_MAX + 1)))
        for document in (b"", valid[:-1], encode({"type": "Unknown"}), too_many):
            assert await refusal(read(v.rig.admin, document)) == "MALFORMED_MESSAGE"
        assert await sizes(v) == [1, 2]


@pytest.mark.parametrize(
    ("fields", "parcel", "text"),
    [
        ({"arrived_in": "s1/7"}, "s1/7", ""),
        ({"order": {"text": "s1/7"}}, "s1/7", ""),
        ({"order": {"text": "too large", "order": {"reject_reason": 1}}}, "", "too large"),
    ],
)
def test_the_parcel_of_a_lost_arrival_is_read_in_both_stored_forms(fields, parcel, text):
    lost = pb.LostActivity(**fields)

    assert imports._take_parcel(lost) == parcel  # noqa: SLF001
    assert (lost.HasField("arrived_in"), lost.order.text) == (False, text)
