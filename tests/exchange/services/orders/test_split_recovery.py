"""No backup, fork or lost store makes the venue overlook the rows in the copy on s2."""

from __future__ import annotations

import shutil
import time

import pytest

from exchange.client import AsyncClient, RefusedError
from exchange.client.errors import Fault
from exchange.model.store.namespaces import SHARD_STORES
from exchange.model.units import DAY_NS
from exchange.node.backup.venue_layout import VenueBackup
from exchange.services.backup.stores import ServiceStores
from exchange.services.orders import service
from exchange.services.runtime.cluster.consumer import forget_consumer
from exchange.services.runtime.state.rebuild_request import rebuild_service
from tests.conformance.postgres import postgres
from tests.e2e.test_venue_backup import in_thread
from tests.exchange.services.orders.split_rig import HOME, SPANNING, split_venue
from tests.exchange.services.orders.test_order_history import trade
from tests.exchange.services.orders.test_split_store import (
    FILLS,
    ORDER_LIST,
    hand_over,
    rest,
    sizes,
)
from tests.service_rig import refusal
from tests.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


async def is_recorded(v):
    return await v.rig.shards["s2"].admin.get_record(SHARD_STORES, "orders") is not None


async def obstacle(v, text):
    return await eventually(
        lambda: [x for x in service.review(v.context(HOME)) if text in x.problem]
    )


async def back_up_lacks_the_copy(v, target, *flags):
    endpoint = v.rig.shards["s1"].endpoint
    await in_thread("--endpoints", endpoint, "venue", "backup", target, *flags, code=6)
    left_out = VenueBackup(target).manifest.left_out
    return any(one.startswith("shard s2, orders") for one in left_out)


async def leave_a_fill_to_the_copy_alone(v):
    """Returns the point in the log of s2 after a fill of 1, and before the first hand-over."""
    await v.hosts.pop(SPANNING).stop()
    await trade(v.rig, 1, "25", "XYZ")
    await rest(v, "last")  # the log keeps its last entry
    point = v.rig.points()["s2"]
    await v.start("s2")
    await v.handed_over("s2")
    await v.restart(HOME, loses_store=True)
    await v.handed_over("s2")
    assert await sizes(v) == [1]
    await v.hosts.pop("s2").stop()
    return point


async def test_there_is_no_hand_over_until_the_shards_log_has_the_record(tmp_path, monkeypatch):
    put_record = AsyncClient.put_record

    async def refuse_the_record(client, namespace, *arguments, **options):
        if namespace == SHARD_STORES:
            raise RefusedError(Fault("RESOURCE_EXHAUSTED", "DISK_FULL", "the disk is full"))
        return await put_record(client, namespace, *arguments, **options)

    async with split_venue(tmp_path) as v:
        with monkeypatch.context() as patches:
            patches.setattr(AsyncClient, "put_record", refuse_the_record)
            await v.start("s2")
            await eventually(lambda: (one := v.coverage("s2")).obstacle or one.is_handed_over)

            assert not v.coverage("s2").is_handed_over
            await obstacle(v, "the disk is full")

        await v.handed_over("s2")
        assert await is_recorded(v)


async def test_a_backup_needs_a_stopped_copy_until_home_has_taken_the_shard_back(tmp_path):
    async with split_venue(tmp_path) as v:
        await v.hosts.pop(SPANNING).stop()
        await v.start("s2")
        await v.handed_over("s2")
        await v.hosts.pop("s2").stop()
        shard = v.rig.shards["s2"].admin

        await forget_consumer(shard, "orders")
        await eventually(lambda: is_recorded(v))
        assert await back_up_lacks_the_copy(v, tmp_path / "first")

        await rebuild_service(v.rig.admin, "orders", lambda *_: None)
        await forget_consumer(shard, "orders")
        assert not await back_up_lacks_the_copy(v, tmp_path / "second")


async def test_home_writes_the_record_again_after_a_fork(tmp_path):
    async with split_venue(tmp_path) as v:
        point = await leave_a_fill_to_the_copy_alone(v)

        await v.take_back("s2", point)

        await eventually(lambda: is_recorded(v))
        assert await refusal(v.call(HOME, FILLS)) == "ORDERS_INCOMPLETE"
        await v.start("s2")
        assert await sizes(v) == [1]


