"""The last, closing and valuation price of an instrument (R6.6, R8 and R19.1)."""

from __future__ import annotations

from datetime import timedelta
from fractions import Fraction

from chaos.outages.wealth.facts import Trade
from chaos.outages.wealth.ledger import CENT

CLOSING_WINDOW = timedelta(minutes=10)
CLOSING_MINUTES_MIN = 5


def down_to_tick(price: Fraction) -> Fraction:
    return price // CENT * CENT


class Prices:
    """The prices of one instrument.

    Attributes:
        trades: those of the latest trading day that stand.
        mark, guard_range: as the venue has published them.
    """

    def __init__(self, reference: Fraction) -> None:
        self.trades: list[Trade] = []
        self.mark = Fraction()
        self.guard_range = Fraction(), Fraction()
        self._reference = reference
        self.is_closed = True

    @property
    def valuation(self) -> Fraction:
        if self.mark:
            return self.mark
        is_trading = self.trades and not self.is_closed
        price = self.trades[-1].price if is_trading else self._closing_price()
        low, high = self.guard_range
        return min(max(price, low), high) if high else price

    def open(self) -> None:
        if self.is_closed:
            self.set_reference(self._closing_price())
        self.is_closed = False

    def set_reference(self, price: Fraction) -> None:
        self._reference = price
        if self.is_closed:
            self.trades.clear()

    def restate(self, price: Fraction) -> None:
        """Take the price that a corporate action leaves."""
        self._reference = down_to_tick(price)
        self.trades.clear()
        self.mark = Fraction()
        self.guard_range = Fraction(), Fraction()

    def _closing_price(self) -> Fraction:
        if not self.trades:
            return self._reference
        minutes = sorted({trade.at.replace(second=0) for trade in self.trades})
        window_start = minutes[-1] + timedelta(minutes=1) - CLOSING_WINDOW
        start = min(window_start, minutes[-CLOSING_MINUTES_MIN:][0])
        late = [trade for trade in self.trades if trade.at >= start]
        value = sum((trade.price * trade.qty for trade in late), Fraction())
        return down_to_tick(value / sum(trade.qty for trade in late))
