"""Real nodes repair damaged files by themselves, and stop where no good copy is left."""

from __future__ import annotations

import shutil
from contextlib import aclosing, asynccontextmanager

import pytest

from chaos.rig.cluster import Cluster
from chaos.rig.process import NodeProcess
from exchange.client import AsyncClient, instrument
from exchange.node.repair.history import count_repairs
from exchange.node.repair.restart import request_repair
from storage.data_directory import DataDirectory
from storage.encryption.master_key import master_key
from storage.format import u64_key
from storage.verify import verify
from tests.e2e.checked_load import exctl
from tests.waiting import eventually

pytestmark = pytest.mark.timeout(300)

QUICK_SCRUB = {"scrub": {"cpu_percent": 100, "pause_s": 1}}
ORDERS = 100


def name(number):
    return f"order-{number:04}"


async def trade(endpoints, numbers):
    async with AsyncClient(endpoints, operator="test", timeout=60) as client:
        if numbers[0] == 0:
            listing = instrument("ABC", "equity", currency="USD", mic="XLOC", tick_size="0.01")
            await client.create_instrument(listing)
            await client.create_member("alice")
            await client.open_session()
    async with AsyncClient(endpoints, member="alice", timeout=60) as client:
        for number in numbers:
            await client.submit_order("ABC", "buy", "1", "10.00", cl_ord_id=name(number))


async def reported(endpoints):
    """The orders in the stored events, from the first on."""
    async with AsyncClient(endpoints, operator="test", timeout=60, followers=True) as client:
        last, found = (await client.status()).last_seq, []
        async with aclosing(client.execution_pages(1, member="alice")) as pages:
            async for page in pages:
                found += [report.cl_ord_id for report in page.reports]
                if page.seq >= last:
                    break
        return found


@asynccontextmanager
async def traded(tmp_path, tables=None, **options):
    with Cluster(tmp_path / "cluster", tables, **options) as cluster:
        try:
            cluster.start()
            await cluster.wait_whole()
            await trade(cluster.endpoints, range(ORDERS))
            yield cluster
        finally:
            await cluster.close()


async def roles(cluster):
    primary = (await cluster.wait_whole()).primary
    return [cluster.processes[one] for one in sorted(cluster.data_names, key=primary.__ne__)]


async def kill_all(cluster):
    """Once all copies have the same entries."""
    await eventually(cluster.is_level)
    for process in cluster.processes.values():
        process.pause()
    for process in cluster.processes.values():
        process.kill()


def flip(file, text):
    with file.open("r+b") as opened:
        content = opened.read()
        at = content.index(text)
        while at >= 0:
            opened.seek(at)
            opened.write(bytes([text[0] ^ 1]))
            at = content.find(text, at + 1)


def overwrite(file, text, wrong):
    content = file.read_bytes()
    at = content.index(text)
    file.write_bytes(content[:at] + wrong + content[at + len(wrong) :])


def checkpointed(process, index):
    """Empty a stopped node's write-ahead log into LMDB, and return one stored record."""
    with DataDirectory.open(process.data_dir, create=False) as data:
        data.journal.settle()
        data.journal._log.wipe()  # noqa: SLF001
        env = data.journal._env  # noqa: SLF001
        with env.read() as txn:
            return txn.get(u64_key(index), db=env.database("log"))


def flip_events(process):
    with DataDirectory.open(process.data_dir, create=False) as data:
        payload = data.events.read_from(1, 1)[0].payload
    return lambda: flip(process.data_dir / "index/data.mdb", payload[:60])


async def said(process, text):
    await eventually(lambda: text in process.last_output(10**6), process.last_output)


async def has_everything(cluster):
    await trade(cluster.endpoints, [ORDERS])
    primary, _ = await roles(cluster)
    assert await reported(primary.endpoint) == list(map(name, range(ORDERS + 1)))


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["bit", "zeroed end"])
async def test_a_standby_with_a_damaged_tail_waits_for_another_copy(tmp_path, damage):
    async with traded(tmp_path) as cluster:
        _, standby = await roles(cluster)
        await kill_all(cluster)
        wal, text = standby.data_dir / "log/wal", name(ORDERS - 12).encode()
        if damage == "bit":
            flip(wal, text)
            assert not verify(standby.data_dir).ok
        else:
            overwrite(wal, text, bytes(16384))
        standby.start()
        cluster.processes["arbiter"].start()
        await said(standby, "Waiting: start the other" if damage == "bit" else "waits to hear")
        assert not (await cluster.look()).primary
        cluster.start()
        await has_everything(cluster)


@pytest.mark.promise("reference/damaged-data.md", "Copies repair each other, also with encryption")
async def test_three_encrypted_copies_repair_each_other(tmp_path):
    master_key(key := str(tmp_path / "master.key")).generate()
    async with traded(tmp_path, {"encryption": {"key": key}}) as cluster:
        await roles(cluster)
        await kill_all(cluster)
        copies = [cluster.processes[one] for one in cluster.log_names]
        for index, process in enumerate(copies, 20):
            flip(process.data_dir / "log/data.mdb", checkpointed(process, index))
        cluster.start()
        await has_everything(cluster)
        for process in copies:
            await said(process, "entries repaired from peers: 1")
        await cluster.wait_whole()
        assert all(verify(process.data_dir).ok for process in copies)


