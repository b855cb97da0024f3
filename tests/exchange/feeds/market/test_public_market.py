"""What a feed keeps of the venue's customers."""

from __future__ import annotations

from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CreateAccount
from exchange.model.store.record_store import PutRecord
from tests.recorder import Recorder, buy


def test_a_market_without_accounts_does_not_grow_with_customers_and_reads_a_full_image():
    venue, whole = Recorder(), PublicMarket(MarketImage())
    venue.open_market()
    venue.send(buy(1, "b", 10, 900))
    lean = PublicMarket(MarketImage.of(venue.engine), with_accounts=False)
    before = lean.image().events
    venue.send(CreateAccount(1, "c", "a", "op"), PutRecord(0, "test", "c", b"1", "r", "op"))
    lean.apply([EventBatch(venue.batches[-1])])
    whole.apply(list(map(EventBatch, venue.batches)))

    assert lean.image().events == before
    assert lean.books.depth(1) == whole.books.depth(1)
    assert [len(one.directory.accounts(0)) for one in (lean, whole)] == [0, 4]
    assert whole.directory.records.count("test") == 0