@pytest.mark.parametrize("source", ["files", "agent"])
async def test_a_backup_asks_the_home_store_if_a_fork_has_taken_the_record(tmp_path, source):
    async with split_venue(tmp_path) as v:
        point = await leave_a_fill_to_the_copy_alone(v)
        data_dir = v.context(HOME).data_dir.parent
        await v.hosts.pop(HOME).stop()
        await v.take_back("s2", point)
        (config := tmp_path / "home.toml").write_text(f'data_dir = "{data_dir}"')
        flags = ["--services", config]
        if source == "agent":
            flags, table = [], {"data_dir": str(data_dir)}
            v.hosts[HOME] = await v.rig.start_services("backup", "orders", config=table)
            await v.stop(HOME)
            await forget_consumer(v.rig.shards["s2"].admin, "orders")
            del v.hosts[HOME]
        assert not await is_recorded(v)

        assert await back_up_lacks_the_copy(v, tmp_path / "backup", *flags)


async def test_a_home_store_on_postgresql_names_the_shards_that_it_has_handed_over(tmp_path):
    with postgres() as home_url, postgres() as shard_url:
        stores = ServiceStores({"database": home_url}, tmp_path, tmp_path)
        assert stores.handed_over("orders") == []
        async with split_venue(tmp_path) as v:
            await v.hosts.pop(HOME).stop()
            await v.start(HOME, database=home_url)
            await v.start("s2", database=shard_url)
            await v.handed_over("s2")

        assert [item.name for item in stores.handed_over("orders")] == ["1"]


async def test_a_home_store_that_began_with_a_snapshot_hides_no_rows_of_a_copy_in_use(tmp_path):
    async with split_venue(tmp_path) as v:
        point = await leave_a_fill_to_the_copy_alone(v)
        await v.stop(HOME)
        home = v.hosts.pop(HOME)
        await v.take_back("s2", point)
        await v.start("s2")
        await eventually(lambda: is_recorded(v))
        await forget_consumer(v.rig.shards["s2"].admin, "orders")  # as another fork would
        await rest(v, "after the fork")
        await v.copy_caught_up("s2")
        await v.stop("s2")
        await v.prune("s2")
        v.hosts[HOME] = home
        await v.restart(HOME, loses_store=True)
        assert await sizes(v) == []

        await v.start("s2")

        coverage = v.coverage("s2")
        await eventually(lambda: coverage.is_handed_over or "earlier" in coverage.obstacle)
        assert not coverage.is_handed_over
        (finding,) = await obstacle(v, "earlier rows")
        assert "aside" in finding.fix
        await v.restart(HOME, loses_store=True)
        assert await sizes(v) == [1]


async def test_a_backup_of_a_lost_copy_closes_its_gap(tmp_path):
    async with split_venue(tmp_path) as v:
        await hand_over(v)
        await rest(v, "last")
        await v.compare(FILLS)
        await v.stop("s2")
        data_dir = v.context("s2").data_dir
        shutil.copytree(data_dir, tmp_path / "saved")
        await v.prune("s2")
        await trade(v.rig, 3, "25", "XYZ")
        await v.restart("s2", loses_store=True)
        await eventually(lambda: "gaps2" in v.context(HOME).alarms)
        await v.restart(HOME)
        await eventually(lambda: "gaps2" in v.context(HOME).alarms)

        await v.stop("s2")
        shutil.rmtree(data_dir)
        shutil.copytree(tmp_path / "saved", data_dir)
        await v.start("s2")

        (page,) = await v.compare(FILLS)
        assert [one.report.last_qty for one in page.fills] == [1, 2, 3]
        await v.compare(ORDER_LIST)
        await eventually(lambda: "gaps2" not in v.context(HOME).alarms)


async def test_a_copy_that_has_lost_its_store_deletes_nothing_until_home_calls(tmp_path):
    async with split_venue(tmp_path, config={"orders": {"unfilled_days": 200}}) as v:
        await hand_over(v, orders={"unfilled_days": 1})
        await rest(v, "canceled")
        await v.rig.client("alice").cancel_order("canceled", symbol="XYZ")
        await v.stop(HOME)
        await v.restart("s2", loses_store=True)
        await v.copy_caught_up("s2")

        await v.shard_servicers["s2"].purge(time.time_ns() + 100 * DAY_NS)

        await v.start(HOME)
        (page,) = await v.compare(ORDER_LIST)
        assert page.records[-1].first_cl_ord_id == "canceled"
