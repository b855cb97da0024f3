"""Readers of the archive, while the node moves its segments to S3 or expires them."""

from __future__ import annotations

from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from cli.commands.operations import journal
from cli.exctl import main
from exchange.model.wire.codec import BatchStatus
from exchange.node import archive_replay
from exchange.node.backup import export
from storage import archive
from storage.archive import archived, export_segment, prune
from storage.data_directory import DataDirectory
from storage.remote_archive import RemoteSegment
from storage.segment import read_segment
from tests.storage.test_archive import entries, fill


@pytest.fixture
def data(tmp_path):
    """Entries 1 to 30 are in three segments. The folder `peer` has them with other bounds."""
    with DataDirectory.open(tmp_path / "data", create=True) as opened:
        fill(opened, 1, 40)
        for bounds in (1, 8), (8, 15), (15, 36):
            export_segment(opened.journal, tmp_path / "peer", *bounds)
        for before in 11, 21, 31:
            list(prune(opened, before))
    (tmp_path / "bucket").mkdir()
    return tmp_path / "data"


def move(source, target, most=None):
    for _, _, path in archived(source)[:most]:
        path.rename(target / path.name)


def before_read(monkeypatch, module, number, action):
    reads = count()

    def read(*arguments):
        if next(reads) == number:
            action()
        return read_segment(*arguments)

    monkeypatch.setattr(module, "read_segment", read)


@pytest.fixture
def replay(data, tmp_path, monkeypatch):
    """Returns the entries that a replay applies. The folder `bucket` stands for S3."""
    applied = []
    bucket = SimpleNamespace(
        segments=lambda: [RemoteSegment(*one, 0) for one in archived(tmp_path / "bucket")],
        fetch=lambda one, _: one.key,
    )
    engine = SimpleNamespace(apply=applied.append)
    batch = SimpleNamespace(head=SimpleNamespace(status=BatchStatus.APPLIED, event_count=0))
    monkeypatch.setattr(archive_replay, "RemoteArchive", lambda *_: bucket)
    monkeypatch.setattr(archive_replay, "build_engine", lambda _: engine)
    monkeypatch.setattr(archive_replay, "EventBatch", lambda _: batch)

    def run():
        list(archive_replay._batches(data, "s3://bucket", "", ""))  # noqa: SLF001
        return list(enumerate(applied, 1))

    return run


@pytest.mark.parametrize("has_peer", [False, True])
@pytest.mark.parametrize("reads", range(6))
def test_a_replay_follows_moved_segments(data, replay, monkeypatch, reads, has_peer):
    local, bucket = data / "archive", data.parent / "bucket"
    move(local, bucket, 1)
    if has_peer:
        move(data.parent / "peer", bucket)
    before_read(monkeypatch, archive_replay, reads, lambda: move(local, bucket))
    assert replay() == entries(1, 30)


def test_a_replay_names_the_entries_that_expired(data, replay, monkeypatch):
    before_read(monkeypatch, archive_replay, 4, lambda: archive.expire(data / "archive", 0, 31))
    with pytest.raises(Exception, match="entries up to 20 are missing"):
        replay()


@pytest.mark.parametrize("last", [30, 40])
def test_a_dump_names_the_entries_that_moved(data, monkeypatch, last):
    shown = []
    monkeypatch.setattr(journal, "_write_entries", lambda _, found: shown.extend(found))
    before_read(monkeypatch, archive, 1, lambda: move(data / "archive", data.parent / "bucket"))
    result = CliRunner().invoke(main, ["journal", "dump", "--data", str(data), "--to", str(last)])
    assert "entries 11 to 30 are not here" in result.stderr
    assert (result.exit_code, shown) == (0, entries(1, 10) + entries(31, last))


def test_a_backup_is_sized_without_moved_segments(data, monkeypatch):
    glob = Path.glob
    monkeypatch.setattr(Path, "glob", lambda path, name: [*glob(path, name), path / "log-1-2.gz"])
    export._guard_disk(data)  # noqa: SLF001
