"""Carry order requests to the exchange once, across failovers and restarts of the gateway.

A request is stored before it is sent and stays stored until it is answered. After any break the
execution stream is first read up to the present. What is then still unanswered never reached the
market: it is sent again, or rejected if it has become stale.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from functools import partial

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import ClientError, NotFoundError, UnavailableError
from exchange.client.commands import Command
from exchange.client.decimals import INT64_MAX
from exchange.client.order_session import OrderSession
from exchange.services.fix.application import commands
from exchange.services.fix.application.executions import RETRY_S, Executions, live_order
from exchange.services.fix.application.peer import Desk, Peer
from exchange.services.fix.application.quotes import QUOTE_TYPES, QuoteRequest
from exchange.services.fix.application.rejects import reject
from exchange.services.fix.application.reports import ORD_STATUS
from exchange.services.fix.application.values import RefusalError
from exchange.services.fix.protocol.codec import Message, parse
from exchange.services.runtime import Permission

STALE_S = 30
IN_FLIGHT_MAX = 2048
BATCH_MAX = 512

Entry = tuple[Message, Command]
Results = asyncio.Future[list[pb.CommandResult]]


class OrderEntry(Desk):
    """See the module docstring."""

    permissions = dict.fromkeys("DFGqiZ", Permission.ORDER_SESSION)

    def __init__(self, peer: Peer) -> None:
        super().__init__(peer)
        self.executions = Executions(peer)
        self._waiting = self.executions.waiting
        self._unanswered = peer.journal.unanswered
        self._recovered = [parse(raw) for raw in self._unanswered]
        self._unsent: list[Entry] = []
        self._sent: dict[int, list[Entry]] = {}
        self._repeating = asyncio.Lock()
        self._wake = asyncio.Event()
        self._is_broken = False

    async def start(self) -> list[Message]:
        """Start reporting. Returns the requests of earlier connections that are still to do."""
        recovered, self._recovered = self._recovered, []
        for message in reversed(recovered):
            quotes = QuoteRequest(message) if message[35] in QUOTE_TYPES else None
            self.executions.expect(message, quotes)
        if self.peer.journal.event_seq != self.peer.login.event_seq:
            await self.executions.follow(to_present=True)
        self.executions.expect_nothing()
        self.peer.spawn(self.executions.follow())
        self.peer.spawn(self._send())
        return [message for message in recovered if message.raw in self._unanswered]

    async def handle(self, message: Message) -> None:
        """Translate a request and queue it for the exchange."""
        key, msg_type = message.get(11, ""), message[35]
        most = IN_FLIGHT_MAX // (1 + len(message.raw) // 1024)  # every commit stores them all
        while key in self._waiting or len(self._waiting) >= most:
            await self._next_answer()
        if msg_type in QUOTE_TYPES:
            quotes = QuoteRequest(message)
            sides = await quotes.commands(self.peer)
            self.executions.expect(message, quotes)
            self._unsent += [(message, side) for side in sides]
            self._wake.set()
            return
        command: Command | None
        if msg_type == "D":
            command = commands.new_order(message, await self.peer.instrument(message))
        elif msg_type == "F":
            command = commands.cancel(message)
        elif msg_type == "G":
            command = await self._replace(message)
        else:
            command = commands.mass_cancel(message)
        if command is not None:
            self._waiting[key] = message
            self._unsent.append((message, command))
            self._wake.set()
            if len(self._unsent) == BATCH_MAX:
                await asyncio.sleep(0)

    def refuse(self, message: Message, error: RefusalError, order: api.Order | None = None) -> None:
        """Reject a request that has not reached the market."""
        self._unanswered.pop(message.raw, None)
        known = live_order(order) if order else self.executions.live.get(message.get(41, ""))
        order_id, status = (known.order_id, ORD_STATUS[known.ord_status]) if known else (0, "8")
        reject(self.peer, message, error.reason, str(error), order_id=order_id, status=status)

    async def settle(self) -> None:
        """Wait until all earlier requests have been answered."""
        while self._waiting:
            await self._next_answer()

    async def find(self, message: Message, tag: int) -> api.Order:
        """The order that a request names, after all earlier requests. Raises RefusalError."""
        cl_ord_id, order_id = commands.target(message, tag)
        await self.settle()
        try:
            order = await self.peer.client.get_order(cl_ord_id, order_id=order_id)
        except NotFoundError as error:
            raise RefusalError(str(error), api.REJECT_REASON_UNKNOWN_ORDER) from None
        await self.peer.know([order.symbol])
        return order

    async def _next_answer(self) -> None:
        self.executions.answered.clear()
        await self.executions.answered.wait()

    async def _replace(self, message: Message) -> pb.ReplaceOrder | None:
        order, now = self.executions.live.get(message.get(41, "")), None
        if (
            order is None
            or order.symbol != message.get(55)
            or not commands.is_plain(message, order)
        ):
            now = await self.find(message, 41)
            order = live_order(now)
        try:
            instrument = await self.peer.instrument({55: order.symbol})
            command = commands.replace(message, instrument, order, now)
        except RefusalError as error:
            self.refuse(message, error, now)
            return None
        if command.order_qty > 0:
            declined = self.executions.reporter.adjustment(order.order_id).order_qty
            command.order_qty = min(max(1, command.order_qty + declined), INT64_MAX)
        return command

    async def _send(self) -> None:
        """Keep an order session open from the first request on."""
        peer = self.peer
        while True:
            while not (self._unsent or self._sent):
                self._wake.clear()
                await self._wake.wait()
            session = peer.client.order_session(
                cancel_on_disconnect=peer.login.cancel_on_disconnect, reconnect=False
            )
            try:
                async with session:
                    self.executions.order_sessions.put(session.logon.session_id, 1)
                    await self._resolve_doubt()
                    await self._feed(session)
            except ClientError as error:
                peer.journal.log("event", f"order entry interrupted: {error}")
                if session.logon.session_id:
                    await asyncio.sleep(RETRY_S / 10)
                    continue
                if not isinstance(error, UnavailableError):
                    for entry in self._unsent:
                        self._fail(entry, str(error))
                    self._unsent = []
                self._drop_stale()
                await asyncio.sleep(RETRY_S)

    async def _resolve_doubt(self) -> None:
        # The new logon is in the log behind everything that the old order session entered.
        if self._sent:
            await self.executions.follow(to_present=True)
            sent = [entry for batch in self._sent.values() for entry in batch]
            self._unsent[:0] = filter(self._is_waiting, sent)
            self._sent.clear()
        self._is_broken = False

    async def _feed(self, session: OrderSession) -> None:
        while not self._is_broken:
            self._drop_stale()
            if not self._unsent:
                self._wake.clear()
                await self._wake.wait()
                continue
            batch, self._unsent = self._unsent, []
            self.peer.journal.commit()
            self._sent[id(batch)] = batch
            parts = await session.post([command for _, command in batch])
            parts[-1].add_done_callback(partial(self._on_results, batch, parts))

    def _on_results(self, batch: list[Entry], parts: Sequence[Results], last: Results) -> None:
        if last.cancelled() or last.exception():
            self._is_broken = True
            self._wake.set()
            return
        self._sent.pop(id(batch), None)
        results = (result for part in parts for result in part.result())
        repeats = []
        for entry, result in zip(batch, results, strict=True):
            if result.HasField("fault"):
                self._fail(entry, f"{result.fault.reason}: {result.fault.message}")
            elif (
                reports[0] if (reports := result.reports) else result.mass_cancel_report
            ).poss_dup:
                repeats.append((entry, result))
        if repeats:
            self.peer.spawn(self._answer_repeats(repeats))

    async def _answer_repeats(self, repeats: list[tuple[Entry, pb.CommandResult]]) -> None:
        """Answer from the results, because the stream omits repeats of long-finished orders."""
        async with self._repeating:
            if any(self._is_waiting(entry) for entry, _ in repeats):
                await self.executions.follow(to_present=True)
            for entry, result in repeats:
                if self._is_waiting(entry):
                    await self.executions.take_repeat(result)

    def _is_waiting(self, entry: Entry) -> bool:
        return self._waiting.get(entry[1].cl_ord_id) is entry[0]

    def _fail(self, entry: Entry, text: str) -> None:
        if self._is_waiting(entry) and self.executions.answer(entry[1].cl_ord_id, text):
            self.refuse(entry[0], RefusalError(text))
        self.executions.answered.set()

    def _drop_stale(self) -> None:
        """Reject requests that have waited too long. The cancel of one order is never stale."""
        limit, arrived = time.time() - STALE_S, self._unanswered
        if self._unsent and arrived.get(self._unsent[0][0].raw, 0) < limit:
            text = f"not entered: the request did not reach the exchange within {STALE_S} s"
            for entry in self._unsent:
                if entry[0][35] != "F" and arrived.get(entry[0].raw, 0) < limit:
                    self._fail(entry, text)
            self._unsent = list(filter(self._is_waiting, self._unsent))
