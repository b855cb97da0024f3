"""What a successor lacks by the engine's risk model. Every mark is 100."""

from __future__ import annotations

import pytest

from exchange.api.v1.common_pb2 import SIDE_BUY, SIDE_SELL, Order
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.services.clearing.amounts import ONE, text
from exchange.services.clearing.books.records import DeclaredReceivables
from exchange.services.clearing.succession.successor import lacking, unfit_for_cash
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, PX, XYZ
from tests.exchange.services.clearing.succession.fake_engines import BTC, FUT, VenueWithEngines

CASH = AccountLimits(BOB, AccountType.CASH)
MARGIN = AccountLimits(BOB, AccountType.MARGIN)
"""Its initial margin is 50 %."""


def venue_with(held):
    venue = VenueWithEngines()
    for asset, amount in held.items():
        venue.give(BOB, amount, asset)
    return venue


def lacks(venue, limits, orders=(), costs=None, unusable=None):
    found = lacking(venue.books, limits, orders, costs or {}, unusable)
    return [f"{text(amount)} {unit} of {what}" for (what, unit), amount in sorted(found.items())]


def order(side, qty, price=0, symbol="ABC"):
    return Order(symbol=symbol, side=side, leaves_qty=qty, price=price * PX)


@pytest.mark.parametrize(
    ("limits", "held", "expected"),
    [
        (CASH, {ABC: 10}, []),
        (CASH, {"USD": -30, "EUR": -2, ABC: 10}, ["2 EUR of cash", "30 USD of cash"]),
        (CASH, {"USD": 900, ABC: -10}, ["100 USD of cash"]),
        (MARGIN, {"USD": -500, ABC: 10}, []),
        (MARGIN, {"USD": -501, ABC: 10}, ["1 USD of initial margin"]),
        (MARGIN, {ABC: -1, BTC: 50}, ["150 USD of initial margin"]),
        (AccountLimits(BOB), {"USD": -5000, ABC: 10}, []),
        (AccountLimits(BOB, credit_limit=900 * ONE), {ABC: 10}, ["100 USD of credit"]),
        (AccountLimits(BOB, credit_limit=1000 * ONE), {ABC: 10}, []),
        (
            AccountLimits(BOB, credit_limit=1000 * ONE),
            {"USD": -1040, ABC: 10},
            ["40 USD of credit"],
        ),
    ],
)
def test_each_kind_of_account_has_its_own_check(limits, held, expected):
    assert lacks(venue_with(held), limits) == expected


@pytest.mark.parametrize(
    ("limits", "orders", "expected"),
    [
        (CASH, [order(SIDE_BUY, 2, 90), order(SIDE_BUY, 3)], ["470 USD of cash"]),
        (CASH, [order(SIDE_BUY, 2, 90, "BTC")], []),
        (MARGIN, [order(SIDE_BUY, 2), order(SIDE_BUY, 3)], ["240 USD of initial margin"]),
        (MARGIN, [order(SIDE_SELL, 2), order(SIDE_SELL, 4)], ["290 USD of initial margin"]),
    ],
)
def test_open_orders_use_up_funds(limits, orders, expected):
    assert lacks(venue_with({"USD": 10}), limits, orders) == expected


def test_cash_that_is_owed_reserved_or_unusable_pays_for_nothing_else():
    venue = venue_with({"USD": 100, ABC: 10})
    venue.books.owed.put("dividend", DeclaredReceivables(0, "USD", {BOB: -60 * ONE}))
    venue.books.owed.put("coupon", DeclaredReceivables(0, "USD", {ALICE: -500 * ONE}))

    assert lacks(venue, CASH, [order(SIDE_BUY, 1, 45)], unusable={"USD": 3 * ONE}) == [
        "8 USD of cash"
    ]


@pytest.mark.parametrize(
    ("qty", "cost", "expected"),
    [(2, 230, "120 USD of initial margin"), (0, 30, "20 USD of initial margin")],
    ids=["open", "closed by the close-out"],
)
def test_the_loss_of_a_future_counts(qty, cost, expected):
    assert lacks(venue_with({"USD": 10, FUT: qty}), MARGIN, costs={FUT: cost * ONE}) == [expected]


def test_a_cash_account_can_have_perpetuals_and_written_options():
    venue = venue_with({"USD": -1, ABC: -1, XYZ: 1, BTC: -1, FUT: 1})
    venue.give(BOB, -1, venue.add_call("CALL", 100))

    assert unfit_for_cash(venue.books, BOB) == {"ABC", "FUT"}
