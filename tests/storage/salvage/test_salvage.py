"""What is salvaged from a damaged log is a part of it, and whatever is missing is recorded."""

from __future__ import annotations

import random
import shutil
from contextlib import closing
from unittest import mock

import pytest

from chaos.block_damage import KINDS, damaged, used_blocks
from storage import wal
from storage.data_directory import DataDirectory
from storage.errors import CorruptionError
from storage.salvage import replacement
from storage.salvage.log import salvage_log
from storage.salvage.meta_copy import keep_meta_copy
from storage.tail_doubt import read_doubt
from tests.effort import often

FILES = ("log/wal", "log/data.mdb")


def write_log(path, chance):
    """Small and large appends and truncations, then a kill. Returns the entries."""
    with DataDirectory.open(path.with_suffix(".running"), create=True) as data:
        data.meta.put_many({"incarnation": b"1"})
        keep_meta_copy(data.path, data.meta.items())
        log = data.journal
        for _ in range(3):
            for count in (1, 5, 1):
                entries = [chance.randbytes(chance.choice((50, 5000))) for _ in range(count)]
                log.append(list(enumerate(entries, log.last_index + 1)))
            if chance.random() < 0.6:
                log.truncate_suffix(log.last_index - 2, data.quarantine_path, "deposed")
            if chance.random() < 0.6:
                large = [chance.randbytes(1400) for _ in range(100)]
                log.append(list(enumerate(large, log.last_index + 1)), committed=log.last_index + 9)
        shutil.copytree(data.path, path)
        return dict(log.scan(1))


def test_salvage_keeps_only_true_entries_and_knows_what_it_lacks(tmp_path, seed):
    chance = random.Random(seed)
    for number in range(often(20, thorough=600)):
        entries = write_log(path := tmp_path / str(number), chance)
        for name in chance.choices(FILES, k=chance.randint(1, 3)):
            content = (path / name).read_bytes()
            heads = [0, 4096, wal.HALF_BYTES % len(content)]
            at = chance.choice(chance.choice((heads, used_blocks(content, 4096) or heads)))
            at += chance.randrange(150)
            (path / name).write_bytes(damaged(content, chance.choice(KINDS), at, chance))
        log = salvage_log(path, {})
        with closing(log.env):
            for index in (entries.keys() & range(log.last_index + 1)) - log.damaged:
                assert log.sound_record(index).entry == entries[index]
            assert log.last_index == len(entries) or read_doubt(log.meta)
            if log.last_index < len(entries):
                assert read_doubt(log.meta).reaches_beyond(len(entries) - 1)
        shutil.rmtree(path), shutil.rmtree(path.with_suffix(".running"))


def test_a_crash_during_the_repair_keeps_the_proof_of_a_lost_commit(tmp_path):
    file = tmp_path / "log/data.mdb"
    with DataDirectory.open(tmp_path, create=True) as data:
        data.meta.put_many({"incarnation": b"1"})
        meta_pages = file.read_bytes()[:8192]
        data.journal.append([(1, b"x" * 200_000)])
    file.write_bytes(meta_pages + file.read_bytes()[8192:])
    crash = mock.patch.object(replacement, "replace_file", side_effect=KeyboardInterrupt)
    with crash, pytest.raises(KeyboardInterrupt):
        salvage_log(tmp_path, {})
    with pytest.raises(CorruptionError, match="was durable"):
        DataDirectory.open(tmp_path, create=False)
