"""A loaded cluster of each release moves to this build node by node, under the history checker."""

from __future__ import annotations

import asyncio
import shutil
import time
from functools import partial

import pytest

from chaos.faults.catalog import FAULTS
from chaos.faults.fault import Fault, nothing
from chaos.rig.order_paths import wait_native
from chaos.rig.process import SERVE
from chaos.rig.site import loopback
from chaos.runs.cluster_run import TABLES, ClusterRun
from cli.deployment.layouts import THREE_COPIES, WITH_ARBITER
from exchange.client import ClientError
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.native.loop import why_unavailable
from tests.effort import THOROUGH
from tests.released_build import RELEASES, released_serve

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]
WAIT_S = 60
RACING_RELEASES = ("0.1.0", "0.2.0", "0.3.0")
"""Their primary can raise its epoch before its successor takes over, and then keeps the lead."""

LOAD_SHARE = 0.25
"""The released builds have only the Python engine, whose snapshots take longer as orders pile up.

Under the full load on a slow machine, such a standby falls ever further behind a native primary.
`make check-all` builds their native engines, and uses the full load where late standbys may stay.
"""

NO_PERIODIC_SNAPSHOTS = {}
"""For three data nodes, where a standby that stands still in snapshots leaves the in-sync set."""


def has_older_rules(release):
    return RELEASES[release].rules < NEWEST_RULES


async def restart(cluster, name, serve):
    process = cluster.processes[name]
    process.kill()
    process.serve_with(serve)
    process.start()
    await cluster.wait_whole()


async def lead_from(cluster, name):
    """Transfer the lead, and repeat after a failure that is known to be temporary."""
    deadline = time.monotonic() + WAIT_S
    while (view := await cluster.wait_whole()).primary != name:
        try:
            async with cluster.operator(WAIT_S) as operator:
                await operator.transfer_primary(name, reason="upgrade")
        except ClientError as error:
            # A node that has just started can be in sync before it has checked its clock.
            is_early = "has not been compared" in str(error)
            can_race = view.nodes[view.primary].version in RACING_RELEASES
            lost_race = can_race and "did not take over in time" in str(error)
            if not (is_early or lost_race) or time.monotonic() > deadline:
                raise
            continue
        await cluster.wait_primary(above=view.epoch)


async def trade_beside_the_old_n1(bent, role):
    """Watch n2 take 300 entries without leaving its path."""
    expected = True, "python" if why_unavailable() else "native", role
    since = (await wait_native(bent.cluster)).nodes["n2"].durable_seq
    async with asyncio.timeout(WAIT_S):
        while True:
            old, new = map((await bent.cluster.wait_whole()).nodes.get, ("n1", "n2"))
            if (old.version in RELEASES, new.order_path, new.role) != expected:
                since = new.durable_seq
            elif new.durable_seq > since + 300:
                return
            await asyncio.sleep(0.05)


async def upgrade_all_but_n1(release, bent):
    cluster = bent.cluster
    await lead_from(cluster, "n1")
    for name in reversed([name for name in cluster.processes if name != "n1"]):
        await restart(cluster, name, SERVE)
    await lead_from(cluster, "n1")
    await trade_beside_the_old_n1(bent, "standby")
    await lead_from(cluster, "n2")
    await trade_beside_the_old_n1(bent, "primary")
    async with cluster.operator(WAIT_S) as operator:
        if has_older_rules(release):
            refusal = f"n1 supports only version {RELEASES[release].rules}"
            with pytest.raises(ClientError, match=refusal):
                await operator.upgrade_rules()
        await operator.create_snapshot()


async def roll_n2_back(release, bent):
    await restart(bent.cluster, "n2", released_serve(release))


async def upgrade_the_rest_and_activate(release, bent):
    for name in ("n2", "n1"):
        await restart(bent.cluster, name, SERVE)
    async with bent.cluster.operator(WAIT_S) as operator:
        assert (await operator.status()).nodes[0].rules_version == RELEASES[release].rules
        edition = RELEASES[release].implied_edition
        assert (await operator.get_edition()).edition == edition
        assert (await operator.upgrade_rules()).changed == has_older_rules(release)
        assert (await operator.get_edition()).edition == edition
        assert (await operator.status()).nodes[0].rules_version == NEWEST_RULES
        assert not (await operator.upgrade_rules()).changed


async def keep_the_old_build_out(release, bent):
    dr = bent.process("dr")
    dr.kill()
    dr.serve_with(released_serve(release))
    dr.start()
    assert await asyncio.to_thread(dr.wait) != 0
    assert f"engine version {NEWEST_RULES}" in dr.last_output()
    shutil.rmtree(dr.data_dir)
    dr.start()
    async with asyncio.timeout(WAIT_S):
        old = "engine version 8"  # what every release announces with an empty directory
        while old not in str((await bent.cluster.look()).nodes):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
    await restart(bent.cluster, "dr", SERVE)


@pytest.mark.promise("README.md", "Upgrades are rolling")
@pytest.mark.parametrize(
    ("release", "layout", "tables"),
    [
        *(pytest.param(release, WITH_ARBITER, TABLES, id=release) for release in RELEASES),
        pytest.param("0.5.0", THREE_COPIES, NO_PERIODIC_SNAPSHOTS, id="0.5.0-three-copies"),
    ],
)
def test_rolling_upgrade_rollback_and_activation_lose_and_double_nothing(
    tmp_path, release, layout, tables
):
    steps = (upgrade_all_but_n1, roll_n2_back, upgrade_the_rest_and_activate)
    faults = [Fault(step.__name__, partial(step, release), nothing) for step in steps]
    faults.append(FAULTS["kill_primary"])
    if has_older_rules(release):
        faults.append(Fault("old build", partial(keep_the_old_build_out, release), nothing))
    grpc_only = release == "0.1.0"
    run = ClusterRun(
        tmp_path,
        seed=1,
        tell=print,
        serve=released_serve(release),
        site=loopback(tmp_path, relayed=False, kinds=layout.kinds),
        grpc_only=grpc_only,
        on_single_copy=layout.on_single_copy,
        load_share=1 if THOROUGH and layout is WITH_ARBITER else LOAD_SHARE,
        tables=tables,
    )
    summary = asyncio.run(run.run(faults))
    assert summary.violations == []
    assert summary.faults.total() == len(faults)
    assert summary.acknowledged > 500
    if not grpc_only:
        assert summary.ouch_messages > 500
        assert summary.ouch_resumed >= 6
        assert why_unavailable() or summary.commands_by_path["native"] > 500
