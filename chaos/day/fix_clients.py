"""The FIX trader and the drop copies: sessions that keep their sequence numbers all day."""

from __future__ import annotations

import asyncio
import re
import time
from collections import defaultdict
from contextlib import closing, suppress
from decimal import Decimal

from chaos.day.blotter import Blotter, Fork
from chaos.day.comparison import BUST, BUY, CORRECTION, SELL, TRADE, TradeSide
from chaos.day.traders import Order, Trader
from chaos.day.venue import Venue
from chaos.day.waiting import RETRY_S
from chaos.faults.fault import ExpectationFailed
from exchange.api.v1.access_service_pb2 import CreateApiKeyResponse
from exchange.model.store.shards import id_base, shard_number
from exchange.protocols.fix.codec import FIX44, Field, FixMessage, fields, timestamp, timestamp_ns
from exchange.protocols.fix.initiator import connect
from exchange.protocols.fix.journal import MemoryJournal
from exchange.protocols.fix.session import FixSession, FixSessionState, SessionId

KINDS = {"F": TRADE, "H": BUST, "G": CORRECTION}
SIDES = {BUY: "1", SELL: "2"}
DROP_COPY = 9406
FORK_TEXT = re.compile(
    r"restored to (\S+);.* first_seq=(\d+) last_order_id=(\d+) last_trade_id=(\d+)$"
)


class FixClient:
    """A FIX test client that logs on again after each disconnect and recovers what it missed.

    Attributes:
        logged_on: set while it is.
    """

    def __init__(self, address: str, key: CreateApiKeyResponse, name: str, *extra: Field) -> None:
        self.blotter = Blotter()
        self.logged_on = asyncio.Event()
        self._address = address
        self._identity = SessionId(FIX44, name, "LOCKSTEP")
        self._logon = (553, key.key), (554, key.secret), *extra
        self._journal = MemoryJournal()
        self._session = FixSession(self._identity, self._journal, time.time)
        self._answered: defaultdict[str, asyncio.Event] = defaultdict(asyncio.Event)
        self._inbox: asyncio.Queue[FixMessage] = asyncio.Queue()
        self._has_reset = False
        self._before_reset: set[str] = set()
        self._exec_ids: set[str] = set()

    async def listen(self) -> None:
        """Until cancelled. Raises Broken if the gateway rejects a message as malformed."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._stay_connected())
            while True:
                self._take(await self._inbox.get())

    async def ask(self, kind: str, cl_ord_id: str, *body: Field) -> None:
        """Send a request, and wait for the first report with its ClOrdID."""
        while self._session.state is not FixSessionState.ACTIVE:  # noqa: ASYNC110 - changes before any event
            await asyncio.sleep(RETRY_S)
        self._session.send(kind, fields((11, cl_ord_id), *body, (60, timestamp(time.time()))))
        await self._answered[cl_ord_id].wait()

    async def _stay_connected(self) -> None:
        host, port = self._address.split(":")
        must_reset = False
        while True:
            self._session = session = FixSession(self._identity, self._journal, time.time)
            with suppress(OSError):  # the gateway is down; a failed attempt uses a sequence number
                session.on_message = self._inbox.put_nowait
                session.logon(*self._logon, reset=must_reset)
                with closing(await connect(host, int(port), session)) as connection:
                    self.logged_on.set()
                    await connection.closed.wait()
            if must_reset := "ResetSeqNumFlag=Y" in session.close_reason:
                self._forget_requests()
            self.logged_on.clear()
            await asyncio.sleep(RETRY_S)

    def _forget_requests(self) -> None:
        """The gateway went back to a backup. It repeats reports, and knows no later request."""
        self._has_reset = True
        self._before_reset = set(self._exec_ids)
        for answered in self._answered.values():
            answered.set()

    def _take(self, message: FixMessage) -> None:
        if message.get(148) == "History forked" and (fork := FORK_TEXT.search(message[58])):
            self._rewind(timestamp_ns(fork[1]) or 0, *map(int, fork.groups()[1:]))
            return
        if message.get(148) == "Reports may be repeated" and self._has_reset:
            return
        is_unmarked_repeat = message.get(17) in self._before_reset and message.get(97) != "Y"
        if message[35] not in {"8", "9"} or is_unmarked_repeat:
            raise ExpectationFailed(f"FIX session {self._identity.local} got {message.raw!r}")
        self._answered[message[11]].set()
        if message[35] == "9" or message[17] in self._before_reset:
            return
        self._exec_ids.add(message[17])
        if message[150] == "0":
            self.blotter.orders[message[11]] = int(message[37])
        if kind := KINDS.get(message[150]):
            terms = int(message[527]), Decimal(message[32]), Decimal(message[31])
            side = BUY if message[54] == SIDES[BUY] else SELL
            row = TradeSide(kind, message[55], *terms, side, message[1])
            self.blotter.add(row, timestamp_ns(message[60]) or 0)

    def _rewind(self, time_ns: int, first_seq: int, last_order_id: int, last_trade_id: int) -> None:
        """No report of the new history has come yet, so all of the shard's higher ids are void."""
        end = id_base(shard_number(first_seq) + 1)
        self.blotter.void_orders(Fork(last_order_id, last_trade_id, end))
        self.blotter.void_fills(
            lambda row, sent_ns: (
                shard_number(row.trade_id) == shard_number(first_seq)
                and (row.trade_id > last_trade_id or sent_ns > time_ns)
            )
        )


class FixTrader(Trader):
    """The simulated trading day's FIX 4.4 trader, with one session for all symbols."""

    def __init__(self, venue: Venue, key: CreateApiKeyResponse, member: str) -> None:
        super().__init__(venue, key, member)
        self._client = FixClient(venue.fix, key, member.upper())
        self.blotter = self._client.blotter

    async def listen(self) -> None:
        await self._client.listen()

    async def reconcile(self) -> None:
        """Nothing is left to do: the News has said what is void."""

    async def submit(self, order: Order) -> None:
        terms = (40, 2), (44, str(order.price)), (59, 3 if order.is_ioc else 0)
        await self._client.ask("D", order.cl_ord_id, *_order_fields(order), *terms)

    async def cancel(self, order: Order) -> None:
        own_id = f"x{order.cl_ord_id}"
        await self._client.ask("F", own_id, (41, order.cl_ord_id), *_order_fields(order))


def _order_fields(order: Order) -> list[Field]:
    return [(55, order.symbol), (54, SIDES[order.side]), (38, order.qty)]
