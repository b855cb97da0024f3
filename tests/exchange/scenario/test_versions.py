"""The edition and rules version of a scenario."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from cli.commands.local.scenario import run_command
from exchange.engine.build import BUILT_ENGINES
from exchange.errors import OperatorFault
from exchange.scenario import MalformedScenario, parse, run

FAR_SELL = """\
instrument ABC tick=1 lot=1 ref=100
> price_protection ABC 10%
> new m1 B1 ABC buy 10 @ 99
> new m1 B2 ABC buy 10 @ 80
> new m2 S1 ABC sell 20 @ 80
"""
HALT = """\
instrument ABC tick=1 lot=1 ref=100
> halt ABC
> new m1 B1 ABC buy 10 @ 99
< accepted B1
"""


def rewritten(text, **versions):
    return run(parse("story.txt", text), BUILT_ENGINES, **versions).text


@pytest.mark.parametrize(
    ("line", "versions", "starts_a_call"),
    [
        ("", {}, True),
        ("", {"edition": "0.4"}, False),
        ("", {"rules": 11}, False),
        ("", {"edition": "0.4", "rules": 12}, True),
        ("venue edition=0.4", {}, False),
        ("venue edition=0.4 rules=13", {}, True),
        ("venue edition=0.4", {"edition": "0.6"}, True),
        ("venue rules=13", {"rules": 11}, False),
    ],
)
def test_the_caller_or_else_the_file_selects_the_rules(line, versions, starts_a_call):
    text = rewritten(f"{line}\n{FAR_SELL}", **versions)

    assert ("< phase ABC VOLATILITY_AUCTION" in text) == starts_a_call
    assert run(parse("story.txt", text), BUILT_ENGINES, **versions).differences == []


@pytest.mark.parametrize(("edition", "is_collected"), [(None, False), ("0.5", True), ("0.6", True)])
def test_the_edition_selects_trading_defaults(edition, is_collected):
    assert (rewritten(HALT, edition=edition) == HALT) == is_collected


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"venue rules=14\n{HALT}", "line 1: rules: '14' .* choose 8, 9, 10, 11, 12, 13"),
        (f"venue edition=0.9\n{HALT}", "line 1: edition: '0.9' .* choose 0.2"),
        (f"venue edition=0.6 rules=12\n{HALT}", "line 1: rules: edition 0.6 needs .* 13"),
        (f"{HALT}venue rules=12", "line 5: 'venue' must be the first statement"),
        (f"venue edition=0.3\n{FAR_SELL}", "line 3: this SET_PRICE_PROTECTION needs .* 11"),
    ],
)
def test_a_file_that_cannot_run_is_refused_at_its_line(text, reason):
    with pytest.raises(MalformedScenario, match=reason):
        rewritten(text)


def test_an_unknown_version_of_the_caller_is_refused():
    with pytest.raises(OperatorFault, match="choose 8, 9, 10, 11, 12, 13"):
        rewritten(HALT, rules=7)


@pytest.mark.parametrize(
    ("options", "status", "shown"),
    [
        ("", 1, "1 differences"),
        ("--edition=0.6", 0, "all hold"),
        ("--rules=14", 2, "choose 8, 9, 10, 11, 12, 13"),
        ("--edition=0.6 --rules=12", 2, "edition 0.6 needs rules version 13"),
    ],
)
def test_the_command_takes_both(tmp_path, options, status, shown):
    path = tmp_path / "halt.txt"
    path.write_text(HALT)

    result = CliRunner().invoke(run_command, [str(path), *options.split()])

    assert result.exit_code == status
    assert shown in result.output
