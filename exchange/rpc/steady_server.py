"""A gRPC server with an accept loop for each method, made by overriding two private classes.

grpcio's own loop waits on all registered methods again after every call, so that each call costs
time in the size of the API.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any, cast

from grpc import aio
from grpc._cython.cygrpc import (  # type: ignore[import-not-found]
    AioServer,
    _handle_rpc,
    _MethodResolver,
    _schedule_rpc_coro,
    get_working_loop,
)
from grpc.aio import _server

UNKNOWN_METHOD = ""
NO_METHODS = _MethodResolver([], {})

type Options = Sequence[tuple[str, int]]


class _Calls(AioServer):  # type: ignore[misc]  # the stubs do not know it
    """gRPC's low-level server, changed to run one accept loop for each registered method.

    It answers UNIMPLEMENTED to other methods.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        interceptors: Sequence[aio.ServerInterceptor],
        options: Options,
    ) -> None:
        super().__init__(loop, None, (), interceptors, tuple(options), None)
        self._events = loop
        self._doors = tuple(interceptors)
        self._handlers: dict[str, Any] = {}
        self._running: set[asyncio.Task[None]] = set()

    def add_registered_method_handlers(self, method_handlers: dict[str, Any]) -> None:
        self._handlers.update(method_handlers)
        super().add_registered_method_handlers(method_handlers)

    # The main loop waits for these two, which never return. They raise when the server stops.
    async def _request_call(self) -> None:
        while True:
            self._begin(await super()._request_call(), UNKNOWN_METHOD, NO_METHODS)

    async def _request_registered_call(self, method: bytes) -> None:
        name, resolver = method.decode(), _MethodResolver([], self._handlers)
        while True:
            self._begin(await super()._request_registered_call(method), name, resolver)

    def _begin(self, call: object, name: str, resolver: object) -> None:
        is_one_too_many = False
        answer = _handle_rpc(name, resolver, self._doors, call, self._events, is_one_too_many)
        task = self._events.create_task(_schedule_rpc_coro(answer, call, self._events, name))
        self._running.add(task)
        task.add_done_callback(self._running.discard)


class _Server(_server.Server):
    """gRPC's asyncio server, built on the low-level server with one accept loop per method."""

    def __init__(self, options: Options, interceptors: Sequence[aio.ServerInterceptor]) -> None:
        self._loop = get_working_loop()
        self._server = _Calls(self._loop, interceptors, options)


def build_server(options: Options, interceptors: Sequence[aio.ServerInterceptor]) -> aio.Server:
    """As `grpc.aio.server`; on the running event loop."""
    server: Any = _Server(options, interceptors)
    return cast("aio.Server", server)
