"""Retention waits for registered consumers up to a bound, and the local archive has one too."""

from __future__ import annotations

from types import SimpleNamespace

import msgspec
import pytest

from exchange.config.node_config import RetentionConfig
from exchange.feeds.readers.lag import lag_events
from exchange.feeds.refdata.records import Record, Records
from exchange.model.store.histories import Fork
from exchange.model.store.namespaces import HISTORIES as NAMESPACE
from exchange.node.data.retention import held_for_consumers
from storage.archive import archive_log, archived, expire
from storage.data_directory import DataDirectory


@pytest.mark.parametrize(
    ("stored", "bound", "kept", "alarm"),
    [
        (59, 1000, 40, ""),
        (20, 1000, 21, ""),
        (45, 20, 40, "14 events behind"),
        (20, 19, 21, "39 events behind"),
        (20, 18, 40, "no longer kept"),
    ],
)
def test_a_consumer_holds_the_log_up_to_the_bound(damaged, stored, bound, kept, alarm):
    limits = RetentionConfig(bytes=1, consumer_events=bound)
    with DataDirectory.open(damaged, create=False) as data:
        held, text = held_for_consumers(data, limits, 40, {"history": stored, "web": 59})
    assert (held, bool(text)) == (kept, bool(alarm))
    assert alarm in text


@pytest.mark.parametrize(("reported", "is_lost"), [(3000, False), (2999, True)])
def test_a_quiet_markets_old_report_is_no_alarm_on_a_pruned_node(reported, is_lost):
    events = SimpleNamespace(
        first_seq=5001,
        last_seq=5010,
        first_seq_from=lambda _: 5005,
        read_from=lambda seq, _: [SimpleNamespace(log_index=seq)],
    )
    data = SimpleNamespace(events=events)
    held, alarm = held_for_consumers(data, RetentionConfig(bytes=1), 5005, {"audit": reported})

    assert (held, "no longer kept" in alarm) == (5005 if is_lost else 5001, is_lost)


def test_seqs_skipped_by_a_fork_do_not_count_as_lag():
    first = 10**12
    forks = [Fork(100, 50, 0, first, 0, 0, first)]
    events = SimpleNamespace(
        first_seq=1,
        last_seq=first + 9,
        first_seq_from=lambda _: first + 5,
        read_from=lambda seq, _: [SimpleNamespace(log_index=seq // 2)],
    )
    limits, data = RetentionConfig(bytes=1, consumer_events=1000), SimpleNamespace(events=events)
    assert held_for_consumers(data, limits, 55, {"history": 89}, forks) == (45, "")

    records = Records()
    records.put(NAMESPACE, "1", Record(msgspec.json.encode(forks[0]), first))
    assert [lag_events(records, seq, first + 9) for seq in (89, first, first + 10)] == [21, 9, 0]


def test_the_oldest_archive_files_expire_first(damaged):
    with DataDirectory.open(damaged, create=False) as data:
        for before in (20, 30, 40):
            list(archive_log(data, before))
    newest = archived(data.archive_path)[1:]
    expire(data.archive_path, sum(path.stat().st_size for *_, path in newest), 40)
    assert archived(data.archive_path) == newest
    expire(data.archive_path, 1, 35)
    assert archived(data.archive_path) == newest[1:]
