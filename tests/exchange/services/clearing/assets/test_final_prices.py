"""Which final prices are accepted, and when a hold before an ex-date counts as confirmed."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.money.risk import AccountType
from exchange.services.clearing.assets import ex_date_holds, exercises, expiry, options
from exchange.services.clearing.books.records import CorporateActionRecord
from tests.exchange.services.clearing.plain_books import PlainBooks, cash, refused
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CAROL, PX, TODAY, XYZ


@pytest.fixture
def venue():
    return PlainBooks()


def state_price(venue, symbol, price):
    expiry.set_final_price(venue.books, pb.SetFinalPriceRequest(symbol=symbol, price=price))()


def put_action(venue, kind="split", key=ABC, ex_date="2040-01-19", **values):
    symbol = venue.market.instruments[key].symbol
    dates = TODAY, ex_date, ex_date, ex_date
    venue.books.actions.put(1, CorporateActionRecord(1, kind, key, symbol, *dates, **values))


def test_only_a_futures_price_must_be_on_its_tick(venue):
    future, option = venue.add_future("F"), venue.add_call("C", 90)
    venue.add_bond("BND")
    for symbol in ("ABC", "BND"):
        with refused(f"{symbol} is not a future or option that awaits expiry"):
            state_price(venue, symbol, "100")
    with refused("100.001 is not a multiple of the tick size", "price"):
        state_price(venue, "F", "100.001")
    state_price(venue, "F", "100.01")
    state_price(venue, "C", "100.001")
    assert venue.books.final_prices == {future: 100_010 * PX // 1000, option: 100_001 * PX // 1000}


@pytest.mark.parametrize(
    "other",
    [{"kind": "cash_dividend"}, {"key": XYZ}, {"ex_date": "2040-01-20"}, {"status": "canceled"}],
)
def test_an_option_gets_no_price_before_it_is_adjusted(venue, other):
    venue.add_call("C", 90)
    put_action(venue)
    with refused("C will be adjusted for the split of ABC on 2040-01-19"):
        state_price(venue, "C", "100")
    put_action(venue, **other)
    state_price(venue, "C", "100")


def test_a_price_sends_a_refused_retirement_again(venue):
    future = venue.market.instruments[venue.add_future("F")]
    expiry.expire(venue.books, future)
    [retire] = venue.books.effects.values()
    with refused("F is not a future or option that awaits expiry"):
        state_price(venue, "F", "90")
    retire.error = "no price"
    state_price(venue, "F", "90")
    assert (retire.attempt, retire.error, retire.arguments["price"]) == (1, "", 90 * PX)


@pytest.mark.parametrize(
    ("wanted", "known", "values", "is_unconfirmed"),
    [
        (50, 0, {}, True),
        (50, 51, {}, True),
        (50, 50, {}, False),
        (0, 0, {}, False),
        (50, 0, {"status": "canceled"}, False),
        (50, 0, {"key": XYZ}, False),
    ],
)
def test_a_hold_is_confirmed_once_the_engine_has_it_in_time(
    venue, wanted, known, values, is_unconfirmed
):
    put_action(venue, **values)
    for key in (ABC, XYZ) if wanted else ():
        venue.books.ex_date_holds[key], venue.books.engine_holds[key] = wanted, known
    assert ex_date_holds.is_unconfirmed(venue.books, "ABC") == is_unconfirmed


def test_assigned_cash_accounts_get_the_payoff_fetched_from_other_shards():
    venue = PlainBooks(shards=2)
    option = venue.market.instruments[venue.add_call("C", 90)]
    for account, qty in ((ALICE, 6), (BOB, -4), (CAROL, -2)):
        venue.give(account, qty, option.instrument_id)
    venue.market.account_types[BOB] = AccountType.CASH
    for spot in (90, 100):
        exercises.fund_writers(venue.books, option, 3, options.intrinsic(option, spot))
    assert [one.arguments for one in venue.books.effects.values()] == [
        {"option": option.instrument_id, "account": BOB, "amount": cash(2 * 100 * 10)}
    ]
