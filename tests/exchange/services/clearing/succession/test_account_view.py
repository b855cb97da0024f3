"""An account as the engines report it, and the margin for positions that it takes over."""

from __future__ import annotations

import pytest

from exchange.api.v1.risk_service_pb2 import Holding
from exchange.client import ClientError
from exchange.model.enums import PositionSide
from exchange.services.clearing.amounts import ONE, text
from exchange.services.clearing.succession.account_view import margins, perpetual_terms, read
from exchange.services.clearing.succession.pool_parts import PoolPart, pool_parts
from exchange.services.clearing.succession.sale_parts import sale_parts
from tests.exchange.services.clearing.service_fakes import ALICE, PX, FakeVenue, virtual_time
from tests.exchange.services.clearing.succession.fake_engines import (
    BTC,
    ETH,
    ISOLATED,
    TERMS,
    VenueWithEngines,
    balance,
    holding,
    pool,
    view,
    wallet,
)

LONG, SHORT = PositionSide.LONG, PositionSide.SHORT


@pytest.fixture
def market():
    return VenueWithEngines().market


def test_a_hedge_has_a_position_for_each_open_side(market):
    account = view(
        holding("ABC", 0, 90),
        holding("XYZ", -2, 90),
        Holding(symbol="BTC", long_qty=3, short_qty=3),
        Holding(symbol="ETH", qty=-1, short_qty=1),
        pool("BTC", position_side=LONG, notional=300, unrealised=30),
        pool("BTC", position_side=SHORT, notional=-300, unrealised=15),
        pool("ETH", position_side=SHORT, notional=-100, unrealised=-2),
        is_hedge=True,
    )

    found = [
        (x.symbol, held.qty, held.cost, held.average_px) for x, held in account.positions(market)
    ]

    assert found == [
        ("XYZ", -2, "-180", 90 * PX),
        ("BTC", 3, "270", 90 * PX),
        ("BTC", -3, "-315", 105 * PX),
        ("ETH", -1, "-98", 98 * PX),
    ]
    assert account.settings("BTC").unrealised == "30"


def test_cash_leaves_out_the_margin_of_perpetuals():
    account = view(
        balance(100, in_perpetuals=30, equity=500, initial_margin=120, withdrawable=50),
        balance(7, in_perpetuals=7, currency="EUR"),
        balance(-4, currency="GBP"),
    )

    assert account.cash() == {"USD": 70 * ONE, "GBP": -4 * ONE}
    assert account.immovable_margin("USD") == 330 * ONE


@virtual_time()
async def test_a_venue_without_perpetuals_is_not_asked_for_pools():
    venue = FakeVenue()
    venue.answers["home.portfolios"] = [view(balance(5)).portfolio]

    assert (await read(venue.home, venue.market, ALICE)).cash() == {"USD": 5 * ONE}
    assert await perpetual_terms(venue.home, venue.market) == {}
    assert venue.calls.take_names() == ["home.portfolios"]


@virtual_time()
async def test_a_shard_that_is_down_is_not_asked():
    venue = VenueWithEngines(2)
    venue.shards[1].is_down = True

    with pytest.raises(ClientError, match="east"):
        await read(venue.shards[1], venue.market, ALICE)
    assert not venue.calls.take()


@pytest.mark.parametrize(
    ("rows", "qty", "price", "cash"),
    [
        ([], 10, 100, "100"),
        ([], 10, 103, "130"),
        ([], 10, 97, "100"),
        ([], -10, 97, "130"),
        ([], -10, 103, "100"),
        ([pool("BTC", leverage=3)], 10, 100, "333.333333333333333334"),
        ([pool("BTC", notional=1000)], -4, 100, "0"),
        ([pool("BTC", notional=1000)], -4, 85, "20"),
        ([pool("BTC", notional=1000)], -25, 100, "50"),
        ([pool("BTC", notional=-1000)], -5, 100, "50"),
        ([wallet(99, available=30)], 10, 100, "70"),
        ([wallet(999, available=500)], 10, 100, "0"),
        ([wallet(999, available=500, currency="EUR")], 10, 100, "100"),
        ([wallet(999, available=500), pool("BTC", mode=ISOLATED)], 10, 100, "100"),
    ],
)
def test_a_position_needs_initial_margin_and_its_open_loss(market, rows, qty, price, cash):
    found = margins(market, view(*rows), TERMS, {BTC: (qty, price * PX)})

    assert text(found[BTC].cash) == cash


