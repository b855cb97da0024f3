"""A cluster that acknowledges nothing on one copy: what clients hear, and how operators end it."""

from __future__ import annotations

from pathlib import Path

import pytest

from exchange.client import AsyncClient, UnavailableError
from exchange.errors import NotServing
from tests.e2e.cluster_rig import clustered
from tests.node_rig import STOCK, send, trade
from tests.recorder import buy


@pytest.mark.promise("reference/cluster.md", "`pause` waits for an operator")
async def test_with_pause_one_copy_acknowledges_only_what_an_operator_accepts(
    tmp_path: Path,
) -> None:
    async with clustered(tmp_path, "pause") as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        await cluster.stop(cluster.other(primary).config.node_name)
        await cluster.until(lambda: bool(primary.replicator.pause), "the pause")
        with pytest.raises(NotServing) as refused:
            await send(primary, buy(1, "paused", 20, 1000))
        assert refused.value.reason == "SINGLE_COPY_PAUSED"
        await primary.steering.degrade("the other site burns")
        await cluster.until(lambda: primary.core.leadership.may_trade, "one copy to be enough")
        await trade(primary, 0, 3)
        assert not primary.replicator.pause


@pytest.mark.parametrize("lost", ["fenced", "silent"])
@pytest.mark.slow
async def test_a_client_of_all_nodes_hears_what_a_paused_cluster_waits_for(
    tmp_path: Path, lost: str
) -> None:
    async with clustered(tmp_path, "pause") as cluster:
        primary = await cluster.primary()
        await cluster.in_sync("n1", "n2")
        await send(primary, *STOCK)
        other = cluster.other(primary)
        name = other.config.node_name
        endpoints = primary.endpoint, other.endpoint, cluster.data("dr").endpoint
        if lost == "fenced":
            await primary.steering.fence(name, "its disk is suspected")
        else:
            await cluster.stop(name)
            await cluster.until(lambda: bool(primary.replicator.pause), "the pause")
        async with AsyncClient(endpoints, member="m1", timeout=2.0) as client:
            with pytest.raises(UnavailableError, match="cluster degrade") as refused:
                await client.submit_order("ABC", "buy", 20, 10, cl_ord_id="paused")
            assert refused.value.reason == "SINGLE_COPY_PAUSED"
            assert not primary.core.leadership.may_trade
            if lost == "fenced":
                await primary.steering.unfence(name, "the disk is sound")
            else:
                await primary.steering.set_on_single_copy("continue", "the other site burns")
            assert (await client.submit_order("ABC", "buy", 20, 10, cl_ord_id="paused")).reports
