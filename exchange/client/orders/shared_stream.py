"""A server stream on a channel. It is read like a gRPC call of its own."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.order_channel import Lane, LaneEnd, LaneKey, OrderChannel
from exchange.client.transport.caller import Caller
from exchange.rpc.catalogue import rpc_of

WINDOW_BYTES = 1 << 20
"""Flow control window: bytes that the node may send ahead of the reader."""


class SharedStream:
    """A server stream on the order channel, or on its own gRPC call if there is no channel."""

    def __init__(self, caller: Caller, request: Any) -> None:
        self._caller, self._request, self._line = caller, request, caller.line
        self._source: Any = None

    async def read(self) -> Any:
        """The next message, or EOF. Raises as a gRPC call does."""
        if self._source is None:
            caller, rpc = self._caller, rpc_of(self._request)
            if opened := await caller.open_channel(self._line):
                self._source = StreamLane(*opened, self._request)
            else:
                method = getattr(self._line.stub(rpc.service.name), rpc.name)
                self._source = method(self._request, metadata=caller.metadata)
                self._line.hold(self._source)
        return await self._source.read()

    def cancel(self) -> None:
        """End the stream."""
        if self._source is not None:
            self._source.cancel()


class StreamLane(Lane):
    """An order channel's lane that receives a server stream or live execution reports."""

    def __init__(
        self, channel: OrderChannel, key: LaneKey, request: Any, *, is_tail: bool = False
    ) -> None:
        rpc = rpc_of(request)
        terms = pb.LaneOpen(
            delegation=key.delegation,
            routing=key.routing,
            stream_rpc=rpc.name,
            stream_request=request.SerializeToString(),
            tail=is_tail,
        )
        super().__init__(channel, terms, WINDOW_BYTES)
        self._parse = rpc.response_class.FromString
        self._messages: deque[Any] = deque()
        self._arrived = asyncio.Event()
        self._ending: LaneEnd | None = None
        self._consumed = 0

    async def read(self) -> Any:
        if not await self._wait():
            return grpc.aio.EOF
        raw = self._messages.popleft()
        self._consumed += len(raw)
        if self._consumed >= WINDOW_BYTES // 2 and self._ending is None:
            self.channel.send(pb.LaneRequest(lane=self.number, credit=self._consumed))
            self._consumed = 0
        return self._parse(raw)

    async def _wait(self) -> bool:
        """For a message; False if the stream has ended normally."""
        while not self._messages:
            if self._ending is not None:
                if self._ending.error is None:
                    raise asyncio.CancelledError
                if self._ending.error.code() is grpc.StatusCode.OK:
                    return False
                raise self._ending.error
            self._arrived.clear()
            await self._arrived.wait()
        return True

    def cancel(self) -> None:
        """End the stream."""
        self.leave()
        self.ended(LaneEnd(None))

    def receive(self, response: pb.LaneResponse) -> None:
        """Queue a message."""
        self._messages.append(response.message)
        self._arrived.set()

    def ended(self, ending: LaneEnd) -> None:
        """The reader learns of it after the queued messages."""
        self._ending = ending
        self._arrived.set()
