"""What the profile counts for one account: its new orders and the amendments of each."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress

from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest
from exchange.client import ClientError
from exchange.client.messages import Order
from exchange.errors import ClientFault
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.profile.limits import RateWindows
from exchange.services.web.binance.profile.settings import RateLimitRule
from exchange.services.web.market.units import transact_ns
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.trading.tags import order_id

TURN_S = 2.0
"""How long an order waits for the answer to the one before, which a test may withhold."""
COUNTED = frozenset({"OUTCOME_UNKNOWN", "PARTLY_FAILED", "BOTH_FAILED"})
"""The errors after which an order counts. That of a cancel-replace does, even if not attempted."""


class AccountUsage:
    """One account's order rate and amendment counts under the strict Binance profile.

    They are for either the spot or the futures API.
    """

    def __init__(self, limits: Iterable[RateLimitRule], *, refuses: bool) -> None:
        self.orders = RateWindows(limits, "ORDERS")
        self.amends = Counter[int]()
        self._refuses = refuses
        self._unfilled: set[int] = set()
        self._last_turn: asyncio.Event | None = None

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Take orders one at a time, so that each is checked against those before it."""
        before, self._last_turn = self._last_turn, (own := asyncio.Event())
        try:
            if before:
                with suppress(TimeoutError):
                    async with asyncio.timeout(TURN_S):
                        await before.wait()
            yield
        finally:
            own.set()

    def check_room(self, costs: dict[int, int] | int) -> None:
        """Raise 429 if these orders are too many."""
        if self._refuses and (full := self.orders.exceeded(costs)):
            raise full.refusal()

    @contextmanager
    def counting(self, costs: dict[int, int] | int) -> Iterator[None]:
        """Count the orders that are sent meanwhile, unless the request is refused as a whole."""
        self.check_room(costs)
        self.orders.add(costs)
        since_ns = time.time_ns()
        try:
            yield
        except (Problem, ClientError, ClientFault) as error:
            if problem_of(error).code not in COUNTED:
                self.orders.give_back(costs, since_ns)
            raise

    def note(self, order: Json) -> None:
        """Follow a new spot order until its first fill, which takes it off the count."""
        if float(order["executedQty"]):
            self.orders.give_back(1, time.time_ns())
        else:
            self._unfilled.add(order["orderId"])

    async def catch_up(self, call: BinanceCall, open_orders: Sequence[Order]) -> None:
        """Learn which of those have traded or ended since."""
        by_id = {order_id(row): row for row in open_orders}
        self.amends = Counter({x: count for x, count in self.amends.items() if x in by_id})
        due = {x for x in self._unfilled if x not in by_id or by_id[x].cum_qty}
        self._unfilled -= due
        for number in due:
            request = GetOrderRecordRequest(order_id=number, member=call.member())
            row = by_id.get(number) or await call.history.held(request)
            if row and row.cum_qty:
                self.orders.give_back(1, transact_ns(row))
