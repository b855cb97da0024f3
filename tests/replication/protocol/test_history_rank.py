"""The standby with the longer event history goes first, and the shorter one is only delayed."""

from __future__ import annotations

import pytest

from replication.protocol import history_rank
from replication.protocol import messages as m
from replication.protocol.effects import SendMessage
from replication.protocol.health import HealthReadings
from replication.protocol.timing import MS
from tests.replication.lab import Lab
from tests.replication.lone_node import connect, node_state, sent


def three(**longer):
    """Node a leads, and the given nodes lack events that the named peers have."""
    lab = Lab("a", "b", "c").settle()
    lab.write(3)
    for name, peers in longer.items():
        lab[name].replica.set_longer_histories(peers)
    lab.run(20)
    assert lab.register.primary == "a"
    return lab


def failover(lab):
    """The successor of a, and how many milliseconds it took."""
    began = lab.now
    lab.kill("a")
    while lab.register.primary == "a" and lab.now - began < 2_000 * MS:
        lab.run(10)
    return lab.register.primary, (lab.now - began) // MS


@pytest.mark.parametrize(
    ("longer", "successor", "ms"),
    [
        ({}, "b", 200),
        ({"b": "ac"}, "c", 250),
        ({"c": "ab"}, "b", 200),
        ({"b": "a", "c": "a"}, "b", 200),
        ({"b": "ac", "c": "ab"}, "b", 600),
    ],
)
def test_the_longer_history_takes_over(longer, successor, ms):
    assert failover(three(**longer)) == (successor, ms)


def test_a_better_standby_that_does_not_take_over_costs_400_ms():
    lab = three(b="ac")
    lab["c"].replica.on_clock(lab.now, is_wrong=True, is_unchecked=False)
    assert failover(lab) == ("b", 600)


def test_a_better_standby_that_is_down_costs_nothing():
    lab = three(b="ac")
    lab.kill("c")
    assert failover(lab) == ("b", 200)


@pytest.mark.parametrize(("short", "long"), ["bc", "cb"])
@pytest.mark.parametrize("trouble", ["full disk", "stalled disk"])
def test_a_hand_over_goes_to_the_longer_history(short, long, trouble):
    lab = three(**{short: f"a{long}"})
    if trouble == "stalled disk":
        lab["a"].disk_stuck = True
        lab.write(1)
    for _ in range(10):
        for name, node in lab.nodes.items():
            is_full = name == "a" and trouble == "full disk"
            node.perform(node.replica.on_vitals(lab.now, HealthReadings(is_full=is_full)))
        lab.run(250)
    assert lab.register.primary == long


def test_every_third_offer_goes_to_a_shorter_history():
    state = node_state(nodes="abc")
    for name in "bc":
        connect(state, name)
    history_rank.on_announcement(state, "b", m.LongerHistories(("a", "c")))
    assert [history_rank.choose(state, ["b", "c"], turn) for turn in range(1, 7)] == [*"ccbccb"]
    assert history_rank.choose(state, ["b"], 1) == "b"


def test_a_short_history_is_announced_once_per_link_and_starts_no_switch():
    lab = three(a="b", c="ab")

    lab.run(5_000)
    bodies = [one.envelope.body for one in lab["c"].told if isinstance(one, SendMessage)]
    assert bodies.count(m.LongerHistories(("a", "b"))) == 2
    assert lab.register.primary == "a"
    lab.cut("b", "c")
    lab.link("b", "c")
    assert lab["b"].replica.longest_histories(["a", "c"]) == ["a", "c"]
    lab.run(30)
    assert lab["b"].replica.longest_histories(["a", "c"]) == ["a"]
    lab["c"].replica.set_longer_histories([])
    lab.run(30)
    assert lab["b"].replica.longest_histories(["a", "c"]) == ["a", "c"]


@pytest.mark.parametrize(("its_base", "delay_ms"), [(0, 400), (3, 0)])
def test_an_earlier_release_is_told_nothing_and_ranked_by_its_log(its_base, delay_ms):
    state = node_state("b", nodes="abc", in_sync="abc", pruned=3)
    connect(state, "a")
    connect(state, "c", software="0.5.0", base_index=its_base)
    state.longer_histories = ("a", "c")
    history_rank.announce(state)
    assert sent(state) == [("a", m.LongerHistories(("a",)))]
    assert history_rank.takeover_delay_ns(state) == delay_ms * MS
