"""Fill a strategy's orders in one instrument along the assumed path of its bars.

The path goes from the open through both extremes to the close. It stops at each price at which one
of the strategy's orders acts, and the strategy can react there before it goes on.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from decimal import ROUND_CEILING, Decimal
from typing import Any, NamedTuple

from exchange.backtest.bars import Bar
from exchange.backtest.messages import Contract
from exchange.backtest.replay.counterparty import SyntheticCounterparty, awaits_fall
from exchange.backtest.simulated import RestingOrder, SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import STOP_TERMS, OwnOrder
from exchange.model.enums import OrdStatus
from exchange.model.notation.price_scale import PriceScale
from exchange.model.reject import RejectReason

LEGS = 4
"""The open and the three moves after it. Each offers an equal share of the volume."""
_SIDES = ("buy", "sell")
_NO_BOUND = Decimal("Infinity")


class OrderTrigger(NamedTuple):
    """The price at which a strategy's order acts inside a bar: its stop, or else its limit."""

    number: int
    side: str
    price: Decimal
    is_stop: bool
    is_below: bool  # it waits for a falling price

    @classmethod
    def of(cls, order: OwnOrder, price: Decimal, *, is_stop: bool) -> OrderTrigger:
        """The level of an order's stop price or limit."""
        is_below = awaits_fall(order) if is_stop else order.side == "buy"
        return cls(order.number, order.side, price, is_stop, is_below)

    def is_touched(self, price: Decimal) -> bool:
        """Whether a price is at it or beyond."""
        return price <= self.price if self.is_below else price >= self.price

    def is_due(self, price: Decimal) -> bool:
        """A stop acts at its price. A limit is behind the queue there, so needs a better one."""
        return self.is_touched(price) and (self.is_stop or price != self.price)


