"""Concurrency limits and timeouts against a slow node."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import grpc
import pytest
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
from exchange.client.orders.carriers import SILENT_S
from exchange.client.transport import route
from exchange.client.transport.caller import ATTEMPT_S, CALLS_AT_ONCE
from exchange.client.transport.endpoints import ORDER_SERVICE
from tests.clock import Clock
from tests.waiting import TIMEOUT_S, eventually

pytestmark = pytest.mark.usefixtures("loop_clock")

ANSWER = SubmitOrderResponse(reports=[ExecutionReport(order_id=1)]).SerializeToString()
LOGON = LogonAck(session_id=1, commands_max=100, message_bytes_max=1 << 20, in_flight_max=400)


class Node:
    """Fake node that answers after `pause_s` and records its peak concurrency."""

    def __init__(self, pause_s: float, *, fills: bool = False) -> None:
        self._fills = fills
        self._pause_s = pause_s
        self._waiting = 0
        self.most = self.batches = self.answered = 0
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
                self.batches += 1
                await asyncio.sleep(self._pause_s)
                self.answered += 1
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


@pytest.mark.usefixtures("long_attempts")
async def test_burst_respects_the_concurrency_limit_without_retries() -> None:
    node = Node(pause_s=0.2, fills=True)
    async with client_of(node, time_s=TIMEOUT_S) as client:
        outcomes = await burst(client, 3 * CALLS_AT_ONCE)

    assert {isinstance(one, OrderOutcome) and one.attempts for one in outcomes} == {1}
    assert node.most == CALLS_AT_ONCE


@pytest.mark.usefixtures("long_attempts")
async def test_order_that_times_out_in_the_queue_raises_overloaded(loop_clock: Clock) -> None:
    """An order may queue for half of its timeout."""
    node = Node(pause_s=36)
    async with client_of(node, time_s=60) as client:
        waiting = asyncio.create_task(burst(client, CALLS_AT_ONCE + 3))
        await node.is_full.wait()
        for seconds in (30, 6):
            loop_clock.advance(seconds)
            await asyncio.sleep(0.001)
        outcomes = await waiting

    assert Counter(map(type, outcomes)) == {OrderOutcome: CALLS_AT_ONCE, OverloadedError: 3}


@pytest.mark.usefixtures("long_attempts")
async def test_close_distinguishes_queued_from_in_flight_orders() -> None:
    node = Node(pause_s=TIMEOUT_S)
    async with client_of(node, time_s=TIMEOUT_S) as client:
        waiting = asyncio.create_task(burst(client, CALLS_AT_ONCE + 3))
        await node.is_full.wait()
        await client.close()
        outcomes = await waiting

    assert Counter(map(type, outcomes)) == {OutcomeUnknownError: CALLS_AT_ONCE, UnavailableError: 3}


async def test_attempt_timeout_grows_until_a_slow_call_succeeds(
    loop_clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    pause_s, timeouts, call = 3.5 * ATTEMPT_S, [], route._RoutedMethod.__call__  # noqa: SLF001

    def with_real_deadline(method: Any, request: Any, *, timeout: float, **options: Any) -> Any:
        """GRPC cannot read the test's clock: expire at once if the node would be too slow."""
        if method.name == "SubmitOrder":
            timeouts.append(timeout)
            timeout = 0.01 if timeout < pause_s else TIMEOUT_S
        return call(method, request, timeout=timeout, **options)

    monkeypatch.setattr(route._RoutedMethod, "__call__", with_real_deadline)  # noqa: SLF001
    async with client_of(Node(pause_s), time_s=TIMEOUT_S) as client:
        sending = asyncio.create_task(client.submit_order("ABC", "buy", 1, "1.00"))
        await eventually(lambda: len(timeouts) >= 3)
        outcome = await loop_clock.fast_forward(sending, step_s=1)

    assert timeouts == [ATTEMPT_S, 2 * ATTEMPT_S, 4 * ATTEMPT_S]
    assert outcome.attempts == 3


async def test_session_timeout_grows_for_a_slow_node(loop_clock: Clock) -> None:
    """With a fixed timeout the session would reconnect forever, restarting the same work."""
    node = Node(pause_s=5 * SILENT_S)
    async with (
        client_of(node, 10, "127.0.0.1:1") as client,
        client.order_session() as session,
        asyncio.timeout(TIMEOUT_S),
    ):
        sending = asyncio.create_task(session.send([new_order("ABC", "buy", 1, "1.00")] * 3))
        batches = 0
        while not node.answered:
            batches = await eventually(lambda seen=batches: node.batches > seen and node.batches)
            await loop_clock.advance_until(
                lambda at=client.line: client.line is not at or node.answered, SILENT_S / 8
            )
        results = await sending

    assert len(results) == 3
    assert 1 <= session.reconnects <= 3
