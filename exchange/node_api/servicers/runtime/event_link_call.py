"""The gRPC call that offers an event link, and whose credentials keep it open."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import ExitStack

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.node_api.gateway_link.listener import LinkListener
from exchange.rpc.access.access_log import ORIGIN
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header

CONNECT_S = 10.0
"""An offer that is not taken up by then gives its place to another."""

_IDLE_S = 3600.0


async def serve_event_link(
    core: Core, listener: LinkListener | None, call: Call
) -> AsyncIterator[pb.OpenEventLinkResponse]:
    """The messages of OpenEventLink. It ends with the link, or with the node's other streams."""
    origin = ORIGIN.get()
    with ExitStack() as stack:
        offered = listener and origin and stack.enter_context(listener.offer_events(origin.address))
        if not offered:
            yield pb.OpenEventLinkResponse(header=response_header(core))
            return
        offer, link = offered
        stream = stack.enter_context(core.feeds.events.subscribe())
        for future in (link.started, link.ended):
            future.add_done_callback(lambda _: stream.resume())
        yield pb.OpenEventLinkResponse(header=response_header(core), link=offer)
        if not (link.started.done() or link.ended.done()):
            await stream.pause(CONNECT_S)
        if link.started.done():
            yield pb.OpenEventLinkResponse(header=response_header(core), seq=link.started.result())
            while not (link.ended.done() or stream.is_closed):
                await stream.pause(_IDLE_S)
        if stream.is_closed:
            raise call.end_of_stream()