def test_two_perpetuals_do_not_count_on_the_same_wallet(market):
    bought = dict.fromkeys((ETH, BTC), (10, 100 * PX))

    found = margins(market, view(wallet(130, available=130)), TERMS, bought)

    assert found == {BTC: (0, False), ETH: (70 * ONE, False)}


@pytest.mark.parametrize(
    ("leverage", "notional", "qty", "is_above"),
    [
        (10, 0, 50, False),
        (10, 0, -51, True),
        (11, 0, 10, False),
        (11, 0, 11, True),
        (10, -6000, 1, False),
        (10, -6000, -1, True),
    ],
)
def test_a_position_may_not_grow_beyond_its_tier(market, leverage, notional, qty, is_above):
    account = view(pool("BTC", leverage=leverage, notional=notional))

    assert margins(market, account, TERMS, {BTC: (qty, 100 * PX)})[BTC].is_above_tier == is_above


def parts_of(market, *rows):
    account = view(*rows)
    return list(pool_parts(market, account, account.portfolio.holdings))


def test_cross_positions_share_the_equity_by_maintenance_margin(market):
    found = parts_of(
        market,
        wallet(350),
        holding("BTC", 10, 90, cost="905"),
        pool("BTC", unrealised=95, maintenance_margin=30),
        holding("ETH", -5, 91),
        pool("ETH", unrealised=-45, maintenance_margin=10),
    )

    # ETH gets a quarter of the equity of 400, and its loss. BTC's entry price drops 5 of its cost.
    assert found == [
        PoolPart("BTC", 10, 90 * PX, wallet=200 * ONE),
        PoolPart("ETH", -5, 91 * PX, wallet=145 * ONE),
    ]


def test_an_isolated_position_takes_its_margin_and_an_idle_wallet_moves_alone(market):
    found = parts_of(
        market,
        wallet(40),
        wallet(7, symbols=["SOL", "ADA"], currency="EUR"),
        holding("ETH", 10, 90, cost="905"),
        pool("ETH", mode=ISOLATED, isolated_margin=80),
    )

    assert found == [
        PoolPart("ETH", 10, 90 * PX, isolated=75 * ONE),
        PoolPart("BTC", wallet=40 * ONE),
        PoolPart("SOL", wallet=7 * ONE),
    ]


def test_a_position_without_cost_moves_at_the_lowest_price(market):
    rows = holding("BTC", 2, 0), pool("BTC"), holding("ETH", 1, 100), pool("ETH")

    assert parts_of(market, wallet(40), *rows) == [
        PoolPart("BTC", 2, 1, wallet=40 * ONE + 2 * 10**9),
        PoolPart("ETH", 1, 100 * PX),
    ]


@pytest.mark.parametrize(
    ("quantities", "size", "parts"),
    [
        ([3, 4], 2, [([3, 4], 70)]),
        ([3, 4, 5], 2, [([3, 4], 70), ([5], 50)]),
        ([3, 4, -5, -1], 1, [([3], 30), ([-5], -10), ([4], 0), ([-1], -10)]),
        ([-2, -3, 2, 1], 4, [([2, -2, 1, -3], 20)]),
        ([1, 2, -1], 3, [([1, -1, 2], 20)]),
    ],
)
def test_each_part_of_a_sale_brings_the_margin_for_the_net_so_far(market, quantities, size, parts):
    sales = {BTC: list(enumerate(quantities))}

    found = sale_parts(market, view(), TERMS, sales, {BTC: 100 * PX}, size=size)

    assert [([qty for _, qty in x.sellers], x.margin / ONE) for x in found] == parts
