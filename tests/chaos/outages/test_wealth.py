"""The wealth judge on weeks that are small enough to check, without a venue."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction

import pytest

from chaos.outages.schedule import RECOVERED, moment, parse
from chaos.outages.wealth.facts import Party, Request, Trade
from chaos.outages.wealth.judge import BOUNDED, EXACT, NO_RULE, judge_wealth

OPENING = """
Mon 08:00 share ABC 100
Mon 08:00 account ann margin
Mon 08:00 account bob margin
Mon 08:00 deposit ann 1000
"""
ANN = Party("ann", 1, is_taker=True, is_forced=False)
BOB = Party("bob", 2, is_taker=False, is_forced=False)
ANN_BUYS = Trade(moment("Mon", "10:00"), 1, "ABC", 101, Fraction(90), ANN, BOB)


def judged(steps, **reported):
    requests = [Request(*step) for step in parse(OPENING + steps)]
    balances = {
        who: {unit: Decimal(amount) for unit, amount in row.items()}
        for who, row in reported.items()
    }
    return judge_wealth(requests, [ANN_BUYS], RECOVERED, balances)


@pytest.mark.parametrize(
    ("ann", "differences"),
    [
        ({"USD": "-8062.727", "ABC": 151}, []),
        ({"USD": "-8000", "USD payable": "62.727", "ABC": 151}, []),
        ({"USD": "-8062.72", "ABC": 151}, ["ann has -8062.72 USD, but must have -8062.727"]),
        ({"USD": "-8062.727", "ABC": 152}, ["ann has 152 ABC, but must have 151"]),
    ],
)
def test_cash_and_holdings_must_be_exact(ann, differences):
    """Ann pays 9,090 and a fee of 2.727, and gets 30 for half a new share. Bob pays those 30."""
    steps = "Mon 08:00 fees 0 300 0\nMon 08:00 announce ABC split Wed ratio=3:2"

    judgement = judged(steps, ann=ann, bob={"USD": "9060", "ABC": -151})

    assert judgement == (differences, {EXACT: 2})


@pytest.mark.parametrize(
    ("delivery", "cash", "is_right"),
    [
        ("Mon 08:00 deliver_in bob ABC 101", "-8130.50", True),
        ("Mon 08:00 deliver_in bob ABC 101", "-8130.49", False),
        ("", "-8130.50", True),
        ("", "-8090", True),
        ("", "-8089.99", False),
        ("", "-8131", False),
    ],
)
def test_only_a_delivery_that_may_fail_gives_interest_a_bound(delivery, cash, is_right):
    """A loan of 8,090 costs 8.09 a day: 24.27 until the month ends, and 16.23 after that."""
    steps = "Mon 08:00 rule default_cycle T+0\nMon 08:00 rule interest.USD.debit_bp 3600\n"
    bob = {"USD": 9090, "ABC": 0 if delivery else -101}

    judgement = judged(steps + delivery, ann={"USD": cash, "ABC": 101}, bob=bob)

    assert (not judgement.differences) == is_right
    assert (BOUNDED in judgement.coverage) == (not delivery)


@pytest.mark.parametrize(("cash", "is_right"), [("60.00", True), ("60.01", True), ("60.02", False)])
def test_half_a_cent_of_interest_can_be_rounded_either_way(cash, is_right):
    """60 earn a sixth of a cent on each of the three days until the month ends."""
    steps = "Mon 08:00 account cy cash\nMon 08:00 deposit cy 60\n"

    judgement = judged(steps + "Mon 08:00 rule interest.USD.credit_bp 100", cy={"USD": cash})

    assert any(text.startswith("cy ") for text in judgement.differences) != is_right


@pytest.mark.parametrize(
    ("step", "coverage"),
    [
        ("Mon 08:00 rule penalty_bp 5", {f"{NO_RULE}the rule `penalty_bp`": 2}),
        ("Mon 08:00 lend ann ABC 5", {f"{NO_RULE}the request `lend`": 2}),
        ("Mon 08:00 announce ABC rights Wed", {f"{NO_RULE}the terms of `rights`": 2}),
        ("Mon 08:00 margin ann PERP 5", {"left out for perpetuals": 1, EXACT: 1}),
    ],
)
def test_what_the_judge_cannot_follow_is_counted(step, coverage):
    judgement = judged(step, ann={"USD": 1}, bob={"USD": 9090, "ABC": -101})

    assert judgement == ([], coverage)
