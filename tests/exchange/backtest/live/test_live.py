"""One strategy in a backtest and on a paper venue, and a venue's own history as data."""

from __future__ import annotations

import asyncio
from decimal import Decimal

import pytest

from cli.framework.strategies import Refusal
from cli.local.paper_venue import PaperVenue
from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.live.paper import PaperMarket, list_contracts
from exchange.backtest.live.traders import add_trader
from exchange.backtest.live.trading import trade
from exchange.backtest.loading import load_strategy
from exchange.backtest.mirror import MAKER
from exchange.client import Terms
from exchange.client.messages import AccountLimits
from exchange.model.enums import Phase
from exchange.model.reject import RejectReason
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import (
    ADD,
    BOOK,
    BUY,
    CANCEL,
    DELETE,
    EXECUTE,
    HALT,
    LEVELS,
    MAKER_FILE,
    QUOTES,
    SELL,
    TRADES,
    Once,
    levels,
    lobster,
    replayed,
    tardis,
)
from tests.binance_bot import bars
from tests.service_rig import venue
from tests.waiting import eventually

DAY = [
    *BOOK,
    (1, ADD, 3, 30, 10.01, BUY),
    (2, ADD, 4, 20, 10.01, BUY),
    (3, CANCEL, 3, 10, 10.01, BUY),
    (4, EXECUTE, 3, 20, 10.01, BUY),
    (5, EXECUTE, 4, 5, 10.01, BUY),
    (6, ADD, 5, 10, 10.03, SELL),
    (7, ADD, 6, 10, 10.03, SELL),
    (8, DELETE, 5, 10, 10.03, SELL),
    (9, EXECUTE, 6, 2, 10.03, SELL),
    (10, ADD, 7, 1, 9.00, BUY),
]


class Noted(type(load_strategy(MAKER_FILE))):
    def on_start(self):
        self.sent = []

    def submit(self, *terms, **named):
        self.sent.append((self.now_ns, super().submit(*terms, **named)))


class Part(list):
    """Some messages of a recording."""


async def paper_of(rig, recordings):
    await list_contracts(rig.operator(), {one.contract: one.first_price for one in recordings})
    contracts = [one.contract for one in recordings]
    paper = PaperMarket(rig.operator(), rig.client(MAKER))
    await paper.open([one.symbol for one in contracts], contracts)
    return paper


async def test_the_example_sends_the_same_orders_on_a_paper_venue(tmp_path):
    """The replay waits for the strategy after each message, so that no timing decides."""
    path, tested, live, stop = lobster(tmp_path, DAY), Noted(), Noted(), asyncio.Event()
    _, results = replayed(path, strategy=tested)
    (recording,) = open_recordings(path)
    async with venue(tmp_path / "venue") as rig:
        paper, alice = await paper_of(rig, [recording]), rig.client("alice")
        trading = asyncio.create_task(trade(alice, live, ["TEST"], stop))
        await eventually(lambda: hasattr(live, "sent"))
        for ts_ns in sorted({message[0] for message in recording}):
            part = Part(message for message in recording if message[0] == ts_ns)
            part.contract = recording.contract
            await paper.replay([part])
            due = sum(at <= ts_ns for at, _ in tested.sent)
            await eventually(lambda n=due: sum(x.status != "pending" for _, x in live.sent) >= n)
        stop.set()
        await trading

        assert [order for _, order in live.sent] == [order for _, order in tested.sent]
        assert (len(live.sent), len(results.fills), live.session.fills) == (6, 2, 2)
        assert await alice.list_orders(live_only=True) == []


