"""The native path in a cluster of real processes, under the load and checks of a cluster run."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest

from chaos.checks.journal_reader import first_index
from chaos.faults.catalog import FAULTS
from chaos.faults.fault import RETENTION, SHIM, Fault, nothing
from chaos.rig import shim
from chaos.rig.access import ClientAccess, draw_tokens
from chaos.rig.order_paths import commands_by_path, wait_native
from chaos.rig.site import loopback
from chaos.runs.cluster_run import MEMBERS, ClusterRun
from chaos.runs.report import cluster_table
from exchange.client import Tls
from exchange.native.loop import why_unavailable
from storage.encryption.master_key import master_key
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(300),
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]
needs_shim = pytest.mark.skipif(bool(shim.missing()), reason=shim.missing())
SEVERAL_LEASES_S = 3


async def survive(directory, *faults, on_python=0, **options):
    """All faults but `on_python` must meet a primary that serves natively."""
    faults = [x if isinstance(x, Fault) else Fault(x.__name__, x, nothing) for x in faults]
    summary = await ClusterRun(directory, 1, print, **options).run(faults)
    assert summary.violations == [], cluster_table(summary)
    assert summary.faults_by_path["native"] == len(faults) - on_python, cluster_table(summary)
    assert summary.commands_by_path["native"]
    assert summary.ouch_messages
    return summary


async def sees(bent, name, condition):
    """Wait until a node's own status meets a condition."""
    seen = {}

    async def holds():
        seen.update((await bent.cluster.look()).nodes)
        return name in seen and condition(seen[name])

    await eventually(holds, lambda: seen.get(name))


@asynccontextmanager
async def hung(bent, name):
    """The native thread hangs in its flush. The faults `hung_disk_*` hang the whole disk."""
    await sees(bent, name, lambda node: node.order_path == "native")
    levers = bent.process(name).levers
    levers.confine_to_native()
    levers.hang_disk()
    await eventually(lambda: levers.disk_hits)
    yield
    assert bent.process(name).is_running
    levers.heal()


@asynccontextmanager
async def fenced(bent, name):
    async with bent.cluster.operator(TIMEOUT_S) as operator:
        assert name in (await operator.fence_node(name, reason="drill")).fenced
    yield
    async with bent.cluster.operator(TIMEOUT_S) as operator:
        await operator.unfence_node(name, reason="drill")


async def primary_steps_aside(bent):
    old = bent.view.primary
    async with hung(bent, old):
        view = await bent.cluster.wait_primary(above=bent.view.epoch)
        assert view.primary == bent.standby
        assert "stepping aside" in bent.process(old).last_output()
        await sees(bent, old, lambda node: node.role != "primary" and not node.may_serve)
        async with fenced(bent, old):
            await bent.answers_within(TIMEOUT_S, "from the new primary")


async def lone_primary_keeps_its_lease_and_acknowledges_nothing(bent):
    name = bent.view.primary
    async with fenced(bent, bent.standby), hung(bent, name):
        await asyncio.sleep(1)  # for the answers that were on their way
        answered = bent.answered()
        await asyncio.sleep(SEVERAL_LEASES_S)
        view = await bent.cluster.wait_primary()
        assert (view.primary, view.epoch, bent.answered()) == (name, bent.view.epoch, answered)


async def standby_is_dropped(bent):
    async def is_dropped():
        view = await bent.cluster.look()
        return view.in_sync == {bent.view.primary}

    async with hung(bent, bent.standby):
        await eventually(is_dropped)
        await bent.answers_within(TIMEOUT_S, "without the standby")
        await asyncio.sleep(SEVERAL_LEASES_S)
        async with bent.cluster.operator(TIMEOUT_S) as operator:
            rows = {node.name: node for node in (await operator.status()).nodes}
        assert rows[bent.standby].connected
        assert rows[bent.view.primary].epoch == bent.view.epoch
        async with fenced(bent, bent.standby):
            await bent.answers_within(TIMEOUT_S, "with the standby fenced")


@needs_shim
async def test_a_hung_flush_stops_neither_heartbeats_nor_fencing(tmp_path):
    lone = lone_primary_keeps_its_lease_and_acknowledges_nothing
    await survive(tmp_path, primary_steps_aside, standby_is_dropped, lone, needs=[SHIM])


def in_the_native_thread(name):
    """Each disk fault fails the run unless a call has met it."""

    async def inject(bent):
        for process in bent.cluster.processes.values():
            process.levers.confine_to_native()
        await FAULTS[name].inject(bent)

    return FAULTS[name]._replace(inject=inject)


@needs_shim
async def test_disk_faults_reach_the_native_writes_and_flushes(tmp_path):
    names = "slow_disk_primary failing_disk_primary failing_writes_primary failing_disk_standby"
    await survive(tmp_path, *map(in_the_native_thread, names.split()), needs=[SHIM])


async def test_with_tls_authentication_and_encryption_across_kills(tmp_path):
    site = loopback(tmp_path / "run", relayed=False)
    tokens, text = draw_tokens(MEMBERS)
    (tmp_path / "tokens.toml").write_text(text)
    master_key(key := str(tmp_path / "master.key")).generate()

    def tables_of(node):
        identity = site.identities / node.name
        return {
            "tls": {"certificate_file": f"{identity}.pem", "key_file": f"{identity}.key"},
            "auth": {"mode": "token", "token_file": str(tmp_path / "tokens.toml")},
            "encryption": {"key": key},
        }

    async def is_protected(bent):
        for name in bent.cluster.data_names:
            node = bent.view.nodes[name]
            assert (node.order_path, node.tls, node.encrypted) == ("native", True, True)

    access = ClientAccess(Tls((site.identities / "ca.pem").read_bytes()), tokens)
    site = site._replace(access=access, tables_of=tables_of)
    faults = is_protected, FAULTS["kill_primary"], FAULTS["kill_all"], is_protected
    assert (await survive(tmp_path / "run", *faults, site=site)).ouch_resumed >= 4


async def test_a_cluster_with_one_python_node_fails_over_both_ways(tmp_path):
    async def turn_the_standby_to_python(bent):
        process = bent.process(bent.standby)
        process.kill()
        process.keys["order_path"] = "python"
        process.start()
        nodes = (await wait_native(bent.cluster)).nodes
        assert nodes[bent.standby].order_path_reason == 'order_path = "python"'

    kill, transfer = FAULTS["kill_primary"], FAULTS["transfer"]
    await survive(tmp_path, turn_the_standby_to_python, kill, kill, transfer, transfer, on_python=2)


async def test_retention_prunes_under_a_steady_native_load(tmp_path):
    async def prune(bent):
        metrics = bent.process(bent.view.primary).keys["metrics_listen"]
        before = await asyncio.to_thread(commands_by_path, metrics)
        folders = [bent.process(name).data_dir for name in bent.cluster.log_names]
        for _ in range(2):
            end = bent.newest_answer()
            await eventually(lambda end=end: min(map(first_index, folders)) > end, every=0.5)
        commands = await asyncio.to_thread(commands_by_path, metrics) - before
        assert commands["native"] > 0.9 * commands.total(), commands

    await survive(tmp_path, prune, needs=[RETENTION])
