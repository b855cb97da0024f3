"""The proxy of `exchange certify` between a member's client and the venue.

It is no `TcpRelay`, because it serves one session: it connects to the venue only after a first
packet, refuses a second connection, and reports how each one ends.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import suppress

from cli.certify.packet_decoders import Kind, ObservedPacket, PacketDecoder
from cli.local.ports import LOOPBACK
from exchange.cancellation import TaskGroup, cancel_until_done
from exchange.config.address import parse_address
from exchange.errors import OperatorFault

SEEN_MAX = 10_000


class CertificationProxy:
    """A FIX or OUCH proxy for certification, which records and loses packets and cuts the line.

    It serves one client connection at a time.

    A connection counts from its first packet. Port probes send none, and QuickFIX may open one and
    close it unused right after a cut.

    Attributes:
        seen: what no case has looked at yet.
        loses: the next packet of this kind is not passed on; then it is None again.
        is_mute: nothing of the venue's is passed on, until the next connection.
    """

    def __init__(self, wire: PacketDecoder, target: str) -> None:
        self.wire, self.seen = wire, deque[ObservedPacket](maxlen=SEEN_MAX)
        self.loses: Kind | None = None
        self.is_mute = self.is_logged_in = False
        self._target = parse_address("venue", target)
        self._connection: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def start(self, port: int) -> str:
        """Listen on loopback; returns the endpoint. Raises OperatorFault."""
        try:
            self._server = await asyncio.start_server(self._accept, LOOPBACK, port)
        except OSError as error:
            message = f"cannot listen on port {port}: {error.strerror}; choose another --port"
            raise OperatorFault(message) from error
        return f"{LOOPBACK}:{self._server.sockets[0].getsockname()[1]}"

    async def stop(self) -> None:
        """Close the port and the connections."""
        self._server.close()
        for task in self._tasks:
            cancel_until_done(task)
        if self._tasks:
            await asyncio.wait(self._tasks)

    async def cut(self) -> None:
        """End the connection as a network failure would."""
        if task := self._connection:
            cancel_until_done(task)
            await asyncio.wait([task])

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._tasks.add(task := asyncio.create_task(self._begin(reader, writer)))
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _begin(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            first = await self.wire.read(reader)
        except asyncio.IncompleteReadError as error:
            if error.partial:
                self.seen.append(
                    ObservedPacket(Kind.ENDED, "the connection ended within its first packet")
                )
        except OSError:  # reset before it counted
            return
        except (ValueError, asyncio.LimitOverrunError) as error:
            self.seen.append(ObservedPacket(Kind.FAULT, f"unreadable input: {error}"))
        else:
            await self._serve(first, reader, writer)

    async def _serve(
        self, first: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if self._connection and not self._connection.done():
            self.seen.append(
                ObservedPacket(Kind.FAULT, "a second connection was opened; use one session")
            )
            return
        self.is_mute, self.wire.last_words = False, ""
        self._connection = asyncio.current_task()
        writers = [writer]
        try:
            source, sink = await asyncio.open_connection(*self._target)
            writers.append(sink)
            if self._admits(first, is_client=True):
                sink.write(first)
            async with TaskGroup() as tasks:
                requests = tasks.create_task(self._pass(reader, sink, is_client=True))
                await self._pass(source, writer, is_client=False)
                cancel_until_done(requests)
            why = self.wire.last_words
            self.seen.append(
                ObservedPacket(Kind.ENDED, "the connection ended" + (why and f": {why}"))
            )
        finally:
            self.is_logged_in = False
            for one in writers:
                one.close()

    async def _pass(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, is_client: bool
    ) -> None:
        try:
            with suppress(OSError, EOFError):  # `_serve` reports the end
                while True:
                    if self._admits(packet := await self.wire.read(reader), is_client=is_client):
                        writer.write(packet)
                        await writer.drain()
        except (ValueError, asyncio.LimitOverrunError) as error:
            self.seen.append(ObservedPacket(Kind.FAULT, f"unreadable input: {error}"))
        writer.close()

    def _admits(self, packet: bytes, *, is_client: bool) -> bool:
        seen = self.wire.of_client(packet) if is_client else self.wire.of_venue(packet)
        if seen.kind == self.loses:
            self.loses = None
            return False
        if self.is_mute and not is_client:
            return False
        if not is_client:
            self.wire.delivered(packet)
        self.is_logged_in = self.is_logged_in or seen.kind == Kind.LOGGED_IN
        if seen.kind != Kind.OTHER:
            self.seen.append(seen)
        return True
