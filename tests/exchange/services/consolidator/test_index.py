"""Index prices, the merged book, the measures and the settings, without a network."""

from __future__ import annotations

import random
import time
from decimal import Decimal
from itertools import accumulate
from statistics import median

import pytest

from exchange.errors import OperatorFault
from exchange.services.consolidator.config import FeedConfig, IndexConfig
from exchange.services.consolidator.efficiency import variance_ratio
from exchange.services.consolidator.index import ANCHOR_S, weighted_median
from exchange.services.consolidator.jumps import JumpGuard
from exchange.services.consolidator.market import ConsolidatedBook
from exchange.services.consolidator.sources import TRADES_KEPT, ConsolidatedTape, SourceBook
from exchange.services.runtime.definition import choose_services
from exchange.services.runtime.outbound.outside_venue import OutsideVenue
from exchange.services.runtime.settings import make_plan
from tests.exchange.services.consolidator.rig import settings


def market_of(*books, weights=(1, 1, 1), **index):
    tape = ConsolidatedTape()
    sources = [
        SourceBook(FeedConfig(name, "", ("ABC",), weight=weight, stale_s=600), "ABC", "ABC", tape)
        for name, weight in zip("abc", weights, strict=True)
    ]
    market = ConsolidatedBook("ABC", sources, IndexConfig("ABC", **index), tape)
    requote(market, *books)
    return market


def requote(market, *books):
    for source, book in zip(market.sources, books, strict=True):
        if book:
            sides = ([(Decimal(x), Decimal(5))] if x else [] for x in book.split("/"))
            source.set_book(*sides)
        else:
            source.fail("lost")
    market.sample()


def test_the_weighted_median_is_the_median_of_repeated_prices():
    chance = random.Random(1)
    for count in [1, 2, 3, 4, 7] * 20:
        rows = [(Decimal(chance.randrange(50)), chance.randint(1, 4)) for _ in range(count)]
        assert weighted_median(rows) == median(x for x, weight in rows for _ in range(weight))


@pytest.mark.parametrize(
    ("book", "status"),
    [
        ("1003/1001", "crossed"),
        ("1003/1003", "crossed"),
        ("1003/", "one-sided"),
        ("990/1016", "wide"),
        ("9999/10001", "outlier"),
        ("-1001/-999", "outlier"),
        ("", "down"),
    ],
)
def test_a_flawed_source_sets_no_index_whatever_its_weight(book, status):
    index = market_of("999/1001", "1001/1003", book, weights=(1, 1, 100)).index

    assert (index.price, index.statuses) == (1001, {"a": "used", "b": "used", "c": status})


@pytest.mark.parametrize(
    ("clock", "status"), [("confirmed_at", "stale"), ("changed_at", "unchanged")]
)
def test_an_old_book_sets_no_index(clock, status):
    market = market_of("999/1001", "1001/1003", "1003/1005", weights=(1, 1, 3))
    assert market.index.price == 1004
    setattr(market.sources[2], clock, time.monotonic() - 601)
    market.sample()

    assert (market.index.price, market.index.statuses["c"]) == (1001, status)


def test_without_a_majority_only_a_recent_index_decides():
    market = market_of("", "", "4999/5001")
    assert market.index.price is None
    requote(market, "999/1001", "999/1001", "4999/5001")
    requote(market, "", "1001/1003", "4999/5001")
    assert market.index.price == 1002
    market.index.update(time.monotonic() + ANCHOR_S)
    assert market.index.price is None
    requote(market, "499/501", "499/501", "1001/1003")
    assert market.index.price == 500


def books(*midpoints):
    return [f"{x - 0.5}/{x + 0.5}" if x else "" for x in midpoints]


@pytest.mark.parametrize("min_sources", [1, 2])
@pytest.mark.parametrize(
    ("midpoints", "price"),
    [
        ((955, 970, 985), 970),
        ((900, 930, 1000), 930),  # one is stuck
        ((900, 930, 9000), 930),
        ((900, 930, 90), 900),
        ((900, 930, 0), 930),
        ((970, 1030, 0), 1000),
        ((1000, 0, 930), 1000),
        ((900, 0, 90), None),
        ((900, 0, 0), None),
    ],
)
def test_sources_that_disagree_give_their_median(midpoints, price, min_sources):
    market = market_of(*books(1000, 1000, 1000), weights=(1, 1, 100), min_sources=min_sources)
    requote(market, *books(*midpoints))

    assert market.index.price == price


def test_an_index_that_neither_source_quotes_ends():
    market, start = market_of(*books(1000, 1000, 0)), time.monotonic()
    requote(market, *books(970, 1030, 0))
    for later in (ANCHOR_S / 2, ANCHOR_S):
        market.index.update(start + later)

    assert market.index.price is None


@pytest.mark.parametrize(
    ("midpoints", "hold_s", "is_followed"),
    [
        ((700, 720, 1000), 5, True),
        ((1400, 1400, 0), 5, True),
        ((700, 700, 700), 0, False),
        ((100, 100, 100), 5, False),
        ((90, 840, 900), 5, False),
    ],
)
def test_a_jump_is_followed_once_a_majority_has_held_it(midpoints, hold_s, is_followed):
    guard = JumpGuard("ABC", market_of(*books(*midpoints), jump_hold_s=hold_s).index)
    supplied = [not guard.objection(Decimal(1000), now) for now in (0, 4, 5)]

    assert supplied == [False, False, is_followed]


