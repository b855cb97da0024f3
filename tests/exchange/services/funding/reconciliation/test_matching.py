"""The boundaries of a verdict, and which payment explains which line of a statement."""

from __future__ import annotations

import pytest

from exchange.services.funding.payment import Payment
from exchange.services.funding.reconciliation import verdict
from exchange.services.funding.reconciliation.matching import match_transactions
from exchange.services.funding.reconciliation.payment_lookup import BankTransaction
from exchange.services.funding.reconciliation.verdict import InFlightPayment, judge_difference

W, D = "W" + "a1" * 12, "D" + "b2" * 12


def judge(difference, *amounts, **options):
    flights = [InFlightPayment(str(number), amount) for number, amount in enumerate(amounts)]
    result, counted, rest = judge_difference(difference, flights, **{"is_live": False} | options)
    return result, [flight.amount for flight in counted], rest


@pytest.mark.parametrize(
    ("difference", "amounts", "options", "expected"),
    [
        (1, [], {}, ("surplus", [], 1)),
        (-1, [], {}, ("shortfall", [], -1)),
        (-9, [], {"rounding": 9}, ("matched", [], 0)),
        (-10, [], {"rounding": 9}, ("shortfall", [], -10)),
        (-39, [-30], {"rounding": 9}, ("explained", [-30], 0)),
        (-39, [-30, -50], {"rounding": 9}, ("explained", [-30], 0)),
        (1, [1, 0, -1], {}, ("explained", [1], 0)),
        (2, [1, 0], {}, ("surplus", [1], 1)),
        (1, [-1, 1, 5], {}, ("explained", [1], 0)),
        (5, [-2, 7, 5], {}, ("explained", [5], 0)),
        (5, [2, 2, 3], {}, ("explained", [2, 3], 0)),
        (5, [7], {}, ("surplus", [], 5)),
        (-5, [-7], {"fees": 5}, ("shortfall", [], -5)),
        (-5, [-7], {"fees": 6}, ("unclear", [-7], -5)),
        (-1, [-7], {"fees": 2}, ("unclear", [-7], -1)),
        (-1, [-2] * 100, {}, ("shortfall", [], -1)),
        (-1, [-2] * 101, {}, ("unclear", [-2] * 101, -1)),
    ],
)
def test_the_boundaries_of_each_verdict(difference, amounts, options, expected):
    assert judge(difference, *amounts, **options) == expected


@pytest.mark.parametrize(("sums_max", "result"), [(4, "unclear"), (5, "shortfall")])
def test_the_search_gives_up_at_its_limit_of_sums(monkeypatch, sums_max, result):
    monkeypatch.setattr(verdict, "SUMS_MAX", sums_max)
    assert judge(-1, -2, -4, -8)[0] == result


def line(amount, state="", key=W, row=1):
    """A line that quotes `key`. With a state, the venue has it: 105 with a fee of 5."""
    kind = "withdrawal" if key == W else "deposit"
    payment = Payment(key, kind, "m", "a", 1, "USD", 105, 5, state) if state else None
    return BankTransaction(row, amount, payment_id=key, payment=payment)


@pytest.mark.parametrize(
    ("lines", "reasons", "is_lost"),
    [
        ([line(-1)], [f"the venue has no payment {W} in this asset at this custodian"], True),
        ([line(-100, "canceled")], [f"{W} is canceled at the venue"], True),
        ([line(-100, "rejected")], [f"{W} is rejected at the venue"], True),
        ([line(-100, "failed")], [f"{W} is failed at the venue"], False),
        ([line(-100, "canceled"), line(100, "canceled")], [], False),
        ([line(-100, "canceled")] * 2 + [line(100, "canceled")], ["is canceled"], False),
        ([line(-100, "canceled"), line(7, "canceled")], ["is canceled", "is for -0.0"], True),
        ([line(-100, "completed"), line(100, "completed")], ["is for -0.0"], False),
        ([line(-100, "completed")] * 2, [f"{W} is listed twice"], False),
        ([line(-1), line(1)], ["has no payment"] * 2, False),
        ([line(1)], ["has no payment"], False),
        ([line(0)], [], False),
        ([line(-1, key=D)], ["has no payment"], False),
        ([line(105, "review", D)], [], False),
        (
            [line(105, "failed", D, row=2), line(3, key="")],
            ["names no payment", "is failed"],
            False,
        ),
    ],
)
def test_why_a_line_is_unmatched_and_whether_it_shows_a_lost_payout(lines, reasons, is_lost):
    matches = match_transactions(lines, [], [])
    for (_, reason), expected in zip(matches.unmatched, reasons, strict=True):
        assert expected in reason
    assert (matches.lost, matches.unclaimed) == ([W] * is_lost, [])


def test_a_named_payment_explains_no_second_line_by_its_amount():
    deposit, other = InFlightPayment(D, 105), line(105, key="", row=2)
    for state, flights, entries in (("pending", [deposit], []), ("completed", [], [deposit])):
        matches = match_transactions([line(105, state, D), other], flights, entries)
        assert (matches.counted, [row for row, _ in matches.unmatched]) == (flights, [other])


def test_a_list_decides_neither_fees_nor_a_payment_that_changed_during_the_run():
    flights = [InFlightPayment(W, -100), InFlightPayment(W, 100), InFlightPayment("fees", -9)]
    matches = match_transactions([line(-100, "sending")], flights, [], "fees")
    assert (matches.counted, matches.undecided, matches.unmatched) == ([], flights, [])
    assert matches.verdict(-100) == ("explained", flights[:1], 0)
    assert matches.verdict(-5).result == "shortfall"


@pytest.mark.parametrize(("amount", "result"), [(1, "surplus"), (-1, "unclear")])
def test_only_an_unmatched_debit_makes_a_surplus_unclear(amount, result):
    assert match_transactions([line(amount, key="")], [], []).verdict(1).result == result
