"""Size a strategy's orders by its equity, and refuse those that its capital does not cover."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal

from exchange.backtest.simulated import Resting, SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import OwnOrder
from exchange.model.enums import OrderFlag
from exchange.model.money.risk import FEE_SCALE, FIXED_FEE_DECIMALS, FeeSchedule
from exchange.model.notation.decimals import decimal_of
from exchange.sim import arguments as a

_NO_FEES = FeeSchedule(0, 0, 0, 0, 0)


class BuyingPower:
    """With a limit, the equity must cover the positions that the open orders could lead to.

    Unlike the engine's account types, this allows short sales, never liquidates, and leaves the
    recorded orders deferred.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        own: SimulatedSession,
        equity: Callable[[], Decimal],
        mark: Callable[[str], Decimal],
        *,
        is_limited: bool,
    ) -> None:
        self._venue, self._own, self._equity, self._mark = venue, own, equity, mark
        self._is_limited = is_limited
        schedules = venue.market.engine.risk_settings().fee_schedules
        by_id = {one.instrument_id: one for one in schedules if not one.tier}
        self._fees = {
            symbol: by_id.get(venue.market.instrument(symbol).instrument_id, by_id.get(0, _NO_FEES))
            for symbol in venue.contracts
        }

    def size(self, order: OwnOrder, price: Decimal | None) -> None:
        """Set the quantity of an order for a share of the equity, so that it also pays the fee."""
        contract, price = self._venue.contracts[order.symbol], self._price_of(order, price)
        budget = order.share * self._equity() - self._fee(order.symbol, price, Decimal(0))
        if price and budget > 0:
            order.qty = budget // self._cost(order.symbol, price, contract.lot) * contract.lot

    def refuses(self, order: OwnOrder, qty: Decimal, price: Decimal | None) -> bool:
        """Whether the order, with so much open, would add more than the equity covers."""
        if not self._is_limited or not self._can_open(order):
            return False
        symbol, price = order.symbol, self._price_of(order, price)
        if not qty and "cash_qty" in order.terms and price:
            qty = a.number("cash_qty", order.terms["cash_qty"]) / self._value(symbol, price)
        sides, resting = self._cases(symbol), self._own.in_engine(order)
        before = max(sides.values())
        if resting:
            sides[order.side] -= self._open_value(resting)
        sides[order.side] += self._uncovered(order, qty) * self._value(symbol, price)
        needed = max(sides.values())
        if needed <= before:
            return False
        others = (max(self._cases(x).values()) for x in self._venue.contracts if x != symbol)
        return needed + sum(others) + self._fee(symbol, price, qty) > self._equity()

    def _cases(self, symbol: str) -> dict[str, Decimal]:
        """The value of the position if all buys fill, and that of the short one if all sales do."""
        position = Decimal(self._venue.market.position(self._own.member, symbol))
        held = position / self._venue.contracts[symbol].unit
        value = held * self._value(symbol, self._mark(symbol))
        return {
            side: sign * value + sum(map(self._open_value, self._own.resting(symbol, side)))
            for side, sign in (("buy", 1), ("sell", -1))
        }

    def _open_value(self, resting: Resting) -> Decimal:
        order = resting.order
        if not self._can_open(order):
            return Decimal(0)
        price = self._price_of(order, resting.price)
        return self._uncovered(order, resting.left) * self._value(order.symbol, price)

    def _can_open(self, order: OwnOrder) -> bool:
        is_reducing = a.ALL_FLAGS(order.terms.get("flags", 0)) & OrderFlag.REDUCE_ONLY
        return not (is_reducing or "parent" in order.terms)

    def _uncovered(self, order: OwnOrder, qty: Decimal) -> Decimal:
        """Only one of two orders that cancel each other can fill."""
        twin = order.terms.get("oco")
        resting = twin and twin.side == order.side and self._own.in_engine(twin)
        return max(qty - resting.left, Decimal(0)) if resting else qty

    def _price_of(self, order: OwnOrder, limit: Decimal | None) -> Decimal:
        stop = order.terms.get("stop_price")
        return limit or (a.number("stop_price", stop) if stop else self._mark(order.symbol))

    def _value(self, symbol: str, price: Decimal) -> Decimal:
        return price * self._venue.contracts[symbol].multiplier

    def _cost(self, symbol: str, price: Decimal, qty: Decimal) -> Decimal:
        per_order = self._fee(symbol, price, Decimal(0))
        return qty * self._value(symbol, price) + self._fee(symbol, price, qty) - per_order

    def _fee(self, symbol: str, price: Decimal, qty: Decimal) -> Decimal:
        fees = self._fees[symbol]
        rate = Decimal(max(fees.maker_ppm, fees.taker_ppm)) / FEE_SCALE
        per_unit = decimal_of(max(fees.maker_per_unit, fees.taker_per_unit), FIXED_FEE_DECIMALS)
        per_order = decimal_of(fees.per_order, FIXED_FEE_DECIMALS)
        return qty * (rate * self._value(symbol, price) + per_unit) + per_order