@pytest.mark.parametrize("between", [0, 1000, 1400])
def test_an_interrupted_jump_waits_anew(between):
    market = market_of("", "", "")
    guard = JumpGuard("ABC", market.index)
    for now, price in enumerate((700, 700, 700, between, 700, 700, 700)):
        requote(market, *books(price, price, price))
        objection = guard.objection(Decimal(1000), now)
        assert objection or price == between


def test_a_source_that_came_back_does_not_hold_a_jump():
    market = market_of(*books(840, 840, 0))
    guard = JumpGuard("ABC", market.index)
    assert guard.objection(Decimal(1000), 0)
    requote(market, *books(920, 840, 0))

    assert guard.objection(Decimal(1000), 5)


@pytest.mark.parametrize("first", [985, 800])
def test_a_crash_with_sources_a_step_apart_is_followed(first):
    market, mark = market_of(*books(1000, 1000, 1000)), Decimal(1000)
    guard = JumpGuard("ABC", market.index)
    for now in range(30):
        price = round(first * 0.985**now)
        requote(market, *books(price * 0.985, price, price * 1.015))
        if not guard.objection(mark, now):
            mark = market.index.price
        assert mark == price or (first == 800 and now < 5)


def test_one_of_two_sources_cannot_walk_the_index_after_a_restart():
    market = market_of("", "", "")
    market.index.last = Decimal(1200)
    for wild in (1090, 1099):
        requote(market, *books(1000, wild, 0))

    assert market.index.price is None


@pytest.mark.parametrize(
    ("midpoints", "min_sources"),
    [((90, 700, 1000), 1), ((1000, 870, 90), 1), ((1000, 870, 50000), 1), ((100, 100, 5000), 3)],
)
def test_scattered_sources_give_no_index(midpoints, min_sources):
    assert market_of(*books(*midpoints), min_sources=min_sources).index.price is None


@pytest.mark.parametrize(("other", "offered"), [(100, ""), (9500, "9750"), (0, "10000")])
def test_no_median_is_offered_between_far_sources(other, offered):
    assert market_of(*books(10000, other, 0)).describe(1).median_price == offered


def test_too_few_sources_give_no_index():
    assert market_of("999/1001", "999/1001", "", min_sources=3).index.price is None


def test_the_book_sums_venues_and_measures_them():
    shown = market_of("999/1001", "999.0/1001.00", "1002/1004").describe(2)

    assert [(x.price, x.qty, dict(x.venues)) for x in shown.book.bids] == [
        ("1002", "5", {"c": "5"}),
        ("999", "10", {"a": "5", "b": "5"}),
    ]
    assert shown.crossed_percent == 100
    assert [(x.deviation_bp, x.at_best_percent) for x in shown.sources][1:] == [(0, 50), (30, 50)]


def test_the_variance_ratio_is_one_for_a_walk_and_a_fifth_for_noise():
    chance = random.Random(1)
    noise = [chance.gauss(0, 1) for _ in range(20_000)]

    assert variance_ratio(list(accumulate(noise))) == pytest.approx(1, abs=0.05)
    assert variance_ratio(noise) == pytest.approx(0.2, abs=0.02)
    assert variance_ratio([1.0] * 100) is None


def test_the_tape_knows_what_a_slow_reader_missed():
    tape = ConsolidatedTape()
    start, source = tape.seq, SourceBook(FeedConfig("a", "", ("ABC",)), "ABC", "ABC", tape)
    for number in range(TRADES_KEPT + 2):
        source.trade(f"\x1b{number}", Decimal(1), Decimal(1))

    assert (tape.forgotten_seq, tape.after(start)[0].trade_id) == (start + 2, "2")


@pytest.mark.parametrize(
    ("feed", "index", "error"),
    [
        ({"name": "lit"}, {}, "'lit' is already taken"),
        ({"symbols": ["ABC", "abc"]}, {}, "each only once"),
        ({"protocol": "itch"}, {}, "needs multicast and replay"),
        ({"protocol": "ccxt"}, {}, "must be an http or https URL"),
        ({"exchange": "binance"}, {}, "needs protocol"),
        ({"token_file": "absent.key"}, {}, "absent.key"),
        ({}, {"sources": ["b"]}, "no outside feed 'b'"),
        ({}, {"min_sources": 2}, "has 1 sources but needs 2"),
        ({}, {"band_step_bp": 5}, "needs supply"),
    ],
)
async def test_bad_settings_are_named(tmp_path, feed, index, error):
    async def load():
        table = settings({"name": "a", "address": "127.0.0.1:1"} | feed, **index)
        (config,) = make_plan({}, table, tmp_path).settings.consolidator.feeds
        await OutsideVenue.load("feeds", config, tmp_path.joinpath)

    with pytest.raises(OperatorFault, match=error):
        await load()


def test_it_runs_only_where_it_is_configured():
    assert "consolidator" not in choose_services([])[0]
    assert "consolidator" in choose_services([], tables=["consolidator"])[0]


def test_a_share_that_halves_at_its_sources_waits_for_an_operator():
    guard = JumpGuard("ABC", market_of(*books(500, 500, 500)).index)
    for now in (0, 60):
        assert "for a split" in guard.objection(Decimal(1000), now, can_split=True)
