"""What a DR node says that its promotion would lose is an upper bound."""

from __future__ import annotations

from collections import deque

import pytest

from replication.protocol import disaster_recovery
from replication.protocol.timing import MS
from tests.replication.lab import Lab


def test_a_deposed_primary_does_not_lower_the_bound_of_a_loss() -> None:
    """It still sends heartbeats, but without a quorum it cannot know what others commit."""
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(3)
    lab.deaf.add("a")
    lab["a"].perform(lab["a"].replica.on_register_health(lab.now, healthy=False))
    lab.cut("a", "b")
    lab.cut("b", "d")
    lab.run(10_000)
    assert lab["b"].replica.role.role == "primary"
    bound = lab["d"].replica.loss_bound(lab.now)
    assert bound.heard
    assert bound.silent_ns > 9_000 * MS
    assert "a is alive" in lab["d"].replica.why_not_promoted(lab.now)


def test_a_paused_primary_is_heard_but_vouches_for_nothing():
    lab = Lab("a", "b", mode="pause", dr=("d",)).settle()
    lab.kill("b")
    lab.run(5_000)
    dr = lab["d"].replica
    assert lab.now - dr.heard_primary_ns < 500 * MS
    assert dr.loss_bound(lab.now).silent_ns > 4_000 * MS


def test_divergent_entries_on_dr_do_not_lower_the_loss_bound() -> None:
    """The DR log is as long as the primary's but ends differently, and only a Hello arrived."""
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(3)
    lab.run(100)
    d = lab["d"]
    assert d.replica.loss_bound(lab.now).entries == 0
    lab.kill("d")
    d.stored_committed = 3
    d.journal.append([(4, b"never committed"), (5, b"neither")])
    lab.write(2)
    d.start()
    lab.link("a", "d")
    lab.queue = deque(frame for frame in lab.queue if frame[1] == "d")
    lab.deliver()  # the greeting of the primary, and no more
    lab.cut("a", "d")
    assert d.replica.loss_bound(lab.now).entries == 2


def test_a_long_lag_is_reported_in_full(monkeypatch: pytest.MonkeyPatch) -> None:
    """Regression: lag was capped at the span of 4,096 commits, about 100 s under load."""
    monkeypatch.setattr(disaster_recovery, "SAMPLES_MAX", 100)
    lab = Lab("a", dr=("d",)).settle()
    a = lab["a"]
    lab["d"].disk_stuck = True
    began = lab.now
    for _ in range(800):
        a.propose(b"entry")
        lab.now += 100 * MS
        a.perform(a.replica.on_tick(lab.now))
    (lag,) = [peer.lag for peer in a.replica.status(lab.now).peers if peer.name == "d"]
    assert lag is not None
    assert lag.entries == 800
    assert lab.now - began - lag.ns <= 61_000 * MS
