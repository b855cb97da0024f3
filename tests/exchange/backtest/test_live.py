"""One strategy in a backtest and on a paper venue, and a venue's own history as data."""

from __future__ import annotations

import asyncio

import pytest

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.live.paper import PaperMarket, list_contracts
from exchange.backtest.live.trading import trade
from exchange.backtest.loading import load_strategy
from exchange.backtest.mirror import MAKER
from exchange.model.enums import Phase
from tests.backtest_rig import (
    ADD,
    BOOK,
    BUY,
    CANCEL,
    DELETE,
    EXECUTE,
    HALT,
    MAKER_FILE,
    SELL,
    Once,
    levels,
    lobster,
    replayed,
)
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
    paper = PaperMarket(rig.operator(), rig.client(MAKER))
    await paper.open([one.contract.symbol for one in recordings])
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

    backtest, strategy = Backtest(open_recordings(store, symbols=["TEST"])), Once(interval="9d")
    backtest.run(strategy)

    assert levels(backtest.market.depth("TEST")) == levels(replayed(path)[0].depth("TEST"))
    assert [(x.qty, x.aggressor) for x in strategy.tape] == [(20, "sell"), (5, "sell"), (2, "buy")]
