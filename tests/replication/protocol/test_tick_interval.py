"""A node sleeps between ticks only while no timer can expire (`protocol/tick_interval.py`)."""

from __future__ import annotations

from functools import partial

import pytest

from replication.protocol import effects as e
from replication.protocol.replica import Replica
from replication.protocol.timing import MS, ReplicationTiming
from tests.replication import lab as lab_module
from tests.replication.lab import Lab


def rests(lab: Lab) -> dict[str, int]:
    """How long each node may rest, ms."""
    return {name: node.replica.rest_ns() // MS for name, node in lab.nodes.items()}


def level() -> Lab:
    """A primary and a standby that have everything, just after a heartbeat."""
    lab = Lab("a", "b").settle()
    lab.write(3)
    while lab["a"].replica.rest_ns() < 50 * MS:
        lab.run(10)
    return lab


def test_a_primary_sleeps_until_its_next_heartbeat_and_a_follower_for_two() -> None:
    assert rests(level()) == {"a": 50, "b": 100}


def test_a_follower_with_a_silent_primary_ticks_promptly() -> None:
    lab = level()
    lab.cut("a", "b", seen=False)
    lab.run(110)
    assert rests(lab)["b"] == 0


@pytest.mark.parametrize("heartbeat_ms", [50, 150, 300])
def test_a_sleeping_follower_still_suspects_a_silent_primary(
    heartbeat_ms: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The link stays up. Mistaking sleep for a process pause would keep resetting the timeout."""
    beat = heartbeat_ms * MS
    timing = ReplicationTiming(heartbeat=beat, suspect=4 * beat, shrink=5_000 * MS)
    monkeypatch.setattr(lab_module, "Replica", partial(Replica, timing=timing))
    lab = Lab("a", "b").settle()
    lab.run(2_000)
    assert set(lab.register.in_sync) == {"a", "b"}
    follower = lab["b"].replica
    told: list[e.Effect] = []
    until_ns = lab.now + 10_000 * MS
    while lab.now < until_ns:
        lab.now += max(follower.rest_ns(), 25 * MS)  # as `Replicator` does
        told += follower.on_tick(lab.now)
    assert any(isinstance(one, e.CompareAndSet) for one in told)


def test_a_lost_link_makes_both_nodes_tick_promptly() -> None:
    lab = level()
    lab.cut("a", "b")
    assert rests(lab) == {"a": 0, "b": 0}


def test_a_primary_with_pending_work_ticks_promptly() -> None:
    lab = level()
    lab["b"].disk_stuck = True
    lab.write(1)
    lab.ask("a", "transfer", "b")
    assert rests(lab)["a"] == 0


def test_appends_reduce_heartbeats_without_losing_the_lease() -> None:
    lab = level()
    beats = 0
    for _ in range(60):  # 600 ms, an entry every 10 ms
        before = lab["b"].replica._roles.follower.echo_ns  # noqa: SLF001  # seen nowhere else
        lab.write(1)
        lab.run(10)
        beats += lab["b"].replica._roles.follower.echo_ns != before  # noqa: SLF001  # as above
        assert lab["a"].replica.may_serve(lab.now)
    assert 3 <= beats <= 5
