"""Trades and books from an event link. The node's gRPC streams give the expected values."""

from __future__ import annotations

import asyncio
import random
from collections import Counter

import pytest

from exchange.model.event import LevelChanged
from exchange.services.runtime import Service
from exchange.services.runtime.peers import market_link
from tests.linked_market import event_links, events_after, needs_links, trade_at_random
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = needs_links


async def idle(ctx):
    ctx.ready()
    await ctx.forever()


@pytest.fixture
def from_link(monkeypatch):
    """Counts the messages that taps have given, by whether they are of a book."""
    counts, take = Counter(), market_link._Tap.take  # noqa: SLF001

    def counting(tap, *arguments):
        message = take(tap, *arguments)
        counts[tap.is_book] += message is not None
        return message

    monkeypatch.setattr(market_link._Tap, "take", counting)  # noqa: SLF001
    monkeypatch.setattr(market_link, "REDIAL_S", 0.001)
    return counts


def linked_client(v):
    ctx = v.context("gateway")
    client = ctx.client.view()
    client.market_link = market_link.market_link_of(ctx)
    return client


async def collect(stream, found, convert, chance):
    async with stream:
        async for item in stream:
            found.append(convert(item))
            if chance.random() < 0.03:
                await asyncio.sleep(0.03)


@pytest.mark.parametrize(("seed", "pending_max"), [(1, 4096), (2, 3)])
async def test_streams_equal_those_of_the_node_whatever_ends_the_link(
    tmp_path, from_link, monkeypatch, seed, pending_max
):
    monkeypatch.setattr(market_link, "PENDING_MAX", pending_max)
    trades, books, chance = [], [], random.Random(seed)
    async with venue(tmp_path, gateway=Service(idle)) as v, asyncio.TaskGroup() as tasks:
        client, start = linked_client(v), v.node.core.last_seq + 1

        def levels(book):
            return book.seq, {1: book.bids(), 2: book.asks()}

        readers = [
            tasks.create_task(collect(client.trades("ABC", start), trades, lambda x: x, chance)),
            tasks.create_task(collect(client.watch_book("ABC"), books, levels, chance)),
        ]
        await trade_at_random(v, random.Random(seed), 150)
        await v.restart_node()
        await trade_at_random(v, random.Random(-seed), 150)
        await v.client("mm1").submit_order("ABC", "buy", 1, "99")

        expected, last_seq = [], v.node.core.last_seq
        async with v.admin.trades("ABC", start) as stream:
            while stream.next_seq <= last_seq:
                expected += await stream.next_batch()
        await eventually(lambda: len(trades) >= len(expected) and books[-1][0] >= last_seq - 1)
        for reader in readers:
            reader.cancel()
        assert trades == expected
        changes = [
            (seq, event)
            for batch in await events_after(v)
            for seq, _, event in batch.events
            if isinstance(event, LevelChanged) and event.instrument_id == 1
        ]
        for seq, sides in books:
            book = {
                (x.side, x.price): (x.price, x.qty, x.order_count) for at, x in changes if at <= seq
            }
            assert {(side, x.price): x for side in sides for x in sides[side]} == {
                key: level for key, level in book.items() if level[1]
            }
    assert min(from_link[False], from_link[True]) > 5


async def test_levels_come_in_the_order_of_the_node(tmp_path):
    async with venue(tmp_path, gateway=Service(idle)) as v:
        link = market_link._ShardLink(v.context("gateway"), v.context("gateway").home)  # noqa: SLF001
        tap = market_link._Tap("ABC", is_book=True)  # noqa: SLF001
        link.add(tap)
        await eventually(lambda: tap.after_seq is not None)
        for side, price in (("sell", "102"), ("buy", "98"), ("sell", "101"), ("buy", "99")):
            await v.client("alice").submit_order("ABC", side, 1, price)
        await eventually(lambda: len(tap.levels) == 4)

        prices = [update.price // 10**9 for update in tap.take(0, link.shard.directory).updates]

        assert prices == [99, 98, 101, 102]


async def test_a_link_is_open_only_while_a_stream_is(tmp_path, monkeypatch):
    monkeypatch.setattr(market_link, "UNUSED_S", 0.01)
    async with venue(tmp_path, gateway=Service(idle)) as v:
        client = linked_client(v)
        assert not event_links(v)
        async with client.watch_book("ABC"), client.trades("XYZ"):
            await eventually(lambda: len(event_links(v)) == 1)
        await eventually(lambda: not event_links(v))


async def test_a_slow_reader_gets_the_last_trades_before_a_move(tmp_path, from_link):
    async def trade():
        await v.client("alice").submit_order("ABC", "buy", 1, "100")
        return (await v.client("bob").submit_order("ABC", "sell", 1, "100")).reports[-1].trade_id

    async def is_on_link():
        await trade()
        await anext(stream)
        return from_link[False]

    async with (
        sharded(tmp_path, gateway=Service(idle, spans=True)) as v,
        linked_client(v).trades("ABC", follow_moves=True) as stream,
    ):
        await eventually(is_on_link)
        unread = await trade()
        await v.admin.move_symbol("ABC", "s2")
        await v.context("gateway").sync()
        later = await trade()
        assert [(await anext(stream)).trade_id for _ in range(2)] == [unread, later]
