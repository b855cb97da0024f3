"""In-process gRPC servers and channels. They carry any unary or server-streaming RPC."""

from __future__ import annotations

import asyncio
import contextvars
import itertools
from collections.abc import Callable, Sequence
from typing import Any

from grpc import ChannelConnectivity, StatusCode, aio

from chaos.outages.virtual.calls import Call, status_error

FIRST_PORT = 7001
RECONNECT_S = 0.05


class Network:
    """An in-process gRPC network: the servers that listen, by HOST:PORT."""

    def __init__(self) -> None:
        self.servers: dict[str, _Server] = {}
        self.free_ports = itertools.count(FIRST_PORT)

    def build_server(self, *_: object) -> _Server:
        """As `steady_server.build_server`. Interceptors only concern credentials: none runs."""
        return _Server(self)

    def open_channel(self, endpoints: Sequence[str], *_: object, **__: object) -> _Channel:
        return _Channel(self, endpoints)


class _Server:
    """An in-process stand-in for a gRPC server."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._address = ""
        self._handlers: dict[str, Any] = {}
        self._calls: dict[Call, None] = {}
        self._variables = contextvars.copy_context()
        self._stopped = asyncio.Event()

    def add_generic_rpc_handlers(self, handlers: object) -> None:
        """Every service also registers its methods by name."""

    def add_registered_method_handlers(self, service: str, handlers: dict[str, Any]) -> None:
        for name, handler in handlers.items():
            self._handlers[f"/{service}/{name}"] = handler

    def add_insecure_port(self, address: str) -> int:
        host, _, wanted = address.rpartition(":")
        port = int(wanted) or next(self._network.free_ports)
        self._address = f"{host}:{port}"
        return port

    async def start(self) -> None:
        self._network.servers[self._address] = self

    async def stop(self, grace_s: float | None) -> None:
        self._network.servers.pop(self._address, None)
        for call in self._calls:
            call.end(status_error(StatusCode.UNAVAILABLE, "the server has stopped"))
        self._stopped.set()

    async def wait_for_termination(self) -> None:
        await self._stopped.wait()

    def accept(self, call: Call, path: str, request: bytes, options: dict[str, Any]) -> None:
        handler = self._handlers.get(path)
        if handler is None or handler.request_streaming:  # orders fall back to unary calls
            call.end(status_error(StatusCode.UNIMPLEMENTED, f"{path} is not served in process"))
            return
        self._calls[call] = None
        call.add_done_callback(self._calls.pop)
        call.start(handler, request, options, self._variables.copy())


class _Channel:
    """An in-process stand-in for a gRPC channel."""

    def __init__(self, network: Network, endpoints: Sequence[str]) -> None:
        self._network = network
        self._endpoints = endpoints
        self._calls: dict[Call, None] = {}

    def unary_unary(self, *args: Any, **options: Any) -> _Method:
        return _Method(self, *args, **options)

    stream_stream = unary_unary

    def unary_stream(self, *args: Any, **options: Any) -> _Method:
        return _StreamMethod(self, *args, **options)

    def get_state(self, *, try_to_connect: bool = False) -> ChannelConnectivity:
        return ChannelConnectivity.READY if self._server() else ChannelConnectivity.CONNECTING

    async def wait_for_state_change(self, state: ChannelConnectivity) -> None:
        await asyncio.sleep(RECONNECT_S)

    async def close(self) -> None:
        for call in self._calls:
            call.cancel()

    def send(self, call: Call, path: str, request: bytes, options: dict[str, Any]) -> None:
        self._calls[call] = None
        call.add_done_callback(self._calls.pop)
        if server := self._server():
            server.accept(call, path, request, options)
        else:
            call.end(status_error(StatusCode.UNAVAILABLE, "Connection refused"))

    def _server(self) -> _Server | None:
        servers = map(self._network.servers.get, self._endpoints)
        return next(filter(None, servers), None)


class _Method:
    """An in-process stand-in for a gRPC channel's callable of one unary method."""

    def __init__(
        self,
        channel: _Channel,
        path: str,
        request_serializer: Callable[[Any], bytes] | None = None,
        response_deserializer: Callable[[bytes], Any] | None = None,
        **_: object,
    ) -> None:
        self._channel = channel
        self._path = path
        self._encode = request_serializer or bytes
        self._decode = response_deserializer

    def __call__(self, request: Any = b"", **options: Any) -> Call:
        call = Call(self._decode)
        self._channel.send(call, self._path, self._encode(request), options)
        return call


@aio.UnaryStreamMultiCallable.register
class _StreamMethod(_Method):
    """An in-process callable of a server-streaming RPC. The client recognises it by this type."""
