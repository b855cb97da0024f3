"""EventService: raw event batches and the access log, as resumable streams."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator
from contextlib import aclosing

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.readers.event_feed import EventReader
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_filter import filtered, kinds_numbered
from exchange.model.batches.event_scan import Kinds
from exchange.node_api.gateway_link.listener import LinkListener
from exchange.node_api.servicers.runtime.event_link_call import serve_event_link
from exchange.rpc.access.access_log import AccessLog, numbers_in
from exchange.rpc.access.principal import witness_name
from exchange.rpc.call import Call
from exchange.rpc.heartbeats import heartbeat_period_s
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header

FRAGMENT_BYTES = 4 << 20
PAGE_BYTES = 1 << 20
BUSY_BATCHES, BUSY_LINGER_MS = 2, 4
"""While entries come faster than pages go, the stream pauses so long, even without `linger_ms`.
The native path delivers every 5 ms, so there the pause has ended before the next page."""

LINGER_MS_MAX = 1000
KIND_MAX = 255
CATCH_UP_S = 1.0
"""How long a follower may take to reach the position of a reader that comes from another node."""

ACCESS_PERIOD_S = 0.1
ACCESS_PAGE = 1000
ACCESS_PAGE_NATIVE = 8192
ANNOUNCE_S = 5.0
"""How long a stop waits for a reader of the access log, whose standby may be taking over."""

Replay = Callable[[pb.SubscribeEventsRequest], AsyncGenerator[pb.SubscribeEventsResponse]]
"""The archived events after a position."""


class EventServicer:
    """The gRPC servicer that streams raw event batches and the access log to services."""

    def __init__(
        self,
        core: Core,
        access_log: AccessLog,
        replay: Replay | None = None,
        *,
        heartbeat_s: float,
        links: LinkListener | None = None,
    ) -> None:
        self._links = links
        self._replay = replay
        self._core = core
        self._access_log = access_log
        self._heartbeat_s = heartbeat_s
        self._is_stopping = False
        self._is_stop_read = False

    async def announce_stop(self, expects_reader: Callable[[], bool]) -> None:
        """Report a clean stop on the access log's streams, and wait until a reader has that."""
        self._is_stopping = True
        deadline = time.monotonic() + ANNOUNCE_S
        while expects_reader() and time.monotonic() < deadline:
            if self._is_stop_read:
                return
            await asyncio.sleep(ACCESS_PERIOD_S / 10)

    async def SubscribeEvents(
        self, request: pb.SubscribeEventsRequest, call: Call
    ) -> AsyncIterator[pb.SubscribeEventsResponse]:
        """All batches after a position, at the reader's pace."""
        _check(request)
        core, mask = self._core, sum(1 << kind for kind in set(request.kinds))
        only = kinds_numbered(request.event_kinds) if request.event_kinds else None
        seq, ts_ns = request.after_seq, request.after_ts_ns
        with core.feeds.events.subscribe() as reader:
            reader.want(mask, request.linger_ms / 1000, max(seq, request.awaited_seq))
            await self._check_start(reader, seq, ts_ns, witness_name(call.principal))
            yield self._message(seq, ts_ns, heartbeat=True)
            sent_seq, quiet_until = seq, 0.0
            while not reader.is_closed:
                quiet_s = quiet_until - time.monotonic() if sent_seq >= request.awaited_seq else 0
                if seq < (newest := core.last_seq):
                    async with core.feeds.read_scheduler.slice() as end:
                        batches = self._read(seq, mask, end)
                        messages = self._messages(batches, mask, only, seq, ts_ns)
                    seq, ts_ns = messages[-1].seq, messages[-1].ts_ns
                    if quiet_s > 0 and not messages[-1].batches:
                        continue
                elif quiet_s > 0:
                    await reader.wait(quiet_s, mask)
                    if (head := reader.skipped) and head.last_seq > seq:
                        seq, ts_ns = head.last_seq, head.ts_ns
                    continue
                elif seq > sent_seq:
                    batches, messages = [], [self._message(seq, ts_ns)]
                else:
                    if not await reader.wait(heartbeat_period_s(self._heartbeat_s)):
                        yield self._message(seq, ts_ns, heartbeat=True)
                    continue
                for message in messages:
                    yield message
                sent_seq, quiet_until = seq, time.monotonic() + request.quiet_ms / 1000
                linger_ms = max(request.linger_ms, BUSY_LINGER_MS * (len(batches) >= BUSY_BATCHES))
                if linger_ms and batches and seq >= max(newest, request.awaited_seq):
                    await reader.pause(linger_ms / 1000)
            # What a pause has held back: the log may be pruned before this node serves again.
            if held := core.feeds.history.unwritten_from(seq + 1, PAGE_BYTES):
                for message in self._messages(held, mask, only, seq, ts_ns):
                    yield message
            elif seq > sent_seq:
                yield self._message(seq, ts_ns)
        raise call.end_of_stream()

    def OpenEventLink(
        self, request: pb.OpenEventLinkRequest, call: Call
    ) -> AsyncIterator[pb.OpenEventLinkResponse]:
        """Offer an event link, and keep it open for as long as this node's streams may go on."""
        return serve_event_link(self._core, self._links, call)

    async def ReplayEvents(
        self, request: pb.ReplayEventsRequest, call: Call
    ) -> AsyncIterator[pb.ReplayEventsResponse]:
        """The batches after a position that are only in the archive."""
        _check(request.events)
        history, start = self._core.feeds.history, request.events.after_seq + 1
        history.refuse_lost(start - 1)
        if self._replay is not None and start < history.first_seq:
            async with aclosing(self._replay(request.events)) as pages:
                async for page in pages:
                    if call.shutdown.begun:
                        raise call.end_of_stream()
                    yield pb.ReplayEventsResponse(header=response_header(self._core), page=page)
        yield pb.ReplayEventsResponse(header=response_header(self._core))

    async def SubscribeAccessEvents(
        self, request: pb.SubscribeAccessEventsRequest, call: Call
    ) -> AsyncIterator[pb.SubscribeAccessEventsResponse]:
        """This node's access log after the reader's cursor."""
        log, due = self._access_log, 0.0
        after = request.after.get(log.log_id, 0)
        run = pb.AccessLogRun(
            log_id=log.log_id,
            previous_log_id=log.previous_log_id,
            previous_delivered=log.previous_delivered,
        )
        is_last_round = False
        while log.count > after or not is_last_round:
            is_last_round = call.shutdown.begun  # the calls in flight get one more period
            if run.stopping != self._is_stopping:
                run.stopping, due = self._is_stopping, 0.0
            page = pb.SubscribeAccessEventsResponse(header=response_header(self._core), run=run)
            count = 0
            if log.count > after:
                async with self._core.feeds.read_scheduler.slice():
                    if request.packed:
                        packed = log.read_packed(
                            after, ACCESS_PAGE, native_limit=ACCESS_PAGE_NATIVE
                        )
                        page.packed.CopyFrom(packed)
                        numbers = numbers_in(page.packed)
                        count, after = len(numbers), numbers[-1]
                    else:
                        log.read_into(page, after, ACCESS_PAGE)
                        count, after = len(page.events), page.events[-1].number
            is_current = after >= log.count
            if count or time.monotonic() >= due:
                page.last_number = log.count
                yield page
                log.delivered = max(log.delivered, after)
                due = time.monotonic() + heartbeat_period_s(self._heartbeat_s)
            if is_current:
                await asyncio.sleep(ACCESS_PERIOD_S)
                self._is_stop_read |= run.stopping  # a reader that stops too has left by now
        raise call.end_of_stream()

    async def _check_start(self, reader: EventReader, seq: int, ts_ns: int, client: str) -> None:
        if seq > self._core.last_seq:
            self._core.claims.check_position(client, seq)
        deadline = time.monotonic() + CATCH_UP_S
        while seq > self._core.last_seq and not reader.is_closed and time.monotonic() < deadline:
            await reader.wait(deadline - time.monotonic())
        history = self._core.feeds.history
        history.refuse_start(seq + 1)
        is_kept = seq >= history.first_seq and seq + 1 not in history.fork_starts
        if ts_ns and is_kept and history.batch_at(seq).head.ts_ns != ts_ns:
            self._core.claims.report(client, f"has seen another event {seq} than the log has")
            raise ClientFault(
                "HISTORY_DIVERGED",
                f"event {seq} here is not the one that the reader saw: this is another market, or "
                "it was restored or promoted with loss. Rebuild the reader's state",
            )

    def _read(self, seq: int, mask: int, end: float) -> list[EventBatch]:
        """The batches after `seq` that fit a page and the time slice; at least one."""
        core, batches, size = self._core, list[EventBatch](), 0
        while not batches or (
            seq < core.last_seq and size < PAGE_BYTES and time.perf_counter() < end
        ):
            batches += (more := core.feeds.history.batches_from(seq + 1))
            size += sum(len(batch.raw) for batch in more if not mask or batch.kinds & mask)
            seq = more[-1].head.last_seq
        return batches

    def _messages(
        self, batches: list[EventBatch], mask: int, only: Kinds | None, seq: int, ts_ns: int
    ) -> list[pb.SubscribeEventsResponse]:
        chosen = [batch for batch in batches if batch.kinds & mask] if mask else batches
        wanted = filtered(chosen, only) if only else [batch.raw for batch in chosen]
        if max(map(len, wanted), default=0) > FRAGMENT_BYTES:
            return self._fragmented(batches, dict(zip(chosen, wanted, strict=True)), seq, ts_ns)
        message = self._message(batches[-1].head.last_seq, batches[-1].head.ts_ns)
        message.batches.extend(wanted)
        return [message]

    def _fragmented(
        self, batches: list[EventBatch], wanted: dict[EventBatch, bytes], seq: int, ts_ns: int
    ) -> list[pb.SubscribeEventsResponse]:
        messages = [page := self._message(seq, ts_ns)]
        for batch in batches:
            if batch in wanted:
                messages += self._append(page, wanted[batch])
                page = messages[-1]
            page.seq, page.ts_ns = batch.head.last_seq, batch.head.ts_ns
        return messages

    def _append(
        self, page: pb.SubscribeEventsResponse, raw: bytes
    ) -> Iterator[pb.SubscribeEventsResponse]:
        """Add a batch to a message; yields the further messages that a large one needs."""
        start = 0
        while len(raw) - start > FRAGMENT_BYTES:
            page.fragment = raw[start : start + FRAGMENT_BYTES]
            start += FRAGMENT_BYTES
            page = self._message(page.seq, page.ts_ns)
            yield page
        page.batches.append(raw[start:])

    def _message(
        self, seq: int, ts_ns: int, *, heartbeat: bool = False
    ) -> pb.SubscribeEventsResponse:
        header = response_header(self._core)
        return pb.SubscribeEventsResponse(header=header, seq=seq, ts_ns=ts_ns, heartbeat=heartbeat)


def _check(request: pb.SubscribeEventsRequest) -> None:
    for name in ("linger_ms", "quiet_ms"):
        if (pause_ms := getattr(request, name)) > LINGER_MS_MAX:
            raise invalid(name, f"{pause_ms} is above {LINGER_MS_MAX}")
    for name in ("kinds", "event_kinds"):
        if (kind := max(getattr(request, name), default=0)) > KIND_MAX:
            raise invalid(name, f"{kind} is above {KIND_MAX}")
