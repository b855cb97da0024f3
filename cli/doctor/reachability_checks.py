"""The check of `exctl doctor` that the venue's advertised addresses can be reached.

It connects with the caller's own settings.
"""

from __future__ import annotations

import asyncio

from cli.doctor.process_checks import ProcessReports
from cli.framework.connection import ConnectionSettings
from exchange.client import ClientError
from exchange.model.venue.findings import Finding

CONNECT_S = 5.0


async def reachability(connection: ConnectionSettings, venue: ProcessReports) -> list[Finding]:
    """Try the services' APIs, and each node that could lead at its address in a redirect."""
    nodes = {
        node.endpoint: f"node {node.name}"
        for view in venue.shards.values()
        for node in view.nodes
        if node.kind in {"data", "dr"} and node.connected
        if node.endpoint not in {*view.endpoints, *view.errors}
    }
    running = (one for one in venue.services if one.state == "running" and "grpc" in one.endpoints)
    targets = nodes | {one.endpoints["grpc"]: f"service {one.name}" for one in running}
    problems = await asyncio.gather(*(_problem(connection, endpoint) for endpoint in targets))
    fix = "check its advertised address, that its certificate lists it, and the firewall"
    return [
        Finding("reachability", f"{name}: {problem}", fix, serious=endpoint in nodes)
        for (endpoint, name), problem in zip(targets.items(), problems, strict=True)
        if problem
    ]


async def _problem(connection: ConnectionSettings, endpoint: str) -> str:
    async with connection.client(
        endpoint=endpoint, serving_only=False, timeout_s=CONNECT_S, routed=False
    ) as client:
        try:
            await client.status()
        except ClientError as error:  # a service that is reached refuses this call
            return error.message if error.reason == "NOT_REACHED" else ""
    return ""
