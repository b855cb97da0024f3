"""Enter the orders of a mirrored market into the engine of a backtest."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from typing import Any

from exchange.backtest.messages import ONE, Contract, DataError, displayed
from exchange.backtest.mirror import MAKER, ORDERS_PER_ACCOUNT, TAKER
from exchange.backtest.simulated import SimulatedVenue
from exchange.schedule.moments import show_moment
from exchange.sim import Result
from exchange.sim import arguments as a
from exchange.sim.results import SIDE_NAMES

Handle = tuple[int, str]
"""An order id and its account."""
_AGGRESSORS = ("", "sell", "buy")


class RecordedOrders:
    """Enters one instrument's recorded orders into the engine of a backtest.

    It implements `MirrorTarget` and `UserOrders`.

    Attributes:
        followers: get the kind, price and quantity of bars, funding, and index and mark prices.
        waiting: while it is not empty, they also get each trade before it is applied.
        new_account: opens an account for recorded orders, where one can have only so many.
        ignores_unsided_trades: as `BookMirror.ignore_unsided_trades`, which native code lacks.
    """

    def __init__(
        self, venue: SimulatedVenue, symbol: str, contract: Contract | None = None
    ) -> None:
        self._venue, self._symbol, self._market = venue, symbol, venue.market
        self.contract = contract or Contract.of(venue.market.instrument(symbol))
        self._lot, unit = int(self.contract.lot * ONE), self.contract.unit
        self._numbers, self._qtys = a.Memo(displayed), a.Memo(lambda qty: displayed(qty) * unit)
        self.followers: list[Callable[[int, Decimal, Decimal], None]] = []
        self.waiting: list[Any] = []
        self.new_account: Callable[[], str] | None = None
        self.ignores_unsided_trades = False
        self._free: list[str] = []

    def place(self, side: int, price: int, qty: int, flags: str | None = None) -> Handle:
        """Enter a resting order."""
        if self.new_account and not self._free:
            self._free = [self.new_account()] * ORDERS_PER_ACCOUNT
        owner: Any = {"account": self._free.pop()} if self._free else {}
        terms = self._symbol, SIDE_NAMES[side], self._qtys[qty], self._numbers[price], "gtc", flags
        result = self._market.submit(MAKER, *terms, **owner)
        self._settle(result, price, qty)
        return result.order_id, owner.get("account", "")

    def resize(self, handle: Handle, total: int) -> Handle:
        """Lower an order's total quantity."""
        self._settle(self._market.replace(MAKER, handle[0], self._qtys[total]))
        return handle

    def cancel(self, handle: Handle) -> None:
        if handle[1]:
            self._free.append(handle[1])
        self._settle(self._market.cancel(MAKER, handle[0]))

    def take(self, side: int, price: int, qty: int) -> None:
        """Trade against a side."""
        terms = self._symbol, _AGGRESSORS[side], self._qtys[qty], self._numbers[price], "ioc"
        self._settle(self._market.submit(TAKER, *terms), price, qty)

    def report(self, side: int, price: int, qty: int) -> None:
        """Put a recorded trade on the tape."""
        if self._venue.listeners:
            amounts = self._numbers[qty], self._numbers[price]
            self._venue.publish_trade(self._symbol, *amounts, _AGGRESSORS[side])

    def set_open(self, *, is_open: bool) -> None:
        """Halt or resume the instrument."""
        self.set_phase("continuous" if is_open else "halted")

    def rest_at(self, side: int, price: int) -> bool:
        """Whether the strategy has an order at a price."""
        return bool(self._venue.resting) and price in self.own_prices(side)

    def requeue(self, side: int, price: int) -> None:
        """Move the strategy's orders at a price to the back."""
        if own := self._venue.own:
            for one in own.resting(self._symbol, SIDE_NAMES[side]):
                if one.price == self._numbers[price]:
                    own.requeue(one.order)

    # For the players

    def follow(self, kind: int, price: int, lots: int) -> None:
        """Pass an event to the followers."""
        for follower in self.followers:
            follower(kind, self._numbers[price], self._numbers[lots * self._lot])

    def report_lots(self, side: int, price: int, lots: int) -> None:
        self.report(side, price, lots * self._lot)

    def set_phase(self, phase: str) -> None:
        venue = self._venue
        if self._symbol not in venue.expired:
            (venue.closed.add if phase == "halted" else venue.closed.discard)(self._symbol)
            self._settle(self._market.set_phase(self._symbol, phase))

    def own_prices(self, side: int) -> list[int]:
        """Of the strategy's orders on a side."""
        own = self._venue.own.resting(self._symbol, SIDE_NAMES[side]) if self._venue.own else []
        return [int(one.price * ONE) for one in own if one.price]

    def add_account(self) -> tuple[int, int]:
        """The id of a new account, and how many orders it takes."""
        name = self.new_account() if self.new_account else ""
        return self._market.account_id(MAKER, name), ORDERS_PER_ACCOUNT

    def route_events(self, batch: bytes, price: int, lots: int) -> None:
        """Report what a command did to others. Only a new order has a price and a quantity."""
        self._settle(self._venue.log.read((batch,)), price, lots * self._lot)

    def _settle(self, result: Result, price: int = 0, qty: int = 0) -> None:
        if qty and result.reason and self._symbol not in self._venue.expired:
            raise DataError(
                f"{self._symbol} at {show_moment(self._venue.clock.now_ns)}: the engine rejects "
                f"the recorded order of {displayed(qty):f} at {displayed(price):f} with "
                f"{result.reason}; check the file's scale and the instrument's terms"
            )
        if self._venue.has_terms:
            self._venue.route_orders(result)
        elif result.trades:
            self._venue.route_trades(result.trades)
