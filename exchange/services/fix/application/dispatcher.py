"""The application of one session: queue its requests and hand each to its desk, in order."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from contextlib import suppress

from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.margin_requests import MarginRequests
from exchange.services.fix.application.market_data import MarketData
from exchange.services.fix.application.member_reports import MemberReports
from exchange.services.fix.application.news import send_margin_news, send_news
from exchange.services.fix.application.order_entry import OrderEntry
from exchange.services.fix.application.order_status import OrderStatus
from exchange.services.fix.application.parent_orders import ParentOrders
from exchange.services.fix.application.peer import Desk, Peer
from exchange.services.fix.application.positions import Positions
from exchange.services.fix.application.reference_data import ReferenceData
from exchange.services.fix.application.staleness import age_of
from exchange.services.fix.application.trade_capture import TradeCapture
from exchange.services.fix.application.values import RefusalError
from exchange.services.runtime import Permission, require
from exchange.services.runtime.peers.margin_feed import MarginFeed

QUEUED_BYTES_MAX = 256 * 1024
"""With more requests queued, the gateway stops reading the socket."""
DRAIN_S = 2
"""After a disconnect, queued orders get this long to reach the exchange."""

UNSUPPORTED_MESSAGE_TYPE = 3
NOT_AUTHORIZED = 6
_POSS_DUP, _POSS_RESEND = Tag.PossDupFlag.value, 97


class Dispatcher:
    """See the module docstring."""

    def __init__(
        self, peer: Peer, members: MemberReports, margins: MarginFeed | None = None
    ) -> None:
        self._peer, self._margins = peer, margins
        self._orders = orders = OrderEntry(peer, members.of(peer.login))
        self._parents = ParentOrders(peer, orders.naming)
        self._is_idle = False
        self._checks_time = peer.config.check_transact_time
        self._routes: dict[str, list[Desk]] = {}
        self._forbidden: dict[str, str] = {}
        self._queue: deque[FixMessage] = deque()
        self._queued_bytes = 0
        self._arrived = asyncio.Event()
        for desk in (
            self._parents,
            orders,
            OrderStatus(peer, orders),
            TradeCapture(peer),
            MarketData(peer),
            ReferenceData(peer),
            Positions(peer),
            MarginRequests(peer),
        ):
            for msg_type, permission in desk.permissions.items():
                self._routes.setdefault(msg_type, []).append(desk)
                if peer.login.drop_copy and permission is Permission.ORDER_SESSION:
                    self._forbidden[msg_type] = "a drop copy session takes no orders"
                try:
                    require(peer.login.principal, permission)
                except ClientFault as error:
                    self._forbidden[msg_type] = str(error)
                if peer.login.copied_member and permission is not Permission.PUBLIC:
                    self._forbidden[msg_type] = "a staff drop copy takes no orders or order queries"

    def on_message(self, message: FixMessage) -> None:
        """Queue a request."""
        peer, msg_type = self._peer, message[35]
        if msg_type in self._forbidden:
            text = self._forbidden[msg_type]
            peer.session.business_reject(message, NOT_AUTHORIZED, text, message.get(11, ""))
        elif msg_type in self._routes:
            age_s = 0.0
            if msg_type in OrderEntry.permissions:
                if self._checks_time or _POSS_DUP in message or _POSS_RESEND in message:
                    age_s = 0 if msg_type == "F" else age_of(message, peer.config)
                peer.journal.unanswered[message.raw] = time.time() - age_s
            if not self._queue:
                is_fresh = age_s <= peer.config.order_age_max_s
                if (
                    msg_type in {"D", "F", "G"}
                    and self._is_idle
                    and is_fresh
                    and self._enter(message)
                ):
                    return
                self._arrived.set()
            self._queue.append(message)
            self._queued_bytes += len(message.raw)
            if self._queued_bytes > QUEUED_BYTES_MAX:
                peer.connection.hold(held=True)
        elif msg_type not in {"3", "j"}:  # rejects are logged and never answered
            text = f"MsgType {msg_type} is not supported; use one of {' '.join(self._routes)}"
            peer.session.business_reject(message, UNSUPPORTED_MESSAGE_TYPE, text)

    def _enter(self, message: FixMessage) -> bool:
        """Deal with a request at once, which saves a turn of the loop. False if it must queue."""
        try:
            return not self._parents.takes(message) and self._orders.enter(message)
        except Exception as error:  # outermost: answered and logged
            self._refuse(self._orders, message, error)
            return True

    def _refuse(self, desk: Desk, message: FixMessage, error: Exception) -> None:
        if isinstance(error, RefusalError):
            desk.refuse(message, error)
        elif isinstance(error, ClientError):
            desk.refuse(message, RefusalError(str(error)))
        else:  # a stored request must not fail every logon
            self._peer.ctx.log.error("cannot handle %r", message.redacted(), exc_info=error)
            desk.refuse(message, RefusalError("the gateway failed on this request"))

    async def run(self) -> None:
        """Serve the session until its connection closes."""
        peer = self._peer
        try:
            if self._queue or peer.connection.logged_on.is_set():
                await self._serve()
        finally:
            try:
                await peer.close()
            finally:
                self._orders.executions.close()
        if peer.failure is not None:
            raise peer.failure

    async def _serve(self) -> None:
        peer = self._peer
        ctx, principal, name = peer.ctx, peer.login.principal, peer.session.identity.remote
        ctx.audit("login", principal, action="FIX Logon", detail=name)
        stop_watching = ctx.auth.watch(principal, lambda fault: peer.session.abort(str(fault)))
        try:
            worker = peer.spawn(self._work())
            peer.spawn(send_news(peer))
            gets_forced = peer.config.forced_reports or peer.login.drop_copy
            if self._margins is not None and peer.config.margin_news and gets_forced:
                peer.spawn(send_margin_news(peer, self._margins))
            if peer.login.window:
                peer.spawn(self._close_at(peer.login.window[1]))
            await peer.connection.closed.wait()
            self._arrived.set()
            if peer.journal.unanswered:
                with suppress(TimeoutError):  # the rest is settled at the next logon
                    async with asyncio.timeout(DRAIN_S):
                        await asyncio.wait([worker])
                        await self._orders.settle()
        finally:
            stop_watching()
            ctx.audit("logout", principal, action="FIX Logout", detail=name)

    async def _close_at(self, end: float) -> None:
        while (left := end - time.time()) > 0:  # noqa: ASYNC110 - the wall clock may be stepped
            await asyncio.sleep(min(left, 1))
        self._peer.session.logout("the scheduled session has ended")

    async def _work(self) -> None:
        connection, queue = self._peer.connection, self._queue
        recovered = await self._orders.start()
        queue.extendleft(reversed(recovered))
        self._queued_bytes += sum(len(message.raw) for message in recovered)
        while True:
            while queue:
                message = queue.popleft()
                self._queued_bytes -= len(message.raw)
                for desk in self._routes[message[35]]:
                    if desk.takes(message):
                        try:
                            await desk.handle(message)
                        except Exception as error:  # outermost: answered and logged
                            self._refuse(desk, message, error)
                        break
            if connection.closed.is_set():
                return
            connection.hold(held=False)
            self._arrived.clear()
            self._is_idle = True
            await self._arrived.wait()
            self._is_idle = False
