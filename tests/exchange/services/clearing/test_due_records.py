"""The due times, accrual terms and payoffs that the engines get for their fences (R20)."""

from __future__ import annotations

from decimal import Decimal
from unittest.mock import call

import pytest

from exchange.model.enums import InstrumentStatus
from exchange.model.store.namespaces import CLEARING_DUE, COMMISSIONS
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.clearing import due_records
from exchange.services.clearing.due_records import DueRecords
from exchange.services.clearing.rules import Commission, Interest
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    MIDNIGHT_NS,
    NOW_NS,
    PX,
    XYZ,
    FakeVenue,
)

HOUR_NS, DELAY_NS = 3600 * NS_PER_S, 1800 * NS_PER_S
ALWAYS = {(CLEARING_DUE, "default"): None, (CLEARING_DUE, "expiry_delay"): str(DELAY_NS)}
INTEREST = CLEARING_DUE, "interest"


@pytest.fixture
def venue():
    venue = FakeVenue()
    venue.books.note_rules(0, 12)
    return venue


def test_only_shards_with_fences_get_records():
    venue = FakeVenue(shards=2)
    venue.books.note_rules(0, 11)
    assert due_records.due_records(venue.books) == (set(), {}, {}, {})
    venue.books.note_rules(1, 12)
    by_shard = {(CLEARING_DUE, "by_shard"): "1"}
    assert due_records.due_records(venue.books) == ({1}, ALWAYS | by_shard, {}, {})
    venue.books.head.knows_shard_cash = False
    assert due_records.due_records(venue.books).common == ALWAYS


def test_interest_on_loans_is_due_at_the_next_midnight_in_log_time(venue):
    venue.configure(interest={"USD": Interest(credit_bp=100)})
    assert due_records.due_records(venue.books).common == ALWAYS
    venue.configure(interest={"USD": Interest(credit_bp=100), "EUR": Interest(debit_bp=1)})
    venue.books.head.ahead_ns = DAY_NS
    assert due_records.due_records(venue.books).common[INTEREST] == str(MIDNIGHT_NS - DAY_NS)


def test_a_refused_declaration_keeps_its_due_time(venue):
    venue.configure(interest={"USD": Interest(debit_bp=1)})
    bond = venue.add_bond("BND")
    venue.books.command("close", "why").error = "no"
    coupon = venue.books.command("declare_owed", "why", name=f"coupon {bond}")
    interest = venue.books.command("declare_owed", "why", name="interest on USD loans")
    coupon.error = "no"
    records = due_records.due_records(venue.books)
    assert (records.common[INTEREST], records.payments) == (str(MIDNIGHT_NS), {"BND": None})
    interest.error = "no"
    assert due_records.due_records(venue.books).common[INTEREST] is None


def test_commission_terms_are_rounded_up_and_name_the_local_midnight(venue):
    venue.configure(
        zone="America/New_York",
        commissions={
            "alice": Commission(Decimal("2.5"), Decimal("1.5"), "order"),
            "bob": Commission(Decimal("1e-9"), Decimal("1e-10")),
        },
    )
    assert due_records.due_records(venue.books).common == ALWAYS | {
        (COMMISSIONS, "1"): f"11 250000000 1500000000 1 {5 * HOUR_NS}",
        (COMMISSIONS, "2"): f"21 1 1 0 {5 * HOUR_NS}",
    }


def test_the_midnight_of_commissions_is_the_coming_one_when_the_clocks_change(venue):
    venue.configure(zone="America/New_York", commissions={"bob": Commission()})
    for date, hour in (("2040-03-10", 5), ("2040-03-11", 4)):
        venue.books.head.date = date
        terms = due_records.due_records(venue.books).common[COMMISSIONS, "2"]
        assert terms == f"21 0 0 0 {hour * HOUR_NS}"


def test_only_unusual_due_times_of_live_contracts_are_published(venue):
    books = venue.books
    keys = {name: venue.add_future(name) for name in ("USUAL", "MOVED", "LATE", "ENDING", "AHEAD")}
    keys["RETIRED"] = venue.add_future("RETIRED", status=InstrumentStatus.RETIRED)
    books.expiries[keys["MOVED"]] = NOW_NS + DAY_NS
    books.expiries.drop(*(keys[name] for name in ("LATE", "ENDING", "AHEAD", "RETIRED")))
    books.command("retire", "why", instrument=keys["ENDING"])
    books.command("close", "why", instrument=keys["LATE"])
    books.engine_views[keys["AHEAD"]], books.head.ahead_ns = None, HOUR_NS
    assert due_records.due_records(books).payments == {
        "MOVED": str(NOW_NS + DAY_NS + DELAY_NS - HOUR_NS),
        "LATE": "0",
    }


def test_a_bond_is_due_when_its_next_coupon_goes_ex(venue):
    venue.add_bond("BND")
    seventeenth_ns = MIDNIGHT_NS + 7 * DAY_NS  # its trades settle on the coupon date, at T+2
    assert due_records.due_records(venue.books).payments == {"BND": str(seventeenth_ns)}


def test_an_option_pays_by_its_own_final_price_or_by_that_of_a_future_that_ends_with_it(venue):
    books, future = venue.books, venue.add_future("F")
    own, _ = venue.add_call("OWN", 95, future), venue.add_call("SAME", 90, future)
    for symbol, early_ns in (("EDGE", DELAY_NS), ("EARLY", DELAY_NS + 1)):
        books.expiries[venue.add_call(symbol, 110, future)] -= early_ns
    venue.add_call("OTHER", 95, ABC)
    books.final_prices.update({future: 100 * PX, own: 97 * PX})
    assert due_records.due_records(books).payoffs == {
        "OWN": str(2 * PX),
        "SAME": str(10 * PX),
        "EDGE": "0",
    }
    books.engine_rules[0] = 11
    assert due_records.payoffs(books, books.final_prices) == {}


async def test_a_shard_gets_what_differs_and_loses_what_is_no_longer_wanted():
    venue = FakeVenue(shards=2)
    east = venue.shards[1]
    venue.add("OLD", shard=1, status=InstrumentStatus.RETIRED)
    for key in ("same", "kept", "changed", "103"):
        east.store(CLEARING_DUE, key, b"1")
    east.store(COMMISSIONS, "9", b"1")
    values = {"same": "1", "kept": None, "changed": "2", "unknown": None}
    common = {(CLEARING_DUE, key): value for key, value in values.items()}
    records = DueRecords({1}, common, {"XYZ": "3", "ABC": "4", "OLD": "5"}, {"XYZ": "6"})
    for shard in venue.shards:
        await due_records.write(shard, records)
    assert venue.calls.take() == [
        call.east.put_record(CLEARING_DUE, "102", b"3"),
        call.east.put_record(CLEARING_DUE, "payoff 102", b"6"),
        call.east.put_record(CLEARING_DUE, "changed", b"2"),
        call.east.delete_record(CLEARING_DUE, "103"),
        call.east.delete_record(COMMISSIONS, "9"),
        call.east.sync(),
    ]


async def test_a_payoff_is_only_raised_ahead_of_its_cause(venue):
    venue.add("OLD", status=InstrumentStatus.RETIRED)
    for payoff in ("0", "1", "1", "5", "4"):
        await due_records.raise_payoffs(venue.home, {"XYZ": payoff, "OLD": "9", "ABSENT": "9"})
    assert venue.calls.take("put_record") == [
        call.home.put_record(CLEARING_DUE, f"payoff {XYZ}", value) for value in (b"1", b"5")
    ]
