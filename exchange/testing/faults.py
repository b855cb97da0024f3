"""A test venue's injected faults, and the hooks that put them into this process's gateways.

The hooks are set from here so that a real venue has no code for them.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from http import HTTPStatus
from typing import Any, NamedTuple
from unittest.mock import patch

from aiohttp import web
from aiohttp.typedefs import Handler

from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.model.enums import OrderFlag
from exchange.model.reject import TEXT, RejectReason
from exchange.protocols.gateway_link.commands import PlainOrder
from exchange.services.fix.application.orders.shard_sender import (
    RequestAndCommand,
    ShardOrderSender,
)
from exchange.services.web import app
from exchange.services.web.binance.errors import NO_PRICE, binance_error
from exchange.services.web.market.order_entry import REJECT_STATUSES, OrderEntry, Rejection
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.streaming.peer import WebSocketPeer
from exchange.testing.clock import Hook, VenueClock
from exchange.testing.route_faults import RequestRoute, RouteFault, call_in
from exchange.testing.transcript import Transcript

SILENCE_S = 120.0
_MSG_TYPE, _CL_ORD_ID = 35, 11
_POST_ONLY = OrderFlag.POST_ONLY | OrderFlag.POST_ONLY_REPRICE
_path: ContextVar[str] = ContextVar("path", default="")


class OrderFault(NamedTuple):
    """A fault that a test venue injects into an order: a rejection, or else a time-out."""

    reason: RejectReason | None = None
    is_accepted: bool = False
    is_silent: bool = False

    def __str__(self) -> str:
        return f"rejected with {self.reason.name}" if self.reason else _outcome(self, "time-out")


def _outcome(fault: OrderFault | RouteFault, answer: str) -> str:
    done = "carried out" if fault.is_accepted else "not carried out"
    return f"{done}, {'no answer' if fault.is_silent else answer}"


@contextmanager
def _hinting() -> Iterator[None]:
    """Add a hint to a rejection, because the engine's reasons do not say that books start empty."""
    try:
        yield
    except Rejection as error:
        if error.code == RejectReason.NO_INDEX_PRICE.name or NO_PRICE in error.detail:
            error.detail += "; on a test venue, set_book gives a market its price"
        raise


async def _nothing(*_: object) -> None:
    """The default hook, until the controls have set their own."""


