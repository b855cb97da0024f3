"""An order channel that the calling thread writes and reads itself, one command at a time.

gRPC's public blocking streams pass every message through two more threads, which costs more than
a unary call. This uses the operations that they are built on.
"""

from __future__ import annotations

import time
from typing import Any

import grpc
from grpc._cython import cygrpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.call_lane import command_in, response_to
from exchange.client.channel.order_channel import (
    ORDER_CHANNEL,
    LaneKey,
    RpcError,
    error_in,
    rpc_error,
)
from exchange.protocols.gateway_link.commands import message_of

IDLE_S = 2.0
"""Idle timeout. The stream is not read between commands, so it could otherwise go stale."""

LANE = 1
_CANCELLED = cygrpc.StatusCode.cancelled


class NotOpenError(Exception):
    """The order channel is not open, and the command was not sent."""


class BlockingChannel:
    """Synchronous order stream for one caller at a time; another thread must poll `watch`.

    Raises ValueError if the gRPC channel is closed.
    """

    def __init__(self, channel: Any, key: LaneKey) -> None:
        self.is_over = False
        self._key = key
        self._is_open = self._has_timed_out = False
        self._deadline: float | None = None
        self._used_at = time.monotonic()
        start = (
            cygrpc.SendInitialMetadataOperation(key.shared, 0),
            cygrpc.SendMessageOperation(b"", 0),
            cygrpc.ReceiveInitialMetadataOperation(0),
            cygrpc.ReceiveMessageOperation(0),
        )
        batches = (start, "start"), ((cygrpc.ReceiveStatusOnClientOperation(0),), "status")
        self._due = len(batches)
        self._call = channel._channel.segregated_call(
            cygrpc.PropagationConstants.GRPC_PROPAGATE_DEFAULTS,
            *(ORDER_CHANNEL.encode(), None, None, key.shared, None, batches, None, None),
        )

    def call(self, request: Any, timeout: float) -> Any:
        """Send a command and return its unary response. Raises AioRpcError or NotOpenError."""
        message = pb.OrderChannelRequest()
        lane = message.lanes.add(lane=LANE, commands=message_of([command_in(request)], 0))
        self._deadline = time.monotonic() + timeout
        try:
            if not self._is_open:
                self._open()
                lane.open.delegation, lane.open.routing = self._key.delegation, self._key.routing
            part = self._exchange(message.SerializeToString())
        except BaseException:  # incl. KeyboardInterrupt: the next call would get this response
            self.close()
            raise
        finally:
            self._used_at, self._deadline = time.monotonic(), None
        if self._has_timed_out:  # just as the answer came
            self.close()
        if part.HasField("status"):
            if not part.request_nos:
                self.close()
            raise error_in(part.status)
        response = pb.OrderSessionResponse.FromString(part.message)
        return response_to(request, response, response.results[0])

    def watch(self) -> bool:
        """Cancel an overdue command; return whether the channel has been idle for IDLE_S."""
        now, deadline = time.monotonic(), self._deadline
        if deadline is not None and now > deadline:
            self._has_timed_out = True
            self._call.cancel(_CANCELLED, "timed out")
        return deadline is None and now > self._used_at + IDLE_S

    def close(self) -> None:
        """Close the stream. Must not run concurrently with `call`."""
        if not self.is_over:
            self.is_over = True
            self._call.cancel(_CANCELLED, "closed")
            while self._due:  # gRPC frees a call once all its events have been taken
                self._event()

    def _open(self) -> None:
        if self._receive("start") is None:
            raise self._loss() if self._has_timed_out else NotOpenError
        self._is_open = True

    def _exchange(self, raw: bytes) -> pb.LaneResponse:
        operations: Any = cygrpc.SendMessageOperation(raw, 0), cygrpc.ReceiveMessageOperation(0)
        if not self._call.operate(operations, "message"):
            raise NotOpenError
        while True:
            self._due += 1
            if (response := self._receive("message")) is None:
                raise self._loss()
            if response.lanes:
                return response.lanes[0]
            if response.HasField("end"):
                raise error_in(response.end)
            if not self._call.operate((cygrpc.ReceiveMessageOperation(0),), "message"):
                raise self._loss()

    def _receive(self, tag: str) -> pb.OrderChannelResponse | None:
        while (event := self._event()).tag != tag:
            pass  # the status: the stream has ended, and the message, if any, comes next
        raw = event.batch_operations[-1].message()
        return None if raw is None else pb.OrderChannelResponse.FromString(raw)

    def _event(self) -> Any:
        self._due -= 1
        try:
            return self._call.next_event()
        except BaseException:  # gRPC has cancelled and freed the call
            self._due = 0
            raise

    def _loss(self) -> RpcError:
        if self._has_timed_out:
            return rpc_error(grpc.StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded")
        return rpc_error(grpc.StatusCode.UNAVAILABLE, "the connection was lost")
