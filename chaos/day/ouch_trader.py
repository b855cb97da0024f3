"""The OUCH trader: one session per shard, resumed by sequence number on whichever node leads."""

from __future__ import annotations

import asyncio
import itertools
from collections import defaultdict
from contextlib import closing, suppress
from decimal import Decimal

from chaos.day.comparison import BUST, BUY, CORRECTION, TRADE, TradeSide
from chaos.day.traders import Order, Trader
from chaos.day.venue import Shard, Venue
from chaos.day.waiting import RETRY_S
from exchange.api.v1.access_service_pb2 import CreateApiKeyResponse
from exchange.protocols import soupbintcp as soup
from exchange.protocols.ouch import CANCEL, ENTER, IMMEDIATE, MARKET_HOURS, REPORTS

PRICE_UNITS = 10_000
SILENCE_S = 5.0
ORDER_REFERENCE = 7
"""Its place among the fields of Accepted that follow the token."""

NO_SESSION = b"S"
KINDS = {b"E": TRADE, b"F": CORRECTION}


class OuchTrader(Trader):
    """The simulated trading day's OUCH trader, with one session per shard.

    Its orders are canceled whenever a connection ends, as is the default.
    """

    silence_s = SILENCE_S

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        super().__init__(venue, key, member)
        self.prefix = f"ouch:{key.ouch_username.lower()}:"
        self._orders: dict[str, Order] = {}
        self._answered: defaultdict[str, asyncio.Event] = defaultdict(asyncio.Event)
        self._unanswered: dict[Shard, dict[str, bytes]] = {shard: {} for shard in venue.shards}
        self._writers: dict[Shard, asyncio.StreamWriter] = {}
        self._messages: set[bytes] = set()
        self._of_ended_sessions: set[bytes] = set()

    async def listen(self) -> None:
        async with asyncio.TaskGroup() as group:
            for shard in self._venue.shards:
                group.create_task(self._stay_connected(shard))

    async def submit(self, order: Order) -> None:
        token, shard = order.cl_ord_id, self._venue.symbols[order.symbol]
        message = ENTER.pack(
            _padded(token, 14),
            b"B" if order.side == BUY else b"S",
            order.qty,
            _padded(order.symbol, 8),
            int(order.price * PRICE_UNITS),
            IMMEDIATE if order.is_ioc else MARKET_HOURS,
            *(b"    ", b"Y", b"P", 0, b"N"),
        )
        self._orders[token] = order
        self._unanswered[shard][token] = request = b"O" + message[1:]
        self._send(shard, request)
        await self._answered[token].wait()
        del self._unanswered[shard][token]

    async def cancel(self, order: Order) -> None:
        message = CANCEL.pack(_padded(order.cl_ord_id, 14), 0)
        self._send(self._venue.symbols[order.symbol], b"X" + message[1:])

    async def reconcile(self) -> None:
        """As `Trader`. A report is void if its session has ended and its time is after the fork."""
        forks = (await self.lost_activity()).forks
        for fork in forks:
            self.blotter.void_orders(fork)
        self.blotter.void_by_time(forks)

    def _send(self, shard: Shard, request: bytes) -> None:
        if (writer := self._writers.get(shard)) and not writer.is_closing():
            writer.write(soup.packet(soup.UNSEQUENCED, request))

    async def _stay_connected(self, shard: Shard) -> None:
        credentials = self._key.ouch_username, self._key.ouch_password
        session, sequence = "", 1
        for address in itertools.cycle(shard.ouch.values()):
            with suppress(OSError):  # also TimeoutError: try the other node
                reader, writer = await asyncio.open_connection(*address.split(":"))
                with closing(writer):
                    writer.write(soup.SoupLogin(*credentials, session, sequence).encode())
                    framer = soup.SoupFramer()
                    while data := await _read(reader, self.silence_s):
                        for kind, payload in framer.feed(data):
                            if kind == soup.LOGIN_ACCEPTED:
                                session, sequence = soup.decode_accepted(payload)
                                self._writers[shard] = writer
                                for request in self._unanswered[shard].values():
                                    self._send(shard, request)
                            elif kind == soup.LOGIN_REJECTED and payload == NO_SESSION and session:
                                session, sequence = "", 1
                                self._end_session(shard)
                            elif kind == soup.SEQUENCED:
                                sequence += 1
                                self._take(payload)
                            elif kind == soup.SERVER_HEARTBEAT:
                                writer.write(soup.packet(soup.CLIENT_HEARTBEAT))
            await asyncio.sleep(RETRY_S)

    def _end_session(self, shard: Shard) -> None:
        """The next session may repeat reports of this one."""
        self._of_ended_sessions |= self._messages
        self.blotter.end_session(self._venue.shards.index(shard))

    def _take(self, message: bytes) -> None:
        if message in self._of_ended_sessions:
            return
        self._messages.add(message)
        layout = REPORTS[message[:1]]
        _, _, kind, time_ns, padded, *rest = layout.unpack(soup.packet(b"S", message))
        order = self._orders[padded.decode().rstrip()]
        party = order.side, self.member
        if kind == b"A":
            self.blotter.orders[order.cl_ord_id] = rest[ORDER_REFERENCE]
        elif kind in KINDS:
            qty, price, _, match, *_ = rest
            terms = Decimal(qty), Decimal(price) / PRICE_UNITS
            self.blotter.add(TradeSide(KINDS[kind], order.symbol, match, *terms, *party), time_ns)
        elif kind == b"B":
            terms = Decimal(0), Decimal(0)
            self.blotter.add(TradeSide(BUST, order.symbol, rest[0], *terms, *party), time_ns)
        self._answered[order.cl_ord_id].set()


async def _read(reader: asyncio.StreamReader, silence_s: float) -> bytes:
    async with asyncio.timeout(silence_s):
        return await reader.read(1 << 16)


def _padded(text: str, size: int) -> bytes:
    return text.encode().ljust(size)
