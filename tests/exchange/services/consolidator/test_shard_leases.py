"""Index prices for XYZ, which trades on the second shard, while the home shard is down."""

from __future__ import annotations

import pytest

from exchange.node_api.servicers.runtime import runtime_servicer
from tests.exchange.services.consolidator.rig import folder, reaches, settings
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually


@pytest.mark.slow
@pytest.mark.timeout(400)
async def test_one_copy_supplies_a_shard_without_home(tmp_path, lease_clock):
    async def supplied():
        return (await second.marks(["XYZ"]))[0].index_price

    async def index_moves_to(price):
        await maker.mass_cancel()
        await maker.submit_order("XYZ", "buy", 1, f"{price - 1}.99")
        await maker.submit_order("XYZ", "sell", 1, f"{price}.01")
        await reaches(supplied, str(price))

    async with venue(folder(tmp_path, "out")) as out:
        feed = {"name": "east", "address": out.endpoint, "symbols": ["XYZ"]}
        config = settings(feed, symbol="XYZ", supply="index")
        config["consolidator"]["database"] = f"sqlite:///{tmp_path}/shared.sqlite"
        async with sharded(tmp_path, "consolidator", config=config) as v:
            maker, second, first = (
                out.client("mm1"),
                v.shards["s2"].admin,
                v.context("consolidator"),
            )
            await index_moves_to(25)
            await v.stop_shard("s1")
            lease_clock.advance(runtime_servicer.LEASE_S)
            await eventually(lambda: {"lease", "failed"} & first.alarms.keys())
            await index_moves_to(26)
            await v.start_shard("s1")
            await eventually(lambda: "lease" not in first.alarms)
            assert v.context("consolidator") is first

            await v.stop("consolidator")
            await v.start_services("consolidator", config=config | {"data_dir": "standby"})
            await index_moves_to(27)
            assert await refusal(first.shards[1].client.marks(["XYZ"])) == "LEASE_LOST"