@pytest.mark.slow
@pytest.mark.parametrize("has_copy", [True, False])
async def test_a_primary_with_a_damaged_old_entry_fills_a_new_standby(tmp_path, has_copy):
    async with traded(tmp_path) as cluster:
        await roles(cluster)
        await kill_all(cluster)
        records = [checkpointed(cluster.processes[one], 20) for one in cluster.data_names]
        cluster.start()
        primary, standby = await roles(cluster)
        flip(primary.data_dir / "log/data.mdb", records[0])
        if not has_copy:
            cluster.processes["dr"].kill()
        standby.kill()
        shutil.rmtree(standby.data_dir)
        standby.start()
        if not has_copy:
            await said(primary, "no good copy of log entry 20")
            await said(standby, "took over a snapshot")
            cluster.start()
        await said(primary, "entries repaired from peers: 1")
        await has_everything(cluster)
        assert (primary.faults(), verify(primary.data_dir).faults) == ([], ())


@pytest.mark.slow
async def test_the_scrub_repairs_entries_and_events_that_nobody_reads(tmp_path):
    async with traded(tmp_path, QUICK_SCRUB) as cluster:
        await roles(cluster)
        for process in cluster.processes.values():
            process.stop()
        records = [checkpointed(cluster.processes[one], 20) for one in cluster.data_names]
        flips = {one: flip_events(cluster.processes[one]) for one in cluster.data_names}
        cluster.start()
        primary, standby = await roles(cluster)
        flip(standby.data_dir / "log/data.mdb", records[0])
        await said(standby, "entries repaired from peers: 1")
        flips[primary.node.name]()
        await said(primary, "its events are rebuilt")
        await has_everything(cluster)
        assert await roles(cluster) == [standby, primary]
        assert (primary.faults(), verify(primary.data_dir).faults) == ([], ())

        async def has_scrubbed():
            return (await cluster.look()).nodes[standby.node.name].scrub_time.seconds

        await eventually(has_scrubbed)


@pytest.fixture
async def single(tmp_path):
    process = NodeProcess(tmp_path)
    try:
        process.start()
        await trade(process.endpoint, range(ORDERS))
        yield process
    finally:
        process.kill()


async def test_a_read_of_damaged_events_has_them_rebuilt(single):
    async with AsyncClient(single.endpoint, operator="test") as client:
        await client.create_snapshot()
    single.stop()
    damage = flip_events(single)
    single.start()
    single.wait_serving()
    damage()
    assert await reported(single.endpoint) == list(map(name, range(ORDERS)))
    assert "its events are rebuilt" in single.last_output(10**6)
    assert verify(single.data_dir).ok
    await eventually(lambda: count_repairs(single.data_dir) == 1)


@pytest.mark.slow
async def test_a_single_node_without_snapshots_replays_its_archive(single):
    async with AsyncClient(single.endpoint, operator="test") as client:
        await client.create_snapshot()
    single.stop()
    assert (await exctl("journal", "prune", "--data", single.data_dir, "--yes"))["entries"]
    file = single.data_dir / "index/data.mdb"
    file.write_bytes(bytes(file.stat().st_size))
    single.start()
    assert await reported(single.endpoint) == list(map(name, range(ORDERS)))
    assert verify(single.data_dir).ok


@pytest.mark.slow
async def test_a_single_node_rewrites_a_log_page_with_a_damaged_header(single):
    single.stop()
    file = single.data_dir / "log/data.mdb"
    content = bytearray(file.read_bytes())
    content[content.index(name(20).encode()) // 4096 * 4096 + 12] ^= 4  # the number of records
    file.write_bytes(content)
    request_repair(single.data_dir, "the scrub found it")
    single.start()
    assert await reported(single.endpoint) == list(map(name, range(ORDERS)))
    assert file.with_name("data.mdb.damaged").exists()
    assert verify(single.data_dir).ok


async def assert_forked(endpoints, orders):
    async with AsyncClient(endpoints, operator="test", timeout=60) as client:
        assert len(await client.list_records("history")) == 1
    assert await reported(endpoints) == list(map(name, range(orders)))


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["bit", "garbled end"])
async def test_a_single_node_goes_on_without_an_entry_only_when_told_to(single, damage):
    single.kill()
    wal, text = single.data_dir / "log/wal", name(90).encode()
    if damage == "bit":
        flip(wal, text)
    else:
        overwrite(wal, text, b"garbage!" * 2048)
    for _ in range(2):
        single.start()
        assert single.wait() == 1
    done = await exctl("journal", "accept-loss", "--data", single.data_dir, "--yes")
    assert done["new_history"]
    single.start()
    await assert_forked(single.endpoint, 90)


@pytest.mark.promise(
    "reference/damaged-data.md", "Without a good copy, the venue stops and says why"
)
@pytest.mark.slow
async def test_a_cluster_goes_on_without_an_entry_only_when_told_to(tmp_path):
    async with traded(tmp_path) as cluster:
        primary, _ = await roles(cluster)
        await kill_all(cluster)
        for one in cluster.log_names:
            flip(cluster.processes[one].data_dir / "log/wal", name(90).encode())
        cluster.start()
        await said(primary, "no peer that answers has a good copy")
        assert primary.stop() == 0
        await exctl("journal", "accept-loss", "--data", primary.data_dir, "--yes")
        cluster.start()
        await cluster.wait_whole()
        await assert_forked(primary.endpoint, 90)


@pytest.mark.slow
async def test_a_returning_standby_catches_up_from_the_spare_and_leads(tmp_path):
    async with traded(tmp_path, on_single_copy="spare") as cluster:
        primary, standby = await roles(cluster)
        standby.kill()
        await trade(cluster.endpoints, [ORDERS])
        primary.kill()
        standby.start()
        await trade(cluster.endpoints, [ORDERS + 1])
        assert await reported(standby.endpoint) == list(map(name, range(ORDERS + 2)))
