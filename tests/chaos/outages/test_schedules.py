"""Generating, reading, shrinking and judging outage schedules, without a venue."""

from __future__ import annotations

import pytest

from chaos.outages.check import compare
from chaos.outages.features import FEATURES
from chaos.outages.generator import features_of, generate
from chaos.outages.result import Answer, ForcedTrade, Outage, Result
from chaos.outages.schedule import moment, parse
from chaos.outages.shrink import shrink
from chaos.outages.validation import validate


def test_every_schedule_is_valid_and_survives_printing():
    selections = [[], list(FEATURES), *([name] for name in FEATURES), *map(features_of, range(10))]
    for seed, features in enumerate(selections):
        steps = generate(seed, features)

        validate(steps)
        assert parse("\n".join(map(str, steps))) == steps


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("Sun 10:00 open", "line 1 .* 'Sun' is not one of"),
        ("Mon 10:00 dance", "the verb must be one of"),
        ("Mon 10:00 withdraw alice", "missing .* 'amount'"),
        ("Mon 10:00 kill web 0", "the service must be one of"),
        ("Mon 10:00 kill clearing", "how many commands"),
        ("Sat 11:00 kill clearing 0", "must end before Sat 10:00"),
    ],
)
def test_a_wrong_line_is_named(line, message):
    with pytest.raises(ValueError, match=message):
        validate(parse(line))


def test_shrinking_keeps_only_the_steps_that_a_failure_needs():
    steps = generate(1, ["expiry"])
    needed = [steps[1], steps[30], steps[-1]]

    assert shrink(steps, lambda candidate: set(needed) <= set(candidate)) == needed


@pytest.mark.parametrize(
    ("disturbed", "calm", "kinds"),
    [("", "no", ["accepted-withdraw"]), ("no", "", ["still-refused"]), ("no", "no", [])],
)
def test_answers_are_compared(disturbed, calm, kinds):
    (step,) = parse("Sat 11:00 withdraw alice 1")

    verdict = compare(Result({0: Answer(step, disturbed)}), Result({0: Answer(step, calm)}))

    assert verdict.kinds == kinds


@pytest.mark.parametrize(
    ("disturbed_day", "calm_day", "kinds"),
    [("Thu", "Tue", []), ("Tue", "Wed", ["liquidation"]), ("Fri", "Thu", ["liquidation"])],
)
def test_only_a_liquidation_that_an_outage_put_off_may_differ(disturbed_day, calm_day, kinds):
    def liquidated(day, price):
        return Result(
            balances={("alice", "USD"): price},
            forced_trades=[ForcedTrade(moment(day), 1, 1, 1, price)],
            outages=[Outage("clearing", moment("Mon"), moment("Wed"))],
        )

    verdict = compare(liquidated(disturbed_day, 90), liquidated(calm_day, 95))

    assert verdict.kinds == kinds
    assert verdict.is_liquidation_late == (not kinds)


@pytest.mark.parametrize(("instrument_id", "kinds"), [(1, []), (2, ["liquidation"])])
def test_a_put_off_liquidation_excuses_none_in_another_instrument(instrument_id, kinds):
    outages = [Outage("clearing", moment("Mon"), moment("Wed"))]
    sold = ForcedTrade(moment("Tue"), 2, instrument_id, 1400, 50)
    disturbed = Result(balances={("bob", "USD"): 70_000}, forced_trades=[sold], outages=outages)
    calm = Result(forced_trades=[ForcedTrade(moment("Tue"), 1, 1, 10, 50)])

    assert compare(disturbed, calm).kinds == kinds
