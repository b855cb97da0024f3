"""The blocking client: the asynchronous one, driven by an event loop in a thread of its own.

Each method wraps the AsyncClient method of the same name. The book of `watch_book` changes
only while its next item is waited for.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Coroutine, Iterable, Sequence
from functools import wraps
from typing import Any, Concatenate, Self, cast

from exchange.api.v1.order_service_pb2 import CommandResult
from exchange.client.aio import AsyncClient
from exchange.client.blocking_generated import BlockingCalls
from exchange.client.direct_calls import DirectCalls, result_of
from exchange.client.display.methods import call_displayed
from exchange.client.loop_thread import LoopThread
from exchange.client.orders.commands import Command
from exchange.client.orders.session import OrderSession
from exchange.client.transport.caller import TIMEOUT_S, UnitsName
from exchange.client.transport.endpoints import Tls


def _direct[**P, R](
    method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Client, P], R]:
    @wraps(method)
    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> R:
        if self._thread.is_over:  # `run` raises RuntimeError with the cause
            return self._thread.run(method(self._client, *args, **kwargs))
        if self._is_displayed:
            return cast("R", result_of(call_displayed(method, self._direct_calls, *args, **kwargs)))
        return result_of(method(self._direct_calls, *args, **kwargs))

    return call


class BlockingSession:
    """A blocking order session: `with client.order_session() as session: session.send(...)`."""

    def __init__(self, thread: LoopThread, session: OrderSession) -> None:
        self._thread = thread
        self._session = session

    def __enter__(self) -> Self:
        self._thread.run(self._session.__aenter__())
        return self

    def __exit__(self, kind: type[BaseException] | None, *why: object) -> None:
        self._thread.run(self._session.__aexit__(kind, *why))

    def send(self, commands: Iterable[Command]) -> list[CommandResult]:
        """Send commands and block for their results, in order. Raises as `OrderSession.send`."""
        return self._thread.run(self._session.send(commands))


class Client(BlockingCalls):
    """Blocking, thread-safe client for the exchange.

    It takes the same arguments as `AsyncClient`.

    with Client("127.0.0.1:7001", member="alice") as client:
        outcome = client.submit_order("ABC", "buy", 10, "101.25")
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] = "127.0.0.1:7001",
        *,
        member: str | None = None,
        operator: str | None = None,
        token: str | None = None,
        tls: Tls | None = None,
        timeout: float = TIMEOUT_S,
        serving_only: bool = True,
        followers: bool = False,
        routed: bool = True,
        units: UnitsName | None = None,
    ) -> None:
        async def make() -> AsyncClient:
            return AsyncClient(
                endpoints,
                member=member,
                operator=operator,
                token=token,
                tls=tls,
                timeout=timeout,
                serving_only=serving_only,
                followers=followers,
                routed=routed,
                units=units,
            )

        self._thread = LoopThread()
        self._is_view, self._is_displayed = False, units == "display"
        self._shards: dict[str, Self] = {}
        try:
            self._client = self._thread.run(make())
            self._direct_calls = DirectCalls(self._client, self._thread)
        except BaseException:
            self._thread.stop()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End all calls and close the connections. Safe to call twice."""
        if not self._is_view:
            self._thread.stop(self._close)

    def shard(self, name: str) -> Self:
        """Return a client bound to the named shard. It closes with this one."""
        if name not in self._shards:
            view = copy.copy(self)
            view._is_view, view._client = True, self._thread.run(self._client.shard(name))
            view._direct_calls = DirectCalls(view._client, self._thread)
            self._shards[name] = view
        return self._shards[name]

    async def _close(self) -> None:
        self._direct_calls.disconnect()
        for view in self._shards.values():
            view._direct_calls.disconnect()
        await self._client.close()

    def order_session(self, *, cancel_on_disconnect: bool = False) -> BlockingSession:
        """Return a session for sending batches of commands; use it in a `with` statement.

        With `cancel_on_disconnect`, the exchange cancels the session's orders when it ends, and
        commands are not resent on a new connection.
        """
        session = self._client.order_session(cancel_on_disconnect=cancel_on_disconnect)
        return BlockingSession(self._thread, session)

    submit_order = _direct(AsyncClient.submit_order)
    cancel_order = _direct(AsyncClient.cancel_order)
    replace_order = _direct(AsyncClient.replace_order)
    send = _direct(AsyncClient.send)
