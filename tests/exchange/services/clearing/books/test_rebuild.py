"""What a rebuild carries over, and how it avoids repeating a payment that is in the log."""

from __future__ import annotations

import pytest

from exchange.services.clearing.books import late_payments
from exchange.services.clearing.books.open_state import (
    ALREADY_APPLIED,
    ALREADY_MOVED,
    ClearingBooks,
)
from exchange.services.clearing.books.rebuild import set_books_aside
from exchange.services.clearing.books.records import HouseAccount, Leg, QueuedCommand
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.runtime import Position
from exchange.services.runtime.state.rewinding import Rewind
from tests.exchange.services.clearing.plain_books import PlainBooks, cash
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CAROL

HELD = "`interest January` may include this payment; reverse that part, then retry this command"


@pytest.fixture
def venue():
    return PlainBooks(shards=2)


def legs(**amounts):
    accounts = {"alice": ALICE, "bob": BOB, "carol": CAROL, "house": HouseAccount.TREASURY}
    return [Leg(accounts[name], "USD", cash(amount)) for name, amount in amounts.items()]


def queue(venue, reason, **amounts):
    return venue.books.queue_transfer(reason, legs(**amounts), {})


def without_cause(venue, reason, **amounts):
    return venue.books.causeless.put(
        "old", QueuedCommand(0, "transfer", reason, {}, legs(**amounts))
    )


def test_a_second_rebuild_keeps_the_further_position_and_all_unsent_notices(venue):
    books = venue.books
    venue.give(ALICE, 5)
    books.booked_before.put(0, 70)
    books.booked_before.put(1, 10)
    books.booked_before.put(2, 90)
    books.unsent_notices.put("mail earlier", 1)
    books.history.add(NOTICES, "mail", "later", "{}")
    books.save()
    held = {0: Position(50), 1: Position(60), 2: Position(80), 3: Position(0)}

    result = set_books_aside(books.history.db, Rewind({}, {}, held, 7, "test", reissued=(2,)))

    rebuilt = ClearingBooks(books.history.db, {})
    assert rebuilt.booked_before == {0: 70, 1: 60, 2: 0, 3: 0}
    assert rebuilt.unsent_notices == {"mail earlier": 1, "mail later": 1}
    assert (rebuilt.settled, result[1]) == ({}, dict.fromkeys(held, Position()))


def test_the_oldest_equal_transfer_counts_as_paid(venue):
    other = queue(venue, "interest December", alice=4)
    queue(venue, "interest December", alice=5)
    later = queue(venue, "interest December", alice=5)
    paid = without_cause(venue, "interest January", alice=5, house=-5)
    assert late_payments.causeless_reasons(venue.books) == {"interest January"}

    late_payments.match_causeless(venue.books, "old", paid)

    assert (list(venue.books.effects.values()), venue.books.causeless) == ([other, later], {})
    assert (other.error, later.error, venue.journal("withdrawal")) == ("", "", [(ALICE, "-5")])


def test_transfers_that_a_payment_may_include_wait_for_an_operator(venue):
    queued = [
        queue(venue, "interest December", alice=4, carol=1),
        queue(venue, "interest December", alice="1e-18"),
        queue(venue, "interest December", alice=-4),
        queue(venue, "interest December", bob=4),
        queue(venue, "rebate December", alice=5),
    ]

    late_payments.match_causeless(
        venue.books, "old", without_cause(venue, "interest January", alice=5)
    )

    assert [one.error for one in queued] == [HELD, HELD, "", "", ""]
    assert list(venue.books.causeless) == ["old"]


def test_the_excess_of_a_larger_payment_pays_another_transfer(venue):
    queue(venue, "interest December", alice=2, bob=-2)
    sent = QueuedCommand(9, "transfer", "interest January", {}, legs(alice=5, bob=-5))
    sent.legs.append(Leg(ALICE, f"#{ABC}", 1))

    late_payments.match_excess(venue.books, sent, legs(alice=7, bob=-7))

    assert venue.journal("deposit") == [(ALICE, "2"), (BOB, "2")]
    assert venue.journal("withdrawal") == [(BOB, "-2"), (ALICE, "-2")]
    assert (venue.books.effects, venue.books.general.today) == ({}, {})


