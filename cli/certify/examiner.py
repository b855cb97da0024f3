"""The steps of certification cases: ask the member for something, wait for it, and trade."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from cli.certify.packet_decoders import Kind, ObservedPacket
from cli.certify.proxy import CertificationProxy
from exchange.api.v1.common_pb2 import Order
from exchange.client import AsyncClient
from exchange.model.enums import Side
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import PRICE_DECIMALS

MEMBER, COUNTERPARTY = "alice", "bob"
SYMBOL = "ABC"
POLL_S = 0.02
_UNEXPECTED = frozenset({Kind.REJECTED, Kind.FAULT, Kind.ENDED})


class Failed(Exception):
    """A certification case has failed; the text says what the member's client did not do."""


class CaseInstruction(NamedTuple):
    """An instruction that `exchange certify` gives the member during a case.

    `action` and the order's terms say the same as `text`, for a program.
    """

    action: str
    text: str
    symbol: str = ""
    qty: int = 0
    price: str = ""


class Examiner:
    """Instructs a member's client in the cases of `exchange certify`, and checks what it does.

    It judges orders by the venue's state, and the session by the packets that pass the proxy.
    """

    def __init__(
        self,
        relay: CertificationProxy,
        admin: AsyncClient,
        counterparty: AsyncClient,
        timeout_s: float,
    ) -> None:
        self.relay, self.admin, self.timeout_s = relay, admin, timeout_s
        self.ask: Callable[[CaseInstruction], None] = lambda _: None
        self.has_logged_in = False
        self._counterparty, self._known = counterparty, set[int]()

    async def begin(self) -> None:
        """Forget what an earlier case left."""
        self.relay.loses, self.relay.is_mute = None, False
        await self.cancel_all()
        self._known = {order.order_id for order in await self._orders()}
        self.relay.seen.clear()

    async def see(self, kind: Kind, what: str, timeout_s: float = 0) -> ObservedPacket:
        """Wait for the next packet of a kind. Raises Failed at the timeout."""
        deadline = time.monotonic() + (timeout_s := timeout_s or self.timeout_s)
        while not (found := self._take(kind)):
            await _pause(deadline, what, timeout_s)
        return found

    async def until[T](self, look: Callable[[], Awaitable[T | None]], what: str) -> T:
        """Poll `look` until it gives a result. Raises Failed at the timeout."""
        deadline = time.monotonic() + self.timeout_s
        while not (found := await look()):
            self._take(None)
            await _pause(deadline, what, self.timeout_s)
        return found

    def _take(self, kind: Kind | None) -> ObservedPacket | None:
        while self.relay.seen:
            if (seen := self.relay.seen.popleft()).kind == kind:
                return seen
            if seen.kind in _UNEXPECTED:
                is_request = seen.kind == Kind.REJECTED
                raise Failed(f"a request was rejected: {seen.text}" if is_request else seen.text)
        return None

    def ask_to_buy(self, qty: int, price: str, symbol: str = SYMBOL) -> None:
        """Ask for a buy order, without waiting for it."""
        self.ask(
            CaseInstruction(
                "buy", f"Buy {qty} {symbol} at {price}, for the day.", symbol, qty, price
            )
        )

    async def buy(self, qty: int, price: str, symbol: str = SYMBOL) -> Order:
        """Ask for an order, and check it."""
        self.ask_to_buy(qty, price, symbol)
        check(order := await self.next_order(), f"buy {qty} {symbol} at {price}")
        return order

    async def sell_what_was_bought(self, qty: int, price: str) -> None:
        """Ask for a sale without naming the quantity, to see what the client has understood."""
        await self.cancel_all()
        text = f"When the order has ended, sell exactly what it bought, at {price}."
        self.ask(CaseInstruction("sell_bought", text, SYMBOL, 0, price))
        check(await self.next_order(), f"sell {qty} {SYMBOL} at {price}")

    async def next_order(self) -> Order:
        """The member's next accepted order."""

        async def look() -> Order | None:
            return next((one for one in await self._orders() if self._is_new(one)), None)

        order = await self.until(look, "order")
        self._known.add(order.order_id)
        return order

    def _is_new(self, order: Order) -> bool:
        return bool(order.order_id) and order.order_id not in self._known

    async def changed(self, order: Order, what: str) -> Order:
        """An order once its price or open quantity differs."""

        async def look() -> Order | None:
            now = await self.now(order)
            return now if (now.price, now.leaves_qty) != (order.price, order.leaves_qty) else None

        return await self.until(look, what)

    async def now(self, order: Order) -> Order:
        """An order's present state."""
        return next(one for one in await self._orders() if one.order_id == order.order_id)

    async def fill(self, order: Order, qty: int) -> int:
        """Trade with a resting buy order; returns the trade id."""
        outcome = await self._counterparty.submit_order(SYMBOL, "sell", qty, order.price, tif="ioc")
        for report in outcome.reports:
            if report.trade_id:
                return report.trade_id
        raise Failed("the order left the book before the venue could fill it")

    async def cancel_all(self) -> None:
        """The venue cancels the member's open orders."""
        if any(order.leaves_qty for order in await self._orders()):
            await self.admin.cancel_all("certification", member=MEMBER)

    async def _orders(self) -> list[Order]:
        return await self.admin.list_orders(member=MEMBER)


def describe(order: Order) -> str:
    """An order's open part, such as `buy 10 ABC at 99.5`."""
    price = decimal_text(order.price, PRICE_DECIMALS)
    return f"{Side(order.side).name.lower()} {order.leaves_qty} {order.symbol} at {price}"


def check(order: Order, wanted: str) -> None:
    """Raise Failed unless the order has the expected description."""
    if describe(order) != wanted:
        raise Failed(f"expected an open order to {wanted}, and got one to {describe(order)}")


async def _pause(deadline: float, what: str, timeout_s: float) -> None:
    if time.monotonic() > deadline:
        raise Failed(f"no {what} within {timeout_s:g} s")
    await asyncio.sleep(POLL_S)
