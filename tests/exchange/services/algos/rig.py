"""AlgoService as one caller sees it."""

from __future__ import annotations

import subprocess
import sys
from contextlib import contextmanager

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.api.v1.algo_service_pb2_grpc import AlgoServiceStub
from exchange.client import new_id
from tests.waiting import eventually


class Algos:
    def __init__(self, client):
        self.client = client

    async def call(self, method, **fields):
        api = await self.client.service("algos", AlgoServiceStub)
        return await getattr(api, method)(getattr(pb, f"{method}Request")(**fields))

    async def submit(self, strategy, qty, **terms):
        terms = {"request_id": new_id(), "symbol": "ABC", "side": "buy"} | terms
        return (
            await self.call("SubmitParent", strategy=strategy, qty=str(qty), **terms)
        ).parent.parent_id

    async def until(self, parent_id, **wanted):
        async def reached():
            parent = (await self.call("GetParent", parent_id=parent_id)).parent
            is_reached = all(getattr(parent, name) == value for name, value in wanted.items())
            assert is_reached or parent.state not in {"filled", "canceled", "expired"}, parent
            return is_reached and parent

        return await eventually(reached)


async def position(client):
    return sum(row.qty for row in await client.positions())


async def running_copies(admin):
    return [x for x in await admin.services() if (x.name, x.state) == ("algos", "running")]


@contextmanager
def process(*arguments):
    """An `exchange` command that ends by SIGKILL."""
    with subprocess.Popen([sys.executable, "-m", "cli.exchange", *map(str, arguments)]) as started:
        try:
            yield started
        finally:
            started.kill()
