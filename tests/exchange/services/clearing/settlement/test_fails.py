"""Partial settlement, penalties, buy-ins and compensation. ABC was traded and is valued at 100."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.money.risk import AccountType
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.records import HouseAccount
from exchange.services.clearing.settlement import depository, fails
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CAROL, CLIENT, PX, XYZ

DELIVERY, RECEIPT = 1, 2


@pytest.fixture
def venue():
    """Bob has sold 10 ABC to alice, due today."""
    venue = PlainBooks()
    venue.owe(BOB, -10)
    venue.owe(ALICE, 10)
    return venue


@pytest.fixture
def failing(venue):
    depository.run_batch(venue.books)
    return venue


def still_open(venue):
    return {one.id: (one.qty, one.reason) for one in venue.books.obligations.values()}


def buy_in(venue, number=DELIVERY, **terms):
    return fails.buy_in(venue.books, pb.BuyInRequest(obligation_id=number, seller="carol", **terms))


def compensate(venue, **terms):
    return fails.compensate(venue.books, pb.CompensateFailRequest(obligation_id=DELIVERY, **terms))


@pytest.mark.parametrize(
    ("shares", "money", "expected"),
    [
        (10, 1000, {}),
        (9, 1000, {DELIVERY: (-1, "lacks securities"), RECEIPT: (1, "awaits delivery")}),
        (10, 999, {RECEIPT: (1, "lacks cash")}),
        (10, -5, {RECEIPT: (10, "lacks cash")}),
    ],
)
def test_as_much_settles_as_is_delivered_and_paid_for(venue, shares, money, expected):
    venue.market.account_types[ALICE] = AccountType.CASH
    venue.give(BOB, shares, ABC)
    venue.give(ALICE, money)
    depository.run_batch(venue.books)
    assert still_open(venue) == expected


def test_a_members_receipt_offsets_its_earlier_delivery(venue):
    venue.owe(BOB, 4, day="2040-01-10")
    venue.owe(CAROL, -4, day="2040-01-10")
    depository.run_batch(venue.books, "2040-01-10")
    assert {key: qty for key, (qty, _) in still_open(venue).items()} == {1: -6, 2: 10, 4: -4}


@pytest.mark.parametrize(
    ("currency", "decimals", "is_external"),
    [("USD", 5, True), ("USD", 6, False), ("USDT", 2, False)],
)
def test_an_external_depository_gets_what_iso_20022_can_express(currency, decimals, is_external):
    venue = PlainBooks()
    venue.configure(depository="external", decimals={currency: decimals})
    key = venue.add("NEW", currency=currency)
    rows = [
        venue.owe(account, qty, amount, key=key, day="2040-01-11")
        for account, qty, amount in ((ALICE, 1, 0), (BOB, 0, 1), (CAROL, 0, 0))
    ]
    depository.run_batch(venue.books)
    assert [one.is_external for one in rows] == [is_external, is_external, False]
    assert len(venue.books.netting) == (1 if is_external else 3)


def test_a_penalty_goes_to_the_waiting_accounts_by_their_quantities(venue):
    venue.configure(penalty_bp=Decimal(10))
    venue.owe(BOB, -30)
    venue.owe(CLIENT, 30)
    depository.run_batch(venue.books)
    fails.end_day(venue.books)
    assert venue.journal("penalty") == [(ALICE, "1"), (CLIENT, "3"), (BOB, "-4")]


def test_the_house_keeps_a_penalty_if_nobody_waits(venue):
    venue.configure(penalty_bp=Decimal(10))
    venue.market.account_types[ALICE] = AccountType.CASH
    venue.give(BOB, 10, ABC)
    depository.run_batch(venue.books)
    fails.end_day(venue.books)
    assert venue.journal("penalty") == [(ALICE, "-1"), (HouseAccount.PENALTIES, "1")]


@pytest.mark.parametrize(("price", "cost"), [("", 110), ("120", 120)])
def test_a_buy_in_takes_the_sellers_settled_and_unsold_shares(failing, price, cost):
    failing.give(CAROL, 7, ABC)
    failing.owe(CAROL, -3, 0, day="2040-01-11")

    assert buy_in(failing, price=price)() == "bought in 4 ABC"

    assert failing.held(CAROL) == {"USD": str(4 * cost)}
    assert failing.held(BOB, settled=True) == {"USD": str(400 - 4 * cost)}
    assert failing.held(ALICE, settled=True) == {"ABC": "4", "USD": "-400"}


def test_a_buy_in_takes_no_more_than_is_missing_at_a_price_on_the_tick(failing):
    failing.change(ABC, tick_size=4 * PX)
    failing.configure(premium_bp=1100)
    failing.give(CAROL, 11, ABC)
    assert buy_in(failing)() == "bought in 10 ABC"
    assert (failing.held(CAROL), still_open(failing)) == ({"ABC": "1", "USD": "1120"}, {})


def test_only_a_failing_delivery_is_bought_in(venue):
    with refused("obligation 1 is not a failing delivery"):
        buy_in(venue)
    depository.run_batch(venue.books)
    with refused("obligation 2 is not a failing delivery"):
        buy_in(venue, RECEIPT)
    with refused("there is no open obligation 3"):
        buy_in(venue, 3)
    venue.owe(CAROL, 5, day="2040-01-11")
    with refused("carol has no settled, unsold ABC"):
        buy_in(venue)
    venue.owe(BOB, 9)
    assert compensate(venue)
    venue.owe(BOB, 1)
    with refused("obligation 1 is not a failing delivery"):
        compensate(venue)


@pytest.mark.parametrize(("price", "gain"), [("", "100"), ("95", "-50")])
def test_compensation_pays_the_receiver_the_difference(failing, price, gain):
    assert compensate(failing, price=price)() == "compensated 10 ABC in cash"
    assert failing.held(ALICE) == {"USD": gain}
    assert failing.held(BOB) == {"USD": str(-int(gain))}
    closed = failing.books.history.obligations(HistoryFilter())
    assert [one.status for one in closed] == ["compensated"] * 2


@pytest.mark.parametrize(("status", "qty"), [("instructed", 6), ("failing", 10)])
def test_a_later_receiver_is_compensated_only_if_it_is_failing(failing, status, qty):
    failing.owe(ALICE, -4)
    failing.owe(CAROL, 9, day="2040-01-10").status = status
    failing.owe(CLIENT, 3, key=XYZ)
    assert compensate(failing)() == f"compensated {qty} ABC in cash"


def test_a_doubtful_price_resolves_no_fail(failing, monkeypatch):
    monkeypatch.setattr(fails.valuation_price, "doubt", lambda *_: "ABC is stale")
    failing.configure(compensation_days=1)
    for _ in range(2):
        fails.end_day(failing.books)
    assert (len(still_open(failing)), list(failing.books.price_waits)) == (2, [("fail", DELIVERY)])
    with refused("ABC is stale; state a price"):
        compensate(failing)
    compensate(failing, price="100")()
    fails.end_day(failing.books)
    assert not failing.books.price_waits


@pytest.mark.parametrize(
    ("rules", "days"),
    [
        ({"buy_in_agent": "carol", "buy_in_days": 2}, 3),
        ({"buy_in_agent": "bob", "buy_in_days": 0, "compensation_days": 1}, 2),
        ({"compensation_days": 3}, 4),
    ],
)
def test_a_fail_is_resolved_on_the_day_after_its_limit(failing, rules, days):
    failing.configure(**rules)
    failing.give(CAROL, 10, ABC)
    for _ in range(days):
        assert len(still_open(failing)) == 2
        fails.end_day(failing.books)
    assert (still_open(failing), failing.held(BOB)) == ({}, {"USD": "-100"})


def test_a_buy_in_settles_the_account_that_lacks_the_shares(venue):
    venue.owe(ALICE, -13)
    venue.owe(CLIENT, -3)
    venue.owe(BOB, 16)
    venue.books.obligations[RECEIPT].status = "failing"
    venue.give(ALICE, 3, ABC)
    venue.give(CAROL, 1, ABC)
    buy_in(venue, RECEIPT, price="120")()
    assert venue.journal("buy-in")[:2] == [(CLIENT, "1"), (CLIENT, "-120")]


def test_a_coin_is_bought_in_by_the_base_units_of_its_pair():
    venue = PlainBooks()
    pair = venue.add_pair("BTC", "USD", 100, qty_decimals=2)
    venue.owe(BOB, -150, 150, key=pair).status = "failing"
    venue.give(CAROL, 2, "BTC")
    venue.owe(CAROL, -150, 0, key=pair, day="2040-01-11")
    assert buy_in(venue, price="120")() == "bought in 0.5 BTCUSD"
    assert venue.held(CAROL) == {"USD": "60"}


def test_an_early_run_instructs_a_coupon_bond_but_does_not_settle_it():
    venue = PlainBooks()
    venue.configure(securities_lending=True)
    for key in (ABC, venue.add_bond("BND")):
        one = venue.owe(BOB, -1, key=key, day="2040-01-11")
    depository.run_batch(venue.books, "2040-01-11")
    assert (list(venue.books.obligations.values()), one.status) == ([one], "instructed")


def test_what_was_delivered_goes_to_the_earliest_receiver(venue):
    venue.owe(BOB, -5)
    venue.owe(CAROL, 5)
    venue.give(BOB, 12, ABC)
    depository.run_batch(venue.books)
    assert still_open(venue) == {DELIVERY: (-3, "lacks securities"), 3: (3, "awaits delivery")}


@pytest.mark.parametrize(("today", "ages"), [("09", [1, 1, 0]), ("14", [0, 0, 0])])
def test_only_a_due_obligation_ages_and_only_on_a_business_day(venue, today, ages):
    venue.owe(CAROL, 1, day="2040-01-10")
    venue.books.head.date = f"2040-01-{today}"
    fails.end_day(venue.books)
    assert [one.age for one in venue.books.obligations.ordered()] == ages


def test_a_receiver_gets_no_more_penalty_than_for_its_own_quantity(venue):
    venue.configure(penalty_bp=Decimal(10))
    venue.owe(BOB, -1)
    venue.owe(CAROL, 1)
    venue.market.account_types[ALICE] = AccountType.CASH
    depository.run_batch(venue.books)
    fails.end_day(venue.books)
    assert dict(venue.journal("penalty")) == {
        ALICE: "-1",
        BOB: "-1.1",
        CAROL: "0.1",
        HouseAccount.PENALTIES: "2",
    }
