"""How far a DR node is behind, and when that is an alarm."""

from __future__ import annotations

from replication.protocol.timing import MS
from tests.replication.lab import Lab


def with_dr() -> Lab:
    return Lab("a", "b", mode="continue", dr=("d",)).settle()


def test_the_lag_of_dr_is_measured() -> None:
    lab = with_dr()
    lab.write(2)
    lab.run(50)
    lab["d"].disk_stuck = True
    lab.write(4)
    lab.run(300)
    lag = lab["a"].replica.status(lab.now).peers[1].lag
    assert lag is not None
    assert lag.entries == 4
    assert lag.size == 4 * len(b"entry 3 of a")
    assert 280 * MS <= lag.ns <= 320 * MS


def test_only_sustained_dr_lag_raises_an_alarm() -> None:
    """Regression: on a busy machine the alarm flapped every few seconds and flooded the log."""
    lab = with_dr()
    for lasts_ms, is_alarm in ((500, False), (1_500, True)):
        lab["d"].disk_stuck = True
        lab.write(1)
        lab.run(lasts_ms)
        assert ("DR_LAG_d" in lab["a"].replica.status(lab.now).alarms) is is_alarm
        lab["d"].disk_stuck = False
        lab["d"].flush()
        lab.run(100)
        assert "DR_LAG_d" not in lab["a"].replica.status(lab.now).alarms
