"""The simulated traders of `--demo`, which use only the public API.

Each asset's dollar value follows a random walk with trends. A pair's fair price is the ratio of two
values, which keeps BTC-USD, ETH-USD and ETH-BTC consistent. mm1 quotes around the fair
prices with the algos service's market maker, mm2 adds depth behind the quotes, and takers
trade against them. alice and bob are left to the user.
"""

from __future__ import annotations

import asyncio
import logging
import math
import random
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from decimal import Decimal
from functools import partial

from cli.local.demo.listings_and_funds import DEPOSITS, MAKERS, TAKERS, furnish
from cli.local.own_clients import own_client
from exchange.cancellation import TaskGroup
from exchange.client import (
    ClientError,
    Command,
    cancel_order,
    decimal_price,
    new_order,
)
from exchange.client.messages import Instrument, OrderBook
from exchange.model.units import PRICE_SCALE
from exchange.services.algos.config import MakerConfig
from exchange.services.algos.making.live import LiveMaker, plain_instrument
from exchange.services.algos.making.quoter import Quoter

STEP_S = 1.0
REPORT_S = 60.0
RETRY_S = 1.0
LEVELS = 16
INSIDE_LEVELS = 2
POSITION_QUOTES = 50
LEVEL_GAP = 1e-4
GAP_TICKS = (1, 2, 5, 10, 25, 50, 100, 250, 500)
VOLATILITY = 4e-5
TREND_MEMORY = 0.95
REVERSION = 2e-4
QUOTE_DOLLARS = 12_000
TAKE_DOLLARS = 9000
TAKE_CHANCE = 0.35
RENEW_CHANCE = 0.1
SIDES = {"buy": -1, "sell": 1}

Strategy = Callable[[], Iterator[Command]]

log = logging.getLogger("lockstep.demo")


class FairPrices:
    """The random-walk fair prices of the demo's instruments, continuing from the last trades."""

    def __init__(self, instruments: list[Instrument], chance: random.Random) -> None:
        self.instruments = instruments
        self._chance = chance
        self._start = {
            _asset(row): (row.last_px or row.reference_price) / PRICE_SCALE
            for row in instruments
            if row.currency == "USD"
        }
        self._dollars = {"USD": 1.0, **self._start}
        self._trends = dict.fromkeys(self._start, 0.0)

    def step(self) -> None:
        """Move every asset."""
        for asset, start in self._start.items():
            trend = self._trends[asset] * TREND_MEMORY + self._chance.gauss(0, VOLATILITY / 10)
            pull = REVERSION * math.log(start / self._dollars[asset])
            self._dollars[asset] *= math.exp(self._chance.gauss(trend + pull, VOLATILITY))
            self._trends[asset] = trend

    def jump(self, volatility: float) -> None:
        """Move every asset by one step of a plain random walk."""
        for asset in self._start:
            self._dollars[asset] *= math.exp(self._chance.gauss(0, volatility))

    def follow(self, row: Instrument, dollars: float) -> None:
        """Take the value of an instrument's asset from another market."""
        self._dollars[_asset(row)] = dollars

    def fair(self, row: Instrument) -> int:
        """An instrument's fair price."""
        return round(self._dollars[_asset(row)] / self._dollars[row.currency] * PRICE_SCALE)

    def ladder(self, row: Instrument, side: str) -> list[int]:
        """Prices leading away from the fair one, on a fixed grid so that most quotes can stay."""
        ticks = row.reference_price * LEVEL_GAP / row.tick_size
        gap = row.tick_size * min(GAP_TICKS, key=lambda step: abs(step - ticks))
        best = self.fair(row) // gap + (side == "sell") + SIDES[side] * INSIDE_LEVELS
        return [(best + SIDES[side] * level) * gap for level in range(LEVELS)]

    def quantity(self, row: Instrument, dollars: float) -> int:
        """A random number of whole lots, typically worth `dollars`."""
        units = dollars * self._chance.lognormvariate(0, 0.8) / self._dollars[_asset(row)]
        return max(int(units * 10**row.qty_decimals / row.lot_size), 1) * row.lot_size


def _asset(row: Instrument) -> str:
    return row.base_asset or row.symbol


