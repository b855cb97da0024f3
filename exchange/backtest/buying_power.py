"""Size a strategy's orders by its equity, and refuse those that its capital does not cover."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from operator import attrgetter
from typing import NamedTuple

from exchange.backtest.simulated import SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import STOP_TERMS, OwnOrder
from exchange.model.enums import OrderFlag
from exchange.model.money.risk import FEE_SCALE, FIXED_FEE_DECIMALS, FeeSchedule
from exchange.model.notation.decimals import decimal_of
from exchange.sim import arguments as a

_ZERO = Decimal(0)
_NO_FEES = FeeSchedule(0, 0, 0, 0, 0)


class _OrderExposure(NamedTuple):
    """The buying power that an open order uses: its open quantity and the price it counts at."""

    order: OwnOrder
    qty: Decimal
    price: Decimal

    @property
    def value(self) -> Decimal:
        return self.qty * self.price


def _can_open(order: OwnOrder) -> bool:
    is_reducing = a.ALL_FLAGS(order.terms.get("flags", 0)) & OrderFlag.REDUCE_ONLY
    return not (is_reducing or "parent" in order.terms)


def _kind(order: OwnOrder) -> str:
    if STOP_TERMS & order.terms.keys():
        return "stop"
    return "immediate" if order.price is None or order.tif in {"ioc", "fok"} else "limit"


def _without_smaller_twins(claims: dict[int, _OrderExposure]) -> list[_OrderExposure]:
    """Only one of two orders that cancel each other can fill."""
    left_out = set()
    for claim in claims.values():
        twin = claims.get(claim.order.terms["oco"].number) if "oco" in claim.order.terms else None
        if twin and twin.order.side == claim.order.side:
            left_out.add(min(claim, twin, key=attrgetter("value")).order.number)
    return [claim for number, claim in claims.items() if number not in left_out]


class BuyingPower:
    """Sizes a backtested strategy's orders, and refuses those that exceed its capital.

    With a limit, the equity must cover the positions that the open orders could lead to.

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
        self.is_limited = is_limited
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
        if not self.is_limited or not _can_open(order):
            return False
        symbol, price = order.symbol, self._price_of(order, price)
        if not qty and "cash_qty" in order.terms and price:
            qty = a.number("cash_qty", order.terms["cash_qty"]) / self._value(symbol, price)
        held, claims = self._held(symbol), self._claims(symbol)
        before = self._needed(symbol, held, claims)
        needed = self._needed(
            symbol, held, claims | {order.number: _OrderExposure(order, qty, price)}
        )
        if needed <= before:
            return False
        for other in self._venue.contracts.keys() - {symbol}:
            needed += self._needed(other, self._held(other), self._claims(other))
        return needed + self._fee(symbol, price, qty) > self._equity()

    def _held(self, symbol: str) -> Decimal:
        position = Decimal(self._venue.market.position(self._own.member, symbol))
        return position / self._venue.contracts[symbol].unit

    def _claims(self, symbol: str) -> dict[int, _OrderExposure]:
        return {
            x.order.number: _OrderExposure(x.order, x.left, self._price_of(x.order, x.price))
            for x in self._own.resting(symbol)
            if _can_open(x.order)
        }

    def _needed(self, symbol: str, held: Decimal, claims: dict[int, _OrderExposure]) -> Decimal:
        """The value of the position if all buys fill, or if all sales do, whichever is larger.

        Each kind of order can close the position once for free, so that a target, a stop and a
        market order to leave all pass.
        """
        groups: dict[tuple[str, str], list[_OrderExposure]] = {}
        for claim in _without_smaller_twins(claims):
            groups.setdefault((claim.order.side, _kind(claim.order)), []).append(claim)
        mark = self._mark(symbol)
        sides = {"buy": max(held, _ZERO) * mark, "sell": max(-held, _ZERO) * mark}
        for (side, _), group in groups.items():
            qty = sum(claim.qty for claim in group)
            opened = qty - max(-held if side == "buy" else held, _ZERO)
            if qty and opened > 0:
                sides[side] += sum(claim.value for claim in group) * opened / qty
        return self._value(symbol, max(sides.values()))

    def _price_of(self, order: OwnOrder, limit: Decimal | None) -> Decimal:
        """A sale below the market trades at the market, and opens a short of that value."""
        stop, mark = order.terms.get("stop_price"), self._mark(order.symbol)
        stop_price = a.number("stop_price", stop) if stop else None
        if order.side == "sell":
            return max(limit or _ZERO, stop_price or mark)
        return limit or stop_price or mark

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
