"""The market maker's request mix of `exchange bench --mix maker`.

It has 60 % replaces, 15 % cancels, 15 % new quotes and 10 % orders that trade.

Sessions buy and sell in turn. They trade at the middle price, where no quote is, so that no cancel
or replace finds its order filled.
"""

from __future__ import annotations

import asyncio
import itertools
import random
import secrets
from collections.abc import Awaitable, Callable
from typing import Literal, NamedTuple

import click

from exchange.client import AsyncClient, cancel_order
from exchange.client.messages import Instrument
from exchange.model.notation.price_scale import PriceScale

QUOTES = 16
"""Per session. Each has at most one request in flight."""

LEVELS = 5
TRADE_EVERY = 10
REPLACES = 4
"""Of each quote, between its entry and its cancel."""


class MakerRequest(NamedTuple):
    """A new order, replace or cancel of the benchmark's market maker mix, in any protocol.

    `target` is the order that a replace or cancel names.
    """

    kind: Literal["new", "replace", "cancel"]
    cl_ord_id: str
    target: str
    buys: bool
    price: int


Ask = Callable[[MakerRequest], Awaitable[str]]
"""Sends a request. Returns why it was refused; "" if it was not."""


class MakerMixMarket:
    """The instrument, quantity, prices and client order ids of one market maker benchmark."""

    def __init__(self, listed: Instrument, middle: int) -> None:
        self.listed, self.scale, self.middle = listed, PriceScale.of(listed), middle
        self.qty = listed.min_order_qty + -listed.min_order_qty % listed.lot_size
        self.run = f"m{secrets.token_hex(3)}"
        self.ids = (f"{self.run}{number:x}" for number in itertools.count())

    def quote_prices(self, *, buys: bool) -> list[int]:
        """The ticks next to the middle on one side."""
        prices, price = [], self.middle
        for _ in range(LEVELS):
            price += -tick_at(self.listed, price - 1) if buys else tick_at(self.listed, price)
            prices.append(price)
        return prices


def tick_at(listed: Instrument, price: int) -> int:
    """The tick size that applies at a price."""
    ticks = [row.tick_size for row in listed.tick_table if row.from_price <= price]
    return (ticks or [listed.tick_size])[-1]


async def empty_market(client: AsyncClient, symbol: str, price: str | None) -> MakerMixMarket:
    """The market around `price`, or the reference price. Raises unless the book is empty."""
    listed, book = await client.get_instrument(symbol), await client.order_book(symbol, depth=1)
    if book.bids or book.asks:
        raise click.ClickException(
            f"{symbol} has open orders, and --mix maker could trade with them; use a test symbol"
        )
    reference = listed.reference_price
    if price is None and not reference:
        raise click.ClickException(f"{symbol} has no reference price; give --price")
    middle = reference - reference % tick_at(listed, reference)
    market = MakerMixMarket(listed, middle if price is None else PriceScale.of(listed).units(price))
    if market.quote_prices(buys=True)[-1] <= 0:
        raise click.ClickException(
            f"{LEVELS} bids do not fit below {market.scale.text(market.middle)}; "
            "give a higher --price"
        )
    return market


async def cancel_leftovers(client: AsyncClient, market: MakerMixMarket) -> None:
    """Cancel the run's open orders of one member, since a venue may keep them after a logout."""
    orders = await client.list_orders(symbol=market.listed.symbol, live_only=True)
    cancels = [cancel_order(order_id=one.order_id) for one in orders if market.run in one.cl_ord_id]
    if not cancels:
        return
    async with client.order_session() as session:
        for result in await session.send(cancels):
            if not result.reports:
                raise click.ClickException(
                    f"cancel the open orders in {market.listed.symbol}: {result.fault.message}"
                )


class _Quote(NamedTuple):
    """One quote of the benchmark's market maker. Without a `cl_ord_id` it is not in the book."""

    cl_ord_id: str = ""
    price: int = 0
    replaces_left: int = 0


class BenchMaker:
    """Generates one session's market maker mix for `exchange bench`, with quotes on one side."""

    def __init__(self, market: MakerMixMarket, ask: Ask, *, buys: bool) -> None:
        self._market, self._ask, self._buys = market, ask, buys
        self._prices, self._sent = market.quote_prices(buys=buys), itertools.count()
        self._random = random.Random(0)
        self._idle: asyncio.Queue[_Quote] = asyncio.Queue()
        for number in range(QUOTES):  # so that the quotes are not all canceled at the same time
            self._idle.put_nowait(_Quote(replaces_left=number % (REPLACES + 2)))

    async def send(self, ids: list[str]) -> list[str]:
        """Send as many requests as there are `ids`. Returns why each was refused, or "".

        They get the market's ids instead, which fit an OUCH token whole.
        """
        return [await self._next(next(self._market.ids)) for _ in ids]

    async def _next(self, new_id: str) -> str:
        if next(self._sent) % TRADE_EVERY == 0:
            return await self._ask(MakerRequest("new", new_id, "", self._buys, self._market.middle))
        quote = await self._idle.get()
        price = self._random.choice([one for one in self._prices if one != quote.price])
        request = MakerRequest("new", new_id, quote.cl_ord_id, self._buys, price)
        if not quote.cl_ord_id:
            after = _Quote(new_id, price, quote.replaces_left)
        elif quote.replaces_left:
            request = request._replace(kind="replace")
            after = _Quote(new_id, price, quote.replaces_left - 1)
        else:
            request, after = request._replace(kind="cancel"), _Quote(replaces_left=REPLACES)
        why = await self._ask(request)
        self._idle.put_nowait(quote if why else after)
        return why
