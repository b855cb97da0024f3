"""SubmitOrder, CancelOrder and ReplaceOrder on a channel, with the results of the unary calls."""

from __future__ import annotations

import asyncio
from typing import Any

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.command_tracker import CommandTracker
from exchange.client.channel.order_channel import (
    Lane,
    LaneEnd,
    LaneKey,
    OrderChannel,
    error_in,
    in_doubt,
    rpc_error,
)
from exchange.protocols.gateway_link.commands import AnyCommand, PlainOrder
from exchange.protocols.gateway_link.reports import read_results

CALLS: dict[type, tuple[str, str, Any]] = {
    pb.SubmitOrderRequest: ("order", "submit", pb.SubmitOrderResponse),
    pb.CancelOrderRequest: ("cancel", "cancel", pb.CancelOrderResponse),
    pb.ReplaceOrderRequest: ("replace", "replace", pb.ReplaceOrderResponse),
}
"""By request class: its field, the field of OrderCommand, and the response class."""

REQUEST_BYTES_MAX = 1024
"""A larger request is sent as a unary call, whose errors name the field that is too long."""

UNANSWERED_MAX = 1024
"""In-flight limit per caller. Further orders wait for a call slot; cancels get twice the limit."""

BATCH_MAX = 64
"""Commands that the node admits or refuses together."""

IDLE_TICKS = 8

_Call = tuple[asyncio.Future[Any], Any, asyncio.TimerHandle]


def fits_lane(request: Any) -> bool:
    """Whether a request fits a call lane. A PlainOrder stands for a SubmitOrderRequest."""
    if type(request) is PlainOrder:
        texts = request.cl_ord_id, request.symbol, request.account, request.source, request.tags
        return len("".join(texts)) <= REQUEST_BYTES_MAX // 4
    return type(request) in CALLS and 0 < request.ByteSize() <= REQUEST_BYTES_MAX


def command_in(request: Any) -> AnyCommand:
    """The command of such a request."""
    return request if type(request) is PlainOrder else getattr(request, CALLS[type(request)][0])


def response_to(request: Any, message: pb.OrderSessionResponse, result: pb.CommandResult) -> Any:
    """The unary response that a result stands for."""
    make = pb.SubmitOrderResponse if type(request) is PlainOrder else CALLS[type(request)][2]
    return make(header=message.header, reports=result.reports, omitted_count=result.omitted_count)


class CallLane(Lane):
    """An order channel's lane for one caller's unary order calls. It closes itself when idle."""

    def __init__(self, channel: OrderChannel, key: LaneKey) -> None:
        super().__init__(channel, pb.LaneOpen(delegation=key.delegation, routing=key.routing))
        channel.calls[key] = self
        self._key = key
        self._loop = asyncio.get_running_loop()
        self._machine = CommandTracker[_Call]()
        self._idle_ticks = 0

    def has_room(self, request: Any) -> bool:
        """Whether a request may be sent at once. Calls that timed out count until answered."""
        is_cancel = type(request) is pb.CancelOrderRequest
        return self._machine.unanswered < (2 if is_cancel else 1) * UNANSWERED_MAX

    @property
    def is_clogged(self) -> bool:
        """Whether the backlog of timed-out calls is too large to accept more."""
        return self._machine.unanswered >= 3 * UNANSWERED_MAX

    def call(self, request: Any, timeout: float) -> asyncio.Future[Any]:
        """Queue a command; its future gets the response or AioRpcError. Client close cancels it."""
        future, machine = self._loop.create_future(), self._machine
        message = machine.encode(command_in(request))
        machine.add(message, (future, request, self._loop.call_later(timeout, _time_out, future)))
        if len(machine.unsent) == 1:
            self.channel.before_write.append(self._flush)
            self.channel.wake.set()
        return future

    def _flush(self) -> None:
        limits, self._idle_ticks = self.channel.limits, 0
        most = min(BATCH_MAX, limits.commands_max)
        for message in self._machine.messages(most, limits.message_bytes_max):
            self.channel.send_commands(self.number, message)

    def receive(self, response: pb.LaneResponse) -> None:
        """Resolve the futures of the calls that `response` answers."""
        for number in response.request_nos:
            _fail(self._machine.settle(number).tag, error_in(response.status))
        message = pb.OrderSessionResponse.FromString(response.message)
        for result in message.results:
            call = self._machine.settle(result.request_no).tag
            _resolve(call, response_to(call[1], message, result))

    def receive_records(self, first_no: int, records: bytes) -> None:
        """Resolve the futures of the plain orders that `records` answers."""
        for number, result in enumerate(read_results(records), first_no):
            _resolve(self._machine.settle(number).tag, result)

    def ended(self, ending: LaneEnd) -> None:
        """Fail all pending calls."""
        del self.channel.calls[self._key]
        error = ending.error
        self._machine.requeue()
        for post in self._machine.drop():
            _fail(post.tag, error if error is None or ending.is_settled else in_doubt(error))

    def tick(self) -> None:
        """Close the lane once it is idle, because the node counts it as an open call."""
        machine = self._machine
        self._idle_ticks += 1
        if self.channel.is_retired:  # no new calls come, so only those that still wait count
            is_idle = all(post.tag[0].done() for post in (*machine.unsent, *machine.sent.values()))
        else:
            is_idle = not machine.unanswered and self._idle_ticks > IDLE_TICKS
        if is_idle:
            del self.channel.calls[self._key]
            self.leave()


def _resolve(call: _Call, response: object) -> None:
    future, _, timer = call
    timer.cancel()
    if not future.done():
        future.set_result(response)


def _fail(call: _Call, error: Exception | None) -> None:
    future, _, timer = call
    timer.cancel()
    if error is None:
        future.cancel()
    elif not future.done():
        future.set_exception(error)


def _time_out(future: asyncio.Future[Any]) -> None:
    if not future.done():
        future.set_exception(rpc_error(grpc.StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded"))
