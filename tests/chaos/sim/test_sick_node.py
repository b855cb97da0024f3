"""One sick or lost node of three costs little, and the search notices a rule that is missing."""

from __future__ import annotations

import pytest

from chaos.sim.run import play
from chaos.sim.shape import SICK_NODE_SEEDS
from chaos.sim.sick_node import SCENARIOS, SickNodeRun
from exchange.native.loop import why_unavailable
from replication.protocol.health import HealthMonitor
from replication.protocol.late_members import LateMembers
from replication.protocol.takeover import Takeover

STANDBY, TAKEOVER, PRIMARY, SECOND_FAULT = range(len(SCENARIOS))
NEEDS_NATIVE_LOOP = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())


def violation_of(scenario, round_number=0, *, native=False):
    seed = SICK_NODE_SEEDS.start + scenario + round_number * len(SCENARIOS)
    return play(SickNodeRun(seed, native=native)).violation


@pytest.mark.parametrize("scenario", [TAKEOVER, SECOND_FAULT])
def test_two_of_three_trade(scenario):
    assert violation_of(scenario) == ""


@pytest.mark.slow
@pytest.mark.parametrize("native", [False, pytest.param(True, marks=NEEDS_NATIVE_LOOP)])
@pytest.mark.parametrize("scenario", [STANDBY, PRIMARY])
def test_a_sick_node_stalls_trading_for_a_bounded_time(scenario, native):
    assert violation_of(scenario, native=native) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "bug", "finding"),
    [
        (STANDBY, (LateMembers, "must_leave", lambda *_: False), "trading stalls"),
        (STANDBY, (LateMembers, "must_wait", lambda *_: False), "trading stalls"),
        (PRIMARY, (HealthMonitor, "is_late_itself", False), "trading stalls"),
        (TAKEOVER, (Takeover, "_members_to_keep", lambda *_: []), "two of three do not trade"),
        (
            SECOND_FAULT,
            (LateMembers, "must_wait", lambda self, name, _: self.is_late(name)),
            "kept",
        ),
    ],
    ids=["late-stays", "no-wait", "sick-primary-stays", "takes-over-alone", "needed-waits"],
)
def test_the_search_finds_a_missing_rule(monkeypatch, scenario, bug, finding):
    monkeypatch.setattr(*bug)
    assert any(finding in violation_of(scenario, number) for number in range(20))
