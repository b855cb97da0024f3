"""The node that can serve leads, and the search notices when a part of that rule is missing."""

from __future__ import annotations

import pytest

from chaos.sim.gray import SCENARIOS, violation_of
from exchange.native.loop import why_unavailable
from replication.protocol import hand_over
from replication.protocol.hand_over import HandOverPolicy, Trouble
from replication.protocol.primary import Primary


@pytest.mark.promise("reference/damaged-data.md", "The node that can serve leads")
@pytest.mark.parametrize("seed", range(len(SCENARIOS)))
def test_each_scenario_holds(seed):
    assert violation_of(seed) == ""


@pytest.mark.slow
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
@pytest.mark.parametrize("seed", range(len(SCENARIOS)))
def test_each_scenario_holds_under_grants(seed):
    assert violation_of(seed, native=True) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scenario", "bug", "finding"),
    [
        (0, (HandOverPolicy, "_switch", lambda *_: ""), "an impaired node leads"),
        (1, (Primary, "is_too_slow", lambda *_: False), "wrong members"),
        (2, (HandOverPolicy, "_trouble_of", lambda *_: Trouble.NONE), "a needless change"),
        (3, (hand_over, "REST_NS", 0), "without a rest"),
    ],
)
def test_the_search_finds_a_missing_rule(monkeypatch, scenario, bug, finding):
    monkeypatch.setattr(*bug)
    assert any(finding in violation_of(seed) for seed in range(scenario, 200, len(SCENARIOS)))
