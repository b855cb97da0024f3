"""Queue a FIX session's application messages and route each to its handler, in order."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from contextlib import suppress

from exchange.errors import ClientFault
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.execution_reports.shared_feeds import MemberFeedRegistry
from exchange.services.fix.application.execution_reports.trade_capture import TradeCaptureHandler
from exchange.services.fix.application.fields.staleness import age_of
from exchange.services.fix.application.margin.margin_requests import MarginRequestHandler
from exchange.services.fix.application.margin.positions import PositionReportHandler
from exchange.services.fix.application.market.market_data import MarketDataHandler
from exchange.services.fix.application.market.news import send_margin_news, send_news
from exchange.services.fix.application.market.reference_data import ReferenceDataHandler
from exchange.services.fix.application.native_path.session import NativeSession
from exchange.services.fix.application.native_path.shared import NativePath
from exchange.services.fix.application.orders.order_entry import FixOrderEntry
from exchange.services.fix.application.orders.order_status import OrderStatusHandler
from exchange.services.fix.application.orders.parent_orders import ParentOrderHandler
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.runtime import Permission, require
from exchange.services.runtime.peers.margin_feed import MarginFeed

QUEUED_BYTES_MAX = 256 * 1024
"""With more requests queued, the gateway stops reading the socket."""
DRAIN_S = 2
"""After a disconnect, queued orders get this long to reach the exchange."""

# Values of BusinessRejectReason (380).
UNSUPPORTED_MESSAGE_TYPE = 3
NOT_AUTHORIZED = 6

_POSS_DUP = Tag.PossDupFlag.value
_POSS_RESEND = 97


class FixRequestDispatcher:
    """Routes one FIX session's requests to their handlers by MsgType, in order of arrival.

    It also checks the login's permission for each MsgType, and runs the session's background tasks.
    """

    def __init__(
        self,
        peer: FixPeer,
        members: MemberFeedRegistry,
        margins: MarginFeed | None = None,
        native: NativePath | None = None,
    ) -> None:
        self._peer = peer
        self._margins = margins
        self._orders = FixOrderEntry(peer, members.of(peer.login))
        self._parents = ParentOrderHandler(peer, self._orders.naming)
        self._parents.attach(self._orders.executions)
        self._is_idle = False
        self._checks_transact_time = peer.config.check_transact_time
        self._handlers: dict[str, list[FixRequestHandler]] = {}  # by MsgType
        self._forbidden: dict[str, str] = {}  # the text of the reject, by MsgType
        self._queue: deque[FixMessage] = deque()
        self._queued_bytes = 0
        self._arrived = asyncio.Event()
        # Parent orders come first: they take some messages of the same types as ordinary orders.
        for handler in (
            self._parents,
            self._orders,
            OrderStatusHandler(peer, self._orders),
            TradeCaptureHandler(peer),
            MarketDataHandler(peer),
            ReferenceDataHandler(peer),
            PositionReportHandler(peer),
            MarginRequestHandler(peer),
        ):
            self._register(handler)
        self._shared = native or NativePath(peer.ctx)
        self._native = None
        if self._shared.is_on and "D" not in self._forbidden:
            self._native = NativeSession(self._shared, self, self._orders, self._parents)
        peer.connection.fast_path = self._orders.executions.native = self._native
        self._orders.executions.counts = self._shared

    def _register(self, handler: FixRequestHandler) -> None:
        login = self._peer.login
        for msg_type, permission in handler.permissions.items():
            self._handlers.setdefault(msg_type, []).append(handler)
            if login.drop_copy and permission is Permission.ORDER_SESSION:
                self._forbidden[msg_type] = "a drop copy session takes no orders"
            try:
                require(login.principal, permission)
            except ClientFault as error:
                self._forbidden[msg_type] = str(error)
            if login.copied_member and permission is not Permission.PUBLIC:
                self._forbidden[msg_type] = "a staff drop copy takes no orders or order queries"

    def on_message(self, message: FixMessage) -> None:
        """Take an application message from the session layer: enter, queue or reject it."""
        peer = self._peer
        msg_type = message[35]
        if msg_type in self._forbidden:
            text = self._forbidden[msg_type]
            peer.session.business_reject(message, NOT_AUTHORIZED, text, message.get(11, ""))
            return
        if msg_type not in self._handlers:
            # A Reject (3) or BusinessMessageReject (j) is logged and never answered.
            if msg_type not in {"3", "j"}:
                text = f"MsgType {msg_type} is not supported; use one of {' '.join(self._handlers)}"
                peer.session.business_reject(message, UNSUPPORTED_MESSAGE_TYPE, text)
            return
        age_s = 0.0
        if msg_type in FixOrderEntry.permissions:
            self._shared.python_requests += 1
            may_be_old = (
                self._checks_transact_time or _POSS_DUP in message or _POSS_RESEND in message
            )
            if may_be_old and msg_type != "F":  # The cancel of one order is never stale.
                age_s = age_of(message, peer.config)
            peer.journal.unanswered[message.raw] = time.time() - age_s
        if not self._queue:
            is_fresh = age_s <= peer.config.order_age_max_s
            if msg_type in {"D", "F", "G"} and self._is_idle and is_fresh:
                is_handled = self._handle_at_once(message)
                if is_handled:
                    return
            self._arrived.set()
        self._queue.append(message)
        self._queued_bytes += len(message.raw)
        if self._queued_bytes > QUEUED_BYTES_MAX:
            peer.connection.hold(held=True)

    def _handle_at_once(self, message: FixMessage) -> bool:
        """Enter or reject an order request without queueing, which saves a turn of the event loop.

        Returns False if the request must be queued after all.
        """
        try:
            if self._parents.takes(message):
                return False
            return self._orders.enter(message)
        except Exception as error:  # outermost: answered and logged
            self._orders.refuse_for(message, error)
            return True

    async def run(self) -> None:
        """Serve the session until its connection closes."""
        peer = self._peer
        try:
            if self._queue or peer.connection.logged_on.is_set():
                await self._serve()
        finally:
            peer.connection.fast_path = self._orders.executions.native = None
            if self._native is not None:
                self._native.close()
            try:
                await peer.close()
            finally:
                self._orders.executions.close()
        if peer.failure is not None:
            raise peer.failure

    async def _serve(self) -> None:
        peer = self._peer
        ctx = peer.ctx
        principal = peer.login.principal
        comp_id = peer.session.identity.remote
        ctx.audit("login", principal, action="FIX Logon", detail=comp_id)
        stop_watching = ctx.auth.watch(principal, lambda fault: peer.session.abort(str(fault)))
        try:
            worker = peer.spawn(self._handle_queue())
            peer.spawn(send_news(peer))
            gets_forced_orders = peer.config.forced_reports or peer.login.drop_copy
            if self._margins is not None and peer.config.margin_news and gets_forced_orders:
                peer.spawn(send_margin_news(peer, self._margins))
            if peer.login.window:
                _, end_s = peer.login.window
                peer.spawn(self._log_out_at(end_s))
            await peer.connection.closed.wait()
            if peer.session.was_logged_out:
                self._orders.executions.checkpoints.on_logout()
            self._arrived.set()  # This wakes the worker, which ends once its queue is empty.
            if peer.journal.unanswered:
                with suppress(TimeoutError):  # The rest is settled at the next logon.
                    async with asyncio.timeout(DRAIN_S):
                        await asyncio.wait([worker])
                        await self._orders.settle()
        finally:
            stop_watching()
            ctx.audit("logout", principal, action="FIX Logout", detail=comp_id)

    async def _log_out_at(self, end_s: float) -> None:
        while (left_s := end_s - time.time()) > 0:  # noqa: ASYNC110 - the wall clock may be stepped
            await asyncio.sleep(min(left_s, 1))
        self._peer.session.logout("the scheduled session has ended")

    async def _handle_queue(self) -> None:
        """Handle requests one at a time, starting with those that earlier connections left."""
        connection = self._peer.connection
        queue = self._queue
        recovered = await self._orders.start(self._parents.own_unanswered())
        self._parents.start()
        queue.extendleft(reversed(recovered))
        self._queued_bytes += sum(len(message.raw) for message in recovered)
        while True:
            while queue:
                message = queue.popleft()
                self._queued_bytes -= len(message.raw)
                for handler in self._handlers[message[35]]:
                    if handler.takes(message):
                        try:
                            await handler.handle(message)
                        except Exception as error:  # outermost: answered and logged
                            handler.refuse_for(message, error)
                        break
            if connection.closed.is_set():
                return
            connection.hold(held=False)
            self._arrived.clear()
            self._is_idle = True
            await self._arrived.wait()
            self._is_idle = False
