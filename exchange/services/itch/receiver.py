"""A receiver that joins any number of lines and yields each message once, in order.

A gap is filled by another line, by parity, by retransmission or by replay, whichever comes first.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from time import monotonic
from typing import NamedTuple

from exchange.config.address import is_loopback
from exchange.errors import OperatorFault
from exchange.protocols import soupbintcp as soup
from exchange.protocols.moldudp64 import HEADER, LineArbiter, MoldPacket
from exchange.services.itch.fec import ParityCodec
from exchange.services.itch.recovery import END_OF_SNAPSHOT

GRACE_S = 0.002
"""Time for the other line or for parity, before a gap is requested."""

ANSWER_S = 0.05
REQUESTS_PER_GAP = 4
UDP_GAP_MAX, REPLAY_MAX = 1000, 100_000
SILENCE_S = 30.0
REPLACED_S = 2.0
BUFFER_BYTES = 8 << 20


class FeedLost(OperatorFault):
    """No line of the ITCH feed can supply the next message."""


class Line(NamedTuple):
    """The HOST:PORT addresses of one line of the ITCH feed; `fec` is "" without parity."""

    multicast: str
    retransmit: str
    replay: str
    snapshot: str
    fec: str = ""

    @classmethod
    def of(cls, endpoints: Mapping[str, str]) -> Line:
        """From services.json, or from a registered service's endpoints."""
        return cls(endpoints["itch"], *(endpoints.get(f"itch-{n}", "") for n in cls._fields[1:]))

    def interface(self) -> str:
        """This host's address towards the line. Raises OperatorFault if it cannot recover there."""
        host, port = _address(self.retransmit)
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            try:
                probe.connect((host, port))  # sends nothing
            except OSError as error:
                raise OperatorFault(f"cannot reach the line on {host}: {error.strerror}") from error
            own: str = probe.getsockname()[0]
        is_remote = own != host and not is_loopback(host)
        if is_remote and any(is_loopback(_address(x)[0]) for x in (self.replay, self.snapshot)):
            raise OperatorFault(
                f"the line on {host} offers replay or snapshots only to its own host; set "
                "itch.replay_listen and itch.snapshot_listen there"
            )
        return own


