"""The books are the same whether the nodes leave order events out or not.

Old nodes, the history service and the archive send whole batches, so the two forms also mix.
"""

from __future__ import annotations

import random

import pytest
import sqlalchemy as sa

from exchange.client.messages import FeeSchedule
from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_filter import filtered
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import Accepted, BboChanged, Canceled, LevelChanged, Replaced
from exchange.services.clearing import bookkeeper
from exchange.services.clearing.books import tables
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.fold import KINDS, READ_KINDS, fold_merged
from exchange.services.runtime.state.store import Store
from tests.exchange.engine.native.whole_market import random_batches
from tests.exchange.services.clearing.fortnight import fortnight
from tests.exchange.services.clearing.rig import open_desk
from tests.shard_rig import sharded

PER_ORDER = kinds_of(Accepted, Canceled, Replaced, LevelChanged, BboChanged)


async def books_after(path, logs, chance, filtered_share):
    """All rows after the shards' logs, merged by time and read in random pages.

    Without filtered batches, each page is one batch.
    """
    store = Store("clearing", f"sqlite:///{path}/{filtered_share}.sqlite")
    await store.migrate(tables.MIGRATIONS)
    shards = {f"s{number + 1}": number for number in range(len(logs))} if logs[1:] else {}
    merged = sorted(
        ((number, batch) for number, log in enumerate(logs) for batch in having(log, KINDS)),
        key=lambda one: one[1].head.ts_ns,
    )

    def run(db):
        books = ClearingBooks(db, {}, shards)
        books.history = ClearingHistory(db)
        page = []
        for number, batch in merged:
            is_filtered = chance.random() < filtered_share
            sent = EventBatch(*filtered([batch], READ_KINDS)) if is_filtered else batch
            page.append((number, sent))
            if not filtered_share or chance.random() < 0.1:
                fold_merged(books, page)
                page = []
        fold_merged(books, page)
        books.save()
        stored = sa.MetaData()
        stored.reflect(db)
        return {name: set(db.execute(one.select())) for name, one in stored.tables.items()}

    try:
        return await store.write(run)
    finally:
        await store.close()


async def compare(path, logs, chance):
    whole = await books_after(path, logs, chance, 0)
    assert await books_after(path, logs, chance, 1) == whole
    assert await books_after(path, logs, chance, 0.5) == whole
    return whole


@pytest.mark.parametrize("run", range(3))
async def test_random_markets_give_the_same_books(tmp_path, run, seed):
    chance = random.Random(f"{seed} {run}" if run else 0)
    books = await compare(tmp_path, [random_batches(chance, 200)], chance)
    assert run or len(books[tables.TRADES.name]) > 20


def whole_log(node):
    node.core.catch_up()
    batches = []
    while (seq := batches[-1].head.last_seq if batches else 0) < node.core.last_seq:
        batches += node.core.feeds.history.batches_from(seq + 1)
    return batches


@pytest.mark.slow
async def test_a_fortnight_of_settlement_gives_the_same_books(tmp_path, seed):
    async with open_desk(tmp_path, edition=None) as desk:
        await fortnight(desk)
        log = whole_log(desk.venue.node)
    await compare(tmp_path, [log], random.Random(seed))


@pytest.mark.slow
async def test_clearing_gets_no_order_event_from_any_shard(tmp_path, monkeypatch, seed):
    received = {0: [], 1: []}

    def spy(books, merged):
        for shard, batch in merged:
            received[shard].append(batch)
        fold_merged(books, merged)

    monkeypatch.setattr(bookkeeper, "fold_merged", spy)
    async with open_desk(tmp_path, start=sharded) as desk:
        chance = random.Random(seed)
        await desk.admin.set_fee_schedule(FeeSchedule(maker_ppm=100, taker_ppm=300))
        for market in ["ABC 100", "XYZ 25", *chance.choices(["ABC 100.01", "XYZ 25.01"], k=28)]:
            buyer, seller = chance.sample(["alice", "bob", "mm1"], 2)
            await desk.trade(f"{buyer} {seller} {chance.randint(1, 9)} {market}")
        await desk.admin.bust_trade(1, "erroneous price")
        await desk.reconcile()
        logs = [whole_log(shard.node) for shard in desk.venue.shards.values()]
    for log, batches in zip(logs, received.values(), strict=True):
        assert having(having(log, KINDS), PER_ORDER)
        assert batches
        assert not having(batches, PER_ORDER)
    assert len((await compare(tmp_path, logs, chance))[tables.TRADES.name]) == 30
