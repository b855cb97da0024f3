"""A checkpoint that is written in parts gives the market that one written at once does."""

from __future__ import annotations

import random
import sqlite3
from contextlib import aclosing, closing
from itertools import islice

import pytest

from exchange.engine.build import build_engine
from exchange.feeds.market.public_market import MarketImage, PublicMarket
from exchange.model.event import Trade
from exchange.model.versions.stored_format import Unreadable
from exchange.protocols.moldudp64 import split_messages
from exchange.services.itch.full_feed import FullFeed
from exchange.services.itch.receiver import Line, Receiver
from exchange.services.runtime.folding import gradual_checkpoints, image_parts, local_cache
from tests.exchange.feeds.random_market import random_batches
from tests.linked_market import events_after, needs_links, trade_at_random
from tests.service_rig import venue
from tests.waiting import eventually

pytest.importorskip("exchange.native._auxiliary")


@pytest.fixture(autouse=True)
def _small_parts(monkeypatch):
    monkeypatch.setattr(image_parts, "ORDERS_PER_PART", 2)
    monkeypatch.setattr(image_parts, "LEVELS_PER_PART", 3)


def content_of(image):
    last_reference, rows = image.queues
    orders = sorted(rows[at : at + 80] for at in range(0, len(rows), 80))
    return image.seq, image.events, image.states, last_reference, orders


@pytest.mark.parametrize("seed", range(3))
def test_parts_show_one_moment_however_the_market_changes_meanwhile(seed):
    market, chance = PublicMarket(MarketImage()), random.Random(seed)
    batches = (x for x in random_batches(build_engine("auto"), seed, 400) if x.head.event_count)
    while before := list(islice(batches, 40)):
        market.apply(before)
        with closing(local_cache.LocalCache("", "")) as cache:
            insert = "INSERT INTO image_parts (kind, content) VALUES (?, ?)"
            first, later = market.image(), []
            image, parts = image_parts.split(market, market.queues)
            for part in parts:
                cache.db.execute(insert, part)
                later += (page := list(islice(batches, chance.randrange(3))))
                market.apply(page)
            assert content_of(image_parts.assemble("it", image, cache.db)) == content_of(first)
            cache.db.execute(insert, image_parts.part_of(later))
            last = image_parts.assemble("it", image, cache.db)
            assert content_of(last) == content_of(market.image())
            if later:
                cache.db.execute(insert, image_parts.part_of(later))
                with pytest.raises(Unreadable, match="is missing"):
                    image_parts.assemble("it", image, cache.db)


def version_of(path):
    with closing(sqlite3.connect(path)) as db:
        return db.execute("PRAGMA user_version").fetchone()[0]


@needs_links
async def test_feeds_that_crash_at_any_time_go_on_from_their_parts(tmp_path, monkeypatch):
    monkeypatch.setattr(gradual_checkpoints, "LARGE_ORDERS", 3)
    monkeypatch.setattr(local_cache, "CHECKPOINT_S", 0)
    monkeypatch.setattr(local_cache, "CHECKPOINT_SHARE", 1)
    files, chance = {"itch": "feed.sqlite", "marketdata": "tape.sqlite"}, random.Random(1)
    async with venue(tmp_path, *files, config={"itch": {"messages": "full"}}) as v:
        for name in 2 * list(files):
            path = v.context(name).data_dir / files[name]

            async def is_in_parts(path=path):
                await trade_at_random(v, chance, 20)
                return version_of(path) == local_cache.IN_PARTS

            await eventually(is_in_parts)
            await trade_at_random(v, chance, 20)
            await v.crash(name)
            v.host.runners[name].error = None
            assert "rebuilt" not in v.context(name).alarms
        await v.client("mm1").submit_order("ABC", "buy", 1, "99")
        await v.caught_up()

        batches = await events_after(v)
        feed = FullFeed(MarketImage(), v.context("itch").config.content())
        expected, sent = split_messages(feed.snapshot() + feed.apply_all(batches)), []
        async with aclosing(Receiver([Line.of(v.endpoints)], start=1).messages()) as stream:
            while len(sent) < len(expected):
                sent += await anext(stream)
        assert sent == expected
        trades = [x.event for batch in batches for x in batch.events if isinstance(x.event, Trade)]
        products = await v.admin.service_client("marketdata")
        book, node_book = [await one.order_book("ABC") for one in (products, v.admin)]
        assert (book.bids, book.asks) == (node_book.bids, node_book.asks)
        listed = await products.list_trades("ABC", limit=1000)
        assert len(listed) == sum(trade.instrument_id == 1 for trade in trades) > 0
