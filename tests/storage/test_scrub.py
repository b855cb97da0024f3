"""The scrub reports damaged pages, also those that hold no record."""

from __future__ import annotations

import subprocess
import sys

import pytest

from storage.data_directory import DataDirectory
from storage.event_layout import EventBatchRecord

SCRUB = "from storage import scrub as s; s.WALK_S = {}; s._main(s.Path({!r}), 100)"
FREE_RECORDS_AT = 72


def scrub(path, walk_s):
    command = sys.executable, "-c", SCRUB.format(walk_s, str(path))
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("walk_s", [100, 0])
def test_the_free_list_is_checked_unless_that_takes_too_long(tmp_path, walk_s):
    with DataDirectory.open(tmp_path, create=True) as data:
        data.journal.append([(index, b"entry %d;" % index) for index in range(1, 20_000)])
    file = tmp_path / "log/data.mdb"
    content = bytearray(file.read_bytes().replace(b"entry 77;", b"Entry 77;"))
    for meta_page in (0, 4096):
        content[meta_page + FREE_RECORDS_AT + 1] ^= 2
    file.write_bytes(content)
    (tmp_path / "log/commit-mark").unlink()  # it is never flushed
    found = scrub(tmp_path, walk_s)
    assert "index 77" in found
    assert ("freeDB" in found) == bool(walk_s)


def test_a_bad_page_under_a_lookup_is_a_finding(tmp_path):
    with DataDirectory.open(tmp_path, create=True) as data:
        data.events.append([EventBatchRecord(1, 1, 1, b"events", [(b"the key", b"the value")])])
    file = tmp_path / "index/data.mdb"
    content = file.read_bytes()
    page = content.index(b"the value") // 4096 * 4096
    file.write_bytes(content[:page] + bytes(4096) + content[page + 4096 :])
    assert "MDB_CORRUPTED" in scrub(tmp_path, 0)
