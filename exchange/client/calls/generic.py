"""Call any unary RPC with its request message. The RPC's options say where it goes."""

from __future__ import annotations

import copy
from collections.abc import AsyncIterator
from typing import Any

from exchange.client.calls.service import ServiceCalls
from exchange.client.orders.commands import new_id
from exchange.client.transport.caller import Caller
from exchange.rpc.catalogue import Rpc, rpc_of

PAGE_SIZE = 1000
"""Default page size, which is also a node's maximum."""


class GenericCalls(ServiceCalls):
    """The client's methods to call and page through any RPC by its request message.

    Every method raises ClientError.
    """

    async def call(self, request: Any) -> Any:
        """Send a request to the node or service that answers it, and return the response.

        An empty `request_id` is sent as a new one, so that the call's retries apply once.
        """
        rpc = rpc_of(request)
        if rpc.method.server_streaming:
            raise ValueError(f"{rpc.name} is a stream; open it with `api` or `service`")
        if getattr(request, "request_id", None) == "":
            request = copy.copy(request)
            request.request_id = new_id()
        if rpc.host:
            return await self._call_service(rpc, request)
        method = getattr(self._route.stub(rpc.service.name), rpc.name)
        key = "" if rpc.rules.read else _key_of(request) or rpc.name
        is_slow = rpc.rules.slow or getattr(request, "manual", False)  # it may value every account
        attempt_s = self.timeout_s if is_slow else 0.0
        return (await self._command(method, request, key, attempt_s=attempt_s))[0]

    async def pages(self, request: Any, *, limit: int = 0) -> AsyncIterator[Any]:
        """Fetch the pages of a list lazily, stopping after `limit` rows (0 = all)."""
        request, size, count = copy.copy(request), request.page_size or PAGE_SIZE, 0
        while True:
            request.page_size = min(size, limit - count) if limit else size
            page = await self.call(request)
            count += len(first_list(page))
            request.page_token = page.next_page_token
            yield page
            if not request.page_token or count >= limit > 0:
                return

    async def rows(self, request: Any, *, limit: int = 0) -> list[Any]:
        """The rows of a paged list: at most `limit`, 0 = all."""
        pages = self.pages(request, limit=limit)
        return [row async for page in pages for row in first_list(page)][: limit or None]

    async def whole(self, request: Any) -> Any:
        """Fetch all pages of a list and merge them into one response."""
        whole, *others = [page async for page in self.pages(request)]
        for page in others:
            for field, value in page.ListFields():
                if field.is_repeated:
                    getattr(whole, field.name).extend(value)
        whole.next_page_token = ""
        return whole

    async def transfer_call(self, rpc: str, request: Any, key: str = "") -> Any:
        """Any RPC of ShardTransferService, on this client's own cluster."""
        method = getattr(self._route.stub("ShardTransferService"), rpc)
        return (await Caller._command(self, method, request, key))[0]

    async def _call_service(self, rpc: Rpc, request: Any) -> Any:
        return await getattr(await self.service(rpc.host, rpc.stub), rpc.name)(request)


def first_list(page: Any) -> Any:
    """The first repeated field of a response."""
    return getattr(page, next(one.name for one in page.DESCRIPTOR.fields if one.is_repeated))


def _key_of(request: Any) -> str:
    """Return the key for OutcomeUnknownError: the request id, or else the first string field."""
    texts = (value for _, value in request.ListFields() if isinstance(value, str))
    return getattr(request, "request_id", "") or next(texts, "")
