"""The node's side of OrderChannel: one stream that carries the lanes of many callers.

    reader task:  message -> each lane's request -> codec.decode; one submission for all
    writer:       all lanes that have something to say -> one message

A caller at its limit gets refusals in its own lane, so the channel keeps being read. Reading stops
only while the client does not read its answers.

A service may move its channel to a gateway link. The same lanes then get only what the native loop
leaves to Python.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Iterator
from contextlib import AbstractContextManager, aclosing, nullcontext, suppress
from functools import partial
from typing import Any, cast

from google.protobuf.message import DecodeError

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.errors import ExchangeError, NotLeader, NotServing, invalid
from exchange.feeds.readers.subscription import SlowReader
from exchange.node_api.session.call_lane import CallLane
from exchange.node_api.session.lane import ChannelState, Lane, Link
from exchange.node_api.session.pending import RESPONSE_BYTES_MAX, submit_all
from exchange.node_api.session.session_lane import SessionLane
from exchange.node_api.session.stream_lane import StreamLane
from exchange.node_api.session.tail_lane import TailLane
from exchange.rpc.access.access_log import ORIGIN
from exchange.rpc.access.permissions import Permission, allows
from exchange.rpc.call import Call, NestedCalls
from exchange.rpc.heartbeats import HEARTBEAT_S
from exchange.rpc.ports import Core
from exchange.rpc.translate.field_checks import check_count, check_size, malformed
from exchange.rpc.translate.order_codec import OrderCodec

TICK_S = 0.5
"""Between checks of the lanes' credentials, and between signs of life while commands wait."""

OFFER_PERIOD_S, OFFER_WAIT_S = 0.1, 0.02
"""How often a link that keeps Python busy pauses for its lanes to get permits, and for how long."""

CUT_OFF_LOOKS = 5
CHECKS_PER_TURN = 32

UNWRITTEN_MAX = 1 << 17
"""Commands and statuses that wait to be written. It is above what the sequencer admits."""

Offer = Callable[[str, Callable[[Link], None]], AbstractContextManager[pb.LinkOffer | None]]
"""As `LinkListener.offer`."""


