"""Ask every node of a cluster, or of all shards, for its status."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from exchange.client import ClientError, parse_endpoints
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import GetStatusResponse

if TYPE_CHECKING:
    from cli.framework.connection import ConnectionSettings
    from exchange.api.v1.shard_service_pb2 import Shard

ASK_S = 1.5
"""A node that is up answers within milliseconds; the others are to be seen soon."""


async def ask_all(connection: ConnectionSettings) -> ClusterView:
    """Ask every endpoint for its status. Of endpoints of several shards, the first shard counts."""
    view = await _ask_each(connection)
    if view.errors or len({answer.header.cluster_id for answer in view.answers}) > 1:
        given = set(parse_endpoints(connection.endpoints))
        named = [row for row in await shards_of(connection, view) if given & {*row.endpoints}]
        if len(named) > 1:
            return await _ask_each(replace(connection, endpoints=",".join(named[0].endpoints)))
    return view


async def ask_shards(connection: ConnectionSettings) -> dict[str, ClusterView]:
    """The status of every shard; without shards, or with --shard, one view under the name ""."""
    view = await _ask_each(connection)
    shards = [] if connection.is_pinned else await shards_of(connection, view)
    asked = (_ask_each(replace(connection, endpoints=",".join(row.endpoints))) for row in shards)
    views = zip((row.name for row in shards), await asyncio.gather(*asked), strict=True)
    return dict(views) or {"": view}


def short_histories(view: ClusterView) -> dict[str, str]:
    """What each node that is still copying older events says about that, by node."""
    return {
        node.name: alarm.text
        for node in view.nodes
        for alarm in node.raised_alarms
        if alarm.name == "events"
    }


async def shards_of(connection: ConnectionSettings, view: ClusterView) -> list[Shard]:
    """The shard directory, from the first node with a market that answered."""
    for endpoint, answer in zip(view.endpoints, view.answers, strict=True):
        if answer.nodes[0].engine:
            async with connection.client(endpoint=endpoint, timeout_s=ASK_S) as client:
                with suppress(ClientError):
                    return list((await client.with_routing(routed=False).shard_status()).shards)
    return []


async def _ask_each(connection: ConnectionSettings) -> ClusterView:
    errors: dict[str, ClientError] = {}

    async def ask(endpoint: str) -> GetStatusResponse | None:
        async with connection.client(
            endpoint=endpoint, serving_only=False, timeout_s=ASK_S, routed=False
        ) as client:
            try:
                return await client.status()
            except ClientError as error:
                errors[endpoint] = error
                return None

    endpoints = parse_endpoints(connection.endpoints)
    told = await asyncio.gather(*map(ask, endpoints))
    answers = [answer for answer in told if answer is not None]
    return ClusterView(answers, errors, [one for one in endpoints if one not in errors])
