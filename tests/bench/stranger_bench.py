"""What members feel of those who have no credentials: ten thousand refused sessions beside them.

A member sends 50 orders a second on its session and 10 in calls of their own, open loop, while one
process opens sessions with a wrong token as fast as it can.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import NamedTuple

from chaos.rig.process import NodeProcess
from cli.bench.open_loop import NS_PER_S, open_loop
from exchange.client import AsyncClient
from exchange.client.errors import ClientError
from tests.bench.figures import Report
from tests.bench.served_node import OrderFlow, set_up
from tests.bench.stranger_load import strangers

SESSION_PER_S, CALLS_PER_S = 50.0, 10.0
SESSIONS = 10_000
MEMBER, OPERATOR = "m1", "bench"  # their names are their tokens
ROLES = {MEMBER: "member", OPERATOR: "operator"}


class Samples(NamedTuple):
    """Nanoseconds until an order was answered, or the client gave it up."""

    session: list[int]
    call: list[int]


def bench_strangers(report: Report, directory: Path, *, quick: bool) -> None:
    """`strangers.{c0,c1,c20}.{session,call}.*`: without them, on 1 and on 20 connections."""
    seconds, sessions = (1, SESSIONS // 50) if quick else (10, SESSIONS)
    for connections in (0, 1, 20):
        with _node(directory / f"strangers-{connections}") as endpoint:
            samples = asyncio.run(_measure(endpoint, seconds, connections, sessions))
        note = f"{sessions} refused sessions on {connections} connections" * bool(connections)
        for kind, found in samples._asdict().items():
            name = f"strangers.c{connections}.{kind}"
            report.latency(name, found, note)
            report.value(f"{name}.max_s", [max(found) / NS_PER_S], "s")


@contextmanager
def _node(directory: Path) -> Iterator[str]:
    node = NodeProcess(directory, {"auth": {"mode": "token", "token_file": "tokens.toml"}})
    (directory / "tokens.toml").write_text("".join(map(_row, ROLES)), encoding="utf-8")
    node.start()
    try:
        node.wait_serving()
        asyncio.run(set_up(node.endpoint, OPERATOR))
        yield node.endpoint
    finally:
        node.kill()


def _row(name: str) -> str:
    digest = hashlib.sha256(name.encode()).hexdigest()
    return f'[[token]]\nname = "{name}"\nrole = "{ROLES[name]}"\nsha256 = "{digest}"\n'


async def _measure(endpoint: str, seconds: int, connections: int, sessions: int) -> Samples:
    flow = OrderFlow(f"s{connections}-", connections)
    async with AsyncClient(endpoint, token=MEMBER) as client, client.order_session() as session:

        async def call() -> None:
            with suppress(ClientError):
                await client.send(flow.next())

        await call()  # the connection is there
        with strangers(endpoint, connections, sessions) if connections else nullcontext():
            on_session = open_loop(
                lambda: session.send([flow.next()]), SESSION_PER_S, int(SESSION_PER_S * seconds)
            )
            calls = open_loop(call, CALLS_PER_S, int(CALLS_PER_S * seconds))
            return Samples(*await asyncio.gather(on_session, calls))