class OrderChannel:
    """The node's side of one order channel, a stream that carries many callers' orders.

    Iterate `run` once.
    """

    def __init__(
        self,
        core: Core,
        codec: OrderCodec,
        limits: pb.ChannelLimits,
        call: Call,
        offer: Offer | None = None,
    ) -> None:
        self._core, self._limits, self._call, self._offer = core, limits, call, offer
        self._trunk = ChannelState(
            core, codec, cast("NestedCalls", call.nested), limits.commands_max
        )
        self._may_read, self._has_link = asyncio.Event(), asyncio.Event()
        self._is_tick_due = self._has_written = self._holds_requests = False

    async def run(self, messages: AsyncIterator[bytes]) -> AsyncGenerator[bytes]:
        """Answer the messages of a stream until it ends."""
        trunk = self._trunk
        self._refuse_unless_leading()
        reader = asyncio.create_task(self._read(messages), name="channel-reader")
        link = asyncio.create_task(self._read_link(), name="channel-link")
        stop = asyncio.create_task(self._call.shutdown.wait(), name="channel-stop")
        lost = asyncio.create_task(self._core.leadership_lost(), name="channel-lost")
        tick = asyncio.create_task(self._tick(), name="channel-tick")
        tasks: list[asyncio.Task[Any]] = [reader, link, stop, lost, tick]
        ended: list[asyncio.Task[Any]] = []
        for task in tasks:
            task.add_done_callback(partial(self._on_end, ended))
        reason = "connection lost"
        try:
            with self._offered() as offer:
                yield pb.OrderChannelResponse(limits=self._limits, link=offer).SerializeToString()
                async with aclosing(self._write(ended, (reader, link))) as responses:
                    async for response in responses:
                        yield response
            error = ended[0].exception()
            if stop.done() or lost.done():
                reason = "node is stopping"
                error = self._call.end_of_stream() if stop.done() else lost.result()
            elif ended[0] is not tick and not isinstance(error, NotServing):
                reason = "stream broke a rule" if error else "logged off"
            if isinstance(error, ExchangeError):
                last = pb.OrderChannelResponse(end=trunk.status(error)).SerializeToString()
                if trunk.link is None:
                    yield last
                else:
                    trunk.link.write(last)
            if error is not None:
                raise error
        finally:
            self._close(tasks, reason)

    def _on_end(self, ended: list[asyncio.Task[Any]], task: asyncio.Task[Any]) -> None:
        if not task.cancelled():
            task.exception()  # only the first cause of the end is reported
        ended.append(task)
        for tail in list(self._trunk.tails):  # they do not wait for the writer, which may be stuck
            tail.close("")
        self._trunk.progress.set()

    def _close(self, tasks: list[asyncio.Task[Any]], reason: str) -> None:
        for task in tasks:
            cancel_until_done(task)
        for lane in list(self._trunk.lanes.values()):
            lane.close(reason)
        if self._trunk.link:
            self._trunk.link.close()

    async def _write(
        self, ended: list[asyncio.Task[Any]], readers: Iterable[asyncio.Task[None]]
    ) -> AsyncGenerator[bytes]:
        """Until a task has ended, and all that was admitted is answered."""
        trunk, is_settled = self._trunk, False
        while trunk.unanswered or not is_settled:
            await trunk.progress.wait()
            if trunk.streams:  # the reports of an entry go out with its results
                _ = self._core.feeds  # folds the entry, which wakes the streams
                await asyncio.sleep(0)
            trunk.progress.clear()
            if ended:
                for reader in readers:
                    cancel_until_done(reader)
                is_settled = trunk.link is None or trunk.link.stop()
            if trunk.link is None:
                for response in self._responses():
                    yield response
            else:
                await self._write_link(trunk.link)
            self._may_read.set()

    async def _write_link(self, link: Link) -> None:
        """Permits come behind the answers, so that the loop's next ones cannot overtake those."""
        trunk = self._trunk
        for response in self._responses():
            link.write(response)
            if len(response) >= RESPONSE_BYTES_MAX:
                await link.drain()
        while trunk.idle and not self._holds_requests:
            lane = trunk.idle.pop()
            if not lane.unanswered and trunk.lanes.get(lane.number) is lane:
                link.permit(lane)
        await link.drain()

    def _offered(self) -> AbstractContextManager[pb.LinkOffer | None]:
        origin = ORIGIN.get()
        if self._trunk.calls.is_forwarded:  # its client would dial the link at the other node
            return nullcontext()
        if self._offer and origin and allows(self._call.principal, Permission.SERVICE):
            return self._offer(origin.address, self._attach)
        return nullcontext()

    def _attach(self, link: Link) -> None:
        self._trunk.link, link.on_news = link, self._on_news
        self._has_link.set()

    def _on_news(self, cut_tails: list[int]) -> None:
        for lane in filter(None, map(self._trunk.lanes.get, cut_tails)):
            lane.fail(SlowReader(0))
        self._trunk.progress.set()

    def _refuse_unless_leading(self) -> None:
        try:
            self._core.refuse_commands()
        except NotServing as error:  # a primary that pauses refuses each command instead
            if isinstance(error, NotLeader):
                raise

    async def _read(self, messages: AsyncIterator[bytes]) -> None:
        async for raw in messages:
            check_size(len(raw), self._limits.message_bytes_max)
            if self._trunk.link is None:
                await self._take_all([raw])
            elif raw:
                raise invalid("lanes", "this channel has moved to its gateway link")

    async def _read_link(self) -> None:
        await self._has_link.wait()
        now, offer_at = asyncio.get_running_loop().time, 0.0
        while link := self._trunk.link:
            await self._take_all(await link.read())
            await asyncio.sleep(0)  # the native loop may have passed more meanwhile
            if now() >= offer_at and (native := self._core.native) and native.is_serving:
                await self._offer_to_loop(link)
                offer_at = now() + OFFER_PERIOD_S

    async def _offer_to_loop(self, link: Link) -> None:
        """Take no frames until the lanes are answered, since only an idle lane gets a permit."""
        trunk = self._trunk
        with suppress(TimeoutError):
            async with asyncio.timeout(OFFER_WAIT_S):
                while trunk.unanswered or (trunk.idle and trunk.progress.is_set()):
                    self._may_read.clear()
                    await self._may_read.wait()
        link.offer_again()

    async def _take_all(self, messages: list[bytes]) -> None:
        trunk, limits = self._trunk, self._limits
        if trunk.sessions:  # a refusal would end them, which may cancel their orders
            self._holds_requests = True
            await self._core.until_leased()
            self._holds_requests = False
        try:
            for raw in messages:
                try:
                    requests = pb.OrderChannelRequest.FromString(raw).lanes
                except DecodeError as error:
                    raise malformed("OrderChannelRequest", error) from error
                check_count(len(requests), limits.commands_max)
                trunk.commands_left = limits.commands_max
                for request in requests:
                    self._take(request)
        finally:
            taken, trunk.unsubmitted = trunk.unsubmitted, []
            submit_all(self._core, taken)
        while trunk.unanswered + len(trunk.ready) > UNWRITTEN_MAX or trunk.held.is_full:
            self._may_read.clear()
            await self._may_read.wait()

    def _take(self, request: pb.LaneRequest) -> None:
        lane = self._trunk.lanes.get(request.lane)
        if request.HasField("open"):
            if lane is not None:
                raise invalid("lane", f"{request.lane} is open already")
            lane = self._open(request.lane, request.open)
        if lane is None:
            return
        if commands := request.commands:
            lane.take(commands)
        if request.credit:
            lane.grant(request.credit)
        if request.close:
            lane.close("logged off")

    def _open(self, number: int, terms: pb.LaneOpen) -> Lane | None:
        kind: type[Lane] = CallLane
        if terms.tail:
            kind = TailLane
        elif terms.stream_rpc or terms.HasField("session"):
            kind = StreamLane if terms.stream_rpc else SessionLane
        lane = kind(self._trunk, number, terms)
        try:
            lane.open()
        except ExchangeError as error:
            lane.fail(error)
            return None
        return lane

    async def _tick(self) -> None:
        """Raises ClientFault when the channel's own credentials are no longer valid."""
        trunk, now = self._trunk, asyncio.get_running_loop().time
        told_at = now()
        while True:
            self._has_written = False
            await self._wait_a_tick()
            trunk.calls.admit("OrderChannel", "", "")
            is_owed = self._owed_lanes() or trunk.unanswered
            if is_owed and not self._has_written and self._core.may_tell:
                self._is_tick_due = True
                trunk.progress.set()
            for number, lane in enumerate([*trunk.sessions, *trunk.streams, *trunk.tails], 1):
                lane.recheck()
                if trunk.link and lane in trunk.sessions:
                    trunk.idle.add(lane)  # renews its permit
                    trunk.progress.set()
                if not number % CHECKS_PER_TURN:
                    await asyncio.sleep(0)
            if trunk.link and now() >= told_at + HEARTBEAT_S:
                told_at = now()
                trunk.link.send_positions()

    async def _wait_a_tick(self) -> None:
        """Meanwhile end the lanes that wait for what an isolated node cannot give."""
        trunk = self._trunk
        looks = CUT_OFF_LOOKS if trunk.sessions or trunk.tails else 1
        for _ in range(looks):
            await asyncio.sleep(TICK_S / looks)
            if not self._core.may_tell:
                owed = self._owed_lanes()
                waiting = [one for one in trunk.sessions if one.is_owed or one.number in owed]
                for lane in (*waiting, *trunk.tails):
                    lane.fail(self._call.end_of_stream(), "connection lost")

    def _owed_lanes(self) -> set[int]:
        return self._trunk.link.owed_lanes() if self._trunk.link else set()

    def _responses(self) -> Iterator[bytes]:
        """What is ready now. Later answers wait for the next call, so the channel can end."""
        response, size = pb.OrderChannelResponse(), 0
        ready, self._trunk.ready = self._trunk.ready, deque()
        while ready:
            for part in ready.popleft()():
                response.lanes.append(part)
                size += part.ByteSize()
                if size >= RESPONSE_BYTES_MAX:
                    yield response.SerializeToString()
                    response, size = pb.OrderChannelResponse(), 0
        if size or self._is_tick_due:
            self._is_tick_due, self._has_written = False, bool(size)
            yield response.SerializeToString()
