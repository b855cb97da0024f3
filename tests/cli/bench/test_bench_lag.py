"""Whether the services keep up with a load."""

from __future__ import annotations

import pytest

from cli.bench.lag import LagWatch
from exchange.api.v1.runtime_service_pb2 import ServiceStatus


def test_a_growing_lag_a_silent_service_and_a_failed_one_are_behind():
    watch = LagWatch()
    for second in range(31):
        last_seq = 1000 * second
        lags = {"steady": 200, "bursty": 3000 * (second % 2), "slow": 100 * second}
        rows = [
            ServiceStatus(name=k, seq=max(last_seq - v, 0), lag_events=v) for k, v in lags.items()
        ]
        rows += [ServiceStatus(name="silent", seq=0), ServiceStatus(name="web")]
        watch.add(second, last_seq, [*rows, ServiceStatus(name="broken", state="failed")])

    assert watch.behind() == ["broken", "silent", "slow"]
    assert watch.lags_s()["steady"] == pytest.approx(0.2)


def test_a_service_that_waits_for_long_pages_keeps_up_in_a_short_step():
    watch = LagWatch()
    for second in range(1, 5):
        lags, last_seq = {"paced": 600, "slow": 300 * second}, 1000 * second
        rows = [ServiceStatus(name=k, seq=last_seq - v, lag_events=v) for k, v in lags.items()]
        watch.add(second, last_seq, rows)

    assert watch.behind() == ["slow"]
