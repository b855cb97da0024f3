"""`exctl snapshot list` and `verify` on a data directory that a node changes meanwhile."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from click.testing import CliRunner

from cli.exctl import main as exctl
from storage.data_directory import DataDirectory
from storage.snapshots import LmdbSnapshotStore


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """A directory with snapshots at 10, 20 and 30."""
    path = tmp_path / "data"
    with DataDirectory.open(path, create=True) as directory:
        for index in (10, 20, 30):
            directory.snapshots.write(
                log_index=index,
                chain_digest=bytes(16),
                state_digest=b"s",
                next_event_seq=1,
                payload=b"state",
                engine="reference",
            )
    return path


def rows(verb: str, data: Path) -> Any:
    result = CliRunner().invoke(exctl, ["-o", "json", "snapshot", verb, "--data", str(data)])
    assert result.exit_code == 0, result.output
    return [row["log_index"] for row in json.loads(result.stdout)["snapshots"]]


@pytest.mark.parametrize("verb", ["list", "verify"])
def test_the_oldest_comes_first(data: Path, verb: str) -> None:
    assert rows(verb, data) == [10, 20, 30]


@pytest.mark.parametrize("verb", ["list", "verify"])
def test_one_that_the_node_deletes_meanwhile_is_no_fault(data: Path, verb: str) -> None:
    with mock.patch.object(LmdbSnapshotStore, "_indexes", return_value=[30, 20, 10, 5]):
        assert rows(verb, data) == [10, 20, 30]


def test_one_that_goes_between_the_list_and_its_check_is_passed_over(data: Path) -> None:
    with DataDirectory.open(data, create=False) as directory:
        listed = directory.snapshots.list()
        directory.snapshots.delete_older_than_newest(2)
    with mock.patch.object(LmdbSnapshotStore, "list", return_value=listed):
        assert rows("verify", data) == [20, 30]


def test_a_path_that_the_system_refuses_is_told_in_a_line(tmp_path: Path) -> None:
    path = tmp_path / ("long" * 100)
    result = CliRunner().invoke(exctl, ["snapshot", "list", "--data", str(path)])
    assert (result.exit_code, result.stdout) == (1, "")
    assert result.stderr.endswith("File name too long\n")
    assert len(result.stderr.splitlines()) == 1
