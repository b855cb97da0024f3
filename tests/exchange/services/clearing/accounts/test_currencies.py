"""Conversion into a reporting currency."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.services.clearing.accounts.currencies import ExchangeRates, set_reporting_currency
from exchange.services.clearing.books.records import DailyValuation
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import CLIENT

PRICES = {
    "1": {},
    "2": {"EUR/USD": (2, 1), "BTC/EUR": (30, 1), "GBP/USD": (0, 1), "#1": (5, 1)},
    "3": {"EUR/USD": (3, 1), "USD/EUR": (1, 4), "JPY/USD": (1, 100)},
}


@pytest.mark.parametrize(
    ("currency", "target", "day", "expected"),
    [
        ("CHF", "CHF", "1", 600),
        ("EUR", "USD", "1", None),
        ("EUR", "USD", "2", 1200),
        ("USD", "EUR", "2", 300),
        ("BTC", "USD", "2", 36_000),
        ("USD", "BTC", "2", 10),
        ("GBP", "USD", "2", None),
        ("EUR", "USD", "3", 1800),
        ("USD", "EUR", "3", 150),
        ("JPY", "USD", "3", 6),
    ],
)
def test_an_amount_is_converted_along_the_pairs_of_its_day(currency, target, day, expected):
    assert ExchangeRates(PRICES.get).convert(600, currency, target, day) == expected


def test_a_balance_moves_to_the_reporting_currency_on_the_day_of_its_first_rate():
    rows = [
        DailyValuation(7, "3", "EUR", 12, 0, 0),
        DailyValuation(7, "1", "EUR", 10, 14, 4),
        DailyValuation(7, "2", "EUR", 12, 3, 1),
        DailyValuation(7, "2", "USD", 100, 200, 300),
    ]
    assert ExchangeRates(PRICES.get).valuations(rows, "USD") == [
        (7, "1", "EUR", 10, 14, 4),
        (7, "2", "EUR", 0, 0, 10),
        (7, "2", "USD", 124, 226, 302),
        (7, "3", "USD", 36, 0, 0),
    ]


def test_a_reporting_currency_is_one_that_is_traded_or_none():
    venue = PlainBooks()
    venue.add_pair("BTC", "EUR", 5)

    def choose(currency):
        request = pb.SetReportingCurrencyRequest(
            member="alice", account="client", currency=currency
        )
        set_reporting_currency(venue.books, request)()
        return venue.books.reporting_currencies[CLIENT]

    assert [choose(name) for name in (" btc", "none", "EUR", "")] == ["BTC", "", "EUR", ""]
    with refused("'CHF' is not traded here; choose from BTC, EUR, USD", "currency"):
        choose("chf")
    venue.add_pair("NONE", "EUR", 5)
    assert choose("none") == "NONE"
