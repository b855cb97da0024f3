"""`exctl journal verify` reads the register's journal as the node does at its start."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from exchange.config.cluster_config import REGISTER_FILE
from replication.raft.file import MirroredDiskFile
from replication.raft.journal import RaftJournal
from storage.data_directory import DataDirectory
from tests.cli.conftest import run

CLUSTER = bytes(16)


def journal(data: Path) -> RaftJournal:
    return RaftJournal(MirroredDiskFile(data / REGISTER_FILE), cluster=CLUSTER, node="n1")


@pytest.mark.parametrize("is_arbiter", [False, True])
def test_damage_is_found(tmp_path: Path, *, is_arbiter: bool) -> None:
    data = tmp_path / "data"
    if is_arbiter:
        data.mkdir()
    else:
        DataDirectory.open(data, create=True, cluster_id="c").close()
    written = journal(data)
    for index in range(1, 4):
        written.add(b"change", index, 1)
        written.sync()
    verify = ("-o", "json", "journal", "verify", "--data", str(data))
    sound = run(*verify)
    assert sound.exit_code == 0, sound.output
    assert json.loads(sound.stdout)["facts"]["register_records"] >= 3

    path = data / REGISTER_FILE
    content = path.read_bytes()
    path.write_bytes(content.replace(b"change", b"chance", 1))
    damaged = run(*verify)
    assert damaged.exit_code == 5
    (fault,) = json.loads(damaged.stdout)["faults"]
    assert fault["file"] == str(path)
    assert "checksum is wrong" in fault["what"]

    path.write_bytes(content[:-3])
    assert run(*verify).exit_code == 0, "a torn end is no damage: nobody was told of it"
