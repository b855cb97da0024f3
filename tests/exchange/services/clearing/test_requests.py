"""Logged requests: duplicates, checks of the rules, and the outcomes and retries of commands."""

from __future__ import annotations

import json
from functools import partial

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.services.clearing import requests
from exchange.services.clearing.books.records import (
    CorporateActionRecord,
    Leg,
    Obligation,
    PendingExercise,
)
from tests.exchange.services.clearing.service_fakes import ABC, BOB, TODAY, FakeVenue


@pytest.fixture
def venue():
    return FakeVenue()


def apply(venue, request):
    """The stored reason and message."""
    requests.apply(venue.books, request.DESCRIPTOR.name, request.SerializeToString())
    outcome = venue.books.history.request(request.request_id)
    return outcome and (outcome.reason, outcome.message)


def configure(venue, request_id="r", **rules):
    request = pb.SetClearingRulesRequest(request_id=request_id, rules_json=json.dumps(rules))
    return apply(venue, request)


def queue(venue, action, error="no", **arguments):
    effect = venue.books.command(action, "why", **arguments)
    effect.error = error
    return list(venue.books.effects)[-1], effect


def test_a_request_id_has_one_effect_also_while_its_exercise_waits(venue):
    assert configure(venue, call_minutes=5) == ("", "rules changed")
    assert configure(venue, call_minutes=6) == ("", "rules changed")
    venue.books.exercises["waits"] = PendingExercise(1, 3)
    assert configure(venue, "waits", call_minutes=7) is None
    assert venue.books.rules.call_minutes == 5


@pytest.mark.parametrize(
    ("name", "value"), [("RunSettlementRequest", b"\xff"), ("Obligation", b"")]
)
def test_a_damaged_or_unknown_request_is_reported_and_skipped(venue, name, value):
    venue.books.cause = 1, 42
    requests.apply(venue.books, name, value)
    problem = "is damaged or from a newer release, and was not applied"
    assert venue.books.skipped == [f"clearing request {name!r} at seq 42 {problem}"]


def test_the_retry_of_a_default_need_not_repeat_what_the_service_added():
    asked = pb.ClearingDefault(request_id="r", member="bob")
    logged = pb.ClearingDefault(request_id="r", member="bob", check={"investor_accounts": [1]})
    expected = requests.fingerprint(asked.SerializeToString())
    assert requests.fingerprint_of(logged, logged.SerializeToString()) == expected
    assert requests.fingerprint(b"abc") == "ba7816bf8f01cfea414140de5dae2223"


@pytest.mark.parametrize(
    ("rules", "problem"),
    [
        ({"buy_in_agent": "eve"}, "eve"),
        ({"commissions": {"eve": {}}}, "eve"),
        ({"withholding": {"bob/absent": 5}}, "absent"),
        ({"withholding": {"alice/client/x": 5}}, "client/x"),
        ({"instruments": {"abc": {}}}, "write 'abc' as ABC"),
        ({"instruments": {"F": {"cycle": "T+1"}}}, "F is a future and settles by variation margin"),
        ({"calendar": "MARS"}, "calendar: 'MARS' is not weekdays"),
        ({"instruments": {"ABC": {"calendar": "MARS"}}}, "calendar: 'MARS' is not weekdays"),
        ({"bank_calendar": "MARS"}, "bank_calendar: 'MARS' is not FED"),
        ({"depository": "builtin"}, "instructions are still open at the external depository"),
    ],
)
def test_rules_that_do_not_fit_the_venue_are_refused(venue, rules, problem):
    venue.add_future("F")
    venue.configure(depository="external")
    for key in (1, 2):
        venue.books.obligations[key] = Obligation(key, 2, ABC, TODAY, is_external=key == 2)
    former = venue.books.rules
    reason, message = configure(venue, **rules)
    assert (bool(reason), problem in message, venue.books.rules) == (True, True, former)


