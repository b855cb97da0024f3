"""The variation margin and expiry of the schedules' dated future (R8 and R19.5)."""

from __future__ import annotations

from collections import defaultdict
from datetime import datetime
from fractions import Fraction

from chaos.outages.wealth.ledger import Ledger

CONTRACT_SIZE = 10


class Future:
    """A future, whose trades move no notional.

    Attributes:
        final_price: as staff have stated it.
        unsettled_cost: by account, its position at the last settlement price plus later trades.
    """

    def __init__(self, symbol: str, expiry: datetime) -> None:
        self.symbol = symbol
        self.expiry = expiry
        self.final_price: Fraction | None = None
        self.unsettled_cost: defaultdict[str, Fraction] = defaultdict(Fraction)
        self._settlement_price: Fraction | None = None

    def settle(self, ledger: Ledger, price: Fraction) -> None:
        """Pay every gain and loss up to a price."""
        self._settlement_price = price
        for account, held in ledger.holdings.items():
            value = held[self.symbol] * price * CONTRACT_SIZE
            ledger.book(account, self.symbol, 0, value - self.unsettled_cost[account])
            self.unsettled_cost[account] = value

    def expire(self, ledger: Ledger, valuation_price: Fraction) -> None:
        self.settle(ledger, self.final_price or self._settlement_price or valuation_price)
        for account, qty in ledger.holders(self.symbol).items():
            ledger.book(account, self.symbol, -qty, Fraction())
