"""Counterparties on a running venue for bars and trades, which have no book.

A large bid and ask stand one tick from the last price. A resting order fills when the price passes
it. Within a bar the price visits each order on its way, so a stop fills at its own price.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal
from typing import NamedTuple

from exchange.backtest import messages as m
from exchange.backtest.messages import ASK, BID
from exchange.backtest.mirror import MirrorTarget
from exchange.client.messages import Order
from exchange.model.enums import OrdStatus, OrdType, Side
from exchange.model.notation.price_scale import PriceScale

QUOTE_VALUE, QUOTE_LOTS_MAX = 10**9, 10**14
"""The size of a quote: in the instrument's currency, and at most in lots."""
_IF_TOUCHED = {OrdType.MARKET_IF_TOUCHED, OrdType.LIMIT_IF_TOUCHED}


class UserOrder(NamedTuple):
    """A user's open order on a paper venue, with price and quantity in the recording's units.

    Attributes:
        price: its limit, or what triggers it.
        awaits_fall: a falling price reaches it.
    """

    side: int
    price: int
    left: int
    is_stop: bool
    awaits_fall: bool

    def is_reached(self, price: int) -> bool:
        """Whether a trade triggers it, or goes through its limit."""
        distance = self.price - price if self.awaits_fall else price - self.price
        return distance >= 0 if self.is_stop else distance > 0


def guests_of(orders: Sequence[Order], scale: PriceScale, qty_unit: Decimal) -> list[UserOrder]:
    """The orders that a price can reach. `qty_unit` is the engine's smallest quantity."""
    guests = []
    for order in orders:
        price, is_buy = order.price, int(order.side) == Side.BUY
        awaits_fall = is_buy
        if order.is_waiting and order.terms.activation_price:
            price = order.terms.activation_price
        elif order.is_waiting:
            price, awaits_fall = (
                order.terms.stop_price,
                is_buy == (int(order.ord_type) in _IF_TOUCHED),
            )
        if price and int(order.ord_status) != OrdStatus.SUSPENDED:
            amounts = int(scale.decimal(price) * m.ONE), int(order.leaves_qty * qty_unit)
            guests.append(
                UserOrder(BID if is_buy else ASK, *amounts, order.is_waiting, awaits_fall)
            )
    return guests


