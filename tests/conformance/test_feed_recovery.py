"""Feeds of all four protocols through lost messages, restarts and restores."""

from __future__ import annotations

import sys

import pytest

from cli.local.ports import free_port
from exchange.protocols.moldudp64 import LineArbiter
from tests.exchange.services.consolidator.rig import (
    ccxt_access,
    fix_feed,
    folder,
    index_is,
    itch_feed,
    quote,
    reaches,
    settings,
)
from tests.service_rig import venue
from tests.waiting import eventually
from tests.web_rig import web_venue


def lose_one(monkeypatch, owner, method, is_wanted):
    """Drop the next wanted message. The returned list gets it."""
    deliver, lost = getattr(owner, method), []

    def lossy(*arguments):
        if lost or not is_wanted(arguments[-1]):
            deliver(*arguments)
        else:
            lost.append(arguments[-1])

    monkeypatch.setattr(owner, method, lossy)
    return lost


@pytest.mark.long
async def test_books_and_marks_recover(tmp_path, monkeypatch):
    web = {"listen": f"127.0.0.1:{free_port()}"}  # the same after a restore
    async with web_venue(folder(tmp_path, "out"), "fix", "itch", web=web, orders=False) as out:
        await quote(out.client("mm1"), "99", "100.8")
        feeds = {
            "grpc": {"address": out.endpoint},
            "fix": await fix_feed(tmp_path, out),
            "itch": itch_feed(out),
            "ccxt": await ccxt_access(out.url) | {"symbols": {"ABC": "ABC/USD"}},
        }
        config = settings(*({"name": name} | feed for name, feed in feeds.items()), supply="mark")
        async with venue(tmp_path, "consolidator", config=config) as v:

            async def bids():
                (market,) = await v.admin.consolidated_markets(["ABC"], depth=9)
                return {level.price: dict(level.venues) for level in market.book.bids}

            async def shows(*prices):
                await reaches(bids, dict.fromkeys(prices, dict.fromkeys(feeds, "10")))

            async def bid(price):
                await out.client("bob").submit_order("ABC", "buy", 10, price)

            await shows("99")
            theirs, ours = out.fork_point(), v.fork_point()
            losses = [
                lose_one(monkeypatch, LineArbiter, "put", bool),
                lose_one(monkeypatch, sys.modules["ccxt.pro"].binance, "handle_order_book", bool),
            ]
            await bid("98")
            await eventually(lambda: all(losses))
            await bid("99.2")
            await shows("99.2", "99", "98")
            await index_is(v, "100")
            await v.restart_node()
            await out.restart_node()
            await bid("99.4")
            await shows("99.4", "99.2", "99", "98")
            await index_is(v, "100.1")
            await v.fork(ours)
            await v.rewound()
            await index_is(v, "100.1")
            await shows("99.4", "99.2", "99", "98")
            await out.fork(theirs)
            await out.rewound()
            await bid("97")
            await shows("99", "97")
            await index_is(v, "99.9")
