"""One gateway link, as its order channel uses it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import cast

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import NotServing, invalid
from exchange.model.orders.term_table import ALL_TERMS, FLAGS
from exchange.model.units import NS_PER_S
from exchange.node_api.gateway_link.hub import GatewayLinkHub
from exchange.node_api.ouch.wire_transport import HANDSHAKE_S, WireTransport
from exchange.node_api.session.lane import Lane
from exchange.protocols.gateway_link import frames
from exchange.protocols.gateway_link.commands import message_of, read_commands
from exchange.rpc.access.access_log import RequestOrigin
from exchange.rpc.translate.field_checks import check_size

NATIVE_LANE_RULES = max([term.since for term in ALL_TERMS] + [flag.since for flag in FLAGS])
"""The loop does not refuse order terms of newer rules, so it needs a version that has them all."""
PERMIT_NS = NS_PER_S
"""How long the loop trusts a check of credentials while no record changes."""

HELD_UP_NS = 50_000_000
"""A loop that has not read the links for so long is idle, or waits for a disk or a standby."""

CLOSE_S = 5.0


class GatewayLinkConnection(asyncio.Protocol):
    """The node's end of one gateway link, the binary order connection of a gateway.

    The `Link` of a channel. `greet` gets it with the gateway's half of a ticket.
    """

    _transport: WireTransport

    def __init__(
        self,
        hub: GatewayLinkHub,
        number: int,
        bytes_max: int,
        greet: Callable[[GatewayLinkConnection, bytes], None],
    ) -> None:
        self.on_news: Callable[[list[int]], None] = lambda _: None
        self._hub, self._gateways, self._number = hub, hub.gateways, number
        self._bytes_max, self._greet = bytes_max, greet
        self._greeting = b""
        self._is_added = self._has_ended = False
        self._keys: dict[int, tuple[int, RequestOrigin]] = {}
        self._news, self._writable = asyncio.Event(), asyncio.Event()
        self._writable.set()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Wait for the greeting."""
        self._transport = cast("WireTransport", transport)
        self._timer = asyncio.get_running_loop().call_later(HANDSHAKE_S, self._transport.abort)

    def data_received(self, data: bytes) -> None:
        """Only the greeting arrives here."""
        self._greeting += data
        if len(self._greeting) >= frames.GREETING_BYTES:
            self._transport.pause_reading()
            self._greet(self, self._greeting)

    def accept(self, answer: bytes) -> bool:
        """Give the socket to the native side; False if it has closed."""
        self._is_added = self._gateways.add(self._number, self._transport.wire)
        if self._is_added:
            self._timer.cancel()
            self._hub.on_news[self._number] = self._on_news
            self._hub.core.catch_up()  # without links, the loop skips changes of names and records
            self._transport.write(answer)
        return self._is_added

    def detach(self) -> WireTransport:
        """Give the socket up to an event link."""
        self._timer.cancel()
        return self._transport

    def connection_lost(self, _: Exception | None) -> None:
        """End the channel."""
        self._timer.cancel()
        self._has_ended = True
        self._news.set()
        self._writable.set()

    def pause_writing(self) -> None:
        """The gateway is behind."""
        self._writable.clear()

    def resume_writing(self) -> None:
        """It has caught up, so its link is read again."""
        self._writable.set()
        if self._is_added:
            self.flush()

    async def read(self) -> list[bytes]:
        """The frames that the loop has left to Python, each as an OrderChannelRequest."""
        while not (passed := self._gateways.take_passed(self._number)):
            if self._has_ended:
                raise NotServing("STOPPING", "the gateway link has closed; connect again")
            self._news.clear()
            await self._news.wait()
        return [self._request(*one) for one in passed]

    def _request(self, size: int, kind: int, lane: int, first_no: int, content: bytes) -> bytes:
        check_size(size, self._bytes_max)
        if kind == frames.CHANNEL:
            return content
        if kind == frames.RECORDS:
            try:
                content = message_of(read_commands(content), first_no)
            except ValueError as error:
                raise invalid("frame", str(error)) from None
        elif kind != frames.MESSAGE:
            raise invalid("frame", f"has the unknown kind {kind}")
        request = pb.OrderChannelRequest()
        request.lanes.add(lane=lane, commands=content)
        return request.SerializeToString()

    def write(self, response: bytes) -> None:
        """Queue an OrderChannelResponse, before whatever the loop answers next."""
        self._gateways.write(self._number, response)

    def flush(self) -> None:
        """Send what is queued."""
        self._gateways.flush(self._number)
        self._transport.watch_queue()

    async def drain(self) -> None:
        """Also wait while the gateway is behind."""
        self.flush()
        await self._writable.wait()

    def permit(self, lane: Lane) -> None:
        """Let the loop take a lane's commands, if its caller may still send any."""
        core = self._hub.core
        rights = lane.rights() if core.directory.rules_version >= NATIVE_LANE_RULES else None
        key, origin = self._keys.get(lane.number, (0, None))
        if rights is None or lane.origin is None:
            self.revoke(lane.number)
            return
        if origin != lane.origin:
            self.revoke(lane.number)
            key = self._hub.new_key(lane, lane.origin)
            self._keys[lane.number] = key, lane.origin
        until_ns = time.monotonic_ns() + PERMIT_NS
        self._gateways.permit(self._number, lane.number, key, *rights, core.applied_index, until_ns)

    def offer_again(self) -> None:
        """Give the loop the waiting frames again, if a lane among them has since got a permit."""
        loop = self._hub.reading_loop
        if loop is not None and self._gateways.take_back_passed(self._number):
            loop.look_again()

    def revoke(self, lane: int) -> None:
        """The loop takes no further command of a lane."""
        if known := self._keys.pop(lane, None):
            self._gateways.revoke(self._number, lane)
            self._hub.retire(known[0])

    def follow(self, lane: int, member_id: int, source_prefix: str) -> Callable[[], None]:
        """Send a member's reports from now on. Returns what ends that."""
        self._gateways.follow(self._number, lane, member_id, source_prefix)
        return lambda: self._gateways.unfollow(self._number, lane, member_id)

    def send_positions(self) -> None:
        """Send each tail a heartbeat."""
        self._gateways.send_positions(self._number)

    def owed_lanes(self) -> set[int]:
        """The lanes with unanswered commands that Python does not know of."""
        self._gateways.pass_input(HELD_UP_NS)
        in_flight, passed = self._gateways.pending_lanes(self._number)
        return {*in_flight, *passed}

    def stop(self) -> bool:
        """Take no more commands. Returns whether all that the loop took are answered."""
        self._gateways.stop(self._number)
        return not self._gateways.pending_lanes(self._number)[0]

    def close(self) -> None:
        """Close the socket after what is queued."""
        if self._is_added:
            self.flush()
            for lane in list(self._keys):
                self.revoke(lane)
            self._is_added = False
            self._gateways.remove(self._number)
            del self._hub.on_news[self._number]
        if not self._transport.is_closing():
            self._timer.cancel()
            self._timer = asyncio.get_running_loop().call_later(CLOSE_S, self._transport.abort)
            self._transport.close()

    def _on_news(self, cut_tails: list[int], has_ended: bool) -> None:  # noqa: FBT001
        self._transport.watch_queue()
        if has_ended:
            self._transport.abort()
        self._news.set()
        self.on_news(cut_tails)
