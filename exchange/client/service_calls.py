"""The event stream, discovery of services, and calls through any generated stub."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from functools import partial
from typing import Any, Self

import grpc

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub, RuntimeServiceStub
from exchange.client.caller import CLIENT_CLOSED, Caller
from exchange.client.errors import Fault, UnavailableError, error_of, read_fault
from exchange.client.events import EventCursor, Page, Position
from exchange.client.retry import Attempts
from exchange.client.streams import CallEndedError, ResumingStream, messages_of, read_message
from exchange.model.event_scan import Kinds

REGISTRATION_S = 2.0
"""A node that has just started hears from every service within this time."""

SERVICE_NOT_RUNNING = "SERVICE_NOT_RUNNING"


class Api:
    """The RPCs of one gRPC service: await a unary one, iterate a stream. Raises ClientError.

    Unary calls are retried while the server is unavailable, so they must be idempotent. Streams
    are not resumed.
    """

    def __init__(self, invoke: Callable[[str, Any], Any]) -> None:
        self._invoke = invoke

    def __getattr__(self, method: str) -> Callable[[Any], Any]:
        return partial(self._invoke, method)


class ServiceCalls(Caller):
    """Calls for services and their clients."""

    def api(self, stub: type) -> Api:
        """The RPCs of a generated stub class, on this client's connection."""
        return Api(partial(self._invoke, stub))

    def events(
        self, after: Position | int = 0, *, kinds: Kinds | None = None, linger_ms: int = 0
    ) -> ResumingStream[Page]:
        """Every event batch after a position, without gaps, across failovers."""
        cursor, stub = EventCursor(after, kinds, linger_ms), self._route.stub(EventServiceStub)
        start = cursor.position.seq + 1
        messages = messages_of(
            self, lambda _: stub.SubscribeEvents(cursor.request(), metadata=self._metadata), start
        )
        return ResumingStream(messages, lambda message: [cursor.page(message)], start)

    async def services(self) -> list[pb.ServiceStatus]:
        """The services registered with the cluster."""
        stub = self._route.stub(RuntimeServiceStub)
        return list((await self._call(stub.ListServices, pb.ListServicesRequest())).services)

    async def service_client(self, name: str) -> Self:
        """A client for the gRPC port of a service, with these credentials. It closes with this one.

        Raises UnavailableError SERVICE_NOT_RUNNING.
        """
        loop = asyncio.get_running_loop()
        deadline = loop.time() + min(REGISTRATION_S, self.timeout_s)
        while True:
            copies = [one for one in await self.services() if one.name == name]
            serving = [one for one in copies if one.state == "running" and "grpc" in one.endpoints]
            if serving:
                return self.redirected([one.endpoints["grpc"] for one in serving])
            if loop.time() >= deadline:
                message = (
                    f"the {name} service is {copies[0].state} and serves no API; see `exctl status`"
                    if copies
                    else f"the {name} service is not running; start `exchange service run {name}`"
                )
                raise UnavailableError(Fault("UNAVAILABLE", SERVICE_NOT_RUNNING, message))
            await asyncio.sleep(REGISTRATION_S / 8)

    async def service(self, name: str, stub: type) -> Api:
        """The RPCs of a generated stub class, served by the service of that name."""
        return (await self.service_client(name)).api(stub)

    def _invoke(self, stub: type, name: str, request: Any) -> Any:
        method = getattr(self._route.stub(stub), name)
        if isinstance(getattr(self.line.stub(stub), name), grpc.aio.UnaryStreamMultiCallable):
            return self._stream_once(method, request)
        return self._unary(method, request)

    async def _unary(self, method: Any, request: Any) -> Any:
        key = getattr(request, "request_id", "")
        return (await self._command(method, request, key, attempt_s=self.timeout_s))[0]

    async def _stream_once(self, method: Any, request: Any) -> AsyncGenerator[Any, None]:
        await self.connected(Attempts("", asyncio.get_running_loop().time() + self.timeout_s))
        call = method(request, metadata=self._metadata)
        try:
            while (message := await read_message(call)) is not None:
                yield message
        except grpc.aio.AioRpcError as error:
            raise error_of(read_fault(error)) from None
        except CallEndedError:
            raise UnavailableError(CLIENT_CLOSED) from None
        finally:
            call.cancel()
