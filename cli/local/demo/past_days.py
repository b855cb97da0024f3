"""Gives a new demo a past: its nodes start days behind, and trade their way to the present.

The trades are ordinary log entries, so charts, statements and the audit trail all have them.
"""

from __future__ import annotations

import atexit
import math
import os
import random
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import AsyncExitStack
from itertools import cycle
from pathlib import Path

import click

from cli.local.demo.listings_and_funds import MAKERS, TAKERS
from cli.local.demo.traders import SIDES, TAKE_DOLLARS, FairPrices
from cli.local.own_clients import own_client
from exchange.client import Command, new_order
from exchange.client.messages import Instrument
from exchange.config.node_config import BACKDATE_VARIABLE
from exchange.model.units import NS_PER_S

AGES_MIN = (
    *range(5 * 1440, 720, -60),
    *range(720, 180, -15),
    *range(180, 45, -5),
    *range(45, 0, -1),
)
"""When the candles are, in minutes before now: sparse long ago, and dense lately."""

TRADES = 4
"""Of one candle and instrument."""

MINUTE_VOLATILITY = 5e-4
PROGRESS_LINES = 4


def backdate() -> None:
    """Make the nodes that this process starts begin in the past."""
    folder = tempfile.mkdtemp(prefix="lockstep-demo-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    os.environ[BACKDATE_VARIABLE] = str(path := Path(folder, "lag"))
    _set_lag(path, (AGES_MIN[0] + 60) * 60 * NS_PER_S)


def end_backdating() -> None:
    """Let the nodes use the true time from now on."""
    if path := os.environ.pop(BACKDATE_VARIABLE, ""):
        Path(path).unlink(missing_ok=True)


def is_backdated() -> bool:
    """Whether this is the first start of a demo, and its history is not complete yet."""
    return BACKDATE_VARIABLE in os.environ


async def trade_the_past(endpoints: str, instruments: list[Instrument]) -> None:
    """After `backdate`, trade along a random walk that ends at the reference prices."""
    if not (instruments and (path := os.environ.get(BACKDATE_VARIABLE))):
        return
    prices, begun = FairPrices(instruments, random.Random(0)), time.monotonic_ns()
    book = [
        new_order(
            row.symbol, side, prices.quantity(row, TAKE_DOLLARS), prices.ladder(row, side)[-1]
        )
        for row in instruments
        for side in SIDES
    ]
    async with AsyncExitStack() as stack:
        sessions = []
        for member in (MAKERS[0], TAKERS[0], MAKERS[1], TAKERS[1]):
            client = await stack.enter_async_context(own_client(endpoints, member, timeout=60))
            sessions.append(await stack.enter_async_context(client.order_session()))
        # In one round trip, a member takes what the one before has posted, and posts for the next.
        turns, takes = cycle(sessions), list[Command]()
        steps = list(_walk_back(prices))
        for done, (age_min, posts, next_takes) in enumerate(reversed(steps)):
            if done % math.ceil(len(steps) / PROGRESS_LINES) == 0:
                click.echo(f"demo: trading the past days, {done / len(steps):.0%}", err=True)
            await next(turns).send(takes + posts)
            _set_lag(Path(path), time.monotonic_ns() - begun + age_min * 60 * NS_PER_S)
            takes = next_takes
        await next(turns).send(takes)
        end_backdating()
        await sessions[-1].send(book)


def _walk_back(prices: FairPrices) -> Iterator[tuple[int, list[Command], list[Command]]]:
    """Newest first: an age, a bid and an offer per instrument, and the orders that take them."""
    newer_min = 0
    for age_min in reversed(AGES_MIN):
        minutes, newer_min = age_min - newer_min, age_min
        for _ in range(TRADES // 2):
            fair = []
            for _ in range(2):
                fair.append([round(prices.fair(x) / x.tick_size) for x in prices.instruments])
                prices.jump(MINUTE_VOLATILITY * math.sqrt(minutes / TRADES))
            posts, takes = list[Command](), list[Command]()
            for row, second, first in zip(prices.instruments, *fair, strict=True):
                sides = ("buy", "sell") if first <= second else ("sell", "buy")
                for ticks, (side, other) in (
                    (first, sides),
                    (second + (first == second), sides[::-1]),
                ):
                    qty, price = (
                        prices.quantity(row, TAKE_DOLLARS * minutes / TRADES),
                        ticks * row.tick_size,
                    )
                    posts.append(new_order(row.symbol, side, qty, price))
                    takes.append(new_order(row.symbol, other, 2 * qty, price, tif="IOC"))
            yield age_min, posts, takes


def _set_lag(path: Path, lag_ns: int) -> None:
    (draft := path.with_suffix(".new")).write_text(str(lag_ns), "ascii")
    draft.replace(path)
