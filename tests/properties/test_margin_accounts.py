"""R8.11: within the static band no order type lets a margin account lose more than it has.

Two accounts trade on margin with friends who take the other side of anything, at any price inside
the band, and take out what money they can. An initial margin of half covers a band of a fifth: who
is short at its lower end owes half as much again at its upper end. Nobody meddles.
"""

from __future__ import annotations

import random

import msgspec
import pytest

from exchange.model import command as c
from exchange.model.enums import Phase
from exchange.model.money.risk import AccountType
from tests.effort import often
from tests.properties.special_trader import LOT, TICK, SpecialTrader
from tests.recorder import ABC
from tests.risk_desk import UNIT, RiskDesk

COMMANDS = 1_500
ON_MARGIN = (1, 2)
MEMBERS = 6


class Friends:
    """Members 1 and 2 trade on margin; 3 to 6 are their friends."""

    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.desk = RiskDesk()
        self.desk.open_market(ABC, members=MEMBERS)
        self.trader = SpecialTrader(chance)
        self.trades = 0
        for account_id in ON_MARGIN:
            self.desk.limit(account_id, account_type=AccountType.MARGIN)
            self.desk.pay(account_id, 100_000)

    def step(self) -> None:
        """One command."""
        draw = self.chance.random()
        if draw < 0.01:
            self._phase(Phase.VOLATILITY_AUCTION)
        elif draw < 0.05:
            self._phase(Phase.CONTINUOUS)
        elif draw < 0.10:
            self._take_out(self.chance.choice(ON_MARGIN))
        else:
            self._trade()

    def assert_solvent(self) -> None:
        """Whatever price inside the band comes next, what they hold pays what they owe."""
        band = ABC.band()
        for account_id in ON_MARGIN:
            cash = self.desk.balance(account_id).cash
            qty = self.desk.holding(account_id).qty
            worst = qty * UNIT * (band.low if qty > 0 else band.high)
            assert cash + worst >= 0, (account_id, cash // UNIT, qty)

    def _phase(self, phase: Phase) -> None:
        self.desk.send(c.SetPhase(1, phase.value, *self.desk.tail()))

    def _take_out(self, account_id: int) -> None:
        money = self.desk.balance(account_id)
        free = min(money.cash, money.buying_power // 2) // UNIT
        if free > 10_000:
            self.desk.pay(account_id, -free)

    def _trade(self) -> None:
        views = self.desk.engine.orders(0, 0, 0, 9_999, live=True)
        self.trader.live = [(v.order.member_id, v.order.order_id, v.order.cl_ord_id) for v in views]
        command = self.trader.command(self.desk.ts_ns)
        if isinstance(command, c.Halt | c.Resume):
            return
        if isinstance(command, c.NewOrder):
            command = self._here(command)
        elif isinstance(command, c.NewOrderWithTerms):
            order, terms = self._here(command.order), command.terms
            names = [name for owner, _, name in self.trader.live if owner == order.member_id]
            terms = msgspec.structs.replace(
                terms,
                stop_price=terms.stop_price and self._far(terms.stop_price),
                peg_limit=terms.peg_limit and self._far(terms.peg_limit),
                oco_cl_ord_id=self.chance.choice(names) if terms.oco_cl_ord_id and names else "",
            )
            command = c.NewOrderWithTerms(order, terms)
        self.trades += sum(type(x).__name__ == "Trade" for x in self.desk.send(command))

    # Prices anywhere in the band, and beyond, instead of a few ticks around the middle.
    def _far(self, price: int) -> int:
        return price + TICK * self.chance.choice([-20, -16, -8, 0, 0, 8, 16, 20])

    def _here(self, order: c.NewOrder) -> c.NewOrder:
        owner = self.chance.choice([1, 1, 1, 2, *range(1, MEMBERS + 1)])
        return msgspec.structs.replace(
            order,
            member_id=owner,
            account_id=owner,
            instrument_id=1,
            order_qty=LOT * self.chance.randint(2, 40),
            price=order.price and self._far(order.price),
        )


@pytest.mark.parametrize("number", range(often(1, thorough=4)))
def test_no_order_type_loses_more_than_a_margin_account_has(number: int, seed: int) -> None:
    """The first run is the same every time: it shows that enough is traded."""
    friends = Friends(random.Random(seed if number else 0))
    for _ in range(COMMANDS):
        friends.step()
        friends.assert_solvent()

    assert number or friends.trades > COMMANDS // 20
