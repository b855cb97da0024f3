"""What forwarding costs: a stock client's order through a follower, and beside a large query."""

from __future__ import annotations

import asyncio
import itertools
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import grpc

from exchange.api.v1.order_history_service_pb2 import ListOrderHistoryRequest
from exchange.api.v1.order_service_pb2 import SubmitOrderRequest
from exchange.api.v1.order_service_pb2_grpc import OrderServiceStub
from exchange.client import AsyncClient
from tests.bench.figures import Report
from tests.stock_client import bid, member

EXCHANGE = Path(sys.executable).with_name("exchange")
ALICE = [member("alice")]
HISTORY = "/exchange.api.v1.OrderHistoryService/ListOrderHistory"
ROUNDS = 10
PAGE = 1000
NUMBERS = itertools.count()


def bench_forwarding(report: Report, directory: Path, *, quick: bool) -> None:
    """`forwarding.*`: one unary order at a time on four nodes with services, cases in turns."""
    count = 20 if quick else 300
    with tempfile.TemporaryDirectory(dir=directory) as data, _venue(Path(data)) as endpoints:
        roles, history = asyncio.run(_addresses(endpoints))
        stubs = {role: OrderServiceStub(grpc.insecure_channel(at)) for role, at in roles.items()}
        for stub in stubs.values():
            _orders(stub, PAGE // len(stubs) + 1)
        samples: dict[str, list[int]] = {}
        for _ in range(2 if quick else ROUNDS):
            for role, stub in stubs.items():
                samples.setdefault(role, []).extend(_orders(stub, count))
            for case, at in ("direct_query", history), ("forwarded_query", roles["primary"]):
                with _querying(at):
                    found = _orders(stubs["primary"], count)
                samples.setdefault(f"primary_beside_{case}", []).extend(found)
    for case, found in samples.items():
        report.latency(f"forwarding.{case}", found)


@contextmanager
def _venue(data: Path) -> Iterator[str]:
    up = [EXCHANGE, "up", "--edition", "0.6", "--port", "0", "--detach", "--data", data]
    subprocess.run(up, check=True, stdout=subprocess.DEVNULL)
    try:
        yield json.loads((data / "endpoint.json").read_text())["endpoint"]
    finally:
        subprocess.run([EXCHANGE, "down", "--data", data], check=True, stdout=subprocess.DEVNULL)


async def _addresses(endpoints: str) -> tuple[dict[str, str], str]:
    """The nodes' by role, and the order store's."""
    async with AsyncClient(endpoints, operator="bench") as client:
        roles = {node.role: node.endpoint for node in (await client.status()).nodes}
        return roles, (await client.service_client("orders")).endpoints[0]


def _orders(stub: OrderServiceStub, count: int) -> list[int]:
    samples = []
    for _ in range(count):
        order = bid(f"f{next(NUMBERS)}") | {"time_in_force": "TIME_IN_FORCE_IOC"}
        request = SubmitOrderRequest(order=order)
        began = time.perf_counter_ns()
        answer = stub.SubmitOrder(request, metadata=ALICE, timeout=10)
        samples.append(time.perf_counter_ns() - began)
        assert answer.reports[0].order_id, answer
    return samples


@contextmanager
def _querying(endpoint: str) -> Iterator[None]:
    """Meanwhile another process reads pages of the order history without a pause."""
    command = [sys.executable, "-m", __name__, endpoint]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
        try:
            assert reader.stdout is not None
            assert reader.stdout.readline()
            yield
        finally:
            reader.kill()


def _query_forever(endpoint: str) -> None:
    ask = grpc.insecure_channel(endpoint).unary_unary(HISTORY)
    request = ListOrderHistoryRequest(page_size=PAGE).SerializeToString()
    print(len(ask(request, metadata=ALICE)), flush=True)
    while True:
        ask(request, metadata=ALICE)


if __name__ == "__main__":
    _query_forever(sys.argv[1])
