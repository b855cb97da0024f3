"""The disk probe's arithmetic, on a scripted clock and the test's own thread."""

from __future__ import annotations

from unittest import mock

import pytest

from replication import flush_probe
from replication.flush_probe import FlushProbe, FlushTimes
from replication.protocol.timing import MS


@pytest.mark.parametrize(
    ("samples", "summary"),
    [
        ([1, 2, 3, 4], (0, 0)),
        ([0] * 5, (1, 1)),
        ([1, 6, 5, 4, 3, 2], (2, 4)),
        ([500 * MS] * 4, (500 * MS, 500 * MS)),
        ([500 * MS - 1] * 4, (0, 0)),
        ([1, 1, 900 * MS, 700 * MS, 800 * MS], (700 * MS, 800 * MS)),
    ],
)
def test_a_summary_needs_five_samples_or_two_seconds_of_them(samples, summary):
    times = FlushTimes()
    for took_ns in samples:
        times.add(took_ns)
    assert times.summary == summary


@pytest.mark.parametrize(
    ("took_ms", "queued_ms", "nap_ms", "sample_ms", "rest_s"),
    [(100, 30, 6, 70, 0.3), (100, 3, 6, 90, 0.3), (1, 0, 6, 1, 0.399), (500, None, 1, 500, 0)],
)
def test_a_sample_leaves_out_the_longer_of_two_waits_for_a_cpu(
    tmp_path, monkeypatch, *, took_ms, queued_ms, nap_ms, sample_ms, rest_s
):
    clock, stopping, scheduler = mock.Mock(), mock.Mock(), mock.Mock()
    clock.monotonic_ns.side_effect = [(7 + ms) * MS for ms in (0, took_ms, 0, nap_ms, 0, nap_ms)]
    scheduler.read_bytes.side_effect = (
        FileNotFoundError if queued_ms is None else [b"1 5 1", b"2 %d 2" % (5 + queued_ms * MS)]
    )
    stopping.is_set.side_effect = stopping.wait.side_effect = [False, True]
    threads = mock.Mock(Event=lambda: stopping, Thread=lambda target, **_: mock.Mock(start=target))
    flush = mock.Mock()
    for name, value in [("time", clock), ("SCHEDULER_FILE", scheduler), ("threading", threads)]:
        monkeypatch.setattr(flush_probe, name, value)
    monkeypatch.setattr(flush_probe, "flush_data", flush)
    probe = FlushProbe(tmp_path)
    probe.times = mock.Mock()
    probe.start()
    probe.times.add.assert_called_once_with(sample_ms * MS)
    assert (stopping.wait.mock_calls, flush.call_count) == ([mock.call(0), mock.call(rest_s)], 1)
    assert clock.sleep.mock_calls == [mock.call(0.001)] * (2 if took_ms > 1 else 0)
