"""Which entries may leave the log: old ones, or too many, and never one that recovery may need."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from exchange.config.node_config import RetentionConfig
from exchange.feeds.index.event_index import EventIndex
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CreateMember
from exchange.model.wire.codec import encode_entry
from exchange.node.data.retention import (
    DAY_NS,
    damaged_before,
    events_without_entries,
    first_kept,
    first_kept_before_log,
    first_needed,
)
from storage.data_directory import DataDirectory
from storage.event_layout import EventBatchRecord
from tests.recorder import Recorder
from tests.storage.test_archive_gap import damage

HOUR_NS = DAY_NS // 24
BEGAN_NS = 20_000 * DAY_NS
ENTRIES = 240


@pytest.fixture
def data(tmp_path: Path) -> Iterator[DataDirectory]:
    """An entry an hour for ten days, from midnight on; snapshots after 150 and 200 of them."""
    with DataDirectory.open(tmp_path / "data", create=True) as opened:
        for index in range(1, ENTRIES + 1):
            entry(opened, index, index - 1)
        for index in (150, 200):
            snapshot(opened, index)
        yield opened


def entry(data: DataDirectory, index: int, hours: int) -> None:
    raw = encode_entry(index, 1, BEGAN_NS + hours * HOUR_NS, 1, bytes(1_000))
    data.journal.append([(index, raw)])


def snapshot(data: DataDirectory, index: int, chain_digest: bytes = b"") -> None:
    data.snapshots.write(
        log_index=index,
        chain_digest=chain_digest or data.journal.chain_digest(index),
        state_digest=b"",
        next_event_seq=index,
        payload=b"<state %d>" % index,
        engine="reference",
    )


@pytest.mark.parametrize(
    ("days", "hours_later", "first"),
    [
        (8, 0, 25),
        (8, 1, 49),
        (8, 24, 49),
        (8, 25, 73),
        (9, 0, 1),
        (30, 0, 1),
        (5, 0, 97),
        (1, 0, 151),
    ],
)
def test_entries_go_with_their_day(
    data: DataDirectory, days: int, hours_later: int, first: int
) -> None:
    """A day goes whole, counted back from the newest entry; only as far as the oldest snapshot."""
    if hours_later:
        entry(data, ENTRIES + 1, ENTRIES - 1 + hours_later)
    assert first_kept(data, RetentionConfig(days=days)) == first


def test_a_log_that_is_too_large_loses_its_oldest_entries(data: DataDirectory) -> None:
    """As many as bring it below the limit with an eighth to spare."""
    data.journal.settle()
    size = data.log_bytes()
    assert first_kept(data, RetentionConfig(bytes=size)) == 1
    first = first_kept(data, RetentionConfig(bytes=size * 8 // 10))
    assert first == pytest.approx(ENTRIES * 0.3, abs=2)
    data.journal.delete_prefix(first)
    assert data.log_bytes() < size * 8 // 10
    assert first_kept(data, RetentionConfig(bytes=size * 8 // 10)) == first
    assert first_kept(data, RetentionConfig(bytes=1)) == 151


def test_a_share_of_the_disk_is_a_limit_of_bytes_that_grows_with_it(
    data: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    data.journal.settle()
    size = data.log_bytes()
    disk = SimpleNamespace(total=size * 2)
    monkeypatch.setattr(shutil, "disk_usage", {data.path: disk}.get)
    first = first_kept(data, RetentionConfig(bytes=size * 8 // 10))
    assert first_kept(data, RetentionConfig(disk_percent=40)) == first > 1
    assert first_kept(data, RetentionConfig(disk_percent=40, bytes=size)) == first
    disk.total *= 2
    assert first_kept(data, RetentionConfig(disk_percent=40)) == 1
    assert first_kept(data, RetentionConfig(disk_percent=40, bytes=size * 8 // 10)) == first


def test_without_limits_everything_stays(data: DataDirectory) -> None:
    assert first_kept(data, RetentionConfig()) == 1


def test_what_a_sound_snapshot_does_not_cover_is_needed(data: DataDirectory) -> None:
    """A damaged snapshot recovers nothing; one of another log is none of this one."""
    assert first_needed(data) == 151
    file = data.path / "index" / "data.mdb"
    file.write_bytes(file.read_bytes().replace(b"<state 150>", b"<STATE 150>"))
    assert first_needed(data) == 201
    snapshot(data, 100, chain_digest=b"of another log!!")
    assert first_needed(data) == 1


def test_the_newest_entry_is_always_kept(tmp_path: Path) -> None:
    """It tells the epoch that the node has seen, and a log is never empty again."""
    with DataDirectory.open(tmp_path / "data", create=True) as data:
        assert first_needed(data) == 1
        data.journal.append([(index, b"entry") for index in range(1, 6)])
        snapshot(data, 5)
        assert first_needed(data) == 5
        data.journal.append([(6, b"entry")])
        assert first_needed(data) == 6


def test_damaged_entries_do_not_hide_what_may_go(data: DataDirectory) -> None:
    damage(data, [20, 121, 149, 150])
    assert damaged_before(data, 151) == [20, 121]
    assert first_kept(data, RetentionConfig(days=30)) == 1


@pytest.fixture
def joined(tmp_path: Path) -> Iterator[DataDirectory]:
    """Events of an entry an hour for ten days, and a log that begins after 200 of them."""
    market = Recorder()
    for hour in range(ENTRIES):
        market.ts_ns = BEGAN_NS + hour * HOUR_NS
        market.records(CreateMember(f"m{hour}", f"r{hour}", "op"))
    with DataDirectory.open(tmp_path / "joined", create=True) as opened:
        opened.journal.begin_after(200, bytes(16))
        index = EventIndex(opened.events, EventBatchRecord, pytest.fail)
        index.replayed([EventBatch(raw) for raw in market.batches])
        yield opened


@pytest.mark.parametrize(("days", "first"), [(30, 1), (8, 25), (5, 97), (1, 193)])
def test_copied_events_go_with_their_day(joined: DataDirectory, days: int, first: int) -> None:
    older = events_without_entries(joined)
    assert older == range(1, 201)
    assert first_kept_before_log(joined, RetentionConfig(days=days), older) == first


def test_a_limit_of_bytes_takes_its_excess_from_the_copied_events(joined: DataDirectory) -> None:
    size, older = joined.log_bytes(), events_without_entries(joined)
    kept = [
        first_kept_before_log(joined, RetentionConfig(bytes=most), older)
        for most in (size, size - 1, size // 2, 1)
    ]
    assert kept[0] == 1
    assert ENTRIES // 8 <= kept[1] < ENTRIES // 2 < kept[2] < kept[3] == 201
