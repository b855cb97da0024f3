"""Restarts for a repair never take the in-sync set below what commits need."""

from __future__ import annotations

import random

import pytest

from replication.protocol.health import HealthReadings
from replication.protocol.timing import MS
from tests.replication.lab import Lab


def repair(lab, due, steps=100):
    """Nodes ask from their step in `due` on. Returns those that restarted, in order."""
    restarted, away, since = [], "", 0
    for step in range(steps):
        for name, node in lab.nodes.items():
            if not node.is_up or name == away:
                continue
            node.perform(node.replica.on_vitals(lab.now, HealthReadings(MS, MS)))
            if due.get(name, steps) <= step and name not in restarted:
                node.perform(node.replica.ask_restart(lab.now, is_needed=True))
                if node.replica.may_restart:
                    assert not away
                    restarted.append(name)
                    away, since = name, step
        lab.run(250)
        assert away not in lab.register.in_sync
        lab.write(1)
        status = lab.primary().replica.status(lab.now)
        assert status.committed_index == status.last_index
        if away and step == since + 10:  # a slow stop, which outlasts its last report
            lab.kill(away)
        elif away and step == since + 13:
            lab.restart(away)
            away = ""
    return restarted


@pytest.mark.parametrize("seed", [0, 1, 3])
@pytest.mark.parametrize(
    ("names", "mode"), [("abc", "pause"), ("abc", "continue"), ("ab", "continue"), ("ab", "spare")]
)
def test_all_nodes_restart_in_turn_while_commits_go_on(names, mode, seed):
    lab = Lab(*names, mode=mode, dr=("dr",) * (len(names) == 2)).settle()
    chance = random.Random(seed)
    due = {name: chance.randint(0, 4 * seed) for name in lab.nodes}
    assert sorted(repair(lab, due)) == sorted(due)
    assert set(lab.register.in_sync) == set(names)


@pytest.mark.parametrize(
    ("names", "mode", "lost", "asking"),
    [
        ("ab", "pause", "", "b"),
        ("abc", "continue", "c", "b"),
        ("abc", "pause", "c", "a"),
        ("ab", "spare", "dr", "b"),
        ("ab", "spare", "b", "dr"),
    ],
)
def test_a_node_that_cannot_be_spared_waits(names, mode, lost, asking):
    lab = Lab(*names, mode=mode, dr=("dr",)).settle()
    if lost:
        lab.kill(lost)
        lab.run(2_000)
    assert (repair(lab, {asking: 0}, steps=20), lab.primary().name) == ([], "a")


def test_a_node_that_stops_asking_joins_again():
    lab = Lab("a", "b").settle()
    for is_needed in (True, False):
        lab["b"].perform(lab["b"].replica.ask_restart(lab.now, is_needed=is_needed))
        lab.run(250)
        assert lab["b"].replica.may_restart == ("b" not in lab.register.in_sync) == is_needed
