"""Which tax lots a sale closes, and which ones a customer may select."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.services.clearing.accounts.report import AccountReport
from exchange.services.clearing.books import lots
from exchange.services.clearing.books.records import Leg
from tests.exchange.services.clearing.plain_books import PlainBooks, cash, refused
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CAROL, TODAY


@pytest.fixture
def venue():
    """Alice buys 2 ABC from bob at each of 100, 110 and 120, and sells him 3 in trade 4."""
    venue = PlainBooks()
    for price in (100, 110, 120):
        venue.add_trade(qty=2, price=price)
    venue.add_trade(qty=3, price=130, buyer=BOB, seller=ALICE, settlement_date=TODAY)
    return venue


def select(venue, member="alice", **values):
    return lots.select(venue.books, pb.SelectTaxLotsRequest(member=member, **values))()


def report_of(venue, account=ALICE):
    report = AccountReport(venue.books, account)
    report.history = venue.books.history
    return report


def shown(venue, *, closed):
    report = report_of(venue)
    views = map(report.lot_view, report.lots(closed=closed))
    return [f"{one.lot_id} {one.open_date} {one.qty} {one.cost}" for one in views]


@pytest.mark.parametrize(
    ("values", "problem"),
    [
        ({}, "give either a method, or a trade and its lots"),
        ({"method": "fifo", "trade_id": 4}, "give either a method"),
        ({"method": "fifo", "lot_ids": ["T1"]}, "give either a method"),
        ({"trade_id": 5, "lot_ids": ["T1"]}, "this account has no trade 5"),
        ({"trade_id": 4, "lot_ids": ["T1"], "member": "carol"}, "this account has no trade 4"),
        ({"trade_id": 4}, "give 1 to 100 ids"),
        ({"trade_id": 4, "lot_ids": ["T1"] * 101}, "give 1 to 100 ids"),
        ({"trade_id": 4, "lot_ids": ["T1", "1"]}, "give 1 to 100 ids"),
    ],
)
def test_a_selection_that_is_refused(venue, values, problem):
    with refused(problem):
        select(venue, **values)


@pytest.mark.parametrize("count", [1, 100])
def test_selected_lots_are_closed_first_and_can_be_chosen_until_settlement(venue, count):
    select(venue, trade_id=4, lot_ids=["T3"] * count)
    assert shown(venue, closed=True) == [f"T3 {TODAY} 2 240", f"T1 {TODAY} 1 100"]
    venue.books.head.date = "2040-01-10"
    with refused(f"the lots of trade 4 became final on {TODAY}"):
        select(venue, trade_id=4, lot_ids=["T2"])


def test_a_trade_can_close_the_opposite_lots_that_were_open_before_it(venue):
    venue.books.record("deposit", "", Leg(ALICE, f"#{ABC}", 1), cash(90))
    venue.add_trade(buyer=CAROL, seller=ALICE)
    venue.add_trade(buyer=CAROL)
    for account, trade_id, expected in (
        (ALICE, 3, ""),
        (ALICE, 4, "T1 T2 T3"),
        (BOB, 4, "T1 T2 T3"),
        (ALICE, 5, "T2 T3 J1"),
        (ALICE, 6, ""),
        (ALICE, 7, ""),
    ):
        assert report_of(venue, account).closable(trade_id) == set(expected.split())


def test_a_deposited_lot_takes_its_place_by_its_acquisition_date(venue):
    venue.books.record("deposit", "", Leg(ALICE, f"#{ABC}", 1), cash(90), "acquired 2030-05-06")
    assert shown(venue, closed=False) == [
        "J1 2030-05-06 1 90",
        f"T2 {TODAY} 1 110",
        f"T3 {TODAY} 2 240",
    ]
