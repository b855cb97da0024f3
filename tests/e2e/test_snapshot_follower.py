"""Automatic snapshots of large states come from a child that replays the log, or from a fork."""

from __future__ import annotations

import asyncio
import logging
import os
import signal
import sys
from contextlib import asynccontextmanager, suppress

import psutil
import pytest

from exchange.config.node_config import EncryptionConfig, NodeConfig, SnapshotConfig
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.capture import FORK_FROM_ORDERS
from exchange.engine.port import NATIVE
from exchange.node import snapshot_follower
from exchange.node.market import capacity
from exchange.node.market.memory_limits import MemoryLimit
from storage.child import child_environment
from storage.encryption.master_key import FileKey
from tests.e2e.cluster_rig import clustered
from tests.node_rig import STOCK, running, send, trade
from tests.recorder import buy
from tests.waiting import eventually

# ruff: noqa: SLF001 - a node's stores are not public
pytestmark = pytest.mark.skipif(NATIVE not in BUILT_ENGINES, reason="no native engine is built")
REPLAYED = "the snapshot follower replayed"
CAPTURED = "captured the state"
BATCH = 1000


@pytest.fixture(autouse=True)
def _log_snapshots(caplog):
    caplog.set_level(logging.INFO, "lockstep.node")


def settings(tmp_path, **more):
    return NodeConfig(data_dir=str(tmp_path / "data"), listen="127.0.0.1:0", **more)


async def fill(node):
    await send(node, *STOCK)
    for first in range(0, FORK_FROM_ORDERS, BATCH):
        await send(node, *(buy(1, f"o{n}", 1, 900) for n in range(first, first + BATCH)))


@asynccontextmanager
async def large_node(config):
    async with running(config) as node:
        await fill(node)
        await node._host._capacity.check()
        yield node


def fall_due(node):
    return asyncio.create_task(node.core.snapshots.create_when_due(may_hold=False))


def followers():
    found = []
    for child in psutil.Process().children():
        with suppress(psutil.NoSuchProcess):
            if snapshot_follower.__name__ in child.cmdline():
                found.append(child)
    return found


async def stopped_follower():
    await eventually(followers)
    (child,) = followers()
    child.suspend()
    return child


async def assert_newest_is_own_state(node):
    own = await node.core.state()
    info, payload = node._data.snapshots.read(node._data.snapshots.newest_index)
    assert (info.log_index, info.next_event_seq) == (own.log_index, own.next_event_seq)
    assert payload == own.payload


@pytest.mark.parametrize("is_encrypted", [False, True])
async def test_a_follower_gives_the_bytes_of_a_fork(tmp_path, caplog, is_encrypted):
    key = str(tmp_path / "master.key")
    FileKey(key).generate()
    config = settings(tmp_path, encryption=EncryptionConfig(key if is_encrypted else ""))
    async with large_node(config) as node:
        await fall_due(node)  # from the first entry
        first = node._data.snapshots.newest_index
        await asyncio.to_thread(node._host._log.delete_prefix, first)
        await trade(node)
        assert node._data.journal.first_index > 1
        assert node._data.journal.checkpointed_index < node.core.applied_index
        await fall_due(node)  # from that snapshot, with entries of the write-ahead log

        assert caplog.text.count(REPLAYED) == 2
        assert CAPTURED not in caplog.text
        await assert_newest_is_own_state(node)
        index = node.core.applied_index
    async with running(config) as node:
        assert node.recovery.snapshot_index == index


async def test_what_falls_due_during_a_replay_gets_one_more(tmp_path, caplog):
    async with large_node(settings(tmp_path)) as node:
        first = fall_due(node)
        child = await stopped_follower()
        await trade(node)
        later = fall_due(node), fall_due(node)
        child.resume()
        await asyncio.gather(first, *later)

        assert caplog.text.count(REPLAYED) == 2
        await assert_newest_is_own_state(node)


async def test_a_small_state_starts_no_follower(tmp_path, caplog):
    async with running(settings(tmp_path, snapshots=SnapshotConfig(len(STOCK)))) as node:
        await send(node, *STOCK)
        await eventually(lambda: node._data.snapshots.newest_index)

    assert "snapshot follower" not in caplog.text


