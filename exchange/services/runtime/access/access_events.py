"""Carries access events from gateways to a node, and from all nodes to the audit service."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.cancellation import cancel_until_done
from exchange.client import ClientError
from exchange.rpc.access.access_gaps import gap_event
from exchange.rpc.access.access_log import AccessLog, numbers_in, packed_events, unpacked
from exchange.services.runtime.cluster.connections import ClusterConnection, NodeMonitor, log

REPORT_EVENTS = 500
RESUBSCRIBE_S = 0.5


class AccessReporter:
    """Forwards one service's logins and refusals to a node for the audit trail, at least once."""

    def __init__(self, link: ClusterConnection, name: str) -> None:
        self.log = AccessLog(name)
        self._link = link

    async def flush(self) -> None:
        """Send what is new. After a failure it stays buffered for the next call."""
        while self.log.delivered < self.log.count and self._link.connected:
            events = self.log.read(self.log.delivered, REPORT_EVENTS)
            if lost := events[0].number - self.log.delivered - 1:
                text = f"{lost} access events overflowed the buffer of service {self.log.gateway}"
                log.warning("%s", text)
                events.insert(0, gap_event(text))
            try:
                api = self._link.client.api(RuntimeServiceStub)
                await api.ReportAccessEvents(pb.ReportAccessEventsRequest(events=events))
            except ClientError as error:
                log.warning("cannot report access events yet: %s", error)
                return
            self.log.delivered = events[-1].number


async def unread_access_logs(link: ClusterConnection, after: Mapping[str, int]) -> dict[str, int]:
    """The newest number of each answering node's log that has events beyond `after`."""
    request = pb.SubscribeAccessEventsRequest(after=after)

    async def first_page(node: NodeMonitor) -> pb.SubscribeAccessEventsResponse | None:
        async with aclosing(node.stream("SubscribeAccessEvents", request)) as stream:
            return await anext(stream, None)

    pages = await asyncio.gather(*(first_page(node) for node in link.nodes if node.role))
    return {page.events[0].log_id: page.last_number for page in pages if page and page.events}


async def read_access_events(
    link: ClusterConnection, after: Mapping[str, int]
) -> AsyncGenerator[list[pb.AccessEvent]]:
    """Pages from every node's log, each log in order."""
    async with aclosing(read_packed_access_events(link, after)) as pages:
        async for page in pages:
            yield list(unpacked(page))


async def read_packed_access_events(
    link: ClusterConnection, after: Mapping[str, int]
) -> AsyncGenerator[pb.PackedAccessEvents]:
    """As `read_access_events`, without an object per event."""
    async with aclosing(read_access_messages(link, after)) as messages:
        async for message in messages:
            if message.packed.rows:
                yield message.packed


async def read_access_messages(
    link: ClusterConnection, after: Mapping[str, int]
) -> AsyncGenerator[pb.SubscribeAccessEventsResponse]:
    """Every node's messages in order, also those without events. Events are in `packed`."""
    cursors = dict(after)
    pages = asyncio.Queue[pb.SubscribeAccessEventsResponse | ClientError](len(link.nodes))

    async def follow(node: NodeMonitor) -> None:
        while True:
            if node.role:
                request = pb.SubscribeAccessEventsRequest(after=cursors, packed=True)
                try:
                    async with aclosing(node.stream("SubscribeAccessEvents", request)) as stream:
                        async for message in stream:
                            if message.events:  # from a node up to 0.3.0
                                message.packed.CopyFrom(packed_events(message.events))
                            if numbers := numbers_in(message.packed):
                                cursors[message.packed.log_id] = numbers[-1]
                            await pages.put(message)
                except ClientError as error:
                    await pages.put(error)
            await asyncio.sleep(RESUBSCRIBE_S)

    tasks = [asyncio.create_task(follow(node)) for node in link.nodes]
    try:
        while not isinstance(page := await pages.get(), ClientError):
            yield page
        raise page
    finally:
        for task in tasks:
            cancel_until_done(task)
