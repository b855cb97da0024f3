"""Book readers share updates and stay within their budget."""

from __future__ import annotations

from exchange.feeds.market.order_books import OrderBooks
from exchange.feeds.readers.cadence import PublishThrottle
from tests.exchange.feeds.market_run import MarketRun
from tests.recorder import buy


async def test_without_budget_all_readers_get_one_conflated_update():
    market, books = MarketRun(), OrderBooks(cadence := PublishThrottle(share=1))
    readers = [books.subscribe(1) for _ in range(3)]
    for reader in readers:
        await anext(reader)
    batches = [market.send(buy(1, name, 10, 1000)) for name in "abc"]
    last_seq = batches[-1].head.last_seq
    cadence.charge(0, 0.5)
    for batch in batches:
        books.on_batch(batch)
    assert books.depth(1).bids == [(1000, 30, 3)]
    assert books.published_seq(last_seq) == batches[0].head.first_seq - 1
    first, *others = [await anext(reader) for reader in readers]
    assert (first.bids, first.conflated) == ([(1000, 30, 3)], True)
    assert all(other is first for other in others)
    assert books.published_seq(last_seq) == last_seq
