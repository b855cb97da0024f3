"""A counterparty for a moment, where the data has no book."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import ROUND_CEILING, ROUND_FLOOR, Decimal

from exchange.backtest.messages import Contract
from exchange.backtest.mirror import MAKER, TAKER
from exchange.backtest.simulated import SimulatedVenue
from exchange.backtest.strategy import OwnOrder
from exchange.model.enums import OrdType
from exchange.sim import arguments as a

OPPOSITE = {"buy": "sell", "sell": "buy"}
_IF_TOUCHED = {OrdType.MARKET_IF_TOUCHED, OrdType.LIMIT_IF_TOUCHED}


def awaits_fall(order: OwnOrder) -> bool:
    """Whether a falling price triggers a stop or an if-touched order."""
    given = order.terms.get("order_type")
    is_if_touched = given is not None and a.word("order_type", OrdType, given) in _IF_TOUCHED
    return (order.side == "buy") == is_if_touched


class SyntheticCounterparty:
    """A synthetic trader that takes the other side of a strategy where the data has no book.

    It serves one instrument. `side` is always that of the strategy.
    """

    def __init__(self, venue: SimulatedVenue, contract: Contract) -> None:
        self._venue, self._contract = venue, contract

    def on_tick(self, side: str, price: Decimal) -> Decimal:
        """A price rounded against the strategy."""
        tick, rounding = self._contract.tick, ROUND_CEILING if side == "buy" else ROUND_FLOOR
        return max((price / tick).to_integral_value(rounding) * tick, tick)

    def qty_of(self, order: OwnOrder, price: Decimal) -> Decimal:
        """The quantity of an order, also of one for an amount of cash."""
        cash = a.number("cash_qty", order.terms.get("cash_qty", 0))
        return order.qty or cash / price / self._contract.unit

    @contextmanager
    def offering(self, side: str, price: Decimal, qty: Decimal) -> Iterator[None]:
        """Rest a hidden order for one lot more than a quantity, at a price on the tick."""
        one, market = self._contract, self._venue.market
        size = (qty // one.lot + 1) * one.lot * one.unit
        result = market.submit(MAKER, one.symbol, OPPOSITE[side], size, price, "gtc", "hidden")
        self._venue.route_trades(result.trades)
        yield
        if not result.reason:
            market.cancel(MAKER, result.order_id)

    def trade_lot(self, side: str, price: Decimal) -> None:
        """Make a trade with the offer for a side, which triggers the stops at its price."""
        self.take(OPPOSITE[side], price, self._contract.lot)

    def take(self, side: str, price: Decimal, qty: Decimal) -> None:
        """Trade against the resting orders of a side, up to a price."""
        terms = self._contract.symbol, OPPOSITE[side], qty * self._contract.unit, price, "ioc"
        self._venue.route_orders(self._venue.market.submit(TAKER, *terms))
