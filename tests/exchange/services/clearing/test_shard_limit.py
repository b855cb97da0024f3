"""The log time at which the books must stop while a shard is down."""

from __future__ import annotations

import pytest

from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.clearing.books.records import CorporateActionRecord
from exchange.services.clearing.shard_limit import limit_ns
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    BOB,
    MIDNIGHT_NS,
    NOW_NS,
    TODAY,
    XYZ,
    FakeVenue,
)

DELAY_NS = 1800 * NS_PER_S


@pytest.fixture
def venue():
    return FakeVenue(shards=2)


def test_an_expiry_and_then_its_settlement_need_the_shards_trades(venue):
    books, expiry_ns = venue.books, NOW_NS + 2 * DAY_NS
    venue.add_future("HOME", days=1)
    key = venue.add_future("EAST", days=2, shard=1)
    assert limit_ns(books, 1, set()) == expiry_ns
    books.now_ns, books.price_waits["expiry", key] = expiry_ns, "it has no price"
    assert limit_ns(books, 1, set()) == expiry_ns + DELAY_NS
    books.head.ahead_ns = DAY_NS
    assert limit_ns(books, 1, set()) == expiry_ns + DELAY_NS - DAY_NS
    books.now_ns += DELAY_NS
    assert limit_ns(books, 1, set()) == 0


def test_a_symbol_on_the_move_may_have_trades_there(venue):
    key = venue.add_future("F", days=1)
    assert limit_ns(venue.books, 1, set()) == 0
    assert limit_ns(venue.books, 1, {"F"}) == NOW_NS + DAY_NS
    venue.books.in_transit[BOB, f"#{key}"] = 1
    assert limit_ns(venue.books, 1, set()) == NOW_NS + DAY_NS


@pytest.mark.parametrize(
    ("kind", "instrument", "terms", "stops"),
    [
        ("split", XYZ, {}, True),
        ("merger", ABC, {"acquirer": XYZ}, True),
        ("split", ABC, {}, False),
        ("split", XYZ, {"status": "canceled"}, False),
        ("symbol_change", XYZ, {}, False),
    ],
)
def test_the_books_stop_where_an_ex_date_begins(venue, kind, instrument, terms, stops):
    dates = TODAY, "2040-01-11", "", ""
    venue.books.actions[1] = CorporateActionRecord(1, kind, instrument, "", *dates, **terms)
    assert limit_ns(venue.books, 1, set()) == (MIDNIGHT_NS + DAY_NS if stops else 0)


def test_a_coupon_stops_them_too_and_an_unread_listing_at_midnight(venue):
    venue.add_bond("BND", shard=1)
    assert limit_ns(venue.books, 1, {"BND"}) == MIDNIGHT_NS + 7 * DAY_NS
    assert limit_ns(venue.books, 1, {"BND", "NEW"}) == MIDNIGHT_NS
