"""The scenario language: text files of orders and expected events, run on any engine.

    file ─▶ parser ─▶ Scenario ─▶ run ─┬▶ *_statements ─────────────▶ commands
            grammar    statement       │        parties, names          │
                                       │                              venue ─▶ engine(s)
                                       ├▶ render, compare  ◀── events ───┘
                                       ├▶ state_checks, audit
                                       └▶ rewrite

    order_statements  terms                                  what members send
    the other *_statements                                   what operators send
    render         render_market  render_money               events as `<` lines
    versions                                                 the edition and rules version
    decimals       instrument_fields                         numbers and fields as people write them

Above the engine, below nothing: only `exchange scenario run` and the tests use it. It knows no rule
of the market; every word of a file becomes a real log entry, and every answer is read from the
event batch that the engine gave for it. How a file is written: `docs/research/scenarios.md`.
"""

from __future__ import annotations

from exchange.scenario.faults import MalformedScenario, UnsupportedScenario
from exchange.scenario.parser import parse
from exchange.scenario.run import Difference, ScenarioResult, run

__all__ = [
    "Difference",
    "MalformedScenario",
    "ScenarioResult",
    "UnsupportedScenario",
    "parse",
    "run",
]