@pytest.mark.parametrize(
    ("moved", "kind"), [({"alice": 3}, "deposit"), ({"alice": 3, "bob": -3}, "transfer")]
)
def test_an_excess_that_stays_among_members_does_not_change_custody(venue, moved, kind):
    venue.books.general.declared.put(BOB, 1)
    held = queue(venue, "interest December", alice=2)

    late_payments.match_excess(
        venue.books, QueuedCommand(9, "transfer", "interest January"), legs(**moved)
    )

    assert ({key[0] for key in venue.books.general.today}, held.error) == ({kind}, HELD)


def test_an_excess_without_a_queued_transfer_is_not_booked_here(venue):
    late_payments.match_excess(venue.books, QueuedCommand(9, "transfer", "interest"), legs(alice=3))
    assert not venue.books.settled


@pytest.mark.parametrize(
    ("reason", "amount", "is_paid"), [("coupon", 5, True), ("coupon", 6, False), ("fee", 5, False)]
)
def test_a_transfer_that_the_log_already_has_is_not_queued_again(venue, reason, amount, is_paid):
    without_cause(venue, "coupon", alice=5)
    queue(venue, reason, alice=amount)
    assert [not venue.books.effects, not venue.books.causeless] == [is_paid] * 2
    assert venue.held(ALICE) == ({"USD": "-5"} if is_paid else {})


def test_a_payment_that_was_made_before_ends_its_receivable(venue):
    without_cause(venue, "coupon", alice=5, bob=-5)
    venue.books.queue_transfer("coupon", legs(bob=-5, alice=5), {"settles": "c", "shard": 1})
    [command] = venue.books.effects.values()
    terms = {"rows": [(BOB, 0), (ALICE, 0)], "name": "c", "shard": 1, "currency": "USD"}
    assert (command.action, command.arguments) == ("declare_owed", terms)


@pytest.mark.parametrize(("unit", "later"), [(f"#{ABC}", []), ("USD", [Leg(BOB, "USD", 1)])])
def test_a_repeat_with_tax_lots_or_a_second_part_waits_for_an_operator(venue, unit, later):
    moved = [Leg(ALICE, unit, 5)]
    venue.books.causeless.put("old", QueuedCommand(0, "transfer", "merger", {}, moved))
    queued = venue.books.queue_transfer("merger", moved, {}, later)
    assert (list(venue.books.effects.values()), queued.error) == ([queued], ALREADY_MOVED)
    assert not venue.books.settled


@pytest.mark.parametrize(
    ("action", "error"), [("exercise", ""), ("split", ALREADY_APPLIED), ("transfer", ALREADY_MOVED)]
)
def test_a_command_whose_id_the_engine_has_seen_gets_its_next_attempt(venue, action, error):
    books = venue.books
    books.command(action, "why").attempt = 2
    books.causeless.update(books.effects)
    books.causes.clear()
    assert (books.was_applied(action, "why"), books.was_applied(action, "other")) == (True, False)

    again = books.command(action, "why")

    assert (again.attempt, again.error, books.causeless) == (3, error, {})


def test_a_command_is_recognised_under_the_id_of_a_later_day(venue):
    books = venue.books
    books.head.date = "2040-01-10"
    books.command("split", "why")
    books.command("split", "why")
    sent = list(books.effects)
    books.effects.clear()
    books.causes.clear()
    books.head.date = "2040-01-09"
    books.command("split", "why")
    [queued] = books.effects
    books.head.date = "2040-01-10"

    assert [books.queued_as(key) for key in ("other", queued)] == ["other", queued]
    assert [books.queued_as(key) for key in sent] == [queued, queued]
