"""The dr node takes the place of a lost site, and stays out once the others went on without it."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from exchange.errors import OperatorFault
from exchange.node.data.superseded import SUPERSEDED_FILE
from tests.e2e.cluster_rig import Cluster
from tests.node_rig import STOCK, send, trade


def configure(cluster: Cluster, name: str, **settings: int) -> None:
    """Write settings into the [cluster] section of a node's file."""
    path = cluster.layout[name].config
    lines = [line for line in path.read_text().splitlines() if line.split(" ")[0] not in settings]
    at = lines.index("[cluster]") + 1
    lines[at:at] = [f"{key} = {value}" for key, value in settings.items()]
    path.write_text("\n".join(lines))


@pytest.mark.promise(
    "reference/disaster-recovery.md",
    "An old node stops, and so does a promoted one that was given up",
)
@pytest.mark.slow
async def test_dr_is_promoted_and_the_old_generation_refuses(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    await cluster.start()
    try:
        primary = await cluster.primary()
        await send(primary, *STOCK)
        await trade(primary, 0, 3)
        await cluster.level("dr")
        dr = cluster.data("dr")
        with pytest.raises(Exception, match="is alive"):
            await dr.steering.promote_dr(0, "too early")
        assert all(check.passed for check in await dr.steering.test_dr())
        assert not (await dr.steering.test_promotion()).passed
        for name in ("n1", "n2", "arbiter"):
            await cluster.stop(name)
        await cluster.skip(3.2)
        assert not all(check.passed for check in await dr.steering.test_dr())
        assert (await dr.steering.test_promotion()).passed
        view, kept = await dr.steering.promote_dr(dr.core.applied_index, "both sites are gone")
        assert view.generation == 2
        assert kept == dr.replicator.committed_index or kept > 0
        await cluster.until(lambda: dr.core.leadership.may_trade, "the promoted node to lead")
        await trade(dr, 3, 3)
        await cluster.start("n1")
        await cluster.until_fault("n1", "GENERATION_OLD")
        # Restarted while the promoted node is out of reach, it would lead the old generation again.
        await cluster.stop("n1")
        await cluster.stop("dr")
        with pytest.raises(OperatorFault, match="DR was promoted"):
            await cluster.start("n1")
        cluster.faults["n1"].clear()
        configure(cluster, "dr", generation=2)  # by hand: it was a plain dr node then
        await cluster.start("dr")
        dr = cluster.data("dr")
        await cluster.until(lambda: dr.core.leadership.may_trade, "it to lead again")
        await cluster.stop("dr")
        # An operator gives up the promoted node for good; somebody switches it on again.
        await asyncio.to_thread((cluster.layout["n1"].data / SUPERSEDED_FILE).unlink)
        for name in ("n1", "n2", "arbiter"):
            configure(cluster, name, given_up=2)
            await cluster.start(name)
        primary = await cluster.primary()
        await cluster.start("dr")
        await cluster.until_fault("dr", "GENERATION_GIVEN_UP")
        cluster.faults["dr"].clear()
        await cluster.stop("dr")
        with pytest.raises(OperatorFault, match="went on without this node"):
            await cluster.start("dr")
        await trade(primary, 6, 3)
    finally:
        for name in list(cluster.running):
            await cluster.stop(name)


@pytest.mark.promise(
    "reference/disaster-recovery.md", "A restarted promoted node waits for its second copy"
)
@pytest.mark.slow
async def test_a_promoted_node_that_had_a_copy_waits_for_it_or_for_people(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path)
    await cluster.start()
    try:
        primary = await cluster.primary()
        await send(primary, *STOCK)
        await cluster.level("dr")
        for name in ("n1", "n2", "arbiter"):
            await cluster.stop(name)
        await cluster.skip(3.2)
        dr = cluster.data("dr")
        await dr.steering.promote_dr(0, "the site is lost")
        data = cluster.layout["n1"].data
        await asyncio.to_thread(data.rename, data.with_name("data.generation-1"))
        configure(cluster, "n1", generation=2)
        await cluster.start("n1")
        await cluster.in_sync("dr", "n1")
        await cluster.stop("dr")
        await cluster.start("dr")
        assert await cluster.primary() is cluster.data("dr")
        await cluster.stop("n1")
        await cluster.in_sync("dr")
        await trade(cluster.data("dr"), 0, 3)
        await cluster.stop("dr")
        await cluster.start("dr")
        dr = cluster.data("dr")
        end = cluster.clock.monotonic() + 3.5
        await cluster.until(lambda: cluster.clock.monotonic() > end, "time to take over")
        assert cluster.leading() is None
        assert any("had other copies" in text for row in dr.core.status() for text in row.alarms)
        view, _ = await dr.steering.promote_dr(dr.core.applied_index, "n1 is lost as well")
        assert view.generation == 3
        await cluster.until(lambda: dr.core.leadership.may_trade, "it to go on alone")
        await trade(dr, 3, 3)
        await cluster.stop("dr")
        await cluster.start("dr")
        await trade(await cluster.primary(), 6, 3)
    finally:
        for name in list(cluster.running):
            await cluster.stop(name)
    assert not any(cluster.faults.values()), cluster.faults
