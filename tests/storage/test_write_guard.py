"""A write into a damaged page is refused, or else it harms no record that was still readable."""

from __future__ import annotations

import asyncio
import os
import random
import shutil
import struct
from contextlib import closing, suppress
from unittest import mock

import pytest

from exchange.config.node_config import ScrubConfig
from exchange.node.repair.restart import requested_repair
from exchange.node.repair.scrub import Scrubber
from storage.data_directory import DataDirectory
from storage.env import open_environment
from storage.errors import CorruptionError
from storage.format import key_u64, u64_key
from storage.page_layout import KeyRange
from storage.salvage.index import open_index
from storage.salvage.raw_lmdb import RawLmdb
from storage.salvage.replacement import has_sound_pages
from tests.effort import often
from tests.waiting import eventually

PAGE = 4096
TABLES = {"log": ("log", "meta"), "index": ("snapshots", "snapshot_chunks")}


def append(data, count):
    first = data.journal.last_index + 1
    indexes = range(first, first + count)
    data.journal.append([(at, b"%03d;" % at * (50 if at % 9 > 1 else 900)) for at in indexes])
    data.journal.settle()


def snapshot(data, index):
    data.snapshots.write(
        log_index=index,
        chain_digest=bytes(16),
        state_digest=b"",
        next_event_seq=1,
        payload=b"%d;" % index * (2000 if index % 3 else 20),
        engine="test",
    )


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    with DataDirectory.open(tmp_path_factory.mktemp("original"), create=True) as data:
        data.meta.put_many({"changed": b"1", "identity": b"2", "promise": b"3"})
        append(data, 60)
        for index in range(23, 29):
            snapshot(data, index)
    for file in data.path.glob("*/data.mdb"):
        os.truncate(file, file.stat().st_size + (1 << 17))  # room for any 16-bit size
    return data.path


def write_log(data, copies):
    yield lambda: data.journal.patch(copies)
    yield lambda: data.meta.put_many({"changed": b"to a longer value", "new": b"4"})
    yield lambda: data.journal.check_prefix(15)
    yield lambda: data.journal.delete_prefix(15)
    yield lambda: append(data, 20)
    yield lambda: data.journal.truncate_suffix(58, data.quarantine_path, "deposed")
    yield lambda: append(data, 40)


def write_index(data, _):
    yield lambda: snapshot(data, 29)
    yield lambda: data.snapshots.delete_older_than_newest(4)
    yield data.snapshots.delete_damaged
    for index in (31, 32, 34):  # these reuse the freed pages
        yield lambda index=index: snapshot(data, index)


def readable(path):
    """Whatever a salvage would read of the records that the writes above leave alone."""
    with closing(RawLmdb(path)) as raw:
        records = [one for name in TABLES[path.name] for one in raw.records(raw.tree(name))]
    kept = range(15, 58) if path.name == "log" else range(26, 29)
    names = (b"identity", b"promise")
    return {(key, value) for key, value in records if key_u64(key) in kept or key in names}


def layout_bytes(path):
    """The positions in the tables' pages that are no part of a value, by kind."""
    content = (path / "data.mdb").read_bytes()
    heads, offsets, nodes, keys, pointers = kinds = [], [], [], [], []
    with closing(RawLmdb(path)) as raw:
        waiting = [raw.tree(name).root for name in TABLES[path.name]]
    while waiting:
        start = waiting.pop() * PAGE
        heads += range(start, start + 16)
        kind, offsets_end = struct.unpack_from("=HH", content, start + 10)
        offsets += range(start + 16, start + offsets_end)
        for (at,) in struct.iter_unpack("=H", content[start + 16 : start + offsets_end]):
            size, flags, key_size = struct.unpack_from("=IHH", content, start + at)
            key = start + at + 8
            # A size beyond the file's end crashes a mere read, and a crash requests a repair.
            nodes += (start + at, start + at + 1, *range(key - 4, key))
            keys += range(key, key + key_size)
            if kind == 1:
                waiting.append(size)
                pointers.append(start + at)
            elif flags:
                waiting += struct.unpack_from("=Q", content, key + key_size)
                pointers.append(key + key_size)
    return kinds


def flip(file, at, bit):
    with file.open("r+b") as opened:
        opened.seek(at)
        (byte,) = opened.read(1)
        opened.seek(at)
        opened.write(bytes([byte ^ 1 << bit]))


