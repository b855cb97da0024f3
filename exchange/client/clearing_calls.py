"""ClearingService by method name, with request ids and paging filled in."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

from exchange.client.calls.generic import GenericCalls, first_list
from exchange.rpc.catalogue import request_for


class Clearing:
    """A client of the clearing service that calls its RPCs by name.

    `await Clearing(client).rows("ListObligations", symbol="ABC")`. Raises ClientError.
    """

    def __init__(self, client: GenericCalls) -> None:
        self._client = client

    async def send(self, rpc: str, request: Any) -> Any:
        """Call a method with a request message."""
        return await self._client.call(request)

    async def call(self, rpc: str, **fields: Any) -> Any:
        """Call a method with the fields of its request."""
        return await self._client.call(request_for(rpc, **fields))

    async def each(self, rpc: str, **fields: Any) -> AsyncIterator[Any]:
        """The rows of a List method, fetched a page at a time."""
        fields.setdefault("page_size", 5_000)
        async for page in self._client.pages(request_for(rpc, **fields)):
            for row in first_list(page):
                yield row

    async def rows(self, rpc: str, **fields: Any) -> list[Any]:
        """All rows of a List method."""
        return [row async for row in self.each(rpc, **fields)]