async def test_a_market_order_and_a_stop_fill_on_a_paper_venues_bars(tmp_path):
    (recording,) = open_recordings(bars(tmp_path, [(100, 101, 99, 100, 8), (100, 100, 80, 85, 8)]))
    parts = [Part(list(recording)[at : at + 4]) for at in (0, 4)]
    for part in parts:
        part.contract = recording.contract
    async with venue(tmp_path / "venue") as rig:
        paper, alice = await paper_of(rig, [recording]), rig.client("alice")
        await add_trader(rig.operator(), "alice", [recording.contract])
        await paper.quote(["ETH-USDT"])
        await paper.replay(parts[:1], speed=10**6)
        await alice.submit_order("ETH-USDT", "buy", 1)
        stop = Terms(stop="93")
        await alice.submit_order("ETH-USDT", "sell", 1, ord_type="stop", terms=stop)
        await paper.replay(parts[1:], speed=10**6)

        assert [order.avg_px // 10**9 for order in await alice.list_orders()] == [101, 93]


async def test_a_strategy_that_raises_leaves_no_order(tmp_path):
    class Faulty(Strategy):
        def on_start(self):
            self.submit("ABC", "buy", 1, "99.005")
            self.submit("ABC", "buy", 1, 99)

        def on_order(self, order):
            seen.append(order.status)
            if order.status == "open":
                raise KeyError("a fault")

    seen = []
    async with venue(tmp_path) as rig:
        with pytest.raises(KeyError, match="a fault"):
            await trade(rig.client("alice"), Faulty(), ["ABC"], asyncio.Event())

        assert seen == ["rejected", "open"]
        assert await rig.client("alice").list_orders(live_only=True) == []


async def test_a_paper_venue_halts_with_its_recording_and_its_history_replays(tmp_path):
    path, store = lobster(tmp_path, [*DAY, (11, HALT, 0, 0, -0.0001, SELL)]), tmp_path / "store"
    config = {"history": {"store": str(store)}}
    async with venue(tmp_path / "venue", "history", config=config) as rig:
        recordings = open_recordings(path)
        await (await paper_of(rig, recordings)).replay(recordings, speed=1000)
        assert (await rig.operator().get_instrument("TEST")).phase == Phase.HALTED
        await rig.caught_up()

    backtest, strategy = (
        Backtest(open_recordings(store, symbols=["TEST"]), edition=NEWEST_EDITION),
        Once(interval="9d"),
    )
    backtest.run(strategy)

    assert levels(backtest.market.depth("TEST")) == levels(replayed(path)[0].depth("TEST"))
    assert [(x.qty, x.aggressor) for x in strategy.tape] == [(20, "sell"), (5, "sell"), (2, "buy")]


async def test_paper_traders_spend_only_what_they_have_and_the_tape_is_whole(tmp_path):
    quotes = tardis(tmp_path / "q.csv", QUOTES, [(0, "5000,3001,3000,5000")])
    beyond_the_book = tardis(
        tmp_path / "t.csv", TRADES, [(1, "1,sell,3002,7"), (1, "2,buy,3001,2")]
    )
    recordings = open_recordings(quotes, beyond_the_book)
    async with venue(tmp_path / "venue", demo=False, edition=None) as rig:
        paper, bob = await paper_of(rig, recordings), rig.client("bob")
        await add_trader(rig.admin, "bob", [recordings[0].contract])
        async with bob.trades("ETH-USDT") as tape:
            await paper.replay(recordings, speed=1000)
            assert [(await anext(tape)).qty for _ in range(2)] == [7, 2]

        for order in (("sell", 1001), ("buy", 4000, "2999")):
            refused = await bob.submit_order("ETH-USDT", *order)
            assert "INSUFFICIENT" in RejectReason(refused.reports[0].reject_reason).name
        assert (await bob.submit_order("ETH-USDT", "sell", 1000)).cum_qty == 1000


@pytest.mark.parametrize(("kind", "multiplier"), [("perpetual", "0.1"), ("future", 50)])
async def test_a_paper_venue_lists_a_derivative_with_its_terms(tmp_path, kind, multiplier):
    rows = [(0, f"true,ask,{3001 + n},5") for n in range(250)] + [(1, "false,ask,3250,2")]
    path = tardis(tmp_path / "b.csv", LEVELS, rows)
    recordings = open_recordings(path, kind=kind, multiplier=multiplier)
    async with venue(tmp_path / "venue", demo=False) as rig:
        for _ in range(2):  # as after a restart
            paper, bob = await paper_of(rig, recordings), rig.client("bob")
            await add_trader(rig.admin, "bob", [recordings[0].contract])
            await paper.replay(recordings, speed=1000)

        listed, book = (
            await bob.get_instrument("ETH-USDT"),
            await bob.order_book("ETH-USDT", depth=0),
        )
        assert Decimal(listed.contract_multiplier).scaleb(-listed.qty_decimals) == Decimal(
            multiplier
        )
        assert len(await bob.perpetuals()) == (kind == "perpetual")
        assert [x.qty for x in book.asks] == [5] * 249 + [2]
        assert (await bob.submit_order("ETH-USDT", "buy", 7)).cum_qty == 7
        assert (await bob.submit_order("ETH-USDT", "buy", 10**7, "3010")).cum_qty == 0


async def test_terms_amendments_and_bars_work_on_a_running_venue(tmp_path):
    class Amends(Strategy):
        def on_start(self):
            self.request_bars("10ms")
            self.stop = self.submit("ABC", "buy", 1, stop_price=105)
            self.bid = self.submit("ABC", "buy", 10, 98, display_qty=2)
            self.replace(self.stop, stop_price=106.5)
            self.replace(self.bid, price="98.005")
            self.replace(self.bid, 20, 99)

        def on_order(self, order):
            reasons.append(order.reason)

        def on_bar(self, bar):
            bars.append((bar.close, bar.volume))
            stop.set()

    strategy, stop, reasons, bars = Amends(), asyncio.Event(), [], []
    async with venue(tmp_path) as rig:
        alice = rig.client("alice")
        trading = asyncio.create_task(trade(alice, strategy, ["ABC"], stop))
        await eventually(lambda: len(reasons) == 5)
        waiting, bid = sorted(await alice.list_orders(live_only=True), key=lambda x: x.order_id)
        await rig.client("bob").submit_order("ABC", "sell", 1)
        await trading

        assert (waiting.terms.stop_price, bid.terms.display_qty) == (106.5e9, 2)
        assert (strategy.bid.qty, strategy.bid.price, strategy.bid.filled) == (20, 99, 1)
        assert (list(map(bool, reasons[2:5])), bars) == ([False, True, False], [(99, 1)])
        assert await alice.list_orders(live_only=True) == []


async def test_an_older_paper_venue_gets_funds_checks_and_refuses_another_multiplier(tmp_path):
    quotes = tardis(tmp_path / "q.csv", QUOTES, [(0, "5000,3001,3000,5000")])
    recordings = open_recordings(quotes)
    async with venue(tmp_path / "venue", demo=False, edition=None) as rig:
        paper, bob = await paper_of(rig, recordings), rig.client("bob")
        await paper.replay(recordings)
        await rig.admin.create_member("bob")
        await rig.admin.set_account_limits("bob", "bob", AccountLimits(max_position=7000))
        assert (await bob.submit_order("ETH-USDT", "sell", 1500)).cum_qty == 1500

        await add_trader(rig.admin, "bob", [recordings[0].contract])

        refused = await bob.submit_order("ETH-USDT", "sell", 1)
        assert "INSUFFICIENT" in RejectReason(refused.reports[0].reject_reason).name
        assert (await bob.submit_order("ETH-USDT", "buy", 10, "3001")).cum_qty == 10
        assert (await rig.admin.portfolios("bob"))[0].limits.max_position == 7000
        with pytest.raises(ValueError, match="multiplier 1, but the data has 50"):
            await paper_of(rig, open_recordings(quotes, multiplier=50))


def test_a_paper_venue_refuses_an_inverse_contract_unless_a_release_ran_it(tmp_path, capsys):
    def check(path):
        PaperVenue((path,), None, (), None, None, None).check(tmp_path, is_new=True, is_plain=True)

    check(tardis(tmp_path / "a", QUOTES, [(0, "5,3001,3000,5")], "bitmex,XBTUSD"))
    assert "warning: XBTUSD is inverse" in capsys.readouterr().err

    (tmp_path / "b").write_text("time,venue,symbol,price,qty\n1709596800,bitmex,XBTUSD,3000,5\n")
    with pytest.raises(Refusal, match="XBTUSD is an inverse contract"):
        check(tmp_path / "b")


@pytest.mark.parametrize("edition", ["0.3", "0.4"])
async def test_a_paper_venue_follows_a_jump_of_the_recorded_price(tmp_path, edition):
    jump = [
        (1, DELETE, 2, 100, 10.04, SELL),
        (1, ADD, 3, 50, 13.00, SELL),
        (1, EXECUTE, 3, 20, 13.00, SELL),
    ]
    (recording,) = open_recordings(lobster(tmp_path, [*BOOK, *jump]))
    async with venue(tmp_path / "venue", edition=edition) as rig:
        paper = await paper_of(rig, [recording])
        assert await paper.play((message, "TEST") for message in recording) == set()
        await rig.client("alice").submit_order("TEST", "buy", 5, "13")
        assert [level.qty for level in (await rig.operator().order_book("TEST")).asks] == [25]
