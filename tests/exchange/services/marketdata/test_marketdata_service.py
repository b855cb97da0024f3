"""The products of the marketdata service, through the client."""

from __future__ import annotations

import math
from fractions import Fraction

import pytest

from exchange.client import ClientError, Terms, instrument
from exchange.feeds.market.adjustments import adjusted, adjustment_record
from exchange.feeds.market.candles import bar_of
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.enums import BreakerScope, OrderFlag, Phase
from exchange.services.marketdata import service
from tests.service_rig import venue
from tests.waiting import eventually

USD = 10**9


@pytest.fixture
async def v(tmp_path):
    async with venue(tmp_path, "marketdata") as rig:
        rig.alice, rig.bob = rig.client("alice"), rig.client("bob")
        yield rig


async def trade(v, qty, price, symbol="ABC"):
    await v.bob.submit_order(symbol, "sell", qty, price)
    await v.alice.submit_order(symbol, "buy", qty, price)
    await v.caught_up()


async def first(stream, wanted):
    return await anext(item async for item in stream if wanted(item))


def ohlcv(candle):
    prices = candle.open, candle.high, candle.low, candle.close
    return *(price / USD for price in prices), int(candle.volume)


async def test_statistics_follow_busts_corrections_and_a_restart(v):
    for qty, price in ((10, "100"), (20, "104"), (30, "98")):
        await trade(v, qty, price)
    async with v.alice.watch_statistics("ABC") as stream, v.alice.watch_quotes() as quotes:
        assert ohlcv((await anext(stream)).day) == (100, 104, 98, 98, 60)
        await v.admin.bust_trade(3, "error")
        await v.admin.correct_trade(2, "error", price="102", qty=10)
        amended = await first(stream, lambda one: one.day.volume == "20")
        assert (await first(quotes, lambda one: one.last_price == 102 * USD)).last_qty == 10
    assert ohlcv(amended.day) == ohlcv(amended.rolling) == (100, 102, 100, 102, 20)
    assert amended.day.vwap == 101 * USD
    await v.crash("marketdata")
    await v.restart("marketdata")
    assert (await v.alice.statistics("ABC"))[0].day == amended.day
    assert sum(int(one.volume) for one in await v.alice.candles("ABC", "1s")) == 20
    assert sum(await v.alice.volume_curve("ABC")) == 20


async def test_a_bust_removes_a_streamed_candle(v):
    async with v.alice.watch_candles("ABC", "1s") as stream:
        await trade(v, 5, "100")
        made = await anext(stream)
        await v.admin.bust_trade(1, "error")
        gone = await anext(stream)
    assert (made.trade_count, gone.trade_count, gone.start_ns) == (1, 0, made.start_ns)


async def test_the_service_answers_as_a_node_does(v):
    copy = await v.alice.service_client("marketdata")
    await trade(v, 5, "100")
    await trade(v, 6, "101")
    await v.admin.correct_trade(1, "error", price="99", qty=4)
    await v.admin.bust_trade(2, "error")
    async with copy.watch_book("ABC") as books:
        await v.alice.submit_order("ABC", "buy", 7, "90")
        await first(books, lambda book: [level.qty for level in book.bids()] == [7])
    for call in ("order_book", "list_trades", "trading_status", "quotes", "get_instrument"):
        assert await getattr(copy, call)("ABC") == await getattr(v.alice, call)("ABC"), call
    async with copy.trades("ABC", 1) as ours, v.alice.trades("ABC", 1) as nodes:
        for _ in range(4):
            assert await anext(ours) == await anext(nodes)
    with pytest.raises(ClientError, match="there are 1 to"):
        await anext(copy.trades("ABC", 10**9))


@pytest.mark.skipif(not NATIVE_SCAN, reason="needs the native scanner")
async def test_level_3_shows_only_displayed_quantity(v):
    await v.bob.submit_order("ABC", "sell", 100, "101", terms=Terms(display=10))
    await v.bob.submit_order("ABC", "sell", 77, "101", flags=OrderFlag.HIDDEN)
    await v.bob.submit_order("ABC", "sell", 5, "101")
    own = (await v.bob.queue_position(3)).order
    assert (own.position, own.qty_ahead) == (2, 10)
    with pytest.raises(ClientError, match="no displayed order 3"):
        await v.alice.queue_position(3)
    async with v.alice.watch_book_orders("ABC") as stream:
        assert [one.qty for one in (await anext(stream)).updates] == [10, 5]
        await v.alice.submit_order("ABC", "buy", 10, "101")
        updates = (await anext(stream)).updates
    assert [(u.action, u.reference, u.remaining_qty) for u in updates] == [(2, 1, 0), (1, 3, 10)]
    asks = (await v.alice.book_orders("ABC")).asks
    assert [(one.qty, one.position, one.qty_ahead) for one in asks] == [(5, 1, 0), (10, 2, 5)]


