"""Answers, streams, books and sessions in displayed units."""

from __future__ import annotations

import asyncio
import dataclasses
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal
from typing import Any, NamedTuple, Self

from google.protobuf.message import Message

from exchange.client.calls.generated import PlainCalls
from exchange.client.decimals import decimal_of
from exchange.client.display.arguments import raw_argument
from exchange.client.displayed import Displayed, Known, Units, has_units, symbols_in, units_of
from exchange.client.errors import ClientError
from exchange.client.feeds.local_book import Level, LocalBook
from exchange.client.orders.outcome import MassCancelOutcome, OrderOutcome
from exchange.client.orders.session import OrderSession


class DisplayedLevel(NamedTuple):
    """A price level in displayed units."""

    price: Decimal
    qty: Decimal
    order_count: int


class DisplayedBook:
    """A `LocalBook` whose levels are in displayed units. `raw` is the book itself."""

    def __init__(self, raw: LocalBook, known: Known) -> None:
        self.raw, self._known = raw, known

    def __getattr__(self, name: str) -> Any:
        if name in {"best_bid", "best_ask"}:
            return (level := getattr(self.raw, name)) and self._level(level)
        if name in {"symbol", "seq", "phase", "conflated", "loads"}:
            return getattr(self.raw, name)
        raise AttributeError(f"a displayed book has no {name!r}; `.raw` is the LocalBook")

    def bids(self, depth: int | None = None) -> list[DisplayedLevel]:
        """Buy levels, highest first."""
        return list(map(self._level, self.raw.bids(depth)))

    def asks(self, depth: int | None = None) -> list[DisplayedLevel]:
        """Sell levels, lowest first."""
        return list(map(self._level, self.raw.asks(depth)))

    def _level(self, level: Level) -> DisplayedLevel:
        decimals, scale = units_of(self._known, self.raw.symbol)
        price, qty = scale.decimal(level.price), decimal_of(level.qty, decimals)
        return DisplayedLevel(price, qty, level.order_count)


class DisplayedSession:
    """An `OrderSession` that takes prepared orders, and answers in displayed units."""

    def __init__(self, raw: OrderSession, client: PlainCalls) -> None:
        vars(self).update(_raw=raw, _client=client)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._raw, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._raw, name, value)

    async def __aenter__(self) -> Self:
        await self._raw.__aenter__()
        return self

    async def __aexit__(self, *why: object) -> None:
        await self._raw.__aexit__(*why)

    async def send(self, commands: Iterable[Any]) -> Any:
        return await self._shown(self._raw.send(list(map(raw_argument, commands))))

    async def post(self, commands: Iterable[Any]) -> list[asyncio.Task[Any]]:
        parts = await self._raw.post(list(map(raw_argument, commands)))
        return [asyncio.create_task(self._shown(part)) for part in parts]

    async def _shown(self, pending: Any) -> Any:
        return await shown(self._client, "", await pending)


async def shown(client: PlainCalls, symbol: str, answer: Any) -> Any:
    """An answer in displayed units. Parts that name no symbol are of `symbol`."""
    return (await converter(client, symbol, answer))(answer)


async def converter(client: PlainCalls, symbol: str, answer: Any) -> Callable[[Any], Any]:
    """Look up the units of an answer; returns the function that converts it or its parts."""
    known = {one: await _look_up(client, one) for one in set(_symbols(answer, symbol)) if one}

    def convert(value: Any) -> Any:
        match value:
            case Message() if has_units(value.DESCRIPTOR):
                return Displayed(value, known, symbol)
            case OrderOutcome() | MassCancelOutcome():
                return dataclasses.replace(value, reports=tuple(map(convert, value.reports)))
            case LocalBook():
                return DisplayedBook(value, known)
            case list():
                return list(map(convert, value))
        return value

    return convert


def _symbols(answer: Any, symbol: str) -> Iterator[str]:
    if isinstance(answer, Message):
        yield from symbols_in(answer, symbol)
    else:
        for part in answer if isinstance(answer, list) else getattr(answer, "reports", ()):
            yield from _symbols(part, symbol)


async def _look_up(client: PlainCalls, symbol: str) -> Units | Exception:
    try:
        return Units(await client.qty_decimals(symbol), await client.price_scale(symbol))
    except (ClientError, RuntimeError) as error:  # RuntimeError: the client was closed
        # Raised when a number is read. Here it would hide the outcome of an executed command.
        return error