class BarMarket:
    """Fills a strategy's orders in one instrument along the assumed price path of each bar.

    Attributes:
        prices: the present price of each such instrument, which this object keeps for its own.
        on_price: is called at each stop of the path, before orders act there.
        liquidation_price: gives that of a position on margin, where the path stops too.
        floor, ceiling: no order acts while the price stays between them.
        ambiguous_bars: in how many bars the other order of high and low would have filled others.
        limited_bars: in how many the volume left part of a limit order unfilled.
        oversized_bars: in how many the strategy traded more than the volume.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        own: SimulatedSession,
        contract: Contract,
        prices: dict[str, Decimal],
        react: Callable[[], None],
    ) -> None:
        """`react` delivers the strategy's reports and applies its answers."""
        self._venue, self._own, self._contract, self._react = venue, own, contract, react
        self.symbol, self.prices = contract.symbol, prices
        self._counterparty = SyntheticCounterparty(venue, contract)
        self._scale = PriceScale.of(venue.market.instrument(self.symbol))
        self.on_price: Callable[[Decimal], None] | None = None
        self.liquidation_price: Callable[[], Decimal | None] = lambda: None
        self.floor, self.ceiling = -_NO_BOUND, _NO_BOUND
        self._last_close = Decimal(0)
        self.ambiguous_bars = self.limited_bars = self.oversized_bars = 0
        self._has_agents = len(venue.sessions) > 1
        self._bar: Bar | None = None
        self._is_at_open = self._is_ambiguous = self._is_limited = self._is_oversized = False
        self._offered: dict[str, Decimal] = {}  # what the present leg has left, by side
        self._requests = 0
        self._traded_before = Decimal(0)

    @property
    def _price(self) -> Decimal:
        return self.prices[self.symbol]

    def open(self, bar: Bar) -> None:
        """Jump to a bar's open. Orders that it has passed fill there."""
        self._begin(bar)
        self._is_at_open, self._last_close = True, self._price
        self._begin_leg()
        if self.floor < bar.open < self.ceiling:
            self.prices[self.symbol] = bar.open
        else:
            self._stop_at(bar.open)

    def walk(self, bar: Bar, *, is_high_first: bool) -> None:
        """Go from a bar's open to its close."""
        self._begin(bar)
        self._is_at_open = False
        extremes = (bar.high, bar.low) if is_high_first else (bar.low, bar.high)
        for target in (*extremes, bar.close):
            self._begin_leg()
            while (price := self._next_stop(target)) != target:
                self._stop_at(price)
            self._stop_at(target)

    def _begin(self, bar: Bar) -> None:
        if bar is not self._bar:
            self._bar, self._traded_before = bar, self._own.traded[self.symbol]
            self._is_ambiguous = self._is_limited = self._is_oversized = False

    def _begin_leg(self) -> None:
        volume, lot = self._bar.volume if self._bar else Decimal(0), self._contract.lot
        lots = (volume / lot / LEGS).to_integral_value(ROUND_CEILING)
        self._offered = dict.fromkeys(_SIDES, lots * lot or _NO_BOUND)

    def _next_stop(self, target: Decimal) -> Decimal:
        """The first price on the way to a target at which an order acts."""
        present, tick = self._price, self._contract.tick
        is_falling, stops = target < present, [target]
        for level in self._levels():
            beyond = 0 if level.is_stop else -tick if level.is_below else tick
            price = level.price + beyond
            if level.is_below == is_falling and min(present, target) < price < max(present, target):
                stops.append(price)
        if liquidation := self.liquidation_price():
            price = self._counterparty.on_tick("sell" if is_falling else "buy", liquidation)
            price += -tick if is_falling else tick
            stops += [price] * (min(present, target) < price < max(present, target))
        return max(stops) if is_falling else min(stops)

    def _stop_at(self, price: Decimal) -> None:
        self.prices[self.symbol] = price
        before = self._levels()
        if self.on_price:
            self.on_price(price)
        after = self.settle()
        if self._has_agents:
            self._sweep_agents()
        if not (self._is_at_open or self._is_ambiguous) and self._is_decided(before, after):
            self._is_ambiguous = True
            self.ambiguous_bars += 1

    def settle(self) -> list[OrderTrigger]:
        """Let orders and the strategy act at the present price until nothing changes."""
        own = self._own
        while True:
            state = own.traded[self.symbol], self._requests
            if self._venue.resting:
                self._fill_due_limits()
                self._trigger_stops()
            self._react()
            if state == (own.traded[self.symbol], self._requests):
                break
        levels, bar = self._levels(), self._bar
        self._set_bounds(levels)
        traded = own.traded[self.symbol] - self._traded_before
        if bar and not self._is_oversized and 0 < bar.volume < traded:
            self._is_oversized = True
            self.oversized_bars += 1
        return levels

    def _set_bounds(self, levels: list[OrderTrigger]) -> None:
        if self.on_price or self._has_agents or self._is_trailing():
            self.floor, self.ceiling = _NO_BOUND, -_NO_BOUND
        else:
            self.floor = max((x.price for x in levels if x.is_below), default=-_NO_BOUND)
            self.ceiling = min((x.price for x in levels if not x.is_below), default=_NO_BOUND)

    def enter(self, order: OwnOrder) -> None:
        """Give the engine a new order at the present price. Call `settle` afterwards."""
        self._requests += 1
        price = self._counterparty.on_tick(order.side, self._price)
        is_stop = bool(STOP_TERMS & order.terms.keys())
        is_marketable = order.price is None or (
            order.price >= price if order.side == "buy" else order.price <= price
        )
        if order.post_only and order.price and not is_stop and self._would_take(order, order.price):
            self._own.reject(order, RejectReason.POST_ONLY_WOULD_TAKE.name)
            return
        if is_stop:
            self._print(order.side)  # the engine compares a new stop with its last trade
        takes_now = is_marketable and not (is_stop or order.post_only)
        self._own.size(order, price if takes_now else None)
        qty = self._counterparty.qty_of(order, price)
        with self.counterparty(order.side, price, qty) if takes_now or is_stop else nullcontext():
            self._own.enter(order, price if takes_now else None)

    def _would_take(self, order: OwnOrder, limit: Decimal) -> bool:
        """An order from before the open has rested, unless the last close was beyond it too."""
        prices = [self._price, self._last_close] if self._is_at_open else [self._price]
        return all(map(OrderTrigger.of(order, limit, is_stop=False).is_due, prices))

    def replace(self, order: OwnOrder, changes: dict[str, Any]) -> None:
        """Amend an order at the present price. Call `settle` afterwards."""
        self._requests += 1
        self._print(order.side)
        with self.counterparty(order.side, self._price, changes.get("qty", order.qty)):
            self._own.direct.replace(order, changes)

    def replace_before_open(self, order: OwnOrder, changes: dict[str, Any]) -> bool:
        """Amend an order unless it would trade at the last close, and return whether it did."""
        resting = self._own.in_engine(order)
        if resting is None:
            return False
        for name, is_stop in (("price", False), ("stop_price", True)):
            price = changes.get(name)
            if price and OrderTrigger.of(order, Decimal(str(price)), is_stop=is_stop).is_touched(
                self._price
            ):
                return False
        if STOP_TERMS & order.terms.keys():
            self._print(order.side)
        self._own.direct.replace(order, changes)
        self._set_bounds(self._levels())
        return True

    @contextmanager
    def counterparty(self, side: str, price: Decimal, qty: Decimal) -> Iterator[Decimal]:
        """Offer enough for a quantity and all orders of a side. Gives the price on the tick.

        The strategy's limit orders at that price and better have priority, so they fill first.
        """
        price = self._counterparty.on_tick(side, price)
        for resting_side in _SIDES if self._venue.resting else ():
            limits = self._limits(resting_side)
            self._fill([x for x in limits if x.is_touched(price)], _NO_BOUND)
        with self._counterparty.offering(side, price, qty + self._open_qty(side)):
            yield price

    def _print(self, side: str) -> None:
        """Make the present price the engine's last one."""
        price = self._counterparty.on_tick(side, self._price)
        if self._venue.market.last_price(self.symbol) != price:
            with self.counterparty(side, price, Decimal(0)):
                self._counterparty.trade_lot(side, price)

    def _trigger_stops(self) -> None:
        price = self._price
        due = [x.side for x in self._levels() if x.is_stop and x.is_due(price)]
        for side in dict.fromkeys(due):
            with self.counterparty(side, price, Decimal(0)) as limit:
                self._counterparty.trade_lot(side, limit)
        if not due and self._is_trailing():
            self._print("sell")

    def _fill_due_limits(self) -> None:
        for side in _SIDES:
            if due := [x for x in self._limits(side) if x.is_due(self._price)]:
                # A stop must not meet the rest of a limit order, so with stops all of it fills.
                has_stops = any(STOP_TERMS & x.order.terms.keys() for x in self._orders())
                if has_stops:
                    self._fill(due, _NO_BOUND)
                else:
                    self._offered[side] -= self._fill(due, self._offered[side])

    def _fill(self, limits: list[OrderTrigger], offered: Decimal) -> Decimal:
        """Fill limit orders of one side up to a quantity, and return how much was offered."""
        own = self._own
        orders = [x for x in self._orders() if x.order.number in {y.number for y in limits}]
        wanted = sum((x.left for x in orders), Decimal(0))
        if offered < wanted and not self._is_limited:
            self._is_limited = True
            self.limited_bars += 1
        if not (qty := min(wanted, offered)):
            return qty
        side, first_limits = limits[0].side, {x.order.number: x.price for x in orders}
        prices = [self._move_to_fill_price(resting) for resting in orders]
        worst = min(prices) if side == "buy" else max(prices)
        exit_side = "sell" if side == "buy" else "buy"
        exit_price = self._counterparty.on_tick(exit_side, self._price)
        exit_price = min(exit_price, worst) if side == "buy" else max(exit_price, worst)
        exit_qty = self._open_qty(exit_side)  # of stops that the fills trigger
        with (
            self._counterparty.offering(exit_side, exit_price, exit_qty)
            if exit_qty
            else nullcontext()
        ):
            self._counterparty.take(side, worst, qty)
        for resting in orders:
            limit = first_limits[resting.order.number]
            if own.in_engine(resting.order) and resting.price != limit:
                self._move(resting, limit)
        return qty

    def _move_to_fill_price(self, resting: RestingOrder) -> Decimal:
        """The engine trades at a resting order's limit, but the market may have jumped past it."""
        limit, bar, side = resting.price or self._price, self._bar, resting.order.side
        price = self._price if self._is_at_open or not bar else min(max(limit, bar.low), bar.high)
        price = self._counterparty.on_tick(side, price)
        is_better = price < limit if side == "buy" else price > limit
        return price if is_better and self._move(resting, price) else limit

    def _move(self, resting: RestingOrder, price: Decimal | None) -> bool:
        result = self._venue.market.replace(self._own.member, resting.order_id, None, price)
        if not result.reason:
            resting.price = price
        return not result.reason

    def _sweep_agents(self) -> None:
        """Pull the agents' book to the path: their orders that it has passed fill."""
        tick = self._contract.tick
        for side, step in (("buy", tick), ("sell", -tick)):
            limit = self._counterparty.on_tick(side, self._price) + step
            if qty := min(self._offered[side], self._venue.largest_qty(self.symbol)):
                self._counterparty.take(side, max(limit, tick), qty)

    def _is_decided(self, before: list[OrderTrigger], after: list[OrderTrigger]) -> bool:
        """Whether an order that began or ended here would have met the other extreme otherwise."""
        bar, price, own = self._bar, self._price, self._own
        if bar is None or price == bar.open:
            return False
        is_low_side = price < bar.open
        other_extreme = bar.high if is_low_side else bar.low
        for level in set(before) ^ set(after):
            if level.is_below == is_low_side or not level.is_due(other_extreme):
                continue
            if level in after and not (level.is_due(bar.close) or level.is_due(price)):
                return True
            if level in before and not own.was_filled(level.number):
                return True
        return False

    def _orders(self) -> list[RestingOrder]:
        return self._own.resting(self.symbol) if self._venue.resting else []

    def _open_qty(self, side: str) -> Decimal:
        orders = (x.order for x in self._own.resting(self.symbol, side))
        return sum((self._counterparty.qty_of(x, self._price) for x in orders), Decimal(0))

    def _is_trailing(self) -> bool:
        return any(x.order.terms.keys() & {"trail", "trail_bp"} for x in self._orders())

    def _limits(self, side: str) -> list[OrderTrigger]:
        return [x for x in self._levels() if x.side == side and not x.is_stop]

    def _levels(self) -> list[OrderTrigger]:
        """Of the active orders. The exits of an entry that has not filled are suspended."""
        levels = []
        for resting in self._orders():
            order = resting.order
            view = self._venue.market.engine.order(resting.order_id) if order.terms else None
            if view and view.order.ord_status == OrdStatus.SUSPENDED:
                continue
            if view and view.is_waiting:
                stop_price = self._scale.decimal(view.terms.stop_price)
                levels.append(OrderTrigger.of(order, stop_price, is_stop=True))
            elif resting.price:
                levels.append(OrderTrigger.of(order, resting.price, is_stop=False))
        return levels
