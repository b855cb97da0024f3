"""R6.2 in a call whose orders were entered before the static band narrowed."""

from __future__ import annotations

import random

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE
from exchange.model.command import SetPhase, UpdateInstrument
from exchange.model.enums import OrdType, Phase
from exchange.model.market.auction_event import Indicative
from exchange.model.market.instrument import mask_of
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_10
from tests.effort import often
from tests.properties.auction_oracle import BUY, SELL, Gathered, price_by_brute_force
from tests.recorder import ABC, Recorder, order

NARROW = replace(ABC, instrument_id=1, static_band_bp=200)
ABOVE = [(BUY, 40, 1_040), (BUY, 15, 980), (BUY, 15, 0), (SELL, 50, 0)]
BELOW = [(SELL, 40, 960), (SELL, 15, 1_020), (SELL, 15, 0), (BUY, 50, 0)]

pytestmark = pytest.mark.parametrize("engine", BUILT_ENGINES)


def indicated(engine, book, rules=NEWEST_RULES):
    """Price, volume and surplus. `book` has (side, quantity, limit), with 0 for no limit."""
    venue = Recorder(build_engine(engine))
    venue.start_under(rules)
    venue.open_market()
    venue.send(SetPhase(1, Phase.VOLATILITY_AUCTION, "call", "op"))
    orders = [
        order(side, f"o{n}", side, qty, price, ord_type=OrdType.LIMIT if price else OrdType.MARKET)
        for n, (side, qty, price) in enumerate(book)
    ]
    narrowing = UpdateInstrument(NARROW, "band", "op", mask_of(["static_band_bp"]))
    last = venue.send(*orders, narrowing)[-1]
    if not isinstance(last, Indicative):
        return 0, 0, 0, 0
    return last.price, last.volume, last.imbalance_side, last.imbalance_qty


@pytest.mark.parametrize(("book", "side"), [(ABOVE, BUY), (BELOW, SELL)])
def test_market_orders_do_not_count_at_a_limit_outside_the_band(engine, book, side):
    assert indicated(engine, book) == (1_000, 50, side, 5)


@pytest.mark.parametrize(("book", "band_end"), [(ABOVE, 1_020), (BELOW, 980)])
def test_under_rules_10_each_engine_keeps_its_released_price(engine, book, band_end):
    assert indicated(engine, book, RULES_10)[0] == (band_end if engine == NATIVE else 1_000)


def test_the_price_is_that_of_a_search_of_all_limits(engine):
    chance = random.Random(1)
    prices = [0] * 8 + list(range(940, 1_070, 10))
    for _ in range(often(100, thorough=5_000)):
        book = [
            (chance.choice((BUY, SELL)), chance.randrange(10, 60, 5), chance.choice(prices))
            for _ in range(chance.randint(3, 8))
        ]
        orders = [Gathered(n, n, s, s, price, qty, 0) for n, (s, qty, price) in enumerate(book, 1)]
        expected = price_by_brute_force(orders, ABC.reference_price, ABC.tick_size, NARROW.band())
        assert indicated(engine, book) == expected, book
