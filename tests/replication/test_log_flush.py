"""Python's write-ahead log: an entry that is reported as durable survives a power cut."""

from __future__ import annotations

import queue
import shutil
from contextlib import closing

from replication.log_writer import LogWriter
from replication.protocol.effects import WriteEntries
from storage.env import open_environment
from storage.journal import LmdbJournal
from storage.wal import WAL_FILE
from tests.storage.flushed_files import flushed_files
from tests.waiting import TIMEOUT_S

ENTRIES = [(1, b"one"), (2, b"two"), (3, b"three")]


def environment(path, **options):
    return closing(open_environment(path, ["log", "meta"], map_bytes=1 << 26, **options))


def test_an_entry_that_is_reported_as_durable_survives_a_power_cut(tmp_path):
    live = tmp_path / "live"
    reported = queue.Queue()

    def cut_the_power(index, _digest):
        copy = shutil.copytree(live, tmp_path / f"after-{index}")
        (copy / WAL_FILE).write_bytes(disk.after_power_cut(live / WAL_FILE))
        reported.put(index)

    with (
        flushed_files() as disk,
        environment(live, create=True) as env,
        closing(LmdbJournal(env)) as journal,
    ):
        writer = LogWriter(journal, cut_the_power, reported.put)
        writer.start()
        try:
            for index, entry in ENTRIES:
                writer.put(WriteEntries([(index, entry)], 0))
                assert reported.get(timeout=TIMEOUT_S) == index
        finally:
            writer.stop()

    for index, _ in ENTRIES:
        with environment(tmp_path / f"after-{index}") as env, closing(LmdbJournal(env)) as journal:
            assert list(journal.scan(1)) == ENTRIES[:index]
