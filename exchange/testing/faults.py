"""Injected faults, and the hooks that put them into the gateways of this process.

The hooks are set from here so that a real venue has no code for them.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from http import HTTPStatus
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest.mock import patch

from aiohttp import web
from aiohttp.typedefs import Handler

from exchange.api.v1.order_service_pb2 import NewOrder
from exchange.link.commands import PlainOrder
from exchange.model.reject import TEXT, RejectReason
from exchange.services.fix.application.lane import Entry, Lane
from exchange.services.web import app
from exchange.services.web.binance import klines, tickers
from exchange.services.web.binance.futures import countdown
from exchange.services.web.market.order_entry import REJECT_STATUSES, OrderEntry, Rejection
from exchange.services.web.problems import Problem

SILENCE_S = 120.0
_MSG_TYPE, _CL_ORD_ID = 35, 11


class OrderFault(NamedTuple):
    """A rejection, or without a reason a time-out."""

    reason: RejectReason | None = None
    is_accepted: bool = False
    is_silent: bool = False


class Faults:
    """What is to go wrong next.

    Attributes:
        drops: for each message to lose, a text that it must contain.
        unanswered: the ClOrdID fields of FIX orders whose reports are lost.
        offset_ns: how far the market's clock is ahead.
    """

    def __init__(self) -> None:
        self.orders: deque[OrderFault] = deque()
        self.drops: list[bytes] = []
        self.unanswered: set[bytes] = set()
        self.rate_limited = self.offset_ns = 0
        self._silences: set[asyncio.Future[None]] = set()

    def clear(self) -> None:
        """Forget them all."""
        for one in (self.orders, self.drops, self.unanswered):
            one.clear()
        self.rate_limited = self.offset_ns = 0
        while self._silences:
            self._silences.pop().set_result(None)

    def loses(self, message: bytes) -> bool:
        """Whether a message of a stream is to be lost."""
        found = next((text for text in self.drops if text in message), None)
        if found is not None:
            self.drops.remove(found)
        return found is not None

    @contextmanager
    def hooked(self) -> Iterator[None]:
        """Apply them in the services that run meanwhile."""
        clock = SimpleNamespace(**vars(time) | {"time_ns": lambda: time.time_ns() + self.offset_ns})
        hooks: list[tuple[object, str, object]] = [
            (app, "application", self._application(app.application)),
            (OrderEntry, "send", self._web_order(OrderEntry.send)),
            (OrderEntry, "send_list", self._web_order(OrderEntry.send_list)),
            (Lane, "put", self._fix_order(Lane.put)),
            *((module, "time", clock) for module in (klines, tickers, countdown)),
        ]
        with ExitStack() as stack:
            for hook in hooks:
                stack.enter_context(patch.object(*hook))
            yield

    def _is_limited(self) -> bool:
        before, self.rate_limited = self.rate_limited, max(self.rate_limited - 1, 0)
        return bool(before)

    def _for_order(self) -> OrderFault | None:
        if self._is_limited():
            return OrderFault(RejectReason.ORDER_RATE_EXCEEDED)
        return self.orders.popleft() if self.orders else None

    def _application(self, build: Callable[..., web.Application]) -> object:
        @web.middleware
        async def limit(request: web.Request, handler: Handler) -> web.StreamResponse:
            if self._is_limited():
                raise Problem(HTTPStatus.TOO_MANY_REQUESTS, "RATE_EXCEEDED", "too many requests")
            return await handler(request)

        def application(*arguments: Any) -> web.Application:
            made = build(*arguments)
            made.middlewares.append(limit)
            return made

        return application

    def _web_order(self, send: Callable[..., Any]) -> object:
        async def faulty(entry: OrderEntry, principal: object, command: Any) -> Any:
            order = command if hasattr(command, "cl_ord_id") else command[0]
            if not (fault := isinstance(order, PlainOrder | NewOrder) and self._for_order()):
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
                    raise
            if fault.is_silent:
                self._silences.add(ended := asyncio.get_running_loop().create_future())
                await asyncio.wait([ended], timeout=SILENCE_S)
            detail = "the exchange did not answer in time; the order may have taken effect"
            raise Problem(HTTPStatus.SERVICE_UNAVAILABLE, "OUTCOME_UNKNOWN", detail, **named)

        return faulty

    def _fix_order(self, put: Callable[[Lane, Entry], int]) -> object:
        def faulty(lane: Lane, entry: Entry) -> int:
            fault = entry[0][_MSG_TYPE] == "D" and self._for_order()
            if fault and not fault.reason:
                self.unanswered.add(
                    f"\x01{_CL_ORD_ID}={entry[0][_CL_ORD_ID]}\x01".encode("latin-1")
                )
            if not fault or fault.is_accepted:
                return put(lane, entry)
            text = f"{fault.reason.name}: {TEXT[fault.reason]}" if fault.reason else "not entered"
            lane._fail(entry, text)  # noqa: SLF001
            return 0

        return faulty