def check_flip(original, copy, name, at, bit):
    path = shutil.copytree(original, copy) / name
    whole = readable(path)
    with DataDirectory.open(copy, create=False) as data:
        copies = {index: data.journal.sound_record(index) for index in range(1, 61)}
        flip(path / "data.mdb", at, bit)
        damaged = {key[:8] for key, _ in whole - readable(path)}
        for write in (write_log if name == "log" else write_index)(data, copies):
            with suppress(CorruptionError):
                write()
    lost = {key[:8] for key, _ in whole - readable(path)}
    assert lost <= damaged, f"byte {at}, bit {bit}"
    is_refused = bool(data.page_damage)
    assert not (is_refused and has_sound_pages(path)), "a restart would not repair it"
    shutil.rmtree(copy)
    return is_refused


@pytest.mark.parametrize("name", TABLES)
def test_no_write_spreads_a_flipped_bit(original, tmp_path, name, seed):
    chance, kinds = random.Random(seed), layout_bytes(original / name)
    refused = 0
    for _ in range(often(30, thorough=1000)):
        at, bit = chance.choice(chance.choice(kinds)), chance.randrange(8)
        refused += check_flip(original, tmp_path / "copy", name, at, bit)
    assert refused


def test_no_page_that_lmdb_wrote_is_refused(tmp_path, seed):
    chance, stored = random.Random(seed), {}
    with closing(open_environment(tmp_path / "env", ["table"], create=True)) as env:
        table = env.database("table")
        for _ in range(often(30, thorough=1000)):
            with env.write(KeyRange("table")) as txn:
                for key in chance.sample(list(stored), chance.randint(0, len(stored))):
                    txn.delete(key, db=table)
                    del stored[key]
                fresh = [chance.randbytes(chance.randint(1, 511)) for _ in range(200)]
                for key in dict.fromkeys([*list(stored)[:20], *fresh]):
                    stored[key] = bytes(chance.randrange(10 ** chance.randint(0, 4)))
                    txn.put(key, stored[key], db=table)
    assert has_sound_pages(tmp_path / "env")


def test_a_damaged_manifest_does_not_count_among_those_kept(original, tmp_path):
    file = shutil.copytree(original, tmp_path / "copy") / "index/data.mdb"
    newest, raised = (b"\x08\0" + u64_key(index) for index in (28, 28 + 4096))
    file.write_bytes(file.read_bytes().replace(newest, raised))
    with DataDirectory.open(tmp_path / "copy", create=False) as data:
        snapshot(data, 29)
        data.snapshots.delete_older_than_newest(1)
        assert [info.log_index for info in data.snapshots.all_sound()] == [29]


async def test_a_clean_scrub_keeps_the_request_of_a_refused_write(original, tmp_path):
    path = shutil.copytree(original, tmp_path / "copy")
    at = layout_bytes(path / "log")[0][0]
    with DataDirectory.open(path, create=False) as data:
        flip(path / "log/data.mdb", at, 0)
        with pytest.raises(CorruptionError, match="has a damaged header"):
            data.meta.put_many({"changed": b"2"})
        flip(path / "log/data.mdb", at, 0)
        scrub = Scrubber(
            ScrubConfig(cpu_percent=100, pause_s=1), data, mock.Mock(), mock.AsyncMock()
        )
        task = asyncio.create_task(scrub.run(mock.Mock()))
        await eventually(lambda: scrub.finished_s)
        task.cancel()
        await asyncio.wait([task])
    assert "has a damaged header" in scrub.needs_restart
    assert requested_repair(path) == scrub.needs_restart


@pytest.mark.parametrize("field", [0, 10, 12, 14, 16])
def test_a_flipped_bit_in_the_header_of_a_leaf_costs_no_record(original, tmp_path, field, seed):
    path, bit = shutil.copytree(original, tmp_path / "copy"), seed % 8
    whole = readable(path / "index")
    content = (path / "index/data.mdb").read_bytes()
    for start in range(0, len(content), PAGE):
        if u64_key(28) in content[start : start + PAGE]:
            flip(path / "index/data.mdb", start + field, bit)
    open_index(path).close()
    assert readable(path / "index") == whole


def test_a_check_lapses(original, tmp_path, monkeypatch):
    path = shutil.copytree(original, tmp_path / "copy")
    with DataDirectory.open(path, create=False) as data:
        data.meta.put_many({"changed": b"2"})
        flip(path / "log/data.mdb", layout_bytes(path / "log")[0][0], 0)
        monkeypatch.setattr("storage.env.CHECK_LASTS_S", 0)
        with pytest.raises(CorruptionError, match="has a damaged header"):
            data.meta.put_many({"changed": b"3"})