class SyntheticQuoter:
    """Quotes one instrument of a paper venue around the prices of bars or trades.

    Orders are queued at `venue`, and the caller sends the rest after `finish`.

    Args:
        venue: takes the orders.
        contract: the instrument's terms.
        read: sends what is queued, and returns the traders' orders.
        prints_volume: a bar's volume trades on the tape, instead of one lot at each price.
    """

    def __init__(
        self,
        venue: MirrorTarget,
        contract: m.Contract,
        read: Callable[[], Awaitable[list[UserOrder]]],
        *,
        prints_volume: bool,
    ) -> None:
        self._venue, self._read, self._prints_volume = venue, read, prints_volume
        self._contract = contract
        self._tick, self._lot = int(contract.tick * m.ONE), int(contract.lot * m.ONE)
        self._guests: list[UserOrder] | None = None
        self._standing: dict[tuple[int, int], object] = {}  # handles by side and price
        self._offer: object = None
        self.price = 0
        self.is_withdrawn = True

    async def follow(self, message: m.Message) -> None:
        """Follow a trade, or a price of a bar."""
        _, kind, _, side, price, qty, _ = message
        is_bar = kind in m.BARS
        if not (side if is_bar else qty):  # the recording has trades that stand for such a bar
            return
        price, self.is_withdrawn = max(price - price % self._tick, self._tick), False
        shown = qty
        if is_bar:
            qty = -(qty // self._lot // -len(m.BARS)) * self._lot
            shown = qty if qty and self._prints_volume else self._lot
            qty = qty or self._size(price)
        while kind > m.OPEN and (on_the_way := await self._next_toward(price)):
            qty -= await self._visit(on_the_way, side, qty, self._lot)
        await self._visit(price, side or BID, qty, shown)
        if is_bar and (await self._known() or self._contract.kind == "perpetual"):
            await self._requote()
            self._guests = await self._read()  # trailing stops have moved, and so has the mark

    async def finish(self) -> None:
        """Quote the last price. The traders may act after this."""
        if not self.is_withdrawn and self._guests is not None:
            await self._requote()
        self._guests = None

    async def offer_to(self, side: int | None) -> None:
        """Let the next order of a side trade at the last price itself. None ends the offer."""
        self._end_offer()
        if side and not self.is_withdrawn:
            self._guests = await self._read()
            await self._requote()
            self._make_offer(BID + ASK - side, self._guests)
            self._guests = None

    def withdraw(self) -> None:
        """Cancel the quotes until the next price."""
        self._end_offer()
        self._stand_at(set())
        self.is_withdrawn = True

    async def _known(self) -> list[UserOrder]:
        if self._guests is None:
            self._guests = await self._read()
        return self._guests

    async def _next_toward(self, target: int) -> int:
        """The nearest price before the target that reaches an order; 0 if there is none."""
        falls, prices = target < self.price, []
        for guest in await self._known():
            step = 0 if guest.is_stop else -self._tick if falls else self._tick
            price = guest.price + step
            if guest.awaits_fall == falls and min(self.price, target) < price < max(
                self.price, target
            ):
                prices.append(price)
        return (max if falls else min)(prices, default=0) if self.price else 0

    async def _visit(self, price: int, side: int, qty: int, shown: int) -> int:
        """Move the price, and return how much of `qty` the resting orders took."""
        guests = await self._known()
        self._end_offer()
        self.price, taken = price, 0
        passed = [one for one in guests if not one.is_stop and one.is_reached(price)]
        if passed and (taken := min(qty, sum(one.left for one in passed))):
            await self._requote()
            self._make_offer(passed[0].side, guests)  # for the stops that these fills trigger
            self._venue.take(passed[0].side, self._inward(passed[0].side, price), taken)
            self._end_offer()
            guests = self._guests = await self._read()
        stops = [one for one in guests if one.is_stop and one.is_reached(price)]
        if any(one.is_stop for one in guests):
            await self._requote()
        elif any(_is_better(side, at, price) for side, at in self._standing):
            self._stand_at(set())
        self._print(BID + ASK - stops[0].side if stops else side, max(shown - taken, self._lot))
        if stops:
            self._guests = await self._read()
        return taken

    def _print(self, side: int, qty: int) -> None:
        """Trade with a hidden order that also takes the stops. No trader's order is touched."""
        price = self.price
        resting = [one for one in self._guests or () if not one.is_stop]
        if touched := next((one for one in resting if one.price == price), None):
            price = self._inward(touched.side, price)
            self._stand_at({x for x in self._standing if not _is_better(*x, price)})
        if price and not any(_is_better(one.side, one.price, price) for one in resting):
            handle = self._venue.place(side, price, qty + self._size(price), "hidden")
            self._venue.take(side, price, qty)
            self._venue.cancel(handle)

    def _make_offer(self, side: int, guests: list[UserOrder]) -> None:
        rivals = (one for one in guests if one.side != side and not one.is_stop)
        if not any(_is_better(one.side, one.price, self.price) for one in rivals):
            self._offer = self._venue.place(side, self.price, self._size(self.price), "hidden")

    def _end_offer(self) -> None:
        if self._offer is not None:
            self._venue.cancel(self._offer)
        self._offer = None

    async def _requote(self) -> None:
        """New quotes, in their full size, that cross no trader's order."""
        resting = [one for one in await self._known() if not one.is_stop]
        bid = min([self.price, *(one.price for one in resting if one.side == ASK)]) - self._tick
        ask = max([self.price, *(one.price for one in resting if one.side == BID)]) + self._tick
        self._stand_at(set())
        for side, price in ((BID, bid), (ASK, ask)):
            if price:
                self._standing[side, price] = self._venue.place(side, price, self._size(price))

    def _stand_at(self, kept: set[tuple[int, int]]) -> None:
        for place in [one for one in self._standing if one not in kept]:
            self._venue.cancel(self._standing.pop(place))

    def _inward(self, side: int, price: int) -> int:
        return price + (self._tick if side == BID else -self._tick)

    def _size(self, price: int) -> int:
        contract = self._contract
        lots = int(QUOTE_VALUE / (m.displayed(price) * contract.lot * contract.multiplier))
        return min(max(lots, 1), QUOTE_LOTS_MAX) * self._lot


def _is_better(side: int, limit: int, price: int) -> bool:
    """Whether an order of a side with this limit would trade at a price."""
    return limit >= price if side == BID else limit <= price
