"""The dark midpoint books: rules, indications of interest, crossing sessions.

Dark orders are `submit_order(..., book="dark")`.
"""

from __future__ import annotations

from exchange.api.v1 import dark_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.shards.streams import routed_messages
from exchange.client.transport.streams import Call, ResumingStream, news


class DarkCalls(PlainCalls):
    """The client's methods for dark midpoint books (DarkService)."""

    def indications(self, symbol: str = "") -> ResumingStream[pb.SubscribeIndicationsResponse]:
        """Stream the indications and crossing sessions of an instrument ("" = all).

        A message with `snapshot` set replaces all earlier state. The first message is a snapshot,
        as is the first after a reconnect.
        """
        request = pb.SubscribeIndicationsRequest(symbol=symbol)

        def open_stream(via: DarkCalls, *_: object) -> Call[pb.SubscribeIndicationsResponse]:
            return via._dark.SubscribeIndications(request, metadata=via._metadata)

        return ResumingStream(routed_messages(self, open_stream, [symbol] if symbol else []), news)
