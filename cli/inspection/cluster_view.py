"""Ask every endpoint for its status."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from exchange.client import ClientError, parse_endpoints
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import GetStatusResponse

if TYPE_CHECKING:
    from cli.framework.connection import Connection

ASK_S = 1.5
"""A node that is up answers within milliseconds; the others are to be seen soon."""


async def ask_all(connection: Connection) -> ClusterView:
    """Ask every endpoint for its status, at the same time."""
    errors: dict[str, ClientError] = {}

    async def ask(endpoint: str) -> GetStatusResponse | None:
        async with connection.client(
            endpoint=endpoint, serving_only=False, timeout_s=ASK_S
        ) as client:
            try:
                return await client.status()
            except ClientError as error:
                errors[endpoint] = error
                return None

    endpoints = parse_endpoints(connection.endpoints)
    told = await asyncio.gather(*map(ask, endpoints))
    return ClusterView([answer for answer in told if answer is not None], errors)
