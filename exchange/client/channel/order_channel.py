"""An OrderChannel stream, which multiplexes logical streams ("lanes") over one gRPC call.

Requests queued in one event loop iteration are batched into one message. The channel never
reconnects: when it ends, each lane gets the error and decides what to retry on the next one.

A service's channel moves to a gateway link if it is offered one. The call then only stays open.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, NamedTuple

import grpc

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.client.channel.command_tracker import CommandMessage
from exchange.client.channel.gateway_link import GatewayLinkClient, OnFrame
from exchange.client.errors import DETAILS_KEY, read_fault
from exchange.model.notation.price_scale import PRICE_SCALES_KEY
from exchange.model.store.shards import ROUTING_KEY
from exchange.protocols.gateway_link import frames
from exchange.rpc.catalogue import DIRECT_KEY

Metadata = tuple[tuple[str, str], ...]
RpcError = grpc.aio.AioRpcError
Dial = Callable[[pb.LinkOffer, OnFrame], Awaitable[GatewayLinkClient | None]]

ORDER_CHANNEL = "/exchange.api.v1.OrderService/OrderChannel"
DELEGATION_KEY = "lockstep-service"
_CREDENTIAL_KEYS = {
    "lockstep-member",
    "lockstep-operator",
    "authorization",
    PRICE_SCALES_KEY,
    DIRECT_KEY,
}

TICK_S = 0.375
SILENT_TICKS = 4
"""With several endpoints, fail over after this many silent ticks with session commands pending.

A blocked event loop counts as one tick, so a busy client does not blame the node.
"""

IDLE_TICKS = 80
"""Ticks after which a channel without lanes is closed."""

REOPEN_S = 1.0
"""Delay before reopening a refused channel; calls are unary meanwhile."""

LAST_WRITE_S = 0.1
"""Shutdown wait for the writer: a write on a stream cancelled before it began never returns."""

LAST_FRAMES_S = 0.25
"""How long a link is still read after its call has ended, which may overtake the last answers."""

GATHER_TURNS_MAX = 3
"""Further turns of the event loop in which frames may join one write, and so one log entry."""

MESSAGE_BYTES_SPARE = 64
LANE_BYTES_SPARE = 32
_CODES = {code.value[0]: code for code in grpc.StatusCode}
_UNSUPPORTED = frozenset({"UNIMPLEMENTED", "PERMISSION_DENIED"})


class LaneKey(NamedTuple):
    """A call's gRPC metadata, split into what an order channel shares and what a lane owns."""

    shared: Metadata
    delegation: str
    routing: str


def lane_key(metadata: Metadata) -> LaneKey | None:
    """Split call metadata; return None if a lane cannot carry it, as with a request id."""
    own = dict(pair for pair in metadata if pair[0] not in _CREDENTIAL_KEYS)
    delegation, routing = own.pop(DELEGATION_KEY, ""), own.pop(ROUTING_KEY, "")
    shared = tuple(pair for pair in metadata if pair[0] in _CREDENTIAL_KEYS)
    return None if own else LaneKey(shared, delegation, routing)


def rpc_error(code: grpc.StatusCode, message: str, details: bytes = b"") -> RpcError:
    """Build an AioRpcError with the given status and details."""
    trailers = grpc.aio.Metadata((DETAILS_KEY, details)) if details else grpc.aio.Metadata()
    return RpcError(code, grpc.aio.Metadata(), trailers, message)


def error_in(status: pb.LaneStatus) -> RpcError:
    """Convert a lane's status to an AioRpcError."""
    code = _CODES.get(status.code, grpc.StatusCode.UNKNOWN)
    return rpc_error(code, status.message, status.details)


class LaneEnd(NamedTuple):
    """Why a lane of an order channel ended. `error` is None if the client was closed.

    `is_settled`: the node confirmed that no unanswered command was admitted.
    """

    error: RpcError | None
    is_settled: bool = False


class Lane:
    """One caller's logical stream within an `OrderChannel`."""

    def __init__(self, channel: OrderChannel, terms: pb.LaneOpen, credit: int = 0) -> None:
        self.channel = channel
        self.number = channel.add(self)
        channel.send(pb.LaneRequest(lane=self.number, open=terms, credit=credit))

    @property
    def is_owed(self) -> bool:
        """Whether the lane awaits responses that have no timeout of their own."""
        return False

    def receive(self, response: pb.LaneResponse) -> None:
        """Handle the node's next response for this lane."""
        raise NotImplementedError

    def receive_message(self, _: int, message: bytes, /) -> None:
        """Handle a message from the node's native loop. A tail's comes with its position."""
        self.receive(pb.LaneResponse(message=message))

    def receive_records(self, number: int, records: bytes, /) -> None:
        """Handle fixed records: results from a request number on, or reports up to a position."""
        raise NotImplementedError

    def ended(self, ending: LaneEnd) -> None:
        """Handle the end of the lane or its channel; the lane is already unregistered."""
        raise NotImplementedError

    def tick(self) -> None:
        """Called every TICK_S."""

    def leave(self) -> None:
        """Close the lane after its queued requests."""
        if self.channel.lanes.pop(self.number, None) is not None:
            self.channel.send(pb.LaneRequest(lane=self.number, close=True))


