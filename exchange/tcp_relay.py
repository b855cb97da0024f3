"""A TCP relay on loopback that can cut, pause, delay, drop and observe the traffic it forwards.

The test venue, the chaos rig and the tests use it to inject network faults.
"""

from __future__ import annotations

import asyncio
import socket
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import Self

from exchange.cancellation import cancel_until_done

LOOPBACK = "127.0.0.1"
CHUNK_BYTES = 1 << 16
CHUNKS_IN_FLIGHT = 1024
"""How many chunks a direction with latency reads ahead, before the sender has to wait."""

Chunks = AsyncIterator[bytes]


async def read_chunks(reader: StreamReader) -> Chunks:
    """Yield bytes as they arrive. A broken connection ends like a closed one."""
    with suppress(OSError):
        while data := await reader.read(CHUNK_BYTES):
            yield data


class Direction:
    """The faults and the byte count of one direction of a TCP relay, over all its connections.

    Several relays may share one.

    Attributes:
        read: turns what a connection receives into the chunks to forward. Replace it to observe,
            change or leave out messages.
        delay_s: a wait before each chunk, which also limits the throughput.
        latency_s: each chunk is forwarded this long after it arrived, while reading continues.
            It applies to new connections.
        is_dropping: chunks are discarded instead of forwarded.
        byte_count: the bytes forwarded or discarded so far.
    """

    def __init__(self, read: Callable[[StreamReader], Chunks] = read_chunks) -> None:
        self.read = read
        self.delay_s = 0.0
        self.latency_s = 0.0
        self.is_dropping = False
        self.byte_count = 0
        self._flowing = asyncio.Event()
        self._flowing.set()

    def pause(self) -> None:
        """Hold back all bytes, and the end of a connection, until `resume`."""
        self._flowing.clear()

    def resume(self) -> None:
        self._flowing.set()

    async def wait_until_flowing(self) -> None:
        await self._flowing.wait()

    async def forward(self, chunks: Chunks, writer: StreamWriter) -> None:
        """Write the chunks of one connection until either end has left, then close `writer`."""
        if self.latency_s:
            chunks = _with_latency(chunks, self.latency_s)
        with suppress(OSError, asyncio.IncompleteReadError):
            async for data in chunks:
                await self._flowing.wait()
                if self.delay_s:
                    await asyncio.sleep(self.delay_s)
                if writer.is_closing():
                    break
                self.byte_count += len(data)
                if not self.is_dropping:
                    writer.write(data)
                    await writer.drain()
        await self._flowing.wait()
        writer.close()


async def _with_latency(chunks: Chunks, latency_s: float) -> Chunks:
    loop = asyncio.get_running_loop()
    in_flight: asyncio.Queue[tuple[float, bytes] | None] = asyncio.Queue(CHUNKS_IN_FLIGHT)

    async def read_ahead() -> None:
        with suppress(OSError, asyncio.IncompleteReadError):
            async for data in chunks:
                await in_flight.put((loop.time() + latency_s, data))
        await in_flight.put(None)

    reading = asyncio.create_task(read_ahead())
    try:
        while chunk := await in_flight.get():
            due_at, data = chunk
            await asyncio.sleep(due_at - loop.time())
            yield data
    finally:
        cancel_until_done(reading)


class TcpRelay:
    """A fault-injecting TCP proxy from a loopback port to one target. Use it on one event loop.

    `async with` listens on a free port, and closes the relay at the end.

    Args:
        target: the HOST:PORT that new connections are forwarded to. It may be changed later.
        requests: the direction from the clients to the target.
        answers: the direction from the target to the clients.
        connect_timeout_s: how long a new connection waits for paused requests before it is cut.

    Attributes:
        address: the HOST:PORT for the clients, once the relay listens.
        connection_count: how many connections have reached the target.
    """

    def __init__(
        self,
        target: str,
        *,
        requests: Direction | None = None,
        answers: Direction | None = None,
        connect_timeout_s: float | None = None,
    ) -> None:
        self.target = target
        self.requests = requests or Direction()
        self.answers = answers or Direction()
        self.address = ""
        self.connection_count = 0
        self._connect_timeout_s = connect_timeout_s
        self._server: asyncio.Server | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._clients: set[StreamWriter] = set()
        self._target_of_client: dict[StreamWriter, StreamWriter] = {}

    async def __aenter__(self) -> Self:
        await self.listen()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def listen(self, port: int = 0, *, sock: socket.socket | None = None) -> asyncio.Server:
        """Accept connections on a loopback port, where 0 picks a free one, or else on `sock`."""
        if sock is None:
            self._server = await asyncio.start_server(self._accept, LOOPBACK, port)
        else:
            self._server = await asyncio.start_server(self._accept, sock=sock)
        self.address = f"{LOOPBACK}:{self._server.sockets[0].getsockname()[1]}"
        return self._server

    async def close(self) -> None:
        """Stop listening, and end all connections."""
        if self._server is not None:
            self._server.close()
        self.cut()
        self.cut_clients()
        for task in self._tasks:
            cancel_until_done(task)
        if self._tasks:
            await asyncio.wait(self._tasks)

    def pause(self) -> None:
        """Keep and accept connections but forward nothing, like a target under SIGSTOP."""
        self.requests.pause()
        self.answers.pause()

    def resume(self) -> None:
        self.requests.resume()
        self.answers.resume()

    def cut(self) -> None:
        """Break both ends of the established connections. The bytes under way are lost."""
        for to_client, to_target in self._target_of_client.items():
            to_client.transport.abort()
            to_target.transport.abort()

    def cut_clients(self) -> int:
        """Break the clients' ends, also of connections that still wait. Returns how many.

        The requests that the relay has already received still reach the target.
        """
        clients = self._clients
        self._clients = set()
        for to_client in clients:
            to_client.transport.abort()
        return len(clients)

    async def connect(self) -> tuple[StreamReader, StreamWriter]:
        """Open the target's end of a new connection. An OSError cuts the client."""
        async with asyncio.timeout(self._connect_timeout_s):
            await self.requests.wait_until_flowing()
        host, _, port = self.target.rpartition(":")
        return await asyncio.open_connection(host, int(port))

    def read_connection(
        self, from_client: StreamReader, from_target: StreamReader
    ) -> tuple[Chunks, Chunks]:
        """The requests and the answers to forward. Override it if the two share state."""
        return self.requests.read(from_client), self.answers.read(from_target)

    def _accept(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        # The task is the relay's own, because asyncio logs each of its own that is cancelled.
        self._clients.add(to_client)
        task = asyncio.create_task(self._serve(from_client, to_client))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _serve(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        try:
            with suppress(OSError):  # The target cannot be reached.
                await self._forward(from_client, to_client)
        finally:
            self._clients.discard(to_client)
            to_client.close()

    async def _forward(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        from_target, to_target = await self.connect()
        self.connection_count += 1
        self._target_of_client[to_client] = to_target
        try:
            requests, answers = self.read_connection(from_client, from_target)
            await asyncio.gather(
                self.requests.forward(requests, to_target), self.answers.forward(answers, to_client)
            )
        finally:
            del self._target_of_client[to_client]
            to_target.close()