class DepthMaker:
    """A simulated market maker of the demo, which keeps a ladder of orders on both sides.

    Now and then it renews the best level and a random one.
    """

    def __init__(self, prices: FairPrices, chance: random.Random) -> None:
        self._prices = prices
        self._chance = chance
        self._quotes: dict[tuple[str, str], dict[int, str]] = defaultdict(dict)

    def __call__(self) -> Iterator[Command]:
        """The commands of one step; cancels go first, so that the maker never crosses itself."""
        entries = []
        for row in self._prices.instruments:
            for side in SIDES:
                quotes, ladder = self._quotes[row.symbol, side], self._prices.ladder(row, side)
                kept = set(ladder)
                if self._chance.random() < RENEW_CHANCE:
                    kept -= {ladder[0], self._chance.choice(ladder)}
                yield from (
                    cancel_order(quotes.pop(price)) for price in sorted(quotes.keys() - kept)
                )
                for price in ladder:
                    if price not in quotes:
                        entries.append(
                            new_order(
                                row.symbol, side, self._prices.quantity(row, QUOTE_DOLLARS), price
                            )
                        )
                        quotes[price] = entries[-1].cl_ord_id
        yield from entries

    def keep_only(self, live_ids: set[str]) -> None:
        """Forget the quotes that have left the book, so that the next step enters them again."""
        for key, quotes in self._quotes.items():
            self._quotes[key] = {price: name for price, name in quotes.items() if name in live_ids}


class RandomTaker:
    """A simulated trader of the demo, which crosses the spread at random."""

    def __init__(self, prices: FairPrices, chance: random.Random) -> None:
        self._prices = prices
        self._chance = chance

    def __call__(self) -> Iterator[Command]:
        for row in self._prices.instruments:
            if self._chance.random() < TAKE_CHANCE:
                side, other = self._chance.sample(list(SIDES), 2)
                limit = self._prices.ladder(row, other)[LEVELS // 2]
                yield new_order(
                    row.symbol, side, self._prices.quantity(row, TAKE_DOLLARS), limit, tif="IOC"
                )


async def run_market(endpoint: str, seed: int, say: Callable[[str], None]) -> None:
    """Trade until canceled; a summary goes to `say` every REPORT_S seconds."""
    async with own_client(endpoint) as client:
        instruments = await furnish(client)
    prices = FairPrices(instruments, random.Random(seed))
    async with TaskGroup() as group:
        if any(row.base_asset for row in instruments):  # pairs and quotes need the same rules
            group.create_task(_make_market(endpoint, MAKERS[0], prices))
        for member in MAKERS[1:] + TAKERS:
            chance = random.Random(f"{seed}/{member}")
            kind: Callable[[FairPrices, random.Random], Strategy] = (
                DepthMaker if member in MAKERS else RandomTaker
            )
            group.create_task(_trade(endpoint, member, partial(kind, prices, chance), chance))
        group.create_task(_report(endpoint, instruments, say))
        while True:
            await asyncio.sleep(STEP_S)
            prices.step()


async def _make_market(endpoint: str, member: str, prices: FairPrices) -> None:
    quoters = []
    for row in prices.instruments:
        qty = Decimal(prices.quantity(row, 2 * QUOTE_DOLLARS)).scaleb(-row.qty_decimals)
        limits = qty * POSITION_QUOTES, Decimal(DEPOSITS[row.currency])
        config = MakerConfig(member, row.symbol, qty, *limits, decay_bp=1)
        quoters.append(Quoter(config, plain_instrument(row)))

    async def refresh() -> None:
        for row, quoter in zip(prices.instruments, quoters, strict=True):
            quoter.observe(time.time_ns(), prices.fair(row))

    def warn(problem: str) -> None:
        if problem:
            log.info("%s: %s", member, problem)

    async with own_client(endpoint, member) as client:
        await LiveMaker(client, quoters, warn).run(refresh, STEP_S)


async def _trade(
    endpoint: str, member: str, start: Callable[[], Strategy], chance: random.Random
) -> None:
    """Run a strategy. A lost session takes its orders with it, so the next starts from nothing."""
    async with own_client(endpoint, member) as client:
        while True:
            try:
                async with client.order_session(cancel_on_disconnect=True) as session:
                    strategy = start()
                    while True:
                        await session.send(strategy())
                        await asyncio.sleep(STEP_S * chance.uniform(0.5, 1.5))
            except ClientError as error:
                log.warning("%s: %s", member, error)
            await asyncio.sleep(RETRY_S)


async def _report(endpoint: str, instruments: list[Instrument], say: Callable[[str], None]) -> None:
    async with own_client(endpoint) as client:
        while True:
            await asyncio.sleep(REPORT_S)
            try:
                node = (await client.status()).nodes[0]
                books = [await client.order_book(row.symbol, depth=1) for row in instruments[:3]]
            except ClientError as error:
                log.warning("demo report: %s", error)
                continue
            quotes = ", ".join(_best(book) for book in books)
            say(f"{node.applied_seq} entries, {node.open_orders} open orders; {quotes}")


def _best(book: OrderBook) -> str:
    bid = decimal_price(book.bids[0].price) if book.bids else "-"
    ask = decimal_price(book.asks[0].price) if book.asks else "-"
    return f"{book.symbol} {bid}/{ask}"