class OrderChannel:
    """Multiplexes many callers' order streams ("lanes") over one gRPC stream to a node.

    Use it from a single event loop.

    Args:
        call: the stream, which sends bytes.
        on_silent: called before the channel leaves a node that is silent; None = never leave.
        why_cancelled: the error for a stream that this side cancelled; None = the client closed.
        dial: connects a gateway link; None = stay on the stream.

    Attributes:
        limits: of one message, once the node has accepted the channel.
        is_open: the node has accepted it, and it has not ended.
        ending: set when it has ended.
        link: carries the messages in place of the stream.
        calls: the call lanes, by caller.
        before_write: called once before the next message is put together.
    """

    def __init__(
        self,
        call: Any,
        on_silent: Callable[[], None] | None,
        why_cancelled: Callable[[], RpcError | None],
        dial: Dial | None = None,
    ) -> None:
        self.link: GatewayLinkClient | None = None
        self._dial = dial
        self._frames: list[bytes] = []
        self.call = call
        self.limits = pb.ChannelLimits()
        self.is_open = self.is_retired = False
        self.ending: LaneEnd | None = None
        self.lanes: dict[int, Lane] = {}
        self.calls: dict[LaneKey, Any] = {}
        self.before_write: list[Callable[[], None]] = []
        self.wake = asyncio.Event()
        self._on_silent, self._why_cancelled = on_silent, why_cancelled
        self._loop = asyncio.get_running_loop()
        self._queue: deque[tuple[pb.LaneRequest, int]] = deque()
        self._last_lane = self._silent_ticks = self._idle_ticks = 0
        self._reopen_at = 0.0
        self._decided = asyncio.Event()
        self._timer = self._loop.call_later(TICK_S, self._tick)
        self._task = self._loop.create_task(self._run(), name="order-channel")

    @property
    def is_unsupported(self) -> bool:
        """Whether the node is too old for channels, or these credentials may not open one."""
        error = self.ending and self.ending.error
        return bool(error and not self.limits.commands_max and error.code().name in _UNSUPPORTED)

    @property
    def is_worth_reopening(self) -> bool:
        """Whether the channel has ended and any REOPEN_S delay has passed."""
        return self.ending is not None and self._loop.time() >= self._reopen_at

    async def decided(self) -> None:
        """Wait until the channel is open or has ended."""
        await self._decided.wait()

    async def finished(self) -> None:
        """Wait until gRPC has finished with an ended stream, so that the loop may be closed."""
        await asyncio.wait([self._task])

    def add(self, lane: Lane) -> int:
        """Register a lane; returns its number."""
        self._last_lane += 1
        self.lanes[self._last_lane] = lane
        return self._last_lane

    def send(self, request: pb.LaneRequest, count: int = 0) -> None:
        """Queue a request that holds `count` commands."""
        if self.link is None:
            self._queue.append((request, count))
            self.wake.set()
        else:
            raw = pb.OrderChannelRequest(lanes=[request]).SerializeToString()
            self._send_frame(frames.frame(frames.CHANNEL, raw))

    def send_commands(self, lane: int, message: CommandMessage) -> None:
        """Queue commands of a lane."""
        if self.link is None:
            self.send(pb.LaneRequest(lane=lane, commands=message.request()), message.size)
        else:
            kind = frames.RECORDS if message.is_fixed else frames.MESSAGE
            self._send_frame(frames.frame(kind, message.raw, lane, message.first_no))

    def _send_frame(self, frame: bytes) -> None:
        if not self._frames:
            self._loop.call_soon(self._gather_frames, 1, GATHER_TURNS_MAX)
        self._frames.append(frame)

    def _gather_frames(self, count_before: int, turns_left: int) -> None:
        """Write a lone frame at once, and several when a poll of the sockets has added no more."""
        if turns_left and len(self._frames) > count_before:
            self._loop.call_soon(self._gather_frames, len(self._frames), turns_left - 1)
        else:
            self._write_frames()

    def _write_frames(self) -> None:
        data, self._frames = b"".join(self._frames), []
        if self.link is not None and not self.link.transport.is_closing():
            self.link.transport.write(data)

    def end(self, ending: LaneEnd) -> None:
        """End the stream and all lanes. Only the first call counts."""
        if self.ending is not None:
            return
        self._reopen_at = 0.0 if self.is_open else self._loop.time() + REOPEN_S
        self.ending, self.is_open = ending, False
        self._decided.set()
        self._timer.cancel()
        self.call.cancel()
        if self.link is not None:
            self.link.transport.abort()
        self._queue.clear()
        self.before_write.clear()
        lanes, self.lanes = self.lanes, {}
        for lane in lanes.values():
            lane.ended(ending)

    async def _run(self) -> None:
        writer = asyncio.create_task(self._write(), name="order-channel-write")
        ending = LaneEnd(rpc_error(grpc.StatusCode.UNAVAILABLE, "the exchange ended the stream"))
        try:
            while (response := await self.call.read()) is not grpc.aio.EOF:
                self._silent_ticks = 0
                if self._dial and not self.is_open and response.HasField("limits"):
                    self._adopt(await self._dial(response.link, self._on_frame))
                    if self.call.done():
                        continue  # the next read says why
                self._take(response)
        except RpcError as error:
            ending = LaneEnd(error)
            if self.link is not None:
                await asyncio.wait([self.link.closed], timeout=LAST_FRAMES_S)
        except asyncio.CancelledError:  # cancellation: the task ends here
            ending = LaneEnd(self._why_cancelled())
        finally:
            self.end(ending)
            self.wake.set()
            await asyncio.wait([writer], timeout=LAST_WRITE_S)
            cancel_until_done(writer)

    def _adopt(self, link: GatewayLinkClient | None) -> None:
        self.link = link
        if link is not None:
            lost = LaneEnd(rpc_error(grpc.StatusCode.UNAVAILABLE, "the gateway link was lost"))
            link.closed.add_done_callback(lambda _: self.end(lost))
            if self.ending is not None:
                link.transport.abort()

    def _on_frame(self, kind: int, lane_no: int, number: int, content: bytes) -> None:
        self._silent_ticks = 0
        if kind == frames.CHANNEL:
            self._take(pb.OrderChannelResponse.FromString(content))
        elif (lane := self.lanes.get(lane_no)) is not None:
            receive = lane.receive_message if kind == frames.MESSAGE else lane.receive_records
            receive(number, content)

    def _take(self, response: pb.OrderChannelResponse) -> None:
        if not self.is_open and self.ending is None and response.HasField("limits"):
            self.limits, self.is_open = response.limits, True
            self._decided.set()
        for part in response.lanes:
            if (lane := self.lanes.get(part.lane)) is None:
                continue
            if part.HasField("status") and not part.request_nos:
                del self.lanes[part.lane]
                lane.ended(LaneEnd(error_in(part.status), is_settled=True))
            else:
                lane.receive(part)
        if response.HasField("end"):
            self.end(LaneEnd(error_in(response.end), is_settled=True))

    async def _write(self) -> None:
        # Ignore write errors: the reader reports the same failure.
        with suppress(RpcError, asyncio.InvalidStateError, grpc.aio.UsageError):
            await self.call.write(b"")  # a node reads one message before it refuses a stream
            while self.ending is None:
                await self.wake.wait()
                hooks, self.before_write = self.before_write, []
                for hook in hooks:
                    hook()
                message = self._next_message()
                if not self._queue:
                    self.wake.clear()
                if message:
                    await self.call.write(message)

    def _next_message(self) -> bytes:
        message, queue = pb.OrderChannelRequest(), self._queue
        commands = self.limits.commands_max
        size = self.limits.message_bytes_max - MESSAGE_BYTES_SPARE
        while queue:
            request, count = queue[0]
            commands -= count or 1
            size -= request.ByteSize() + LANE_BYTES_SPARE
            if (commands < 0 or size < 0) and message.lanes:
                break
            message.lanes.append(queue.popleft()[0])
        return message.SerializeToString()

    def _tick(self) -> None:
        self._timer = self._loop.call_later(TICK_S, self._tick)
        for lane in list(self.lanes.values()):
            lane.tick()
        self._idle_ticks = 0 if self.lanes else self._idle_ticks + 1
        is_owed = any(lane.is_owed for lane in self.lanes.values())
        self._silent_ticks = self._silent_ticks + 1 if is_owed else 0
        if self._idle_ticks > (1 if self.is_retired else IDLE_TICKS):
            self.end(LaneEnd(rpc_error(grpc.StatusCode.UNAVAILABLE, "the channel was idle")))
        elif self._on_silent and self._silent_ticks > SILENT_TICKS:
            self._on_silent()
            silent = "the node owed answers and gave none"
            self.end(LaneEnd(rpc_error(grpc.StatusCode.UNAVAILABLE, silent)))


def in_doubt(error: RpcError) -> RpcError:
    """Convert a broken stream's error to UNAVAILABLE, since its commands' outcomes are unknown."""
    return rpc_error(grpc.StatusCode.UNAVAILABLE, read_fault(error).message)
