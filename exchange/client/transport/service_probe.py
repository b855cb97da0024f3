"""End a gateway's call to a service early if that service or its database does not answer.

A slow call to a service that works keeps its whole timeout.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from exchange.cancellation import cancel_until_done
from exchange.client.errors import Fault, OutcomeUnknownError
from exchange.client.transport.retry import RetryState
from exchange.client.transport.route import HEALTH_CHECK, NodeConnection

DATABASE_HEALTH = "lockstep.database"
"""The name under which a service's health check tests its database."""

PATIENCE_S = 1.0
PROBE_S = 2.5
DATABASE_FAILURES = 2
"""One slow answer may only be a new connection, which waits for a silent host of the URL."""


async def probing[T](
    call: Coroutine[Any, Any, T],
    attempts: RetryState,
    line: Callable[[], NodeConnection],
    name: str,
    *,
    copies: int,
    is_read: bool,
) -> T:
    """The result of a call to service `name`, which is probed meanwhile. Raises ClientError.

    The channel takes its `copies` in turn, so a round has as many probes, and all must fail.
    """

    async def until_unavailable() -> Fault:
        failed_rounds = 0
        while True:
            await asyncio.sleep(PATIENCE_S)
            faults = await asyncio.gather(*(_probe(line, name) for _ in range(copies)))
            failed_rounds = failed_rounds + 1 if all(faults) else 0
            fault = faults[0]
            needed = DATABASE_FAILURES if fault and fault.reason == "STORE_UNAVAILABLE" else 1
            if fault and failed_rounds >= needed:
                return fault

    calling, watching = asyncio.create_task(call), asyncio.create_task(until_unavailable())
    try:
        await asyncio.wait([calling, watching], return_when=asyncio.FIRST_COMPLETED)
        if calling.done():
            return calling.result()
        attempts.may_have_taken_effect |= attempts.sent > 0
        if attempts.sent and not (attempts.key or is_read):
            raise OutcomeUnknownError(watching.result(), "", attempts.sent)
        raise attempts.give_up(watching.result())
    finally:
        for task in (calling, watching):
            cancel_until_done(task)
            task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())


async def _probe(current_line: Callable[[], NodeConnection], name: str) -> Fault | None:
    line = current_line()
    check: Any = line.channel.unary_unary(
        HEALTH_CHECK, HealthCheckRequest.SerializeToString, HealthCheckResponse.FromString
    )
    call = check(HealthCheckRequest(service=DATABASE_HEALTH), timeout=PROBE_S, wait_for_ready=True)
    line.hold(call)
    try:
        answer = await call
    except asyncio.CancelledError:
        if (task := asyncio.current_task()) and task.cancelling():
            raise
        return None  # the line was replaced or closed, which says nothing about the service
    except grpc.aio.AioRpcError as error:
        if error.code() not in {grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE}:
            return None  # it is alive; release 0.4.0 does not know the name
        message = f"the {name} service does not answer; try again shortly"
        return Fault("UNAVAILABLE", "SERVICE_NOT_RUNNING", message)
    if answer.status == HealthCheckResponse.SERVING:
        return None
    message = f"the {name} service's database is unavailable; try again shortly"
    return Fault("UNAVAILABLE", "STORE_UNAVAILABLE", message)
