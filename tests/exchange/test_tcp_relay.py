"""The TCP relay forwards bytes, and cuts, pauses, delays, drops and observes them on request."""

from __future__ import annotations

import asyncio
import socket
from contextlib import AsyncExitStack
from typing import NamedTuple

import pytest

from exchange.tcp_relay import Direction, TcpRelay, read_chunks
from tests.waiting import eventually

SILENCE_S = 0.05


class End(NamedTuple):
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter


class Rig:
    """A server behind a relay. The test holds both ends of each connection."""

    def __init__(self, stack):
        self.stack = stack
        self.accepted = asyncio.Queue()

    async def start(self):
        server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self.stack.callback(server.close)
        self.target = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        self.relay = await self.new_relay()

    def _accept(self, reader, writer):
        self.stack.callback(writer.close)
        self.accepted.put_nowait(End(reader, writer))

    async def new_relay(self, **options):
        return await self.stack.enter_async_context(TcpRelay(self.target, **options))

    async def dial(self, relay=None):
        client = End(*await asyncio.open_connection(*(relay or self.relay).address.split(":")))
        self.stack.callback(client.writer.close)
        return client

    async def connect(self, relay=None):
        """The client's and the server's end, once the relay forwards between them."""
        relay = relay or self.relay
        count_before = relay.connection_count
        client = await self.dial(relay)
        await eventually(lambda: relay.connection_count > count_before)
        return client, await self.accepted.get()


@pytest.fixture
async def rig():
    async with AsyncExitStack() as stack:
        rig = Rig(stack)
        await rig.start()
        yield rig


async def is_silent(end):
    try:
        async with asyncio.timeout(SILENCE_S):
            await end.reader.read(1)
    except TimeoutError:
        return True
    return False


async def test_bytes_pass_both_ways_and_are_counted(rig):
    client, server = await rig.connect()
    client.writer.write(b"ping")
    server.writer.write(b"ok")

    assert await server.reader.readexactly(4) == b"ping"
    assert await client.reader.readexactly(2) == b"ok"
    assert (rig.relay.requests.byte_count, rig.relay.answers.byte_count) == (4, 2)


async def test_everything_arrives_before_the_end_of_a_connection(rig):
    client, server = await rig.connect()
    data = bytes(range(256)) * 20_000
    server.writer.write(data)
    server.writer.close()

    assert await client.reader.read() == data


async def test_a_paused_direction_holds_bytes_and_the_end_while_the_other_flows(rig):
    client, server = await rig.connect()
    rig.relay.requests.pause()
    server.writer.write(b"ok")
    assert await client.reader.readexactly(2) == b"ok"
    client.writer.write(b"late")
    assert await is_silent(server)
    rig.relay.requests.resume()
    assert await server.reader.readexactly(4) == b"late"

    rig.relay.requests.pause()
    client.writer.close()
    assert await is_silent(server)
    rig.relay.requests.resume()
    assert await server.reader.read() == b""


async def test_a_new_connection_waits_for_a_paused_relay(rig):
    rig.relay.pause()
    client = await rig.dial()
    client.writer.write(b"early")
    assert await is_silent(client)
    assert rig.accepted.empty()

    rig.relay.resume()
    server = await rig.accepted.get()
    assert await server.reader.readexactly(5) == b"early"


async def test_a_new_connection_gives_up_after_the_connect_timeout(rig):
    relay = await rig.new_relay(connect_timeout_s=0.01)
    relay.pause()
    client = await rig.dial(relay)

    assert await client.reader.read() == b""
    assert relay.connection_count == 0


async def test_a_target_that_refuses_ends_the_client(rig):
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        rig.relay.target = f"127.0.0.1:{not_listening.getsockname()[1]}"
        client = await rig.dial()

        assert await client.reader.read() == b""


async def test_dropped_bytes_never_arrive(rig):
    client, server = await rig.connect()
    rig.relay.answers.is_dropping = True
    server.writer.write(b"lost")
    await eventually(lambda: rig.relay.answers.byte_count == 4)
    rig.relay.answers.is_dropping = False
    server.writer.write(b"next")

    assert await client.reader.readexactly(4) == b"next"


@pytest.mark.parametrize(("cut", "delivered"), [("cut", b""), ("cut_clients", b"order")])
async def test_only_a_cut_of_the_clients_delivers_what_is_under_way(rig, cut, delivered):
    received = asyncio.Event()

    async def pause_at_the_first_chunk(reader):
        async for data in read_chunks(reader):
            rig.relay.requests.pause()
            received.set()
            yield data

    rig.relay.requests.read = pause_at_the_first_chunk
    client, server = await rig.connect()
    client.writer.write(b"order")
    await received.wait()
    getattr(rig.relay, cut)()
    rig.relay.resume()

    assert await client.reader.read() == b""
    assert await server.reader.read() == delivered


async def test_cut_clients_counts_each_client_once(rig):
    await rig.connect()
    await rig.connect()

    assert [rig.relay.cut_clients(), rig.relay.cut_clients()] == [2, 0]


@pytest.mark.parametrize("setting", ["delay_s", "latency_s"])
async def test_delayed_bytes_arrive_late_and_before_the_end(rig, setting):
    setattr(rig.relay.requests, setting, SILENCE_S)
    client, server = await rig.connect()
    sent_at = asyncio.get_running_loop().time()
    client.writer.write(b"slow")
    client.writer.close()

    assert await server.reader.read() == b"slow"
    assert asyncio.get_running_loop().time() - sent_at >= SILENCE_S


async def test_a_reader_can_change_and_leave_out_messages(rig):
    async def shout_without_comments(reader):
        while True:
            line = await reader.readuntil(b"\n")
            if not line.startswith(b"#"):
                yield line.upper()

    relay = await rig.new_relay(requests=Direction(shout_without_comments))
    client, server = await rig.connect(relay)
    client.writer.write(b"a\n#b\nc\nunfinished")
    client.writer.close()

    assert await server.reader.read() == b"A\nC\n"


async def test_closing_a_paused_relay_ends_its_connections(rig):
    client, server = await rig.connect()
    rig.relay.pause()
    await rig.relay.close()

    assert await client.reader.read() == b""
    assert await server.reader.read() == b""
