"""A server stream as a lane of an order channel, with flow control of its own."""

from __future__ import annotations

import asyncio
from contextlib import aclosing

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.node_api.session.lane import ChannelState, Lane

UNWRITTEN_BYTES_MAX = 1 << 16
"""Read ahead of the channel, whatever credit the client gives."""


class StreamLane(Lane):
    """A server stream that runs as one lane of an order channel, with flow control.

    Without credit the stream is not read, so its feed treats it as any slow reader.
    """

    def __init__(self, trunk: ChannelState, number: int, terms: pb.LaneOpen) -> None:
        super().__init__(trunk, number, terms)
        self.rpc = terms.stream_rpc
        self._credit = 0
        self._unwritten: list[bytes] = []
        self._unwritten_bytes = 0
        self._has_room = asyncio.Event()

    def open(self) -> None:
        """Admit the caller and start the stream."""
        super().open()
        self.trunk.streams.add(self)
        self.cleanup.callback(self.trunk.streams.discard, self)
        relay = asyncio.create_task(self._relay(), name="channel-stream")
        self.cleanup.callback(cancel_until_done, relay)

    def grant(self, credit: int) -> None:
        """Let the stream send more bytes."""
        self._credit += credit
        self._has_room.set()

    async def _relay(self) -> None:
        messages = self.trunk.calls.stream(self.rpc, self.terms.stream_request, self.call)
        try:
            async with aclosing(messages):
                async for message in messages:
                    if not self._unwritten:
                        self.trunk.put(self._answers)
                    self._unwritten.append(message)
                    self._unwritten_bytes += len(message)
                    self._credit -= len(message)
                    while self._credit <= 0 or self._unwritten_bytes > UNWRITTEN_BYTES_MAX:
                        self._has_room.clear()
                        await self._has_room.wait()
        except Exception as error:  # outermost: every error becomes the lane's status
            self.fail(error)
        else:
            self.trunk.put(lambda: (pb.LaneResponse(lane=self.number, status=pb.LaneStatus()),))
            self.close("")

    def _answers(self) -> list[pb.LaneResponse]:
        messages, self._unwritten, self._unwritten_bytes = self._unwritten, [], 0
        self._has_room.set()
        return [pb.LaneResponse(lane=self.number, message=message) for message in messages]
