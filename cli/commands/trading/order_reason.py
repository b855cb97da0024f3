"""Why an order was canceled or restated, from its recent reports: for a venue without `orders`."""

from __future__ import annotations

from contextlib import aclosing
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Order

SEARCHED_EVENTS = 100_000


async def last_reason(client: AsyncClient, order: Order) -> int:
    """The newest reason in the order's reports; 0 if the events searched hold none."""
    from exchange.client.errors import SeqNotAvailableError
    from exchange.model.store.shards import shard_number

    names = {row.number: row.name for row in await client.shards()}
    if name := names.get(shard_number(order.order_id)):
        client = client.pinned(name)
    async with aclosing(client.execution_pages(member=order.member)) as pages:
        newest = (await anext(pages)).seq
    try:
        return await _search(client, order, max(newest - SEARCHED_EVENTS, 1), newest)
    except SeqNotAvailableError as error:
        return await _search(client, order, error.oldest_seq, newest)


async def _search(client: AsyncClient, order: Order, first: int, last: int) -> int:
    reason = 0
    async with aclosing(client.execution_pages(first, member=order.member)) as pages:
        async for page in pages:
            for report in page.reports:
                if report.order_id == order.order_id and report.cancel_reason:
                    reason = report.cancel_reason
            if page.seq >= last:
                break
    return reason