async def test_the_node_forks_if_the_follower_dies_hangs_or_fails(tmp_path, caplog, monkeypatch):
    async def assert_forked(due, why):
        await due
        assert f"gave no snapshot: {why}" in caplog.text
        assert not followers()
        assert not node.core.alarms.names
        await assert_newest_is_own_state(node)
        await trade(node, first=node.core.applied_index, rounds=1)

    async with large_node(settings(tmp_path)) as node:
        due = fall_due(node)
        (await stopped_follower()).kill()
        await assert_forked(due, f"exit status -{signal.SIGKILL}")

        with monkeypatch.context() as patch:
            patch.setattr(snapshot_follower, "TIMEOUT_S", 0.01)
            await assert_forked(fall_due(node), "it did not finish in 0.01 s")

        monkeypatch.setattr(snapshot_follower, "__version__", "0.0.1")
        await assert_forked(fall_due(node), "release ")
    assert REPLAYED not in caplog.text


async def test_another_digest_is_an_alarm_that_outlasts_the_fork(tmp_path, caplog):
    async with large_node(settings(tmp_path)) as node:
        node.core.events_digest = bytes(16)
        await fall_due(node)

        assert "engine in events_digest." in node.core.alarms.text_of("replay")
        assert REPLAYED not in caplog.text
        await assert_newest_is_own_state(node)


async def test_a_follower_gets_only_spare_memory(tmp_path, caplog, monkeypatch):
    async def use(percent):
        limit = MemoryLimit("x", percent << 30, 100 << 30)
        monkeypatch.setattr(capacity, "memory_limits", lambda _: [limit])
        await node._host._capacity.check()

    async with large_node(settings(tmp_path)) as node:
        due = fall_due(node)
        await stopped_follower()
        await use(81)
        await due
        assert "gave no snapshot: memory is short" in caplog.text

        await use(41)
        await trade(node)
        await fall_due(node)
        assert "no memory for a snapshot follower" in caplog.text
        assert caplog.text.count(CAPTURED) == 2
        await assert_newest_is_own_state(node)


async def test_requests_and_a_stop_do_not_wait_for_the_follower(tmp_path, caplog):
    async with large_node(settings(tmp_path)) as node:
        due = [fall_due(node)]
        child = await stopped_follower()
        await trade(node)
        assert (await node.core.digest()).log_index == node.core.applied_index
        assert child.is_running()

        due.append(fall_due(node))
        request = asyncio.create_task(node.core.create_snapshot())
        due.append(fall_due(node))
        assert (await request).log_index == node.core.applied_index
        assert not child.is_running()
        await asyncio.gather(*due)

        last = fall_due(node)
        child = await stopped_follower()
    await last
    assert not child.is_running()
    assert REPLAYED not in caplog.text


async def test_a_follower_ends_with_a_killed_node(tmp_path):
    keyring = tmp_path / "keyring"
    os.mkfifo(keyring)  # reading it blocks the follower for ever
    program = (
        f"import sys, {snapshot_follower.__name__} as module; module._Child(sys.argv[1], 1).run()"
    )
    parent = await asyncio.create_subprocess_exec(
        sys.executable, "-c", program, tmp_path, env=child_environment()
    )
    try:
        await eventually(psutil.Process(parent.pid).children)
        (child,) = psutil.Process(parent.pid).children()
        writer = await asyncio.to_thread(os.open, keyring, os.O_WRONLY)
        await eventually(lambda: child.nice() > os.nice(0))
        assert os.getsid(child.pid) == child.pid
    finally:
        parent.kill()
        await parent.wait()

    def has_ended():
        with suppress(psutil.NoSuchProcess):
            return child.status() == psutil.STATUS_ZOMBIE
        return True

    try:
        await eventually(has_ended)
    finally:
        os.close(writer)


async def test_data_nodes_use_followers_and_a_dr_node_forks(tmp_path, caplog):
    async with clustered(tmp_path) as cluster:
        await cluster.in_sync("n1", "n2")
        await fill(await cluster.primary())
        await cluster.level("n1", "n2", "dr")
        nodes = [cluster.data(name) for name in ("n1", "n2", "dr")]
        for node in nodes:
            await node._host._capacity.check()
        await asyncio.gather(*map(fall_due, nodes))

        assert caplog.text.count(REPLAYED) == 2
        assert caplog.text.count(CAPTURED) == 1
        first, second, third = (node._data.snapshots.all_sound() for node in nodes)
        assert first == second == third
