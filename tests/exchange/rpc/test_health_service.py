"""The health service: told at once to all who watch, whoever of them does not read."""

from __future__ import annotations

import asyncio
import struct

import pytest
from grpc_health.v1 import health_pb2 as pb
from grpc_health.v1 import health_pb2_grpc

from tests.exchange.node_api.venue import Venue

ORDERS = "exchange.api.v1.OrderService"
SERVING, NOT_SERVING = pb.HealthCheckResponse.SERVING, pb.HealthCheckResponse.NOT_SERVING
HEADERS = {
    ":method": "POST",
    ":scheme": "http",
    ":path": "/grpc.health.v1.Health/Watch",
    ":authority": "x",
    "te": "trailers",
    "content-type": "application/grpc",
}


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return (
        struct.pack(">I", len(payload))[1:]
        + bytes([kind, flags])
        + struct.pack(">I", stream)
        + payload
    )


async def watch_without_reading(port: int) -> asyncio.StreamWriter:
    """A client whose HTTP/2 window is closed: what is written to it waits for ever."""
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    block = b"".join(
        b"\0" + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
        for name, value in HEADERS.items()
    )
    request = pb.HealthCheckRequest(service=ORDERS).SerializeToString()
    message = b"\0" + struct.pack(">I", len(request)) + request
    writer.write(
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        + frame(4, 0, 0, struct.pack(">HI", 4, 0))  # SETTINGS: INITIAL_WINDOW_SIZE = 0
        + frame(1, 4, 1, block)
        + frame(0, 1, 1, message)
    )
    await writer.drain()
    return writer


async def test_who_does_not_read_keeps_nobody_from_the_news(venue: Venue) -> None:
    stub = health_pb2_grpc.HealthStub(venue.channel)
    still = await watch_without_reading(venue.server.port)
    await asyncio.sleep(0.2)
    async with asyncio.timeout(2):  # then the exchange would end the connection
        watch = stub.Watch(pb.HealthCheckRequest(service=ORDERS))
        assert (await watch.read()).status == SERVING
        await venue.server.show(trading=False, reading=True)
        assert (await watch.read()).status == NOT_SERVING
        got = await stub.Check(pb.HealthCheckRequest(service=ORDERS))
        assert got.status == NOT_SERVING
        listed = await stub.List(pb.HealthListRequest())
        assert (listed.statuses[ORDERS].status, listed.statuses[""].status) == (
            NOT_SERVING,
            SERVING,
        )
        await venue.server.show(trading=True, reading=True)
        assert (await watch.read()).status == SERVING
    still.close()


async def test_a_client_that_goes_away_is_no_error_in_the_log(
    venue: Venue, caplog: pytest.LogCaptureFixture
) -> None:
    """GRPC logs a trace for each that is written to at that moment."""
    still = await watch_without_reading(venue.server.port)
    await asyncio.sleep(0.2)
    still.close()
    await asyncio.sleep(0.2)  # nothing tells that the call has ended
    assert [record.getMessage() for record in caplog.records if record.levelname == "ERROR"] == []
