"""Calls to the compliance services of a test venue."""

from __future__ import annotations

import asyncio

from click.testing import CliRunner

from cli.exctl import main
from exchange.api.v1 import audit_service_pb2 as pb
from exchange.api.v1.audit_service_pb2_grpc import AuditServiceStub


async def exctl(venue, *words, code=0):
    """The output of a command that must end with this exit code."""
    who = ["--token-file", venue.path / "root.token"] if venue.secure else ["--operator", "root"]
    line = ["--endpoints", venue.endpoint, "--timeout", 60, *who, *words]
    result = await asyncio.to_thread(
        CliRunner().invoke, main, list(map(str, line)), catch_exceptions=False
    )
    assert result.exit_code == code, result.output
    return result.output if code else result.stdout


async def audit_records(client, **filters):
    """Every matching record."""
    api, found = await client.service("audit", AuditServiceStub), []
    request = pb.SearchAuditTrailRequest(**filters)
    while True:
        page = await api.SearchAuditTrail(request)
        found += page.records
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


async def trade(venue, qty="10", price="100.25", symbol="ABC", **options):
    """Alice buys from Bob."""
    await venue.client("bob").submit_order(symbol, "sell", qty, price)
    await venue.client("alice").submit_order(symbol, "buy", qty, price, **options)
