"""The terms and dates of corporate actions, and requests to exercise. ABC and XYZ are at 100."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.enums import ExerciseStyle, InstrumentStatus, OptionType
from exchange.model.market.corporate_action import RATIO_MAX
from exchange.services.clearing.assets import announcements, options
from exchange.services.clearing.rules import InstrumentRules
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, XYZ

EX = "2040-01-12"


@pytest.fixture
def venue():
    return PlainBooks()


def announce(venue, kind="cash_dividend", **terms):
    terms = {"symbol": "ABC", "kind": kind, "ex_date": EX} | terms
    return announcements.announce(venue.books, pb.AnnounceCorporateActionRequest(action=terms))()


def cancel(venue, number):
    return announcements.cancel(venue.books, pb.CancelCorporateActionRequest(action_id=number))()


def dated(venue, kind, days, **terms):
    """`days` are the ex, record and pay day of January, or - for none."""
    names = "ex_date", "record_date", "pay_date"
    stated = ("" if day == "-" else f"2040-01-{day}" for day in days.split())
    announce(venue, kind, **dict(zip(names, stated, strict=True)), **terms)
    return " ".join(getattr(venue.books.actions[1], name)[-2:] for name in names)


@pytest.mark.parametrize(
    ("kind", "terms", "problem"),
    [
        ("split", {}, "a split takes ratio; got none"),
        ("write_off", {"amount": "1"}, "a write_off takes no terms; got amount"),
        ("cash_dividend", {"amount": "0"}, "0 must be positive"),
        ("merger", {"amount": "0"}, "for worthless shares, announce a write_off"),
        ("cash_dividend", {"amount": "100"}, "100 must be below the price, 100"),
        ("split", {"ratio": "2:2"}, "2:2 must change the shares"),
        ("stock_dividend", {"ratio": str(RATIO_MAX)}, "under rules version 10"),
        ("split", {"ratio": "2", "cost_percent": "5"}, "cost_percent: is for a"),
        ("write_off", {"symbol": "OLD"}, "OLD is retired"),
        ("write_off", {"symbol": "RIGHT"}, "RIGHT is a contract, bond or spot pair"),
        ("write_off", {"symbol": "BTCUSD"}, "BTCUSD is a contract, bond or spot pair"),
        ("merger", {"ratio": "1", "new_symbol": "abc"}, "ABC must be another share in USD"),
        ("merger", {"ratio": "1", "new_symbol": "EUROS"}, "EUROS must be another share in USD"),
        ("merger", {"ratio": "1", "new_symbol": "RIGHT"}, "RIGHT is a contract"),
        ("merger", {"ratio": "1", "new_symbol": "NEW"}, "NEW needs a reference price"),
        ("spin_off", {"ratio": "1", "new_symbol": "XYZ"}, "would be worth more than that"),
        ("symbol_change", {"new_symbol": "a b"}, "'A B' must be 1 to 32 of"),
        ("symbol_change", {"new_symbol": "xyz"}, "the symbol XYZ is in use"),
        ("rights", {"ratio": "1", "new_symbol": "XYZ"}, "XYZ must be a call on ABC"),
        ("rights", {"ratio": "1", "new_symbol": "PUT"}, "PUT must be a call on ABC"),
        ("rights", {"ratio": "1", "new_symbol": "RIGHT"}, "RIGHT expires before the ex-date"),
        ("write_off", {"ex_date": "2040-01-08"}, "'2040-01-08' must be 2040-01-09 or later"),
    ],
)
def test_terms_that_are_refused(venue, kind, terms, problem):
    venue.add("OLD", status=InstrumentStatus.RETIRED)
    venue.add("EUROS", currency="EUR")
    venue.add("NEW", reference_price=0)
    venue.add_pair("BTC", "USD", 5)
    venue.add_call("RIGHT", 90, days=2)
    put = venue.add_call("PUT", 90)
    venue.change(
        put, option=replace(venue.market.instruments[put].option, option_type=OptionType.PUT)
    )
    with refused(problem):
        announce(venue, kind, **terms)


@pytest.mark.parametrize(
    ("kind", "terms"),
    [
        ("cash_dividend", {"amount": "0.000000000000000001"}),
        ("cash_dividend", {"amount": "99.999999999999999999"}),
        ("cash_dividend", {"amount": "500", "symbol": "NEW"}),
        ("merger", {"amount": "500"}),
        ("stock_dividend", {"ratio": "1"}),
        ("split", {"ratio": str(RATIO_MAX)}),
        ("spin_off", {"ratio": "0.999999999", "new_symbol": "XYZ"}),
        ("spin_off", {"ratio": "5", "new_symbol": "XYZ", "symbol": "NEW"}),
        ("rights", {"ratio": "1", "new_symbol": "RIGHT"}),
        ("symbol_change", {"symbol": "RIGHT", "new_symbol": "OTHER"}),
    ],
)
def test_terms_at_their_limits_are_accepted(venue, kind, terms):
    venue.add("NEW", reference_price=0)
    venue.add_call("RIGHT", 90, days=3)
    assert announce(venue, kind, **terms).startswith(f"action 1: {kind} of")


def test_the_price_that_limits_a_dividend_is_that_of_a_whole_share(venue):
    venue.change(ABC, qty_decimals=2)
    with refused("100 must be below the price, 100"):
        announce(venue, amount="100")
    announce(venue, amount="99", withholding_percent="12.50 %")
    assert venue.books.actions[1].withholding_percent == "12.5"


def test_rights_need_an_unused_call_and_the_engines_risk_model(venue):
    terms = {"ratio": "1", "new_symbol": "RIGHT"}
    right = venue.add_call("RIGHT", 90)
    announce(venue, "rights", **terms)
    with refused("RIGHT is in use"):
        announce(venue, "rights", ex_date="2040-01-13", **terms)
    cancel(venue, 1)
    venue.give(BOB, 1, right)
    with refused("RIGHT is in use"):
        announce(venue, "rights", **terms)
    venue.books.engine_rules.clear()
    with refused("rights need rules version 10"):
        announce(venue, "rights", **terms)


def test_an_action_is_announced_once_a_day_unless_it_distributes_another_share(venue):
    venue.add("NEW")
    for symbol in ("XYZ", "NEW"):
        announce(venue, "spin_off", ratio="0.1", new_symbol=symbol)
    announce(venue, "merger", ratio="1", new_symbol="XYZ")
    with refused("action 2 is already a spin_off of ABC that day"):
        announce(venue, "spin_off", ratio="0.2", new_symbol="NEW")
    with refused("action 3 is already a merger of ABC that day"):
        announce(venue, "merger", ratio="1", new_symbol="NEW")
    venue.books.price_waits.put(("action", 3), "why")
    assert (cancel(venue, 3), venue.books.price_waits) == ("canceled action 3", {})
    with refused("action 3 is already canceled"):
        cancel(venue, 3)
    with refused("there is no corporate action 4"):
        cancel(venue, 4)
    announce(venue, "merger", ratio="1", new_symbol="NEW")


@pytest.mark.parametrize(
    ("kind", "terms", "stated", "expected"),
    [
        ("cash_dividend", {"amount": "1"}, "12 - -", "12 13 13"),
        ("cash_dividend", {"amount": "1"}, "13 - 20", "13 16 20"),
        ("cash_dividend", {"amount": "1"}, "12 - 12", "12 12 12"),
        ("cash_dividend", {"amount": "1"}, "12 10 -", "12 10 12"),
        ("cash_dividend", {"amount": "1"}, "12 10 10", "12 10 10"),
        ("cash_dividend", {"amount": "24.99"}, "- 16 20", "13 16 20"),
        ("special_dividend", {"amount": "25"}, "- 16 20", "23 16 20"),
        ("stock_dividend", {"ratio": "0.24"}, "- 18 -", "17 18 18"),
        ("stock_dividend", {"ratio": "0.25"}, "- 16 18", "19 16 18"),
        ("split", {"ratio": "1.24"}, "- 16 18", "13 16 18"),
        ("split", {"ratio": "1.25"}, "- 16 18", "19 16 18"),
        ("spin_off", {"ratio": "0.24", "new_symbol": "XYZ"}, "- 16 18", "13 16 18"),
        ("spin_off", {"ratio": "0.25", "new_symbol": "XYZ"}, "- 16 18", "19 16 18"),
    ],
)
def test_missing_dates_follow_from_the_cycle_and_the_size(venue, kind, terms, stated, expected):
    assert dated(venue, kind, stated, **terms) == expected


@pytest.mark.parametrize(
    ("kind", "terms", "stated", "problem"),
    [
        ("split", {"ratio": "2"}, "- - 18", "ex_date: is required, or the record date"),
        ("split", {"ratio": "2"}, "- 16 -", "pay_date: or the ex-date is required"),
        ("split", {"ratio": "1:2"}, "- 16 18", "ex_date: is required"),
        ("merger", {"amount": "1"}, "- 16 18", "ex_date: is required"),
        ("split", {"ratio": "2"}, "12 11 13", "must be in order"),
        ("split", {"ratio": "2"}, "12 17 16", "must be in order"),
        ("split", {"ratio": "2"}, "12 11 10", "must be in order"),
        ("split", {"ratio": "2"}, "12 - 11", "must be in order"),
    ],
)
def test_dates_that_are_refused(venue, kind, terms, stated, problem):
    with refused(problem):
        dated(venue, kind, stated, **terms)


def test_closed_days_give_a_warning_unless_trades_settle_at_once(venue):
    dates = {"ex_date": "2040-01-14", "pay_date": "2040-12-25", "amount": "1"}
    assert announce(venue, **dates).split("; warning: ")[1:] == [
        "the ex-date, Saturday 2040-01-14, is not a trading day",
        "the pay date, 2040-12-25, is a holiday in most markets",
    ]
    venue.configure(default_cycle="immediate")
    assert "warning" not in announce(venue, "special_dividend", **dates)


@pytest.fixture
def call(venue):
    """Alice has 2 calls that bob has written. They expire on the 19th."""
    key = venue.add_call("C", 90)
    venue.give(ALICE, 2, key)
    venue.give(BOB, -2, key)
    return key


def exercise(venue, qty, symbol="C", **values):
    request = pb.ExerciseOptionRequest(member="alice", symbol=symbol, qty=str(qty), **values)
    return options.exercise(venue.books, request)


def test_an_exercise_is_within_the_position_of_a_live_option(venue, call):
    for qty in (1, 2):
        exercise(venue, qty)
    for qty, abandon in ((0, False), (3, False), (-1, True), (3, True)):
        with refused(f"{qty} must be positive and within the position of 2", "qty"):
            exercise(venue, qty, abandon=abandon)
    exercise(venue, 0, abandon=True)()
    assert venue.books.abandoned == {(call, ALICE): 0}
    venue.add_future("F")
    venue.books.expiries.drop(call)
    for symbol in ("F", "C"):
        with refused(f"{symbol} is not a live option"):
            exercise(venue, 1, symbol)


def test_a_european_option_is_exercised_on_its_last_day(venue, call):
    venue.change(
        call, option=replace(venue.market.instruments[call].option, style=ExerciseStyle.EUROPEAN)
    )
    exercise(venue, 1, abandon=True)
    with refused("C is European: exercise it on 2040-01-19"):
        exercise(venue, 1)
    venue.books.head.date = "2040-01-19"
    exercise(venue, 1)


def test_an_expired_option_is_exercised_only_for_delivery(venue, call):
    venue.books.fixings[call] = 1, 1
    exercise(venue, 1)
    venue.configure(instruments={"C": InstrumentRules(cash_settled=True)})
    exercise(venue, 1, abandon=True)
    with refused("C has expired, and is settled in cash"):
        exercise(venue, 1)


@pytest.mark.usefixtures("call")
def test_an_exercise_waits_for_a_change_of_what_it_delivers(venue):
    venue.books.command("split", "why", instrument=XYZ)
    exercise(venue, 1)
    venue.books.command("split", "why", instrument=ABC)
    with refused("C is being adjusted"):
        exercise(venue, 1)
