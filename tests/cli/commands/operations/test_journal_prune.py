"""`exctl journal prune` and what is left to print: the log, its archive, a part of it by name."""

from __future__ import annotations

import json
import os
import sys
import time
from pathlib import Path

import pytest

from cli.inspection.ownership import keeping_owner
from exchange.errors import OperatorFault
from exchange.model.command import CreateMember
from exchange.model.versions.engine_version import ENGINE_VERSION
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.node.data.open_data import ENGINE_VERSION_KEY
from storage.data_directory import DataDirectory
from tests.cli.conftest import run

DAY_NS = 86_400 * 10**9


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Twenty entries, one a day until yesterday; a snapshot after the fifteenth."""
    now_ns = time.time_ns()
    path = tmp_path / "data"
    with DataDirectory.open(path, create=True) as opened:
        for index in range(1, 21):
            body = encode_command(CreateMember(f"m{index}", f"r{index}", "op"))
            entry = encode_entry(index, 1, now_ns - (21 - index) * DAY_NS, 1, body)
            opened.journal.append([(index, entry)])
        opened.snapshots.write(
            log_index=15,
            chain_digest=opened.journal.chain_digest(15),
            state_digest=b"",
            next_event_seq=1,
            payload=b"state",
            engine="reference",
        )
    return path


@pytest.mark.root
@pytest.mark.parametrize("is_linked", [False, True])
def test_what_root_prunes_and_encrypts_stays_with_the_nodes_user(data, tmp_path, is_linked):
    """The node could otherwise neither open its stores nor add to its archive."""
    (other_disk := tmp_path / "other").mkdir()
    if is_linked:
        (data / "archive").symlink_to(other_disk)
    for path in (data, other_disk, *data.rglob("*")):
        os.lchown(path, 10001, 10002)
    (roots := tmp_path / "roots").mkdir()
    (data / "elsewhere").symlink_to(roots)
    (data / "notes").touch()

    key = str(roots / "key")
    assert run("journal", "prune", "--data", str(data), "--yes").exit_code == 0
    assert run("encryption", "keygen", key).exit_code == 0
    assert run("encryption", "enable", key, "--data", str(data)).exit_code == 0

    assert list((data / "archive").glob("*.gz"))
    owners = {x.name: (x.lstat().st_uid, x.lstat().st_gid) for x in tmp_path.rglob("*")}
    others = {name for name, owner in owners.items() if owner != (10001, 10002)}
    assert others == {"roots", "key", "elsewhere", "notes"}


@pytest.mark.root
@pytest.mark.parametrize(("mode", "owner"), [(0o700, 10001), (0o1777, 0)])
def test_a_new_directory_takes_its_parents_owner_unless_that_is_shared(tmp_path, mode, owner):
    (folder := tmp_path / "services").mkdir()
    os.chown(folder, 10001, 10002)
    folder.chmod(mode)
    with keeping_owner(folder / "data"):
        (folder / "data/fix").mkdir(parents=True)
    assert [one.stat().st_uid for one in folder.rglob("*")] == [owner, owner]


def test_prune_archives_what_no_snapshot_needs_and_dump_prints_it_all(data: Path) -> None:
    """Nothing is lost to the reader: the archive comes first, then the log."""
    place = ("--data", str(data))
    dry = run("-o", "json", "journal", "prune", *place, "--dry-run")
    assert json.loads(dry.stdout)["entries"] == 15
    whole = run("journal", "dump", *place).stdout
    assert len(whole.splitlines()) == 20

    asked = run("journal", "prune", *place)
    assert asked.exit_code == 6
    assert "moves entries 1 to 15" in asked.stderr
    days = run("-o", "json", "journal", "prune", *place, "--days", "10", "--yes")
    assert json.loads(days.stdout) == {
        "data": str(data),
        "entries": 9,
        "first_index": 10,
        "last_index": 20,
        "dry_run": False,
    }
    rest = run("journal", "prune", *place, "--yes")
    assert "6 entries" in rest.stdout
    assert "0 entries" in run("journal", "prune", *place, "--yes").stdout

    assert run("journal", "dump", *place).stdout == whole
    assert run("journal", "dump", *place, "--from", "9", "--to", "12").stdout.count("\n") == 4
    verified = run("-o", "json", "journal", "verify", *place)
    assert json.loads(verified.stdout)["facts"]["archive_files"] == 2


def test_a_part_of_the_log_is_printed_wherever_it_was_moved(data: Path, tmp_path: Path) -> None:
    place = ("--data", str(data))
    run("journal", "prune", *place, "--yes")
    (file,) = (data / "archive").iterdir()
    moved = file.rename(tmp_path / "moved.gz")
    assert run("journal", "dump", str(moved), "--from", "15").stdout.startswith("15.0 ")
    left = run("journal", "dump", *place)
    assert "entries 1 to 15 are not here" in left.stderr
    assert len(left.stdout.splitlines()) == 5
    moved.write_bytes(b"nothing of the kind")
    refused = run("journal", "dump", str(moved))
    assert (refused.exit_code, "damaged" in refused.stderr) == (5, True)


def test_without_a_snapshot_nothing_goes_and_the_way_out_is_named(tmp_path: Path) -> None:
    with DataDirectory.open(tmp_path, create=True) as opened:
        opened.journal.append([(1, b"one"), (2, b"two")])
    told = run("journal", "prune", "--data", str(tmp_path), "--yes")
    assert "0 entries" in told.stdout
    assert "exctl snapshot create" in told.stderr


def test_an_index_cannot_be_made_anew_from_a_pruned_log(data: Path) -> None:
    """The snapshot in it stands for what is gone; the refusal says so."""
    run("journal", "prune", "--data", str(data), "--yes")
    refused = run("journal", "rebuild-index", "--data", str(data), "--yes")
    assert refused.exit_code == 1
    assert "the log begins at entry 16" in refused.stderr
    assert "archive" in refused.stderr


def test_a_log_of_other_rules_is_taken_over_only_behind_a_snapshot_of_its_end(data: Path) -> None:
    """What it did is told; where nothing can be done, what to do first."""
    refused = run("journal", "upgrade", "--data", str(data), "--yes")
    assert refused.exit_code == 1
    assert "newest snapshot is of entry 15, its log ends at 20" in refused.stderr
    with DataDirectory.open(data, create=False) as opened:
        opened.meta.put_many({ENGINE_VERSION_KEY: str(ENGINE_VERSION).encode()})
    done = run("-o", "json", "journal", "upgrade", "--data", str(data))
    assert json.loads(done.stdout)["entries"] == 0


def test_an_engine_of_other_sources_is_told_in_a_line(
    data: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever has a new program and did not build it yet upgrades just then."""

    def refuse(_: str) -> None:
        raise OperatorFault("run `make setup`")

    with DataDirectory.open(data, create=False) as opened:
        opened.journal.truncate_suffix(16, data / "quarantine", "test")
    monkeypatch.setattr("exchange.node.data.rules_migration.build_engine", refuse)
    told = run("journal", "upgrade", "--data", str(data), "--yes")
    assert (told.exit_code, "exctl: run `make setup`" in told.stderr) == (2, True)


def test_the_name_to_type_is_never_empty(data: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of `--data .` as well: else Enter alone would be leave."""
    words = []

    def refuse(impact: str, word: str, *, yes: bool) -> None:
        words.append(word)
        sys.exit(6)

    monkeypatch.chdir(data)
    monkeypatch.setattr("cli.commands.operations.journal.confirm", refuse)
    run("journal", "prune", "--data", ".")
    run("journal", "rebuild-index", "--data", ".")
    run("journal", "upgrade", "--data", ".")
    assert words == ["data", "data", "data"]
