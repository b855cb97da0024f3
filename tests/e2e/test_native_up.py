"""`exchange up` serves on the native path, or says how to get it."""

from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
import sys
from collections import Counter
from contextlib import contextmanager

import pytest
from psutil import Process

from chaos.rig.order_paths import commands_by_path
from cli.local.cluster_files import lay_out, read_nodes
from cli.local.local_exchange import running
from cli.local.ports import LOOPBACK, free_port
from cli.local.shard_files import lay_out_shards, local_shards
from cli.local.up.supervisor import DR_NICE
from exchange.client import AsyncClient
from exchange.native.loop import why_unavailable
from replication.loop_thread import PYTHON_NICE
from storage.encryption.master_key import master_key
from tests.e2e.checked_load import ouch_load
from tests.e2e.test_split_services import session_nice
from tests.ouch_rig import ouch_endpoint
from tests.tidy_source import PACKAGES, ROOT
from tests.waiting import TIMEOUT_S, eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
needs_loop = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
STEADY_S = 15


@contextmanager
def up(data, *flags, tree=ROOT):
    """Gives what the start printed."""

    def exchange(*arguments):
        command = [sys.executable, "-m", "cli.exchange", *arguments, "--data", data]
        environment = os.environ | {"PYTHONPATH": str(tree)}
        return subprocess.run(
            command, cwd=tree, env=environment, capture_output=True, text=True, check=False
        )

    try:
        done = exchange("up", "--detach", "--port=0", *flags)
        assert done.returncode == 0, done.stderr
        yield done.stdout + done.stderr
    finally:
        exchange("down")


def lay_out_with_metrics(data, more=""):
    """The files that `exchange up` would make, with metrics and `more`; the metrics addresses."""
    addresses = []
    for node in lay_out(data, 0):
        addresses.append(f"{LOOPBACK}:{free_port()}")
        text = node.config.read_text()
        node.config.write_text(f'metrics_listen = "{addresses[-1]}"\n{more}\n{text}')
    return addresses


def operator(data, **options):
    return AsyncClient(running(data).endpoint, operator="test", timeout=TIMEOUT_S, **options)


async def sequenced(metrics):
    return sum([await asyncio.to_thread(commands_by_path, one) for one in metrics], Counter())


async def serves_natively(data, metrics, symbol):
    """Trade over OUCH and gRPC, and count the commands on each path."""

    async def is_native():
        own, *peers = (await admin.status()).nodes
        return own.order_path == "native" and any(peer.in_sync for peer in peers)

    alice = AsyncClient(running(data).endpoint, member="alice", timeout=TIMEOUT_S)
    async with operator(data, routed=False) as admin, alice:
        await eventually(is_native)
        async with ouch_load(await ouch_endpoint(admin), ("mm1", "mm2"), symbol=symbol) as traders:
            before = await sequenced(metrics)
            for _ in range(20 * STEADY_S):
                await alice.submit_order(symbol, "buy", 1, "100", tif="ioc")
                await asyncio.sleep(0.05)
            commands = await sequenced(metrics) - before
    assert {one.kind for one in traders[0].received.runs[0]} == set("AUECJ")
    assert commands["native"] > 0.99 * commands.total() > 1000, commands


@needs_loop
async def test_plain_up_with_its_services_serves_over_99_percent_natively(tmp_path):
    metrics = lay_out_with_metrics(data := tmp_path / "data")
    with up(data):
        async with operator(data) as admin:
            assert {"web", "fix", "orders"} <= {one.name for one in await admin.services()}
        await serves_natively(data, metrics, "ABC")

        for node in read_nodes(data):
            pid = running(node.data).pid
            base = os.nice(0) + DR_NICE * (node.kind == "dr")
            levels = Counter(os.getpriority(os.PRIO_PROCESS, x.id) for x in Process(pid).threads())
            others = min(base + PYTHON_NICE * (node.kind != "arbiter"), 19)
            assert min(levels) == min(base, 19)
            assert levels.total() - levels[others] <= 2, "the loop's thread and its starter"
            assert node.kind != "dr" or session_nice(pid) in {None, min(base, 19)}


@needs_loop
async def test_each_of_two_encrypted_shards_serves_natively(tmp_path):
    lay_out_shards(data := tmp_path / "data", 2, 0, single=False)
    master_key(key := str(tmp_path / "master.key")).generate()
    more = f'encryption.key = "{key}"'
    metrics = {shard.data: lay_out_with_metrics(shard.data, more) for shard in local_shards(data)}
    with up(data, "--shards=2"):
        for (shard, addresses), symbol in zip(metrics.items(), ("ABC", "XYZ"), strict=True):
            await serves_natively(shard, addresses, symbol)
            async with operator(shard, routed=False) as admin:
                assert (await admin.status()).nodes[0].encrypted


@needs_loop
async def test_without_the_extension_python_serves_and_the_start_says_what_to_install(tmp_path):
    tree, data = tmp_path / "tree", tmp_path / "data"
    for package in PACKAGES:
        shutil.copytree(ROOT / package, tree / package, ignore=shutil.ignore_patterns("_loop*.so"))
    with up(data, "--no-services", tree=tree) as printed:
        assert "libssl-dev" in printed
        async with operator(data) as admin:
            endpoint = await ouch_endpoint(admin)
            async with ouch_load(endpoint, ("mm1", "mm2")) as traders:
                own = (await admin.status()).nodes[0]
    assert (own.order_path, own.engine) == ("python", "native")
    assert "libssl-dev" in own.order_path_reason
    assert {one.kind for one in traders[0].received.runs[0]} == set("AUECJ")
