"""The stream of the consolidator service."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.transport.streams import ResumingStream, messages_of, news
from exchange.rpc.catalogue import rpc_of


class ConsolidatedCalls(PlainCalls):
    """The client's method to stream quotes consolidated across venues (ConsolidatedService)."""

    def watch_consolidated(
        self, *symbols: str, depth: int = 20
    ) -> ResumingStream[pb.SubscribeConsolidatedResponse]:
        """The books and trades of all venues; no symbol = all. The first message has every book."""
        request = pb.SubscribeConsolidatedRequest(symbols=symbols, depth=depth)

        async def messages() -> AsyncGenerator[pb.SubscribeConsolidatedResponse]:
            client = await self.service_client("consolidator")

            def open_stream(seq: int) -> Any:
                request.start_seq = seq
                stub = client.line.stub(rpc_of(request).stub)
                return stub.SubscribeConsolidated(request, metadata=client.metadata)

            async with aclosing(messages_of(client, open_stream, 0)) as stream:
                async for message in stream:
                    yield message

        return ResumingStream(messages(), news)