async def test_indices_stay_continuous_over_corporate_actions(v):
    async def values():
        await v.caught_up()
        return [one.value for one in await v.alice.indices()]

    await v.admin.set_price_protection("ABC", 0)
    assert (await v.admin.define_index("PRICE", ["ABC", "XYZ"])).divisor == "0.125"
    await v.admin.define_index("CAP", {"ABC": 100, "XYZ": 400}, base_value="100")
    await trade(v, 10, "110")
    assert await values() == ["105", "1080"]
    await v.admin.close_session("ABC")
    await v.admin.split_instrument("ABC", 2, 1, "split")
    await v.admin.put_record(*adjustment_record("dividend", 1, price=Fraction(10, 11)))
    assert await values() == ["105", "1080"]
    assert ohlcv((await v.alice.candles("ABC", adjusted=True))[0]) == (50, 50, 50, 50, 20)
    await v.admin.open_session("ABC")
    await trade(v, 10, "60")
    assert await values() == ["115.5", "1224"]
    (found,) = await v.alice.statistics("ABC")
    assert ohlcv(found.rolling) == ohlcv(found.day) == (50, 60, 50, 60, 30)
    records = v.context("marketdata").records
    await eventually(lambda: b'"1":"200"' in records.get("marketdata.index", "CAP").value)
    assert (await v.admin.define_index("PRICE", ["XYZ"])).value == "1224"
    await v.admin.delete_index("CAP")
    assert await values() == ["1224"]


def test_an_adjusted_vwap_stays_within_the_prices():
    bar = adjusted(bar_of(0, [(1, 300, 15, 1, None)]), Fraction(2, 3), Fraction(3, 2))
    assert (bar.close, bar.vwap, bar.volume, bar.notional) == (200, 200, 22, 4500)


async def test_an_index_trips_the_market_wide_breaker(v):
    with pytest.raises(ClientError, match="breaker set IDX"):
        await v.admin.define_index("IDX", ["ABC"], drives_breaker=True)
    await v.admin.create_instrument(
        instrument(
            "IDX", "equity", currency="USD", mic="XLCK", tick_size="0.01", reference_price="500"
        )
    )
    rules = (await v.admin.trading_state("IDX")).rules
    rules.breaker_scope = BreakerScope.MARKET
    await v.admin.set_trading_rules("IDX", rules)
    await v.admin.define_index("IDX", ["ABC", "XYZ"], drives_breaker=True)
    async with v.alice.watch_trading_status("XYZ") as status, v.alice.watch_indices() as indices:
        await trade(v, 1, "90")
        await first(status, lambda one: one.statuses[0].phase == Phase.HALTED)
        await first(indices, lambda one: one.value == "460")
    assert (await v.alice.get_instrument("IDX")).last_px == 460 * USD


async def test_quality_measures_metrics_and_alarm(tmp_path, monkeypatch):
    monkeypatch.setattr(service, "QUALITY_S", 0.05)
    config = {"marketdata": {"quality": {"thresholds": {"ABC": {"max_spread_bp": 150}}}}}
    async with venue(tmp_path, "marketdata", config=config) as v:
        alice, bob, ctx = v.client("alice"), v.client("bob"), v.context("marketdata")
        for order in (("buy", 31, "99"), ("sell", 11, "101"), ("sell", 50, "103")):
            await bob.submit_order("ABC", *order)
        await alice.submit_order("ABC", "buy", 1, "101")
        await alice.submit_order("ABC", "sell", 1, "99")
        await v.caught_up()
        [found] = await alice.market_quality("ABC", impact_qty=40)
        assert {f.name: x for f, x in found.ListFields() if type(x) is float} == pytest.approx(
            {
                "quoted_spread_bp": 200,
                "effective_spread_bp": 200,
                "bid_depth": 2970,
                "ask_depth": 1010,
                "imbalance": 1960 / 3980,
                "buy_impact_bp": 250,
                "volatility_bp": 1e4 * math.log(101 / 99),
            }
        )
        labels = {"symbol": "ABC", "measure": "quoted_spread_bp"}
        await eventually(lambda: ctx.metrics.get_sample_value("lockstep_market_quality", labels))
        assert ctx.alarms["quality"] == "ABC breaches max_spread_bp"
        await bob.submit_order("ABC", "buy", 1, "100")
        await eventually(lambda: "quality" not in ctx.alarms)


async def test_bad_requests_name_the_value(v):
    await trade(v, 1, "100")
    for call, text in (
        (v.alice.candles("NOPE"), "no instrument 'NOPE'"),
        (v.alice.candles("ABC", "500ms"), "'500ms' must be whole seconds"),
        (v.alice.candles("ABC", limit=5001), "5000"),
        (v.alice.candles("ABC", start_ns=9, end_ns=3), "available: from 20"),
        (v.alice.volume_curve("ABC", "7m"), "divide a day"),
        (v.alice.market_quality(impact_qty="NaN"), "NaN is out of range"),
        (v.alice.define_index("I", ["ABC"]), "operator"),
        (v.admin.define_index("I", ["ABC", "ABC"]), "named twice"),
        (v.admin.define_index("I", {"ABC": 1, "XYZ": ""}), "all or none"),
    ):
        with pytest.raises(ClientError, match=text):
            await call
