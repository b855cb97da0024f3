"""A method whose name is no text ended gRPC's server: one message, from anybody."""

from __future__ import annotations

import asyncio

import pytest

from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.rpc import steady_server
from tests.exchange.node_api.raw_call import raw_call
from tests.exchange.node_api.venue import Venue
from tests.waiting import TIMEOUT_S, eventually

NO_TEXT = b"/\xff/\xfe"
UNIMPLEMENTED = b"grpc-status\x0212"


async def answer_to(venue: Venue, path: bytes) -> bytes:
    """What comes back until the call has its status, or the connection ends."""
    reader, writer = await asyncio.open_connection("127.0.0.1", venue.server.port)
    writer.write(raw_call(path))
    told = b""
    async with asyncio.timeout(TIMEOUT_S):
        while b"grpc-status" not in told and (more := await reader.read(1000)):
            told += more
    writer.close()
    return told


async def test_whatever_a_method_is_called_the_others_go_on(venue: Venue) -> None:
    for path in (NO_TEXT, b"\xff", b"/no.Service/Method"):
        assert UNIMPLEMENTED in await answer_to(venue, path)
    assert (await venue.cluster.GetStatus(pb.GetStatusRequest())).nodes


async def test_a_node_whose_server_ended_by_itself_stops(monkeypatch: pytest.MonkeyPatch) -> None:
    """It would lead, and hear nobody."""
    async with Venue() as venue:
        monkeypatch.setattr(steady_server, "_handle_rpc", lambda *_: NO_TEXT.decode())
        await answer_to(venue, NO_TEXT)
        await eventually(lambda: bool(venue.faults))
        assert isinstance(venue.faults.pop(), UnicodeDecodeError)