class Receiver:
    """An ITCH client that joins several lines and repairs gaps. Iterate `messages()`.

    Args:
        lines: all of one session.
        start: first sequence number wanted; 0 starts with a snapshot.
        interface: local address on which to join the groups.
        tls: for SoupBinTCP, if the service has a certificate.

    Attributes:
        counts: packets and repairs, by kind.
    """

    def __init__(
        self,
        lines: Sequence[Line],
        *,
        start: int = 0,
        interface: str = "127.0.0.1",
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self.session = ""
        self.counts: Counter[str] = Counter()
        self._lines, self._interface, self._tls = lines, interface, tls
        self._arbiter = LineArbiter(start)
        self._fec = ParityCodec() if any(line.fec for line in lines) else None
        self._arrived = asyncio.Event()

    @property
    def next_sequence(self) -> int:
        """The number after that of the last message yielded."""
        return self._arbiter.next_sequence

    @property
    def has_gap(self) -> bool:
        """Whether the next message is known to be missing."""
        return bool(self._arbiter.missing(1))

    async def messages(self) -> AsyncGenerator[list[bytes]]:
        """Lists of ITCH messages. Raises FeedLost."""
        with ExitStack() as self._sockets:
            for line in self._lines:
                try:
                    self._open(line.multicast, self.on_packet)
                    if line.fec:
                        self._open(line.fec, self.on_parity)
                except OSError as error:
                    where = f"{line.multicast} on interface {self._interface!r}"
                    raise FeedLost(f"cannot join {where}: {error}") from error
            requests = self._open("", self.on_packet)
            if self.next_sequence:
                await self._download(0)
            else:
                *snapshot, end = await self._download(None)
                self._arbiter = LineArbiter(int(end[1:]))
                yield snapshot
            while True:
                if ready := self._arbiter.take():
                    yield ready
                elif self._arbiter.missing(1):
                    await self._repair(requests)
                else:
                    await self._await_packet()

    async def _await_packet(self) -> None:
        """If only another session is heard, ask the lines: a fork of the log ends a session."""
        deadline, others = monotonic() + SILENCE_S, self.counts["other_session"]
        while not await self._wait(min(REPLACED_S, deadline - monotonic())):
            if monotonic() >= deadline:
                raise FeedLost(f"no packet of session {self.session} for {SILENCE_S:g} s")
            if self.counts["other_session"] > others:
                await self._download(0)
                return

    def on_packet(self, data: bytes) -> None:
        """Take a data packet or a heartbeat. Raises ValueError for anything else."""
        packet = MoldPacket.decode(data)
        if packet.session != self.session.encode():
            self.counts["other_session"] += 1
            return
        self.counts["packets"] += 1
        self._arbiter.put(packet.sequence, packet.messages)
        if self._fec and packet.messages:
            self._fec.note(data)
        self._arrived.set()

    def on_parity(self, data: bytes) -> None:
        """Take a parity packet."""
        for packet in self._fec.recover(data) if self._fec else ():
            self.counts["recovered"] += 1
            self.on_packet(packet)

    async def _wait(self, seconds: float) -> bool:
        self._arrived.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._arrived.wait()
        return self._arrived.is_set()

    async def _repair(self, requests: socket.socket) -> None:
        arbiter = self._arbiter
        await asyncio.sleep(GRACE_S)
        for _ in range(REQUESTS_PER_GAP):
            if not 0 < (count := arbiter.missing(UDP_GAP_MAX)) < UDP_GAP_MAX:
                break
            self.counts["requests"] += 1
            request = HEADER.pack(self.session.encode(), arbiter.next_sequence, count)
            requests.sendto(request, _address(self._lines[0].retransmit))
            deadline = monotonic() + ANSWER_S
            while arbiter.missing(1) and monotonic() < deadline:
                await self._wait(deadline - monotonic())
            if arbiter.missing(1):
                self._lines = [*self._lines[1:], self._lines[0]]
        if count := arbiter.missing(REPLAY_MAX):
            self.counts["replays"] += 1
            arbiter.put(arbiter.next_sequence, await self._download(count))

    async def _download(self, count: int | None) -> list[bytes]:
        """So many messages by replay, or a snapshot for None, from the first line that has them."""
        deadline = monotonic() + SILENCE_S
        while True:
            errors: list[Exception] = []
            for line in self._lines:
                try:
                    return await self._session(
                        line.snapshot if count is None else line.replay, count
                    )
                except (OSError, soup.SoupError, FeedLost) as error:
                    errors.append(error)
            if monotonic() > deadline or all(isinstance(one, FeedLost) for one in errors):
                reasons = "; ".join(str(one) or "no answer" for one in errors)
                raise FeedLost(f"message {self.next_sequence} is not available: {reasons}")
            await asyncio.sleep(soup.HEARTBEAT_S)

    async def _session(self, address: str, count: int | None) -> list[bytes]:
        async with asyncio.timeout(soup.SILENCE_S):
            reader, writer = await asyncio.open_connection(*_address(address), ssl=self._tls)
        framer, found, why = soup.SoupFramer(), [], "the connection was closed"
        with closing(writer):
            writer.write(soup.SoupLogin(session=self.session, sequence=self.next_sequence).encode())
            while data := await _read(reader):
                writer.write(soup.packet(soup.CLIENT_HEARTBEAT))
                for kind, payload in framer.feed(data):
                    if kind == soup.DEBUG:
                        why = repr(payload)[2:-1]
                        continue
                    if kind == soup.LOGIN_REJECTED:
                        raise FeedLost(why)
                    if kind == soup.LOGIN_ACCEPTED:
                        self.session = soup.decode_accepted(payload)[0]
                    elif kind == soup.SEQUENCED:
                        found.append(payload)
                    elif count:
                        raise soup.SoupError(f"{address} is behind")
                    if len(found) == count or (found and found[-1].startswith(END_OF_SNAPSHOT)):
                        return found
        raise soup.SoupError(why)

    def _open(self, group: str, take: Callable[[bytes], None]) -> socket.socket:
        sock = socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self._sockets.enter_context(sock)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        if group:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            membership = socket.inet_aton(_address(group)[0]) + socket.inet_aton(self._interface)
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
        sock.bind(_address(group) if group else (self._interface, 0))

        def readable() -> None:
            for _ in range(64):
                try:
                    take(sock.recv(1 << 16))
                except BlockingIOError:
                    return
                except ValueError:
                    self.counts["malformed"] += 1

        loop = asyncio.get_running_loop()
        loop.add_reader(sock, readable)
        self._sockets.callback(loop.remove_reader, sock)
        return sock


async def _read(reader: asyncio.StreamReader) -> bytes:
    async with asyncio.timeout(soup.SILENCE_S):
        return await reader.read(1 << 16)


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    return host.strip("[]"), int(port)
