"""Lend a logged-in connection to the native loop, until that meets something unusual."""

from __future__ import annotations

import asyncio
import time
from typing import Protocol

from exchange.errors import ExchangeError
from exchange.native.loop import LOOP
from exchange.node_api.ouch.fanout import Receiver, ReportFanout
from exchange.node_api.ouch.intake import Sender
from exchange.node_api.ouch.loop_names import LoopNames
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.node_api.ouch.requests import OuchRequestDecoder
from exchange.node_api.ouch.stream import SequencedStream
from exchange.node_api.ouch.wire_transport import WireTransport
from exchange.rpc.ports import Borrower

PAUSE_S, PAUSE_S_MAX = 0.002, 0.25
"""Between two loans. It doubles after each one that was too short to be worth the hand-over."""

WORTH_PACKETS, WORTH_S = 32, 0.1


class Lender(Sender, Receiver, Protocol):
    """An OUCH connection that can hand its socket to the native loop."""


class NativeHandoff:
    """Hands an OUCH connection to the native loop, and takes it back for anything unusual.

    It is the `LentSession` of one connection, for all its loans.

    Args:
        unread: the connection's input buffer, which goes to the loop and comes back.
        names: without them, every new order ends the loan.
    """

    def __init__(
        self,
        connection: Lender,
        transport: WireTransport,
        unread: bytearray,
        *,
        borrower: Borrower,
        fanout: ReportFanout,
        requests: OuchRequestDecoder,
        reports: OuchReportEncoder,
        stream: SequencedStream,
        names: LoopNames | None = None,
    ) -> None:
        self.session_id, self.origin = requests.session_id, connection.origin
        self.session, self.wire = LOOP.OuchSession(), transport.wire
        self.session.open(self.session_id, *reports.port, reports.is_strict)
        if names is not None:
            self.session.use_names(names.native)
        self.is_lent = False
        self._connection, self._transport, self._unread = connection, transport, unread
        self._borrower, self._fanout = borrower, fanout
        self._requests, self._reports, self._stream = requests, reports, stream
        self._back = asyncio.Event()
        self._pause_s, self._due_s, self._heard_ns = PAUSE_S, 0.0, 0

    @property
    def is_due(self) -> bool:
        """Whether to try a loan now."""
        return self._borrower.is_serving and time.monotonic() >= self._due_s and self._is_plain

    @property
    def _is_plain(self) -> bool:
        return not (self._reports.adopted.pattern or self._reports.scopes or self.wire.queued())

    def has_heard(self) -> bool:
        """Whether the client has sent anything since the last call, or waits to be read."""
        before, self._heard_ns = self._heard_ns, self.wire.received_ns()
        return before != self._heard_ns or self._transport.has_unread()

    async def run(self) -> None:
        """Return when the connection is back. It must not read, or have anything in flight."""
        self._borrower.catch_up()
        began_s, number = time.monotonic(), self._stream.number
        requests = self._requests
        for shape in requests.shapes:
            self.session.add_shape(*shape)
        has_shapes = requests.is_strict and len(requests.shapes) > 1
        checks_replaces = has_shapes or self._reports.replaced.has_unseen
        self.session.prepare(self._unread, requests.cancels, checks_replaces)
        if self._is_plain and self._borrower.lend(self):
            self._unread.clear()
            self._fanout.remove(self._connection)
            self._connection.in_flight += 1  # until `settled`, for whatever the loop submits
            self.is_lent = True
            self._back.clear()
            await self._back.wait()
        now_s = time.monotonic()
        is_worth = self._stream.number - number >= WORTH_PACKETS or now_s - began_s >= WORTH_S
        self._pause_s = PAUSE_S if is_worth else min(2 * self._pause_s, PAUSE_S_MAX)
        self._due_s = now_s + self._pause_s

    def recall(self) -> None:
        """Stop the loop from taking further requests."""
        if self.is_lent:
            self._borrower.recall(self)

    def sent(self, packets: int) -> None:
        """The loop has sent sequenced packets."""
        self._stream.number += packets

    def returned(self) -> None:
        """Python reads and reports again, from the next entry on."""
        reports = self._reports
        self._unread[:], self._requests.cancels, doubtful = self.session.take_back()
        if doubtful is None:
            reports.replaced.doubt_all()
        else:
            reports.replaced.doubt(*doubtful)
        self._requests.shapes.update(self.session.shapes())
        self.is_lent = False
        self._fanout.add(self._connection, reports)
        self._transport.watch_queue()
        self._back.set()

    def settled(self, error: ExchangeError | None) -> None:
        """The last commands that the loop submitted are answered, or never will be."""
        self._connection.in_flight -= 1
        self._connection.answered()
        if error is not None:
            self._connection.failed(error)
