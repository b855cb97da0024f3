"""The methods of a client with `units="display"`.

Each runs on a twin that shares the client's state but works in API units, so that methods which
call each other convert nothing twice.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from typing import Any

from exchange.client.decimals import decimal_of
from exchange.client.display.answers import DisplayedSession, converter, shown
from exchange.client.display.arguments import bound_arguments, counted_options, refuse_negative
from exchange.client.orders.session import OrderSession
from exchange.client.transport.caller import Caller
from exchange.client.transport.streams import ResumingStream

_FOR_GATEWAYS = frozenset({"shared_session", "open_shared"})


def twin(client: Any, kind: type[Any]) -> Any:
    """An object of another class that shares all attributes with `client`."""
    other = object.__new__(kind)
    other.__dict__ = client.__dict__
    return other


@functools.cache
def display_class(own: type, plain: type) -> type:
    """A subclass of `own` that converts around every public method of its base `plain`."""
    if own is not plain:
        return type(own.__name__, (own, display_class(plain, plain)), {})
    methods = inspect.getmembers(plain, inspect.isfunction)
    converting = {name: _converting(one, plain) for name, one in methods if name[0] != "_"}
    return type(plain.__name__, (plain,), converting)


async def call_displayed(method: Callable[..., Any], raw: Any, /, *args: Any, **named: Any) -> Any:
    """Call a coroutine method of the client `raw` with displayed numbers, and return such."""
    named = await counted_options(raw, method.__name__, args, named)
    symbol, bound = _bind(method, (raw, *args), named)
    await refuse_negative(raw, method.__name__, bound.arguments)
    answer = await method(*bound.args, **bound.kwargs)
    if method.__name__ == "volume_curve":
        decimals = await raw.qty_decimals(symbol)
        return [decimal_of(one, decimals) for one in answer]
    return await shown(raw, symbol, answer)


def _converting(method: Callable[..., Any], plain: type[Any]) -> Callable[..., Any]:
    async def call(self: Any, /, *args: Any, **named: Any) -> Any:
        return _views_like(self, await call_displayed(method, twin(self, plain), *args, **named))

    def start(self: Any, /, *args: Any, **named: Any) -> Any:
        raw = twin(self, plain)
        symbol, bound = _bind(method, (raw, *args), named)
        match answer := method(*bound.args, **bound.kwargs):
            case ResumingStream():
                return answer.converted(functools.partial(converter, raw, symbol))
            case AsyncGenerator():
                return _pages(raw, symbol, answer)
            case OrderSession():
                return DisplayedSession(answer, raw)
        return _views_like(self, answer)

    return functools.wraps(method)(call if inspect.iscoroutinefunction(method) else start)


def _bind(
    method: Callable[..., Any], args: tuple[Any, ...], named: dict[str, Any]
) -> tuple[str, inspect.BoundArguments]:
    """The symbol that a call names, and its arguments for a client in API units."""
    if method.__name__ in _FOR_GATEWAYS:
        raise TypeError(
            f'{method.__name__} passes messages on unchanged and needs units="raw"; '
            "or use order_session and executions"
        )
    bound = bound_arguments(method, args, named)
    symbol = bound.arguments.get("symbol") or getattr(bound.arguments.get("request"), "symbol", "")
    return str(symbol), bound


def _views_like(client: Any, answer: Any) -> Any:
    """Give views, such as the client of one shard, the units of their parent."""
    if isinstance(answer, dict):
        return {name: _views_like(client, one) for name, one in answer.items()}
    return twin(answer, type(client)) if isinstance(answer, Caller) else answer


async def _pages(raw: Any, symbol: str, pages: AsyncGenerator[Any]) -> AsyncGenerator[Any]:
    async with aclosing(pages):
        async for page in pages:
            yield await shown(raw, symbol, page)
