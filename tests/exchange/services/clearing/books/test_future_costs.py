"""The cost of positions in dated futures, also in books of a release that did not keep it."""

from __future__ import annotations

import pytest

from exchange.errors import OperatorFault
from exchange.model.enums import InstrumentStatus
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.services.clearing.books import future_costs
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase, Leg
from tests.exchange.services.clearing.plain_books import PlainBooks, cash
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, PX


def test_a_cost_follows_transfers_and_settlements_but_no_move_between_shards():
    venue = PlainBooks()
    books, key = venue.books, venue.add_future("F")
    for event, cost in (
        (PositionAdjusted(ALICE, key, 3, 100 * PX, 3, "root", ""), 300),
        (PositionAdjusted(ALICE, key, -3, 90 * PX, 0, SHARD_OPERATOR, ""), 300),
        (PositionAdjusted(ALICE, ABC, 3, 100 * PX, 3, "root", ""), 300),
        (VariationSettled(ALICE, key, 110 * PX, 3, cash(30), "USD"), 330),
        (VariationSettled(ALICE, key, 105 * PX, 0, cash(-5), "USD"), 325),
    ):
        future_costs.follow(books, event)
        assert books.future_costs == {(ALICE, key): cash(cost)}


def test_queued_transfers_and_a_defaults_results_count_towards_the_cost():
    venue = PlainBooks()
    books, key = venue.books, venue.add_future("F")
    books.future_costs[ALICE, key] = cash(300)
    books.transfer("why", [Leg(ALICE, f"#{key}", -2, 90 * PX), Leg(BOB, f"#{key}", 2, 90 * PX)])
    books.default_cases[1] = DefaultCase(booked_ahead={ALICE: {key: cash(-20)}})
    future = venue.market.instruments[key]
    costs = [future_costs.after_queue(books, future, account) for account in (ALICE, BOB)]
    assert costs == [cash(100), cash(180)]


def test_older_books_learn_the_costs_from_the_next_daily_settlement():
    venue = PlainBooks()
    key, other = venue.add_future("F"), venue.add_future("G")
    venue.add_future("OLD", status=InstrumentStatus.RETIRED)
    venue.give(ALICE, 3, key)
    venue.books.head.follows_futures = False
    venue.books.save()
    books = ClearingBooks(venue.books.history.db, {})
    future = books.market.instruments[key]
    books.future_costs.update({(BOB, key): 1, (BOB, other): 2})
    assert (books.unread_futures, books.head.follows_futures) == ({key: [ALICE], other: []}, True)
    with pytest.raises(OperatorFault, match="lacks the cost of F"):
        future_costs.after_queue(books, future, ALICE)

    future_costs.follow(books, VariationSettled(ALICE, key, 110 * PX, 3, cash(30), "USD"))

    assert future_costs.after_queue(books, future, ALICE) == cash(330)
    assert books.future_costs == {(ALICE, key): cash(330), (BOB, other): 2}
