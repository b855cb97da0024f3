"""Counterparties for a strategy's market orders and stops, where the data has no book."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import ROUND_CEILING, ROUND_FLOOR, Decimal

from exchange.backtest import messages as m
from exchange.backtest.mirror import MAKER, TAKER
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.simulated import SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import OwnOrder
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import default_of
from exchange.sim import arguments as a

OPEN_VALID_NS = NS_PER_S
"""Data of other instruments from so long after a bar's open may reveal how that bar goes on."""
_STOPS = {"stop_price", "trail", "trail_bp"}
_OPPOSITE = {"buy": "sell", "sell": "buy"}


def fills_without_book(recording: Recording, edition: str) -> bool:
    """Whether a recording gets these counterparties. Bars get them under every edition."""
    if recording.has_book:
        return False
    return recording.has_bars or bool(default_of(edition, "backtest_tape_fills"))


class Bookless:
    """An order that cannot rest fills whole at the next trade, or at the open of its bar.

    A stop fills at the trade or the open that triggers it, and within a bar at its own price.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        own: SimulatedSession,
        orders: RecordedOrders,
        *,
        uses_bars: bool,
    ) -> None:
        self.uses_bars = uses_bars
        self._venue, self._own, self._contract = venue, own, orders.contract
        self._scale = PriceScale.of(venue.market.instrument(self._contract.symbol))
        self._waiting: list[OwnOrder] = orders.waiting  # those held back, and stops
        self._price: Decimal | None = None  # at which orders fill now
        self._priced_ns = 0
        orders.followers.append(self._follow)
        own.gates[self._contract.symbol] = self._admit

    def end(self, last_price: Decimal) -> None:
        """No trade will come, so orders fill at the last price."""
        self._price, self._priced_ns = last_price, self._venue.clock.now_ns
        self._release(last_price)

    @contextmanager
    def counterparty(self, side: str, price: Decimal, qty: Decimal) -> Iterator[Decimal]:
        """Offer a quantity to orders of a side for a moment. Gives the price on the tick."""
        one, market = self._contract, self._venue.market
        rounding = ROUND_CEILING if side == "buy" else ROUND_FLOOR
        price = max((price / one.tick).to_integral_value(rounding) * one.tick, one.tick)
        for rival in self._own.resting(one.symbol, side):  # it must not take the offer
            if rival.price and not self._stop_price(rival.order):
                beyond = rival.price + (one.tick if side == "buy" else -one.tick)
                price = max((max if side == "buy" else min)(price, beyond), one.tick)
        size = (qty // one.lot + 1) * one.lot * one.unit
        result = market.submit(MAKER, one.symbol, _OPPOSITE[side], size, price, "gtc", "hidden")
        self._venue.route_trades(result.trades)
        yield price
        if not result.reason:
            market.cancel(MAKER, result.order_id)

    def _admit(self, order: OwnOrder) -> None:
        venue = self._venue
        if len(venue.numbers) > 1 and venue.played_ns >= self._priced_ns + OPEN_VALID_NS:
            self._price = None
        is_stop = bool(_STOPS & order.terms.keys())
        is_immediate = not is_stop and (order.price is None or order.tif in {"ioc", "fok"})
        is_behind = any(one.number in self._own.held for one in order.links.values())
        if self._price is None and (is_immediate or is_behind):
            self._own.held.add(order.number)
        else:
            self._enter(order, self._price)
        if is_stop or order.number in self._own.held:
            self._waiting.append(order)

    def _enter(self, order: OwnOrder, price: Decimal | None) -> None:
        if not price or order.post_only:
            self._own.enter(order)
            return
        qty = (
            order.qty or a.number("cash_qty", order.terms["cash_qty"]) / price / self._contract.unit
        )
        with self.counterparty(order.side, price, qty):
            self._own.enter(order)

    def _release(self, price: Decimal) -> None:
        for order in self._waiting:
            if order.number in self._own.held:
                self._own.held.remove(order.number)
                self._enter(order, price)

    def _follow(self, kind: int, price: Decimal, _: Decimal) -> None:
        if kind > m.CLOSE or (kind in m.BARS and not self.uses_bars):
            return
        self._price = price if kind == m.OPEN else None
        self._priced_ns = self._venue.clock.now_ns
        if kind <= m.OPEN:  # a trade or an open, not a bar's high, low or close
            self._release(price)
        for order in sorted(self._waiting, key=lambda one: -abs(self._stop_price(one) - price)):
            stop = self._stop_price(order)
            if stop and (price >= stop if order.side == "buy" else price <= stop):
                self._trigger(order, stop if kind > m.OPEN else price)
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

    def _trigger(self, order: OwnOrder, price: Decimal) -> None:
        """Print one lot at the price, with enough behind it for all stops of the side."""
        one = self._contract
        qty = sum((x.left for x in self._own.resting(one.symbol, order.side)), order.qty)
        with self.counterparty(order.side, price, qty) as limit:
            terms = one.symbol, order.side, one.lot * one.unit, limit, "ioc"
            self._venue.route_orders(self._venue.market.submit(TAKER, *terms))
