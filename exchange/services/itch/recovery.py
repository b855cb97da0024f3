"""How receivers catch up: retransmission over UDP, snapshots and replay over SoupBinTCP."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from time import monotonic
from typing import TYPE_CHECKING, Any

from exchange.cancellation import TaskGroup, cancel_until_done
from exchange.protocols import soupbintcp as soup
from exchange.protocols.moldudp64 import split_messages

if TYPE_CHECKING:
    from exchange.services.itch.message_log import MessageLog

log = logging.getLogger("lockstep.itch")

CONNECTIONS_MAX = 64
SOURCES_AT_FULL_RATE = 8
LOGIN_REQUESTS = 50
"""A SoupBinTCP connection counts as so many requests."""

MESSAGES_AT_ONCE = 2000
END_OF_SNAPSHOT = b"G"


class RecoveryLimiter:
    """The allow list and rate limit for requests to recover ITCH messages."""

    def __init__(self, allowed: Sequence[str], per_second: int) -> None:
        self._networks = [ip_network(text, strict=False) for text in allowed]
        self._per_second = per_second
        self._second = 0
        self._used: Counter[str] = Counter()

    def admit(self, host: str, now: float, requests: int = 1) -> bool:
        """Count a request, unless its source is not allowed or a rate is used up."""
        if int(now) != self._second:
            self._second, self._used = int(now), Counter()
        used, most = self._used, self._per_second
        if used[host] >= most or used["all"] >= most * SOURCES_AT_FULL_RATE:
            return False
        if not any(ip_address(host) in network for network in self._networks):
            return False
        used.update({host: requests, "all": requests})
        return True


class Retransmitter(asyncio.DatagramProtocol):
    """Answers MoldUDP64 requests. Refused ones get no reply, as their source may be forged."""

    def __init__(
        self,
        messages: MessageLog,
        sources: RecoveryLimiter,
        count: Callable[[str], None],
        *,
        after_catch_up: Callable[[Callable[[], None]], None] = lambda answer: answer(),
    ) -> None:
        self._messages, self._sources, self._count = messages, sources, count
        self._after_catch_up = after_catch_up

    def connection_made(self, transport: Any) -> None:
        """Keep the socket."""
        self._send = transport.sendto

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        """Answer one request."""
        if not self._sources.admit(addr[0], monotonic()):
            self._count("refused")
        elif self._messages.is_beyond_end(data):  # the relay may have sent those messages
            self._after_catch_up(lambda: self._answer(data, addr))
        else:
            self._answer(data, addr)

    def _answer(self, request: bytes, address: tuple[str, int]) -> None:
        if packet := self._messages.answer(request):
            self._send(packet, address)
            self._count("answered")
        else:
            self._count("unavailable")


class SoupServer:
    """A SoupBinTCP server for ITCH recovery: snapshots, or else replay that continues live.

    `catch_up` is awaited before a login is answered, so that `messages` has all that was sent.
    """

    def __init__(
        self,
        messages: MessageLog,
        sources: RecoveryLimiter,
        snapshot: Callable[[], bytes] | None,
        *,
        catch_up: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._messages, self._sources, self._snapshot = messages, sources, snapshot
        self._catch_up = catch_up
        self._connections = 0

    @property
    def has_clients(self) -> bool:
        """Whether anybody is connected."""
        return self._connections > 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Run one connection."""
        session, peer = soup.ServerSession(monotonic()), writer.get_extra_info("peername")
        self._connections += 1
        try:
            if not peer or not self._sources.admit(peer[0], monotonic(), LOGIN_REQUESTS):
                raise soup.SoupError("this source is not allowed, or is above its rate")
            if self._connections > CONNECTIONS_MAX:
                raise soup.SoupError(f"all {CONNECTIONS_MAX} connections are in use")
            async with TaskGroup() as tasks:
                await self._converse(reader, writer, session, tasks)
        except* (soup.SoupError, OSError) as errors:
            log.debug("closing %s: %s", peer, errors.exceptions[0])
            if not writer.is_closing():
                writer.write(soup.packet(soup.DEBUG, str(errors.exceptions[0]).encode()))
        finally:
            self._connections -= 1
            if writer.transport.get_write_buffer_size():
                writer.transport.abort()
            writer.close()

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        session: soup.ServerSession,
        tasks: TaskGroup,
    ) -> None:
        sender = None
        while not (session.is_closed or reader.at_eof()):
            writer.write(session.tick(monotonic()))
            data = b""
            with suppress(TimeoutError):
                async with asyncio.timeout(soup.HEARTBEAT_S / 4):
                    data = await reader.read(4096)
            for login in session.receive(data, monotonic()):
                if not isinstance(login, soup.SoupLogin):
                    raise soup.SoupError("this feed takes no messages")
                if self._catch_up:
                    await self._catch_up()
                if sequence := self._answer(login, session, writer):
                    sender = tasks.create_task(self._send(sequence, session, writer))
        if sender:
            cancel_until_done(sender)

    def _answer(
        self, login: soup.SoupLogin, session: soup.ServerSession, writer: asyncio.StreamWriter
    ) -> int:
        kept = self._messages
        sequence = 1 if self._snapshot else login.sequence or kept.next_sequence
        is_kept = self._snapshot or kept.first_sequence <= sequence <= kept.next_sequence
        if is_kept and login.session in ("", kept.session):
            writer.write(session.accept(kept.session, sequence, monotonic()))
            return sequence
        why = soup.packet(soup.DEBUG, self._available().encode())
        writer.write(why + session.reject(soup.SESSION_NOT_AVAILABLE))
        return 0

    def _available(self) -> str:
        kept = self._messages
        return (
            f"session {kept.session} has messages {kept.first_sequence} to {kept.next_sequence - 1}"
        )

    async def _send(
        self, sequence: int, session: soup.ServerSession, writer: asyncio.StreamWriter
    ) -> None:
        kept = self._messages
        if self._snapshot:
            end = END_OF_SNAPSHOT + b"%20d" % kept.next_sequence
            writer.write(session.send([*split_messages(self._snapshot()), end], monotonic()))
            return
        while not writer.is_closing():
            if sequence == kept.next_sequence:
                await kept.grown.wait()
                continue
            if not (messages := kept.read(sequence, MESSAGES_AT_ONCE)):
                raise soup.SoupError(f"too slow: {self._available()}")
            writer.write(session.send(messages, monotonic()))
            sequence += len(messages)
            await writer.drain()
            await asyncio.sleep(0)