def test_rules_that_fit_are_accepted(venue):
    venue.add_future("F")
    instruments = {"F": {"cycle": "immediate"}, "ABC": {"cycle": "T+1", "bank_calendar": "fed"}}
    rules = {"calendar": "weekdays", "bank_calendar": "Weekdays", "withholding": {"bob/bob": 5}}
    assert configure(venue, instruments=instruments, **rules) == ("", "rules changed")


@pytest.mark.parametrize(
    ("through", "closed_through"), [("", ""), ("2040-01-02", TODAY), ("2040-01-11", "2040-01-11")]
)
def test_a_settlement_run_counts_its_outcomes(venue, monkeypatch, through, closed_through):
    books, runs = venue.books, []
    for key in range(1, 7):
        books.obligations[key] = Obligation(key, 2, ABC, TODAY, "failing" if key > 4 else "open")

    def close(_, day):
        runs.append(day)
        books.obligations.drop(1, 2, 3)

    monkeypatch.setattr(requests.timetable, "close", close)
    outcome = apply(venue, pb.RunSettlementRequest(request_id="r", through_date=through))
    assert (outcome, runs) == (("", "3 settled, 2 failing, 1 pending"), [closed_through])


@pytest.mark.parametrize(("reason", "was_fenced"), [("", False), ("AWAITS_CLEARING", True)])
def test_a_refused_command_stays_with_its_error_until_it_succeeds(venue, reason, was_fenced):
    key, effect = queue(venue, "close", error="")
    refused = pb.ClearingCommandOutcome(request_id="a", command_id=key, error="no", reason=reason)
    assert apply(venue, refused) == ("", "no")
    assert (effect.error, effect.was_fenced, len(venue.books.effects)) == ("no", was_fenced, 1)
    apply(venue, pb.ClearingCommandOutcome(request_id="b", command_id=key))
    assert venue.books.effects == {}


async def test_a_retry_sends_refused_commands_with_a_new_id_and_todays_values(venue, monkeypatch):
    monkeypatch.setattr(requests.amounts_owed, "refresh", partial(venue.calls.note, "refresh"))
    _, waiting = queue(venue, "close", error="")
    _, owed = queue(venue, "declare_owed")
    holds = [queue(venue, "hold_ex_date", held=key, due_ns=5)[1] for key in (1, 2)]
    venue.books.ex_date_holds[1] = 9
    venue.books.effects.changed.clear()
    assert apply(venue, pb.RetryClearingCommandsRequest(request_id="r")) == ("", "3 queued again")
    assert [(one.attempt, one.error) for one in (waiting, owed)] == [(0, ""), (1, "")]
    assert [one.arguments["due_ns"] for one in holds] == [9, 0]
    assert [one.args[1] for one in venue.calls.take()] == [owed]
    assert (len(venue.books.effects), len(venue.books.effects.changed)) == (4, 3)


@pytest.mark.parametrize(
    ("action", "values", "is_kept"),
    [
        ("close", {}, False),
        ("close", {"sequence": (ABC,)}, False),
        ("adjust_option", {}, False),
        ("adjust_option", {"sequence": (ABC,)}, True),
        ("transfer", {"legs": [Leg(BOB, "USD", 1)]}, True),
        ("transfer", {"arguments": {"margins": []}}, True),
        ("set_extras", {}, True),
    ],
)
def test_a_command_that_the_books_rely_on_cannot_be_discarded(venue, action, values, is_kept):
    key, effect = queue(venue, action)
    for name, value in values.items():
        setattr(effect, name, value)
    outcome = apply(venue, pb.RetryClearingCommandsRequest(request_id="r", discard=True))
    assert (outcome, key in venue.books.effects) == (("", f"{int(not is_kept)} discarded"), is_kept)


@pytest.mark.parametrize(("discard", "status"), [(False, "processing"), (True, "canceled")])
def test_discarding_a_split_cancels_its_action(venue, discard, status):
    action = CorporateActionRecord(1, "split", ABC, "ABC", *[TODAY] * 4, status="processing")
    venue.books.actions[1] = action
    queue(venue, "split", instrument=ABC)
    apply(venue, pb.RetryClearingCommandsRequest(request_id="r", discard=discard))
    assert action.status == status
