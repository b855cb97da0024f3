"""Fill a strategy's market orders and stops where the data has trades but no book."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal

from exchange.backtest import messages as m
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.counterparty import SyntheticCounterparty, awaits_fall
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.simulated import SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import STOP_TERMS, OwnOrder
from exchange.model.enums import OrdStatus
from exchange.model.notation.price_scale import PriceScale
from exchange.model.venue.editions import default_of


def fills_without_book(recording: Recording, edition: str) -> bool:
    """Whether market orders fill although there is no book. On bars they do in every edition."""
    if recording.has_book:
        return False
    return recording.has_bars or bool(default_of(edition, "backtest_tape_fills"))


class TradeOnlyFills:
    """Fills a strategy's market orders and stops where the data has trades but no book.

    An order that cannot rest fills whole at the next trade, and a stop at its trigger.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        own: SimulatedSession,
        orders: RecordedOrders,
        *,
        uses_bars: bool = False,
    ) -> None:
        """`uses_bars` is a released parameter. It has no effect, since `BarReplay` plays bars."""
        self.uses_bars = uses_bars
        self._venue, self._own, self._contract = venue, own, orders.contract
        self._counterparty = SyntheticCounterparty(venue, self._contract)
        self._scale = PriceScale.of(venue.market.instrument(self._contract.symbol))
        self._waiting: list[OwnOrder] = orders.waiting  # those held back, and stops
        self._last_price: Decimal | None = None  # set when the data has ended
        orders.followers.append(self._follow)
        own.gates[self._contract.symbol] = own.direct._replace(enter=self._admit)

    def end(self, last_price: Decimal) -> None:
        """No trade will come, so orders fill at the last price."""
        self._last_price = last_price
        self._release(last_price)

    @contextmanager
    def counterparty(self, side: str, price: Decimal, qty: Decimal) -> Iterator[Decimal]:
        """Offer a quantity to orders of a side for a moment. Gives the price on the tick."""
        one, price = self._contract, self._counterparty.on_tick(side, price)
        for rival in self._own.resting(one.symbol, side):  # it must not take the offer
            if rival.price and not (
                self._stop_price(rival.order) or self._is_suspended(rival.order)
            ):
                beyond = rival.price + (one.tick if side == "buy" else -one.tick)
                price = max((max if side == "buy" else min)(price, beyond), one.tick)
        with self._counterparty.offering(side, price, qty):
            yield price

    def _admit(self, order: OwnOrder) -> None:
        is_stop = bool(STOP_TERMS & order.terms.keys())
        is_immediate = not is_stop and (order.price is None or order.tif in {"ioc", "fok"})
        is_behind = any(one.number in self._own.held for one in order.links.values())
        if self._last_price is None and (is_immediate or is_behind):
            self._own.held.add(order.number)
        else:
            self._enter(order, self._last_price)
        if is_stop or order.number in self._own.held:
            self._waiting.append(order)

    def _enter(self, order: OwnOrder, price: Decimal | None) -> None:
        if not price or order.post_only:
            self._own.enter(order)
            return
        self._own.size(order, price)
        with self.counterparty(order.side, price, self._counterparty.qty_of(order, price)):
            self._own.enter(order, price)

    def _release(self, price: Decimal) -> None:
        for order in self._waiting:
            if order.number in self._own.held:
                self._own.held.remove(order.number)
                self._enter(order, price)

    def _follow(self, kind: int, price: Decimal, _: Decimal) -> None:
        if kind not in m.TRADES:
            return
        self._release(price)
        for order in sorted(self._waiting, key=lambda one: -abs(self._stop_price(one) - price)):
            stop = self._stop_price(order)
            is_reached = stop and (price <= stop if awaits_fall(order) else price >= stop)
            if is_reached and not self._is_suspended(order):
                self._trigger(order, price)
        self._waiting[:] = [
            x
            for x in self._waiting
            if x.number in self._own.held or (x.terms and self._own.in_engine(x))
        ]

    def _stop_price(self, order: OwnOrder) -> Decimal:
        """Of a stop that has not been triggered; otherwise 0."""
        found = self._own.in_engine(order) if order.terms else None
        view = found and not found.is_triggered and self._venue.market.engine.order(found.order_id)
        return self._scale.decimal(view.terms.stop_price) if view else Decimal(0)

    def _is_suspended(self, order: OwnOrder) -> bool:
        """Whether it is an exit whose entry has not filled."""
        found = self._own.in_engine(order) if "parent" in order.terms else None
        view = found and self._venue.market.engine.order(found.order_id)
        return bool(view and view.order.ord_status == OrdStatus.SUSPENDED)

    def _trigger(self, order: OwnOrder, price: Decimal) -> None:
        """Print one lot at the price, with enough behind it for all stops of the side."""
        resting = self._own.resting(self._contract.symbol, order.side)
        qty = sum((x.left for x in resting), order.qty)
        with self.counterparty(order.side, price, qty) as limit:
            self._counterparty.trade_lot(order.side, limit)
