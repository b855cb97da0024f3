"""Random trading and disturbances for the tests of event links."""

# ruff: noqa: SLF001
from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from exchange.client import ClientError, Terms, instrument
from exchange.native.loop import why_unavailable

needs_links = pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")


def event_links(v):
    return list(v.node.core.native.links.events._links)


def cut_links(v):
    for link in event_links(v):
        link.close()


def end_grant(v):
    if granted := v.node.core.native._granted:
        granted.loop.end("test")


async def events_after(v, seq=0):
    """The node's batches, from its event index."""
    batches, core = [], v.node.core
    core.catch_up()
    while seq < core.last_seq:
        batches += core.feeds.history.batches_from(seq + 1)
        seq = batches[-1].head.last_seq
    return batches


async def trade_at_random(v, chance, steps):
    """Orders in ABC and XYZ, with controls, cut links and ended grants among them."""
    traders, placed = [v.client("alice"), v.client("bob")], []

    async def order():
        trader, (symbol, middle) = (
            chance.choice(traders),
            chance.choice((("ABC", 100), ("XYZ", 25))),
        )
        terms = symbol, chance.choice(("buy", "sell")), chance.randrange(1, 9)
        price = f"{middle + chance.randrange(-3, 4) / 100:.2f}"
        iceberg = Terms(display=1) if chance.random() < 0.1 else None
        answer = await trader.submit_order(*terms, price, terms=iceberg)
        placed.append((trader, answer.reports[0].order_id))

    async def cancel():
        trader, order_id = placed.pop(chance.randrange(len(placed))) if placed else (v.admin, 1)
        await trader.cancel_order(order_id=order_id)

    async def auction():
        await v.admin.halt("test", symbol="ABC")
        await v.admin.resume("test", symbol="ABC")
        await asyncio.gather(order(), order(), order())
        await v.admin.set_phase("ABC", "continuous")

    async def next_day():
        await v.admin.close_session()
        await v.admin.open_session()

    async def listing():
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01"}
        await v.admin.create_instrument(instrument(f"N{chance.randrange(999)}", "equity", **terms))

    async def bust():
        await v.admin.bust_trade(chance.randrange(1, 9), "test")

    async def disturb():
        chance.choice((cut_links, end_grant))(v)

    weights = {order: 70, cancel: 20, auction: 1, next_day: 1, listing: 1, bust: 2, disturb: 3}
    for step in chance.choices(list(weights), list(weights.values()), k=steps):
        with suppress(ClientError):  # such as a cancel of a filled order
            await step()
