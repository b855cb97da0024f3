"""A loaded cluster gains and loses nodes, and a voter moves to another machine."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from itertools import permutations

import pytest

from cli.local.cluster_files import read_nodes
from cli.local.cluster_membership import write_conversion, write_entry
from cli.local.config_edits import edited
from cli.local.ports import free_ports
from exchange.client import AsyncClient
from exchange.config.cluster_config import REGISTER_FILE, ClusterNode
from exchange.config.node_config import load_config
from exchange.errors import OperatorFault
from exchange.node.composition import build_node
from tests.cli.conftest import Exctl, Up, exchange
from tests.e2e.checked_load import check, exctl, load, progress
from tests.e2e.cluster_rig import clustered
from tests.waiting import eventually

pytestmark = pytest.mark.timeout(300)


def follow(stack, cluster, *names):
    for name in names:
        members = cluster.running[name].members
        stack.callback(asyncio.create_task(members.follow(cluster.layout[name].config)).cancel)


@pytest.mark.slow
async def test_a_replaced_voter_is_locked_out_and_its_successor_takes_over(tmp_path):
    api, peer = (f"127.0.0.1:{port}" for port in free_ports(2))
    async with clustered(tmp_path) as cluster, AsyncExitStack() as stack:
        await cluster.stop("dr")
        endpoints = ",".join([*(cluster.layout[name].api for name in ("n1", "n2")), api])
        async with load(endpoints) as history:
            await cluster.in_sync("n1", "n2")
            primary = await cluster.primary()
            stays, goes = primary.config.node_name, cluster.other(primary).config.node_name
            old = load_config(cluster.layout[goes].config)
            await cluster.stop(goes)
            entry = ClusterNode(goes, "data", api, peer, instance=2)
            follow(stack, cluster, stays, "arbiter")
            for name in (stays, goes):
                write_entry(cluster.layout[name].config, goes, entry)
            with pytest.raises(OperatorFault, match="earlier instance"):
                await cluster.start(goes)
            with edited(cluster.layout[goes].config) as document:
                document["data_dir"] = "new"
            await cluster.start(goes)
            register = cluster.data(goes).replicator.register
            # The arbiter would still talk to the old machine, so the new one may not vote.
            await eventually(lambda: "has no vote" in register.status().problem)
            await progress(history)
            assert not register.status().healthy
            write_entry(cluster.layout["arbiter"].config, goes, entry)
            await eventually(lambda: register.status().healthy and not register.status().problem)

            returned = build_node(old, on_fault=cluster.faults[goes].append)
            await returned.start()
            stack.push_async_callback(returned.stop)
            await eventually(lambda: cluster.data(goes).core.role in {"standby", "primary"})
            await cluster.stop(stays)
            await progress(history)
            await progress(history)
            assert returned.links_endpoint.linked() == set()
        digest = await cluster.data(goes).core.digest()
        with pytest.raises(OperatorFault, match="instance = 2"):
            await build_node(primary.config).start()  # a configuration from before
    check(cluster.layout[goes].directory / "new", digest, history.since(0))


@pytest.mark.parametrize(
    "order",
    [
        pytest.param(one, id="-".join(one), marks=pytest.mark.long if number else pytest.mark.slow)
        for number, one in enumerate(permutations(("arbiter", "primary", "standby")))
    ],
)
async def test_the_arbiter_becomes_a_data_node_in_any_order_and_keeps_its_vote(tmp_path, order):
    voters = "n1", "n2", "arbiter"
    async with clustered(tmp_path) as cluster, AsyncExitStack() as stack:
        await cluster.stop("dr")
        own = cluster.layout["arbiter"]
        async with load(",".join(cluster.layout[name].api for name in voters)) as history:
            await cluster.in_sync("n1", "n2")
            primary = await cluster.primary()
            nodes = {"primary": primary, "standby": cluster.other(primary)}
            follow(stack, cluster, "n1", "n2")
            for role in order:
                if node := nodes.get(role):
                    write_conversion(cluster.layout[node.config.node_name].config, "arbiter")
                    await eventually(lambda x=node: x.steering.cluster.data_names == voters)
                else:
                    write_conversion(own.config, "arbiter")
                    await cluster.stop("arbiter")
                    vote = (own.data / REGISTER_FILE).read_bytes()
                    await cluster.start("arbiter")
                    assert (own.data / REGISTER_FILE).read_bytes().startswith(vote)
                await progress(history)
            await cluster.in_sync(*voters)
            await cluster.stop(primary.config.node_name)
            await cluster.in_sync(nodes["standby"].config.node_name, "arbiter")
            await progress(history)
        core = cluster.data("arbiter").core
        await eventually(lambda: core.applied_index >= history.newest_index)
        digest = await core.digest()
    check(own.data, digest, history.since(0))


@pytest.mark.slow
async def test_the_commands_change_a_local_cluster_under_load(tmp_path):
    data = tmp_path / "data"
    started = exchange("up", "--detach", "--no-demo-setup", "--port", "0", "--data", str(data))
    assert started.returncode == 0, started.stderr
    try:
        endpoints = Up(data).endpoint
        async with load(endpoints) as history:
            await exctl("cluster", "add", "r1", "--data", data)
            await exctl("cluster", "add", "dr2", "--kind", "dr", "--data", data)
            await exctl("cluster", "remove", "dr", "--data", data, "--yes")
            await exctl("cluster", "replace", "arbiter", "--data", data, "--yes")
            await exctl("cluster", "convert", "arbiter", "--data", data, "--yes")
            await progress(history)
        apis = {node.name: node.api for node in read_nodes(data)}
        await eventually(lambda: Up(data).endpoint == ",".join(apis.values()))
        await exctl("--endpoints", Up(data).endpoint, "cluster", "wait", "--for", "60s")
        for name, role in ("r1", "replica"), ("dr2", "dr"), ("arbiter", "standby"):
            async with AsyncClient(apis[name], operator="t", serving_only=False) as client:
                while (status := await client.status()).nodes[0].applied_seq < history.newest_index:  # noqa: ASYNC110
                    await asyncio.sleep(0.05)
                assert status.nodes[0].role == role
                assert await client.list_trades("ABC")
        run = Exctl(Up(data).endpoint)
        assert (await asyncio.to_thread(run.json, "dr", "status", "--node", "dr2"))["node"] == "dr2"
        assert "voters" in run("cluster", "remove", "n2", "--data", str(data), code=1).stderr
        assert "a-z" in run("cluster", "add", "../x", "--data", str(data), code=2).stderr
    finally:
        assert exchange("down", "--data", str(data)).returncode == 0
