"""The engines agree on the logs that reach the rare paths of their risk code."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from tests.fuzz.rare_paths import read_logs
from tests.fuzz.steps import told
from tests.fuzz.twins import difference_of

PARTS = 32


@pytest.fixture(scope="module")
def all_logs():
    return read_logs()


@pytest.mark.skipif(NATIVE not in BUILT_ENGINES, reason="the native engine is not built")
@pytest.mark.parametrize("part", range(PARTS))
def test_the_engines_agree_on_rare_risk_paths(all_logs, part):
    logs = all_logs[part::PARTS]
    assert len(logs) > 10
    for log in logs:
        difference = difference_of(log.entries, log.new_engine)
        assert not difference, "\n".join([f"rules {log.rules}", *told(log.entries), difference])
