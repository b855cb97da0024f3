"""The advice of the alarm about a late standby works, with real processes."""

from __future__ import annotations

import asyncio

import pytest

from chaos.rig.cluster import Cluster
from chaos.rig.site import LAYOUTS, loopback
from exchange.client import ClientError
from tests.e2e.test_repair import roles
from tests.waiting import TIMEOUT_S, eventually

pytestmark = pytest.mark.slow


async def stutter(process):
    try:
        while True:
            process.pause()
            await asyncio.sleep(0.3)
            process.resume()
            await asyncio.sleep(0.05)
    finally:
        process.resume()


async def test_unfence_is_accepted_for_a_standby_only_while_it_is_kept_out(tmp_path):
    kinds, mode = LAYOUTS["three-copies"]
    site = loopback(tmp_path, relayed=False, kinds=kinds)
    with Cluster(tmp_path, site=site, on_single_copy=mode) as cluster:
        cluster.start()
        primary, standby, _ = await roles(cluster)
        name = standby.node.name

        async def is_kept_out():
            own = (await cluster.look()).nodes.get(primary.node.name)
            return own and f"exctl cluster unfence {name} --reason" in " ".join(own.alarms)

        async with cluster.access.operator(primary.endpoint, TIMEOUT_S) as operator:
            with pytest.raises(ClientError, match="is not fenced"):
                await operator.unfence_node(name, reason="too early")
            sickness = asyncio.create_task(stutter(standby))
            await eventually(is_kept_out)
            await operator.unfence_node(name, reason="repaired")
            sickness.cancel()
            await asyncio.wait([sickness])
        await cluster.wait_whole()
        await cluster.close()
