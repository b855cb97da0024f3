"""A voter's term, vote and entries survive a power cut from the moment that it may send them."""

from __future__ import annotations

from contextlib import closing

import pytest

from replication.raft.file import MIRROR, MirroredDiskFile
from replication.raft.journal import RaftJournal
from tests.replication.raft_cluster import Disk
from tests.storage.flushed_files import flushed_files

IDENTITY = {"cluster": bytes(16), "node": "n1"}


@pytest.mark.parametrize("copy", ["", MIRROR], ids=["file", "mirror"])
def test_each_copy_has_a_synced_vote_and_entry_after_a_power_cut(tmp_path, copy):
    with flushed_files() as disk, closing(MirroredDiskFile(tmp_path / "register")) as file:
        journal = RaftJournal(file, **IDENTITY)
        journal.setCurrentTerm(7, "n2")
        journal.add(b"change", 1, 7)
        journal.sync()
        left = Disk()
        left.replace(disk.after_power_cut(tmp_path / f"register{copy}"))

    recovered = RaftJournal(left, **IDENTITY)

    assert (recovered.getCurrentTerm(), recovered.getVotedForNodeId()) == (7, "n2")
    assert recovered[:] == [(b"change", 1, 7)]
