"""A member's reports for a gateway: live ones from the link's tail, earlier ones from the stream.

The node ends a tail at anything rare, such as a bust. The stream then fills the gap to the next.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Sequence
from typing import Any, cast

import grpc
import msgspec
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.common_pb2 import ResponseHeader
from exchange.client.channel.order_channel import TICK_S, LaneEnd, LaneKey, OrderChannel, rpc_error
from exchange.client.errors import DOMAIN
from exchange.client.orders.shared_stream import SharedStream, StreamLane
from exchange.client.transport.caller import Caller
from exchange.client.transport.streams import SILENCE_S, SLOW_READER, Call, messages_of
from exchange.protocols.gateway_link.reports import PlainReport, read_reports

UNREAD_BYTES_MAX = 4 << 20
"""A reader that is further behind loses its tail, and catches up on the stream."""


class PlainPage(msgspec.Struct, gc=False):
    """Execution reports from a gateway link, readable like a SubscribeExecutionsResponse."""

    header: ResponseHeader
    seq: int
    reports: list[PlainReport]
    mass_cancel_reports: Sequence[pb.MassCancelReport] = ()


Page = PlainPage | pb.SubscribeExecutionsResponse
TakeRecords = Callable[[int, int, bytes], bool]
"""Gets a frame's epoch, position and fixed records. Returns whether it has handled them."""


def report_pages(
    caller: Caller,
    start_seq: int,
    *,
    member: str,
    source_prefix: str,
    take_records: TakeRecords | None = None,
) -> AsyncGenerator[Page]:
    """As `execution_pages` of one shard, for a caller that may see the whole member.

    While the caller waits for the next page, `take_records` is offered each frame first.
    """

    def open_stream(seq: int) -> Call[Page]:
        request = pb.SubscribeExecutionsRequest(member=member, source_prefix=source_prefix)
        request.start_seq = seq
        return cast("Call[Page]", _SplicedReportStream(caller, request, take_records))

    return messages_of(caller, open_stream, start_seq)


class _SplicedReportStream:
    """A member's execution reports: first from the gRPC stream, then live from a gateway link.

    Without a link, all come from the stream.
    """

    def __init__(
        self,
        caller: Caller,
        request: pb.SubscribeExecutionsRequest,
        take_records: TakeRecords | None = None,
    ) -> None:
        self._take_records = take_records
        self._caller, self._request, self._line = caller, request, caller.line
        self._stream: SharedStream | None = SharedStream(caller, request)
        self._tail: _TailLane | None = None
        self._is_open = False
        self._tail_from = self._streamed_to = 0

    @property
    def times_itself(self) -> bool:
        """Whether the next read is from the tail, which may rightly return no page for long."""
        return self._stream is None

    async def read(self) -> Any:
        if not self._is_open and (first := await self._open()):
            return first
        if self._stream is not None:
            page = await self._stream.read()
            if self._tail and page is not grpc.aio.EOF and page.seq >= self._tail_from:
                self._stream.cancel()
                self._stream, self._streamed_to = None, page.seq
            return page
        tail = cast("_TailLane", self._tail)
        while (page := await tail.read(self._take_records)).seq < self._streamed_to:
            pass
        for rows in (page.reports, page.mass_cancel_reports):
            while rows and rows[0].exec_id <= self._streamed_to:
                del rows[0]
        return page

    async def _open(self) -> Page | None:
        """The first page, if nothing earlier is wanted."""
        self._is_open = True
        opened = await self._caller.open_channel(self._line)
        if opened is None or opened[0].link is None:
            return None
        self._tail = _TailLane(*opened, self._request)
        first: Page = await self._tail.read()
        self._tail_from = first.seq
        if self._request.start_seq:  # also if it is the next one: the stream checks the history
            return None
        self._stream = None
        return first

    def cancel(self) -> None:
        for source in (self._stream, self._tail):
            if source is not None:
                source.cancel()


class _TailLane(StreamLane):
    """The lane that receives a member's live execution reports over a gateway link."""

    def __init__(self, channel: OrderChannel, key: LaneKey, request: Any) -> None:
        super().__init__(channel, key, request, is_tail=True)
        self._header = ResponseHeader()
        self._unread_bytes = self._silent_ticks = 0
        self._take_records: TakeRecords | None = None
        self._taken_seq = 0  # the position that `take_records` has reached past the last page

    async def read(self, take_records: TakeRecords | None = None) -> Any:
        self._take_records = take_records
        try:
            if not self._messages and not await self._wait():
                raise TimeoutError  # only `tick` ends a tail without an error
        finally:
            self._take_records = None
        size, page = self._messages.popleft()
        self._unread_bytes -= size
        return page

    def tick(self) -> None:
        self._silent_ticks += 1
        if self._silent_ticks * TICK_S > SILENCE_S:
            self.leave()
            self.ended(LaneEnd(rpc_error(grpc.StatusCode.OK, "")))

    def ended(self, ending: LaneEnd) -> None:
        if self._taken_seq:  # The reader resumes after the last page that it got.
            self._put(0, PlainPage(self._header, self._taken_seq, []))
        super().ended(ending)

    def receive(self, response: pb.LaneResponse) -> None:
        self._header = self._parse(response.message).header

    def receive_message(self, seq: int, message: bytes) -> None:
        page = self._parse(message)
        page.seq = seq
        page.header.CopyFrom(self._header)
        self._put(len(message), page)

    def receive_records(self, seq: int, records: bytes) -> None:
        take = self._take_records
        if take is not None and not self._messages and take(self._header.epoch, seq, records):
            self._taken_seq, self._silent_ticks = seq, 0
            return
        size, (reports, _) = len(records), read_reports(records)
        if self._messages and type(last := self._messages[-1][1]) is PlainPage and last.reports:
            last.reports.extend(reports)
            reports, earlier = last.reports, self._messages.pop()[0]
            self._unread_bytes, size = self._unread_bytes - earlier, size + earlier
        self._put(size, PlainPage(self._header, seq, reports))

    def _put(self, size: int, page: Page) -> None:
        self._messages.append((size, page))
        self._unread_bytes += size
        self._silent_ticks = self._taken_seq = 0
        self._arrived.set()
        if self._unread_bytes > UNREAD_BYTES_MAX:
            self.leave()
            status = Status()
            status.details.add().Pack(ErrorInfo(reason=SLOW_READER, domain=DOMAIN))
            code, details = grpc.StatusCode.RESOURCE_EXHAUSTED, status.SerializeToString()
            self.ended(LaneEnd(rpc_error(code, "the reader is behind", details)))
