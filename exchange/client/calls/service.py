"""The event stream, discovery of services, and calls through any generated stub."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from functools import partial
from typing import TYPE_CHECKING, Any, Self

import grpc

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.index import PER_SHARD_HOSTS
from exchange.api.v1.options_pb2 import Rules
from exchange.client.errors import Fault, UnavailableError, error_of, read_fault
from exchange.client.shards.calls import first_answer
from exchange.client.shards.routing import ShardRouting
from exchange.client.shards.services import shards_of
from exchange.client.transport.retry import RetryState
from exchange.client.transport.streams import (
    CallEndedError,
    ResumingStream,
    messages_of,
    read_message,
)
from exchange.rpc.catalogue import is_declared, rpc_of

if TYPE_CHECKING:
    from exchange.client.feeds.events import Page, Position
    from exchange.model.batches.event_scan import Kinds

REGISTRATION_S = 2.0
"""Every running service registers with a newly started node within this time."""

SERVICE_NOT_RUNNING = "SERVICE_NOT_RUNNING"


class Api:
    """A proxy for the RPCs of one gRPC service: await a unary one, iterate a stream.

    It raises ClientError.

    Unary calls are retried while the server is unavailable, so they must be idempotent. Streams
    are not resumed.
    """

    def __init__(self, invoke: Callable[[str, Any], Any]) -> None:
        self._invoke = invoke

    def __getattr__(self, method: str) -> Callable[[Any], Any]:
        return partial(self._invoke, method)


class ServiceCalls(ShardRouting):
    """The client's methods to read the raw event stream and to find and call services."""

    def api(self, stub: type) -> Api:
        """The RPCs of a generated stub class, on this client's connection."""
        return Api(partial(self._invoke, stub))

    def events(
        self,
        after: Position | int = 0,
        *,
        kinds: Kinds | None = None,
        linger_ms: int = 0,
        quiet_ms: int = 0,
    ) -> ResumingStream[Page]:
        """Every event batch after a position, without gaps, across failovers.

        With `kinds`, a page without batches comes only after `quiet_ms` without any page.
        """
        from exchange.client.feeds.events import EventCursor  # noqa: PLC0415 - slow to import

        cursor, stub = (
            EventCursor(after, kinds, linger_ms, quiet_ms),
            self._route.stub("EventService"),
        )
        start = cursor.position.seq + 1
        messages = messages_of(
            self, lambda _: stub.SubscribeEvents(cursor.request(), metadata=self._metadata), start
        )
        return ResumingStream(messages, lambda message: [cursor.page(message)], start)

    async def services(self, *, absent: bool = False) -> list[pb.ServiceStatus]:
        """List the registered services; `absent` adds those that are expected but missing."""
        stub = self._route.stub("RuntimeService")
        answer = await self._call(stub.ListServices, pb.ListServicesRequest())
        return [*answer.services, *(answer.absent if absent else ())]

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
                return self.redirected([one.endpoints["grpc"] for one in serving], name)
            if loop.time() >= deadline:
                message = (
                    f"the {name} service is {copies[0].state} and serves no API; see `exctl status`"
                    if copies
                    else f"the {name} service is not running; start `exchange service run {name}`"
                )
                raise UnavailableError(Fault("UNAVAILABLE", SERVICE_NOT_RUNNING, message))
            await asyncio.sleep(REGISTRATION_S / 8)

    async def service(self, name: str, stub: type) -> Api:
        """The RPCs of a generated stub class, served by the service of that name.

        For a per-shard service, each call goes to the instance that owns its symbol, order or
        trade. A call that names none raises SHARD_REQUIRED, except for market data.
        """
        if not self._runs_per_shard(name):
            client = await self.service_client(name)  # may reveal that there are shards
            if not self._runs_per_shard(name):
                return client.api(stub)
        return Api(partial(self._invoke_on_shards, name, stub))

    def _runs_per_shard(self, name: str) -> bool:
        return name in PER_SHARD_HOSTS and self.is_routed and len(self.shard_directory.shards) > 1

    def _invoke_on_shards(self, name: str, stub: type, rpc: str, request: Any) -> Any:
        rules = rpc_of(request).rules

        async def stream() -> AsyncGenerator[Any]:
            (shard,) = await shards_of(self, name, request, may_split=False)
            api = await self.via(shard).service(name, stub)
            async with aclosing(getattr(api, rpc)(request)) as messages:
                async for message in messages:
                    yield message

        async def attempt() -> tuple[Any, int]:
            parts = await shards_of(self, name, request, may_split=rules.shard != Rules.PER_SHARD)
            calls = [self._on_copy(shard, name, stub, rpc, part) for shard, part in parts.items()]
            if rules.router == "first_answer":
                return await first_answer(calls), 1
            first, *others = await asyncio.gather(*calls)
            for other in others:
                first.MergeFrom(other)
            return first, 1

        async def unary() -> Any:
            return (await self.following(attempt))[0]

        is_stream = isinstance(
            getattr(self.line.stub(stub), rpc), grpc.aio.UnaryStreamMultiCallable
        )
        return stream() if is_stream else unary()

    async def _on_copy(self, shard: str, name: str, stub: type, rpc: str, request: Any) -> Any:
        known = self.shard_directory.services
        if (shard, name) not in known:
            known[shard, name] = (await self.via(shard).service_client(name)).endpoints
        try:
            return await getattr(self.redirected(known[shard, name], name).api(stub), rpc)(request)
        except UnavailableError:
            known.pop((shard, name), None)
            raise

    def _invoke(self, stub: type, name: str, request: Any) -> Any:
        method = getattr(self._route.stub(stub), name)
        if isinstance(getattr(self.line.stub(stub), name), grpc.aio.UnaryStreamMultiCallable):
            return self._stream_once(method, request)
        return self._unary(method, request)

    async def _unary(self, method: Any, request: Any) -> Any:
        key = getattr(request, "request_id", "")
        if not (self.probes_services and self._service_name):
            return (await self._command(method, request, key, attempt_s=self.timeout_s))[0]
        from exchange.client.transport.service_probe import probing  # noqa: PLC0415 - gateways only

        attempts = RetryState(key, asyncio.get_running_loop().time() + self.timeout_s)
        call = self._command(method, request, key, attempt_s=self.timeout_s, attempts=attempts)
        is_read = not is_declared(request) or rpc_of(request).rules.read
        name, copies = self._service_name, len(self.endpoints)
        answer, _ = await probing(
            call, attempts, lambda: self.line, name, copies=copies, is_read=is_read
        )
        return answer

    async def _stream_once(self, method: Any, request: Any) -> AsyncGenerator[Any]:
        await self.connected(RetryState("", asyncio.get_running_loop().time() + self.timeout_s))
        line, call = self.line, method(request, metadata=self._metadata)
        try:
            while (message := await read_message(call)) is not None:
                yield message
        except grpc.aio.AioRpcError as error:
            raise error_of(read_fault(error)) from None
        except CallEndedError:
            raise UnavailableError(self.why_cancelled(line)) from None
        finally:
            call.cancel()
