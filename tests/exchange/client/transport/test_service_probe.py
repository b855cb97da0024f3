"""When a gateway gives up on a slow call, against a health server that answers by a script."""

from __future__ import annotations

import asyncio
from itertools import cycle

import grpc
import pytest
from grpc_health.v1 import health_pb2_grpc
from grpc_health.v1.health_pb2 import HealthCheckResponse

from exchange.client.errors import ClientError
from exchange.client.transport import service_probe
from exchange.client.transport.retry import RetryState
from exchange.client.transport.route import NodeConnection

UP, DOWN = HealthCheckResponse.SERVING, HealthCheckResponse.NOT_SERVING
PROBES = 8


class ScriptedHealth(health_pb2_grpc.HealthServicer):
    """Repeats its answers. A function among them gets the line. The call ends after PROBES."""

    def __init__(self, answers):
        self.answers, self.asked, self.enough = cycle(answers), 0, asyncio.Event()
        self.line = None

    async def Check(self, _request, _context):
        self.asked += 1
        if self.asked == PROBES:
            self.enough.set()
        if callable(answer := next(self.answers)):
            answer(self.line)
            answer = UP
        return HealthCheckResponse(status=answer)


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    monkeypatch.setattr(service_probe, "PATIENCE_S", 0.001)


async def outcome(answers, *, key="", sent=1, copies=1, is_read=True):
    health, server = ScriptedHealth(answers), grpc.aio.server()
    health_pb2_grpc.add_HealthServicer_to_server(health, server)
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    line = health.line = NodeConnection(lambda: grpc.aio.insecure_channel(address), is_direct=True)
    attempts = RetryState(key, 0)
    attempts.sent = sent
    try:
        await service_probe.probing(
            health.enough.wait(), attempts, lambda: line, "funding", copies=copies, is_read=is_read
        )
    except ClientError as error:
        return error.reason
    else:
        return "answered"
    finally:
        await line.close()
        await server.stop(None)


async def test_a_command_that_was_sent_has_an_unknown_outcome():
    assert await outcome([DOWN], is_read=False) == "OUTCOME_UNKNOWN"
    assert await outcome([DOWN], is_read=False, key="r1") == "OUTCOME_UNKNOWN"
    assert await outcome([DOWN], is_read=False, sent=0) == "STORE_UNAVAILABLE"
    assert await outcome([DOWN]) == "STORE_UNAVAILABLE"


async def test_one_failed_probe_ends_no_call():
    assert await outcome([DOWN, UP]) == "answered"


async def test_the_probes_of_all_copies_must_fail():
    assert await outcome([DOWN, DOWN, UP], copies=3) == "answered"
    assert await outcome([DOWN], copies=3) == "STORE_UNAVAILABLE"


async def test_a_cancelled_probe_does_not_cancel_the_call():
    assert await outcome([lambda line: line.replace(1), UP]) == "answered"