class InjectedFaults:
    """The faults that a test has queued on its venue: rejections, time-outs, errors and losses.

    Attributes:
        drops: for each message to lose, a text that it must contain.
        unanswered: the ClOrdID fields of FIX orders whose reports are lost.
        times_out_changes: a time-out in `orders` also applies to a cancel or an amendment.
        before_request: awaited before a client's data reaches the venue.
        before_order: awaited with a new order's symbol, and its side unless it must not take.
        check_candles: called with the query of a REST request for klines.
        has_writes: a client may have changed something.
    """

    def __init__(self) -> None:
        self.clock = VenueClock()
        self.transcript = Transcript(self.clock)
        self.orders: deque[OrderFault] = deque()
        self.drops: list[bytes] = []
        self.unanswered: set[bytes] = set()
        self.rate_limited = 0
        self.times_out_changes = self.has_writes = False
        self.before_request: Callable[[], Awaitable[None]] = _nothing
        self.before_order: Callable[[str, int | None], Awaitable[None]] = _nothing
        self.check_candles: Callable[[Mapping[str, str]], None] = lambda _: None
        self._routes: list[RouteFault] = []
        self._answers: dict[
            WebSocketPeer, RouteFault
        ] = {}  # what replaces the answer to the present call
        self._silences: set[asyncio.Future[None]] = set()

    @property
    def offset_ns(self) -> int:
        """How far the market's clock is ahead."""
        return self.clock.offset_ns

    @offset_ns.setter
    def offset_ns(self, offset_ns: int) -> None:
        self.clock.offset_ns = offset_ns

    def clear(self) -> None:
        """Forget all queued faults."""
        for one in (self.orders, self.drops, self.unanswered, self._routes, self.transcript):
            one.clear()
        self.rate_limited, self.has_writes = 0, False
        while self._silences:
            self._silences.pop().set_result(None)

    def add_for_route(self, fault: RouteFault, count: int) -> None:
        """Raises ValueError if no request can meet it."""
        self._routes += [fault.checked(self._app)] * count

    def loses(self, message: bytes) -> bool:
        """Whether a message of a stream is to be lost."""
        found = next((text for text in self.drops if text in message), None)
        if found is not None:
            self.drops.remove(found)
            self.transcript.add("FAULT", b"dropped: " + message.replace(b"\x01", b"|"))
        return found is not None

    @contextmanager
    def hooked(self) -> Iterator[None]:
        """Install the hooks that apply the faults in the services that run meanwhile."""
        hooks: list[Hook] = [
            (app, "application", self._application(app.application)),
            (OrderEntry, "send", self._web_order(OrderEntry.send)),
            (OrderEntry, "send_list", self._web_order(OrderEntry.send_list)),
            (ShardOrderSender, "put", self._fix_order(ShardOrderSender.put)),
            (WebSocketPeer, "requests", self._socket_requests(WebSocketPeer.requests)),
            (WebSocketPeer, "send", self._socket_answer(WebSocketPeer.send)),
            *self.clock.hooks(),
        ]
        with ExitStack() as stack:
            for hook in hooks:
                stack.enter_context(patch.object(*hook))
            yield

    def _is_limited(self) -> bool:
        before, self.rate_limited = self.rate_limited, max(self.rate_limited - 1, 0)
        return bool(before)

    def _for_order(self, name: str) -> OrderFault | None:
        if self._is_limited():
            fault = OrderFault(RejectReason.ORDER_RATE_EXCEEDED)
        elif self.orders:
            fault = self.orders.popleft()
        else:
            return None
        self.transcript.add("FAULT", f"order {name}: {fault}")
        return fault

    def _for_change(self) -> OrderFault | None:
        is_due = self.times_out_changes and self.orders and not self.orders[0].reason
        return self.orders.popleft() if is_due else None

    def _for_route(self, route: RequestRoute) -> RouteFault | None:
        if fault := next((one for one in self._routes if one.applies_to(route)), None):
            self._routes.remove(fault)
        elif route.changes_orders and (any_order := self._for_change()):
            fault = RouteFault(is_accepted=any_order.is_accepted, is_silent=any_order.is_silent)
        else:
            return None
        answer = f"status {fault.status}" if fault.status else "time-out"
        self.transcript.add("FAULT", f"{route}: {_outcome(fault, answer)}")
        return fault

    async def _be_silent(self) -> None:
        self._silences.add(ended := asyncio.get_running_loop().create_future())
        await asyncio.wait([ended], timeout=SILENCE_S)

    def _socket_requests(
        self, requests: Callable[[WebSocketPeer], AsyncIterator[str | bytes]]
    ) -> object:
        async def faulty(peer: WebSocketPeer) -> AsyncIterator[str | bytes]:
            is_api = (path := _path.get()).startswith("/ws-")
            async for data in requests(peer):
                self.transcript.add("WS >", data)
                self.has_writes |= is_api
                number, method = (
                    call_in(data) if is_api and (self._routes or self.orders) else (0, "")
                )
                if not (fault := method and self._for_route(RequestRoute.of_call(method, path))):
                    yield data
                    continue
                self._answers[peer] = fault
                try:
                    if fault.is_accepted:
                        yield data
                    else:
                        peer.send({"id": number})
                finally:
                    self._answers.pop(peer, None)

        return faulty

    def _socket_answer(self, send: Callable[[WebSocketPeer, object], None]) -> object:
        def faulty(peer: WebSocketPeer, message: object) -> None:
            if not (peer in self._answers and isinstance(message, dict) and "id" in message):
                send(peer, message)
            elif not (fault := self._answers.pop(peer)).is_silent:
                status, error = binance_error(fault.problem())
                send(peer, {"id": message["id"], "status": status, "error": error})

        return faulty

    def _application(self, build: Callable[..., web.Application]) -> object:
        @web.middleware
        async def limit(request: web.Request, handler: Handler) -> web.StreamResponse:
            route = RequestRoute(request.method, request.path)
            if is_socket := "Upgrade" in request.headers:
                _path.set(request.path)
            self.has_writes |= request.method != "GET"
            if self._is_limited():
                self.transcript.add("FAULT", f"{route}: refused as too many")
                raise Problem(HTTPStatus.TOO_MANY_REQUESTS, "RATE_EXCEEDED", "too many requests")
            if not (fault := self._for_route(route)):
                if request.path.lower().endswith("klines"):
                    self.check_candles(request.query)
                return await handler(request)
            if fault.is_accepted and not is_socket:
                try:
                    status = (await handler(request)).status
                except web.HTTPError as error:
                    status = error.status
                except Exception as error:  # outermost: the fault replaces any answer
                    status = problem_of(error).status
                self.transcript.add("FAULT", f"{route}: the true answer had status {status}")
            if fault.is_silent:
                await self._be_silent()
            raise fault.problem()

        def application(*arguments: Any) -> web.Application:
            made = self._app = build(*arguments)
            made.middlewares.append(limit)
            return made

        return application

    def _web_order(self, send: Callable[..., Any]) -> object:
        async def faulty(entry: OrderEntry, principal: object, command: Any) -> Any:
            order = command if hasattr(command, "cl_ord_id") else command[0]
            if not isinstance(order, PlainOrder | NewOrder):
                return await send(entry, principal, command)
            await self.before_order(order.symbol, None if order.flags & _POST_ONLY else order.side)
            if not (fault := self._for_order(order.cl_ord_id)):
                with _hinting():
                    return await send(entry, principal, command)
            named = {"clientOrderId": order.cl_ord_id}
            if reason := fault.reason:
                status = REJECT_STATUSES.get(reason, HTTPStatus.UNPROCESSABLE_ENTITY)
                raise Problem(status, reason.name, TEXT[reason], **named)
            if fault.is_accepted:
                try:
                    await send(entry, principal, command)
                except Rejection:  # the fault waits for an order that is accepted
                    self.orders.appendleft(fault)
                    self.transcript.add("FAULT", "it was rejected; the time-out waits for the next")
                    raise
            if fault.is_silent:
                await self._be_silent()
            detail = "the exchange did not answer in time; the order may have taken effect"
            raise Problem(HTTPStatus.SERVICE_UNAVAILABLE, "OUTCOME_UNKNOWN", detail, **named)

        return faulty

    def _fix_order(self, put: Callable[[ShardOrderSender, RequestAndCommand], int]) -> object:
        def faulty(lane: ShardOrderSender, entry: RequestAndCommand) -> int:
            kind, name = entry[0][_MSG_TYPE], entry[0].get(_CL_ORD_ID, "")
            fault = self._for_order(name) if kind == "D" else None
            if kind in {"F", "G"} and (fault := self._for_change()):
                self.transcript.add("FAULT", f"request {name}: {fault}")
            if fault and not fault.reason:
                self.unanswered.add(f"\x01{_CL_ORD_ID}={name}\x01".encode("latin-1"))
            if not fault or fault.is_accepted:
                return put(lane, entry)
            text = f"{fault.reason.name}: {TEXT[fault.reason]}" if fault.reason else "not entered"
            lane._fail(entry, text)  # noqa: SLF001
            return 0

        return faulty
