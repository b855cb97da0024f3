"""CI's seeds of the outage search: every feature, on both engines, under the wealth judge."""

from __future__ import annotations

import shlex
from unittest import mock

import pytest

from chaos.outages.__main__ import main
from chaos.outages.check import check
from chaos.outages.features import FEATURES
from chaos.outages.generator import generate
from chaos.outages.mutants import WEALTH_MUTANTS
from chaos.outages.venue import Options
from chaos.outages.wealth.judge import BOUNDED, EXACT, NO_RULE
from chaos.outages.wealth.week import UnknownTerms
from chaos.seeded_engine import engine_of
from exchange.engine.build import BUILT_ENGINES

WEEKS = {
    "splits": (0, "splits,fees,late-busts"),
    "interest": (7, "coupon,dividends,commissions,interest"),
    "cash-expiry": (12, "cash-expiry,futures,exercise,marks,final-prices"),
    "spin-offs": (3, "maturity,spin-offs,busts,defaults,deliveries,bank"),
    "mergers": (5, "mergers,liquidations,references,protection,shards,resting-orders"),
}
"""After a change to the generator, check the seeds of this file with `make mutants`."""

SEND_BEHIND_A_FENCE = 15, "expiry,shards"


def play(seed, features, engine):
    return check(generate(seed, features.split(",")), Options(engine=engine))


def test_the_weeks_have_every_feature_and_engine():
    weeks = [*WEEKS.values(), SEND_BEHIND_A_FENCE]

    assert {name for _, features in weeks for name in features.split(",")} == set(FEATURES)
    assert {engine_of(seed) for seed, _ in WEEKS.values()} == set(BUILT_ENGINES)


@pytest.mark.parametrize("name", WEEKS)
def test_each_customer_ends_with_what_the_rules_give_it(name):
    seed, features = WEEKS[name]

    verdict = play(seed, features, engine_of(seed))

    assert verdict.findings == []
    compared = verdict.disturbed.coverage.get(EXACT, 0) + verdict.disturbed.coverage.get(BOUNDED, 0)
    assert compared > sum(verdict.disturbed.coverage.values()) / 2


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_no_cash_leaves_a_shard_from_behind_a_fence(engine):
    verdict = play(*SEND_BEHIND_A_FENCE, engine)

    assert verdict.findings == []
    answers = verdict.disturbed.answers.values()
    assert any("waiting for clearing" in x.refusal for x in answers if x.step.verb == "send")


@pytest.mark.parametrize("name", WEALTH_MUTANTS)
def test_the_wealth_judge_finds_a_fault_that_needs_no_outage(name, capsys):
    assert main(["--seeds", "1", "--mutant", name]) == 1
    assert "wealth: seeds 0" in capsys.readouterr().out.splitlines()


def test_a_failing_seed_prints_the_command_that_replays_it(capsys):
    assert main(["--first", "7", "--seeds", "1", "--mutant", "loan-rate"]) == 1
    failure, replay, *_ = capsys.readouterr().out.splitlines()
    arguments = shlex.split(replay.removeprefix("  replay: python -m chaos.outages"))

    assert f"--engine {engine_of(7)}" in replay
    assert main(arguments) == 1
    assert f"# {failure.removeprefix('seed 7 ')}" in capsys.readouterr().out.splitlines()


@pytest.mark.parametrize("which", ["--seeds=1", "--seed=0"])
def test_a_generated_week_that_the_judge_cannot_follow_fails(which, capsys):
    unknown = UnknownTerms("the request `lend`")

    with mock.patch("chaos.outages.wealth.judge.final_ledger", side_effect=unknown):
        assert main([which, "--features=none", "--failures=none"]) == 1

    assert f"wealth: {NO_RULE}the request `lend`" in capsys.readouterr().out
