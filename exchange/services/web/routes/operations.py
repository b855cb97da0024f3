"""Cluster health, member exposure, halts and kill switches."""

from __future__ import annotations

import asyncio
from decimal import Decimal

from exchange.client import UnavailableError
from exchange.client.messages import NodeStatus
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Limit, Params, View
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route
from exchange.services.web.market.account_views import Balance, balance_view
from exchange.services.web.market.monitor import Sample


class Node(View):
    """The status of one node. Nodes with the same appliedIndex have the same digest."""

    name: str
    role: str
    kind: str
    endpoint: str
    healthy: bool
    in_sync: bool
    epoch: int
    applied_index: str
    lag_ms: float
    digest: str
    shard: str


class ServiceHealth(View):
    """The health of one running copy of a service."""

    name: str
    state: str
    healthy: bool
    lag_events: int | None
    shard: str


class Alarm(View):
    """An alarm of a node or service that needs an operator's attention."""

    source: str
    text: str


class Cluster(View):
    """The status of all nodes and services, with five minutes of load.

    Unsharded, the only shard is "".
    """

    nodes: list[Node]
    services: list[ServiceHealth]
    alarms: list[Alarm]
    samples: list[Sample]
    shards: list[str]


class ExposureQuery(Params, frozen=True):
    """A request for a page of the exposures whose MEMBER/ACCOUNT contains `search`."""

    limit: Limit = 200
    search: str = ""
    page_token: str = ""


class Exposure(View):
    """One account's balance and margin in one currency, for the risk desk."""

    member: str
    account: str
    balance: Balance
    shard: str


class Exposures(View):
    """A page of accounts' exposures: margin calls first, then by gross value."""

    exposures: list[Exposure]
    margin_calls: int
    next_page_token: str | None = None


def _node(row: NodeStatus, shard: str) -> Node:
    return Node(
        name=row.name,
        role=row.role,
        kind=row.kind,
        endpoint=row.endpoint,
        healthy=row.healthy,
        in_sync=row.in_sync,
        epoch=row.epoch,
        applied_index=str(row.applied_seq),
        lag_ms=row.lag_ms,
        digest=row.digest,
        shard=shard,
    )


@route("GET", "/operations/cluster", Permission.VENUE_READ)
async def get_cluster(call: Call) -> Cluster:
    """Get the state of the nodes and services. It is answered without a primary too."""
    cluster = Cluster([], [], [], [], [shard.name for shard in call.ctx.shards])
    monitors = call.gateway.monitors
    views = await asyncio.gather(*(monitor.view() for monitor in monitors.values()))
    for (shard, monitor), view in zip(monitors.items(), views, strict=True):
        nodes, name = view.nodes, shard.name
        unnamed = sorted(view.errors.keys() - {node.endpoint for node in nodes})
        alarms = [(endpoint, "does not answer") for endpoint in unnamed]
        try:
            services = await shard.client.services(absent=True) if view.leading else []
        except UnavailableError as error:  # the primary has stopped since the view was taken
            services = []
            alarms.append(("services", error.message))
        alarms += ((node.name, text) for node in nodes for text in node.alarms)
        alarms += ((row.name, text) for row in services for text in row.alarms)
        cluster.alarms += (Alarm(f"{name} {source}".lstrip(), text) for source, text in alarms)
        cluster.nodes += (_node(row, name) for row in nodes)
        cluster.samples += monitor.samples
        for row in services:
            lag = row.lag_events if row.HasField("seq") else None
            cluster.services.append(ServiceHealth(row.name, row.state, row.healthy, lag, name))
    return cluster


@route("GET", "/operations/exposure", Permission.VENUE_READ)
async def list_exposures(call: Call, params: ExposureQuery) -> Exposures:
    """List the accounts with the largest exposure, on each shard that is up."""
    rows = [
        Exposure(account.member, account.account, balance_view(balance), shard.name)
        for shard in call.ctx.shards
        if not shard.is_down
        for member in call.ctx.directory.members()
        for account in await shard.reader.portfolios(member.name)
        for balance in account.balances
    ]
    rows.sort(
        key=lambda row: (not row.balance.margin_call_deadline, -Decimal(row.balance.gross_value))
    )
    wanted = params.search.strip().casefold()
    found = [row for row in rows if wanted in f"{row.member}/{row.account}".casefold()]
    start = decode_page_token(params.page_token, wanted)
    end = start + params.limit
    return Exposures(
        found[start:end],
        sum(bool(row.balance.margin_call_deadline) for row in rows),
        encode_page_token(end, wanted) if end < len(found) else None,
    )
