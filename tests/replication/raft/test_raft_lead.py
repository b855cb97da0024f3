"""The preferred voter leads Raft, unless another voter is better connected.

With one link cut, as by a firewall rule, every voter must still hear a leader.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from replication.raft.register import HEALTHY_S
from tests.replication.raft_cluster import NAMES, TICK_S, Clock, Cluster, OurVoter, simulated

ARBITER = "c"


@pytest.fixture(params=range(8))
def clock(request: pytest.FixtureRequest) -> Iterator[Clock]:
    with simulated(request.param) as clock:
        yield clock


def led_by_the_arbiter(clock: Clock) -> Cluster:
    cluster = Cluster(clock, is_ours=True, preferred=ARBITER)
    cluster.start()
    assert cluster.run(10.0, lambda: is_heard(cluster) and cluster.leader() == ARBITER)
    cluster.run(3.0)
    return cluster


def ages_s(cluster: Cluster) -> dict[str, float]:
    """How long ago each voter heard a leader with a majority."""
    voters = {name: voter for name, voter in cluster.voters.items() if isinstance(voter, OurVoter)}
    return {name: voter.core.age_s() for name, voter in voters.items()}


def is_heard(cluster: Cluster) -> bool:
    return max(ages_s(cluster).values()) < HEALTHY_S


def without_a_leader_s(cluster: Cluster, seconds: float) -> float:
    """Run for `seconds`; return for how long at least one voter had no leader."""
    count = 0
    for _ in range(int(seconds / TICK_S)):
        cluster.step()
        count += not is_heard(cluster)
    return count * TICK_S


@pytest.mark.parametrize("is_silent", [True, False])
@pytest.mark.slow
def test_the_fully_connected_voter_replaces_the_arbiter(clock: Clock, is_silent: bool) -> None:
    cluster = led_by_the_arbiter(clock)
    cluster.network.cut("a", ARBITER)
    if not is_silent:
        cluster.network.break_link("a", ARBITER)
    assert without_a_leader_s(cluster, 2.0) < 0.9
    assert cluster.leader() == "b"
    assert without_a_leader_s(cluster, 20.0) == 0, "the lead does not go to and fro"
    cluster.submit("a", b"x")
    assert cluster.run(1.0, lambda: cluster.acknowledged == [b"x"])


def test_the_arbiter_gets_the_lead_back_with_its_link(clock: Clock) -> None:
    cluster = led_by_the_arbiter(clock)
    cluster.network.cut("a", ARBITER)
    cluster.run(5.0)
    cluster.network.heal()
    assert without_a_leader_s(cluster, 6.0) == 0
    assert cluster.leader() == ARBITER


def test_a_new_leader_is_elected_promptly_when_the_arbiter_crashes(clock: Clock) -> None:
    """Regression: both stood at once and split the vote, stalling trading for up to a second."""
    cluster = led_by_the_arbiter(clock)
    cluster.crash(ARBITER)
    assert without_a_leader_s(cluster, 3.0) <= 2 * TICK_S
    assert cluster.leader() == "a"


def test_losing_a_follower_does_not_change_the_leader(clock: Clock) -> None:
    cluster = led_by_the_arbiter(clock)
    cluster.crash("a")
    assert without_a_leader_s(cluster, 5.0) == 0
    cluster.start("a")
    cluster.run(1.0)
    assert without_a_leader_s(cluster, 5.0) == 0
    assert cluster.leader() == ARBITER
    assert set(cluster.voters) == set(NAMES)


def flap(cluster: Cluster, pairs: list[str], times: int, *, is_reset: bool = False) -> int:
    """Cut links for 1.2 s of every 4 s; return by how many entries the journal has grown."""
    before = max(voter.log_length() for voter in cluster.voters.values())
    for _ in range(times):
        for pair in pairs:
            cluster.network.cut(*pair)
            if is_reset:
                cluster.network.break_link(*pair)
        cluster.run(1.2)
        cluster.network.heal()
        cluster.run(2.8)
    return max(voter.log_length() for voter in cluster.voters.values()) - before


@pytest.mark.slow
@pytest.mark.parametrize("is_reset", [False, True])
@pytest.mark.parametrize("pairs", [["ac", "bc"], ["ab", "bc"], ["ac"]], ids="+".join)
@pytest.mark.parametrize("preferred", [ARBITER, ""])
def test_flapping_soon_stops_adding_entries(preferred, pairs, is_reset) -> None:
    """Each election adds one, so a flap every few seconds would fill the journal within a week."""
    with simulated(1) as clock:
        cluster = Cluster(clock, is_ours=True, preferred=preferred)
        cluster.start()
        cluster.run(5.0)
        flap(cluster, pairs, 40, is_reset=is_reset)
        assert flap(cluster, pairs, 10, is_reset=is_reset) <= 4


def test_a_patient_voter_does_not_delay_the_replacement_of_a_lost_leader() -> None:
    with simulated(1) as clock:
        cluster = led_by_the_arbiter(clock)
        flap(cluster, ["ab", "ac"], 8)
        cluster.run(10.0)
        cluster.crash(cluster.leader())
        assert without_a_leader_s(cluster, 3.0) < 0.5
