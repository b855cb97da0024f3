"""Which trades an incident selects, which of them are final, and how the register keeps them."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.api.v1 import incident_service_pb2 as pb
from exchange.model.enums import InstrumentStatus
from exchange.model.units import DAY_NS, NS_PER_S, TIMESTAMP_MAX_NS
from exchange.services.clearing.accounts.forced_trades import FORCED_FLAGS_MIN
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.incidents import register, selection
from exchange.services.clearing.incidents.finality import FinalityCheck
from exchange.services.clearing.incidents.preview import BustPreview
from exchange.services.clearing.settlement.netting import settle
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    NOW_NS,
    PX,
    TODAY,
    XYZ,
)

DUE = "2040-01-11"
START_NS = NOW_NS + 2 * NS_PER_S
"""The time of the second trade."""


@pytest.fixture
def venue():
    return PlainBooks()


def criteria(start_ns=START_NS, end_ns=NOW_NS + DAY_NS, *, prices=(), **values):
    named = [{"symbol": symbol, "reference_price": price} for symbol, price in prices]
    found = pb.IncidentSelection(instruments=named, **values)
    found.start_time.FromNanoseconds(start_ns)
    found.end_time.FromNanoseconds(end_ns)
    return found


def selected(venue, *period, **values):
    return [one.id for one in selection.select(venue.books, criteria(*period, **values)).trades]


def record(venue, request_id="a" * 32, **values):
    usual = {"reason": "error", "preview_id": BustPreview(venue.books, criteria(NOW_NS), []).id}
    request = pb.BustIncidentRequest(selection=criteria(NOW_NS), **usual | values)
    return pb.ClearingIncident(request_id=request_id, request=request)


def finality(venue, number=1):
    trade = venue.books.history.trade(number)
    return FinalityCheck(venue.books, [trade]).refusal(trade)


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({}, [2, 3, 4, 5]),
        ({"member": "carol"}, [3, 4]),
        ({"min_distance_percent": "10"}, [2, 4]),
        ({"min_distance_percent": "10.000000001"}, []),
        ({"min_distance_percent": "0.000000001"}, [2, 3, 4]),
        ({"min_distance_percent": "10", "prices": [("abc", "110")]}, [4]),
    ],
)
def test_the_distance_counts_from_the_last_trade_before_the_period(venue, values, expected):
    venue.add_trade(price=100)
    venue.add_trade(price=110)
    venue.add_trade(price=109, buyer=CAROL)
    venue.add_trade(price=90, seller=CAROL)
    venue.add_trade(price=100)
    venue.add_trade(price=200, status="busted")
    assert selected(venue, **values) == expected


def test_the_distance_is_a_share_of_the_displayed_price(venue):
    spread = venue.add("SPREAD", price_offset=1000 * PX)
    for price in (1000, 1000, 1001, 1020, 1021, 1022):
        venue.add_trade(spread, price=price)
    assert selected(venue, min_distance_percent="10") == [3, 4, 5, 6]
    assert selected(venue, NOW_NS + 5 * NS_PER_S, min_distance_percent="10") == [6]


@pytest.mark.parametrize(
    ("split_after", "problem"),
    [(1, "no comparable trade precedes the period in ABC"), (2, "had a corporate action during")],
)
def test_prices_are_not_compared_across_a_split(venue, split_after, problem):
    for price in (100, 50, 50):
        venue.add_trade(price=price)
    venue.books.splits.put((ABC, 3), 1)
    assert selected(venue, min_distance_percent="10") == [2, 3]
    venue.books.splits.put((ABC, split_after), 1)
    with refused(problem):
        selected(venue, min_distance_percent="10")


def test_a_period_is_at_most_a_week_within_the_range_of_timestamps(venue):
    for period in ((1, 1), (1, 1 + 7 * DAY_NS), (TIMESTAMP_MAX_NS, TIMESTAMP_MAX_NS)):
        assert selected(venue, *period) == []
    for period in ((2, 1), (1, 2 + 7 * DAY_NS)):
        with refused("must be 0 to 7 days after the start", "end_time"):
            selected(venue, *period)
    with refused("is required", "start_time"):
        selected(venue, 0, 1)
    with refused("is required", "end_time"):
        selected(venue, TIMESTAMP_MAX_NS, TIMESTAMP_MAX_NS + 1)
    for nanos in (-1, 10**9):
        malformed = criteria()
        malformed.start_time.nanos = nanos
        with refused("is required", "start_time"):
            selection.select(venue.books, malformed)


def test_the_business_date_of_a_trade_may_be_the_day_before_its_time(venue):
    venue.add_trade(date="2040-01-08")
    assert selected(venue, NOW_NS) == [1]


@pytest.mark.parametrize(
    ("limit", "problem"),
    [
        ("TRADES_MAX", "it has over 1 trades"),
        ("SCANNED_MAX", "the period has over 1 trades"),
        ("INSTRUMENTS_MAX", "2 exceed 1"),
    ],
)
def test_a_selection_may_reach_its_limits(venue, monkeypatch, limit, problem):
    venue.add_trade(ABC)
    venue.add_trade(XYZ)
    monkeypatch.setattr(selection, limit, 1)
    assert selected(venue, NOW_NS, prices=[("ABC", "")]) == [1]
    with refused(problem):
        selected(venue, NOW_NS, prices=[("ABC", ""), ("XYZ", "")])


def test_contradictory_criteria_are_refused(venue):
    with refused("ABC appears twice", "instruments"):
        selected(venue, prices=[("ABC", ""), ("abc", "")])
    with refused("must be above 0", "min_distance_percent"):
        selected(venue, prices=[("XYZ", ""), ("ABC", "100")])


def test_a_summary_counts_only_what_can_be_busted(venue):
    euros = venue.add("EUROS", currency="EUR")
    venue.add_trade(is_deferred=1, qty=2)
    venue.add_trade(qty=7)
    venue.add_trade(euros, price=3)
    venue.add_trade(price=5)
    prices = [("ABC", "1"), ("EUROS", "1")]
    wanted = criteria(NOW_NS, member="bob", min_distance_percent="50 %", prices=prices)
    assert BustPreview(venue.books, wanted, [2]).summary == (
        "Bust 3 of 4 trades from 2040-01-09T15:00:00Z to 2040-01-10T15:00:00Z, of bob, "
        "50 % or more from the reference price, in ABC, EUROS, worth 205 USD, 3 EUR, "
        "1 of them after their trading day."
    )


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (lambda v: v.change(ABC, expiry_ts_ns=NOW_NS + 60 * NS_PER_S + 1), ""),
        (
            lambda v: v.change(ABC, expiry_ts_ns=NOW_NS + 60 * NS_PER_S),
            "ABC has reached its expiry",
        ),
        (lambda v: v.change(ABC, expiry_ts_ns=1), "ABC has reached its expiry"),
        (lambda v: v.books.splits.put((ABC, 0), 1), ""),
        (lambda v: v.books.splits.put((XYZ, 1), 1), ""),
        (lambda v: v.books.splits.put((ABC, 1), 1), "ABC was split since"),
        (lambda v: v.books.equalised.put((ABC, 1), (1, 1)), "ABC had a corporate action since"),
        (lambda v: v.change(ABC, status=InstrumentStatus.RETIRED), "ABC has expired or was"),
        (lambda v: v.books.defaulted.put(2, ("done", CAROL)), "bob was declared in default"),
        (lambda v: v.books.ported.put(ALICE, CAROL), "alice was declared in default"),
        (lambda v: setattr(v.books.head, "date", DUE), ""),
        (lambda v: setattr(v.books.head, "date", "2040-01-12"), f"its settlement date {DUE} has"),
        (lambda v: v.books.note_rules(0, 11), "a late bust needs rules version 12"),
    ],
)
def test_what_makes_a_trade_final(venue, change, why):
    venue.add_trade(is_deferred=1)
    change(venue)
    assert finality(venue)[: len(why) or None] == why


@pytest.mark.parametrize(
    ("values", "why"),
    [
        ({"status": "instructed"}, ""),
        ({"status": "failing"}, f"its settlement of {DUE} has run: obligation 1 is failing"),
        ({"settled_qty": 1}, f"its settlement of {DUE} has run: obligation 1 is provisional"),
        ({"settled_amount": 1}, f"its settlement of {DUE} has run: obligation 1 is provisional"),
        ({"status": "failing", "date": TODAY}, ""),
        ({"status": "failing", "member": 3}, ""),
    ],
)
def test_a_trade_is_final_once_a_sides_obligation_has_moved(venue, values, why):
    venue.add_trade(is_deferred=1)
    one = venue.owe(BOB, -1, day=DUE)
    for name, value in values.items():
        setattr(one, name, value)
    assert finality(venue) == why


def test_a_trade_is_final_once_its_obligation_was_replaced(venue):
    venue.add_trade(is_deferred=1)
    settle(venue.books, venue.owe(BOB, -1, day=DUE), "replaced")
    assert finality(venue) == "obligation 1 was replaced since"


def test_an_exercise_makes_only_earlier_trades_final(venue):
    option = venue.add_call("C", 100)
    venue.add_trade(option, is_deferred=1)
    venue.give(BOB, 1, option)
    assert finality(venue) == ""
    venue.give(BOB, 1, option, "exercise")
    venue.add_trade(option, is_deferred=1)
    assert [finality(venue, 1), finality(venue, 2)] == [
        "a side has exercised or was assigned C since",
        "",
    ]


@pytest.mark.parametrize(
    ("values", "is_final"),
    [
        ({"buyer": CAROL, "seller": ALICE, "sell_flags": FORCED_FLAGS_MIN}, True),
        ({"buyer": BOB, "seller": CAROL, "buy_flags": FORCED_FLAGS_MIN}, True),
        ({"buyer": ALICE, "seller": CAROL, "buy_flags": FORCED_FLAGS_MIN}, False),
        ({"buyer": BOB, "buy_flags": FORCED_FLAGS_MIN, "status": "busted"}, False),
        ({"buyer": BOB, "buy_flags": FORCED_FLAGS_MIN, "instrument": XYZ}, False),
    ],
)
def test_a_liquidation_of_the_position_must_be_busted_first(venue, values, is_final):
    venue.add_trade(is_deferred=1)
    venue.add_trade(**values)
    assert finality(venue) == "a side was liquidated since; bust trade 2 first" * is_final
    assert not BustPreview(venue.books, criteria(NOW_NS), [1]).refusals


@pytest.mark.parametrize(
    ("values", "problem"),
    [
        ({"reason": " "}, "must be one line of 1 to 150 bytes"),
        ({"reason": "a\nb"}, "must be one line"),
        ({"reason": "é" * 75 + "e"}, "must be one line"),
        ({"preview_id": ""}, "preview_id: is required"),
        ({"preview_id": "old"}, "differ from preview 'old', so this request busts nothing; 1 can"),
    ],
)
def test_a_request_needs_a_reason_and_the_current_preview(venue, values, problem):
    venue.add_trade()
    register.checked(venue.books, record(venue, reason="é" * 75))
    with refused(problem):
        register.checked(venue.books, record(venue, **values))


def test_an_incident_is_archived_once_each_trade_is_busted_or_refused(venue):
    books = venue.books
    venue.add_trade()
    venue.add_trade()
    venue.add_trade(buy_flags=FORCED_FLAGS_MIN)
    first = register.open_incident(books, record(venue, "b" * 32))()
    assert list(register.find(books, first).pending) == [3, 1, 2]
    venue.add_trade()
    with refused("incident bbbbbbbb exists"):
        register.open_incident(books, record(venue, "b" * 8 + "c" * 24))
    second = register.open_incident(books, record(venue))()
    assert books.incidents[second].refusals == dict.fromkeys(
        (1, 2, 3), f"incident {first} is busting it"
    )

    rows = [{"trade_id": key, "refusal": "no"} for key in (1, 4, 9)]
    register.note_refusals(books, pb.ClearingIncidentRefusals(incident_id=first, trades=rows))()
    register.resolve(books, 2)
    register.resolve(books, 3, is_late=True)

    assert (register.ids(books), list(books.incidents)) == ([first, second], [second])
    done = register.find(books, first)
    assert (done.number, done.refusals, done.busted) == (1, {1: "no"}, {2: False, 3: True})
    for key in ("c" * 8, "b\0"):
        with refused("no incident"):
            register.find(books, key)


@pytest.mark.parametrize(
    ("terms", "why"),
    [({"symbol": "NEW"}, ""), ({"qty_decimals": 2}, "the terms of ABC have changed since")],
)
def test_a_trade_is_final_once_its_quantity_reads_differently(venue, terms, why):
    venue.add_trade(is_deferred=1)
    venue.market.keep_former(replace(venue.market.instruments[ABC], **terms), venue.books.head)
    venue.change(ABC, **terms)
    assert finality(venue) == why


def test_a_liquidation_in_a_pair_also_closes_a_position_in_its_quote_currency(venue):
    venue.add_trade(venue.add_pair("BTC", "USD", 5), is_deferred=1)
    venue.add_trade(venue.add_pair("ETH", "BTC", 5), seller=CAROL, buy_flags=FORCED_FLAGS_MIN)
    assert finality(venue) == "a side was liquidated since; bust trade 2 first"


def test_an_open_incident_is_saved_with_each_outcome(venue):
    venue.add_trade(is_deferred=1)
    venue.add_trade()
    venue.add_trade()
    logged = record(venue)
    logged.last_late_trade_ids.append(1)
    key = register.open_incident(venue.books, logged)()
    venue.books.save()
    register.resolve(venue.books, 3)
    venue.books.save()
    stored = ClearingBooks(venue.books.history.db, {}).incidents[key]
    assert {number: one.is_late for number, one in stored.pending.items()} == {1: True, 2: False}
