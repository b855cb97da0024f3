"""Concurrency limits and timeouts against a slow node."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from unittest import mock

import grpc
from grpc import aio

from exchange.api.v1.order_service_pb2 import (
    CommandResult,
    ExecutionReport,
    LogonAck,
    OrderSessionRequest,
    OrderSessionResponse,
    SubmitOrderResponse,
)
from exchange.client import (
    AsyncClient,
    OrderOutcome,
    OutcomeUnknownError,
    OverloadedError,
    UnavailableError,
    new_order,
)
from exchange.client.orders import session as order_session
from exchange.client.transport import caller
from exchange.client.transport.caller import CALLS_AT_ONCE
from exchange.client.transport.endpoints import ORDER_SERVICE
from tests.waiting import TIMEOUT_S

ANSWER = SubmitOrderResponse(reports=[ExecutionReport(order_id=1)]).SerializeToString()
LOGON = LogonAck(session_id=1, commands_max=100, message_bytes_max=1 << 20, in_flight_max=400)


class Node:
    """Fake node that answers after `pause_s` and records its peak concurrency."""

    def __init__(self, pause_s: float, *, fills: bool = False) -> None:
        self._fills = fills
        self._pause_s = pause_s
        self._waiting = 0
        self.most = 0
        self.is_full = asyncio.Event()

    async def submit(self, _: bytes, __: Any) -> bytes:
        self._waiting += 1
        self.most = max(self.most, self._waiting)
        if self.most == CALLS_AT_ONCE:
            self.is_full.set()
        if self._fills:
            await self.is_full.wait()
        await asyncio.sleep(self._pause_s)
        self._waiting -= 1
        return ANSWER

    async def session(self, requests: AsyncIterator[bytes], _: Any) -> AsyncIterator[bytes]:
        async for data in requests:
            commands = OrderSessionRequest.FromString(data).commands
            if commands:
                await asyncio.sleep(self._pause_s)
                results = [CommandResult(request_no=command.request_no) for command in commands]
                yield OrderSessionResponse(results=results).SerializeToString()
            else:
                yield OrderSessionResponse(logon=LOGON).SerializeToString()


@asynccontextmanager
async def client_of(node: Node, time_s: float, *more: str) -> AsyncIterator[AsyncClient]:
    server = aio.server()
    methods: dict[str, Any] = {
        "SubmitOrder": grpc.unary_unary_rpc_method_handler(node.submit),
        "OrderSession": grpc.stream_stream_rpc_method_handler(node.session),
    }
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(ORDER_SERVICE, methods),))
    endpoint = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    async with AsyncClient(
        (endpoint, *more), member="alice", timeout=time_s, serving_only=False
    ) as made:
        yield made
    await server.stop(None)


async def burst(client: AsyncClient, count: int) -> list[OrderOutcome | BaseException]:
    orders = (client.submit_order("ABC", "buy", 1, "1.00") for _ in range(count))
    return await asyncio.gather(*orders, return_exceptions=True)


async def test_burst_respects_the_concurrency_limit_without_retries() -> None:
    node = Node(pause_s=0.2, fills=True)
    async with client_of(node, time_s=30) as client:
        outcomes = await burst(client, 3 * CALLS_AT_ONCE)

    assert {isinstance(one, OrderOutcome) and one.attempts for one in outcomes} == {1}
    assert node.most == CALLS_AT_ONCE


async def test_order_that_times_out_in_the_queue_raises_overloaded() -> None:
    async with client_of(Node(pause_s=1.2), time_s=2.0) as client:
        outcomes = await burst(client, CALLS_AT_ONCE + 3)

    assert Counter(map(type, outcomes)) == {OrderOutcome: CALLS_AT_ONCE, OverloadedError: 3}


async def test_close_distinguishes_queued_from_in_flight_orders() -> None:
    node = Node(pause_s=5)
    async with client_of(node, time_s=10) as client:
        waiting = asyncio.create_task(burst(client, CALLS_AT_ONCE + 3))
        await node.is_full.wait()
        await client.close()
        outcomes = await waiting

    assert Counter(map(type, outcomes)) == {OutcomeUnknownError: CALLS_AT_ONCE, UnavailableError: 3}


async def test_attempt_timeout_grows_until_a_slow_call_succeeds() -> None:
    with mock.patch.object(caller, "ATTEMPT_S", 0.2):
        async with client_of(Node(pause_s=0.7), time_s=10) as client:
            outcome = await client.submit_order("ABC", "buy", 1, "1.00")

    assert outcome.attempts == 3


async def test_session_timeout_grows_for_a_slow_node() -> None:
    """With a fixed timeout the session would reconnect forever, restarting the same work."""
    with mock.patch.object(order_session, "SILENT_S", 0.2):
        async with (
            client_of(Node(pause_s=1.0), 10, "127.0.0.1:1") as client,
            client.order_session() as session,
            asyncio.timeout(TIMEOUT_S),
        ):
            results = await session.send([new_order("ABC", "buy", 1, "1.00")] * 3)

    assert len(results) == 3
    assert 1 <= session.reconnects <= 3
