"""Keep the gRPC server alive when a call's method name is not valid text.

grpcio's main loop decodes unregistered method names, and a failure there ends the server. This
overrides two of its private classes to refuse such calls without decoding the name.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any, TypeAlias, cast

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

Options: TypeAlias = Sequence[tuple[str, int]]


class _Calls(AioServer):  # type: ignore[misc]  # the stubs do not know it
    """Takes the calls of methods that are registered; answers UNIMPLEMENTED to others."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        interceptors: Sequence[aio.ServerInterceptor],
        options: Options,
    ) -> None:
        super().__init__(loop, None, (), interceptors, tuple(options), None)
        self._events = loop
        self._doors = tuple(interceptors)
        self._refusals: set[asyncio.Task[None]] = set()

    # The main loop waits for the first such call, and there never is one. Raises when it stops.
    async def _request_call(self) -> None:
        is_one_too_many = False
        while True:
            call = await super()._request_call()
            refusal = _handle_rpc(
                UNKNOWN_METHOD, NO_METHODS, self._doors, call, self._events, is_one_too_many
            )
            task = self._events.create_task(
                _schedule_rpc_coro(refusal, call, self._events, UNKNOWN_METHOD)
            )
            self._refusals.add(task)
            task.add_done_callback(self._refusals.discard)


class _Server(_server.Server):
    """As gRPC makes it, with other calls."""

    def __init__(self, options: Options, interceptors: Sequence[aio.ServerInterceptor]) -> None:
        self._loop = get_working_loop()
        self._server = _Calls(self._loop, interceptors, options)


def build_server(options: Options, interceptors: Sequence[aio.ServerInterceptor]) -> aio.Server:
    """As `grpc.aio.server`; on the running event loop."""
    server: Any = _Server(options, interceptors)
    return cast("aio.Server", server)
