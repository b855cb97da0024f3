"""What a trade moves: the holding, the price, accrued interest, fees and commissions.

A bust books the same amounts backwards, on the trade's day or later.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from datetime import date
from fractions import Fraction

from chaos.outages.wealth.bonds import Bond
from chaos.outages.wealth.facts import Party, Trade
from chaos.outages.wealth.futures import Future
from chaos.outages.wealth.ledger import Ledger, business_days_after, to_cents


@dataclass
class Commission:
    """A broker's terms for its client accounts. The minimum is `per` trade, or order and day."""

    bp: Fraction = Fraction()
    minimum: Fraction = Fraction()
    per: str = "trade"

    def on(self, value: Fraction) -> Fraction:
        return to_cents(max(value * self.bp / 10_000, self.minimum)) if value else value


@dataclass(frozen=True)
class Fees:
    """The venue's fee schedule, in millionths of a trade's value."""

    maker_ppm: int = 0
    taker_ppm: int = 0
    auction_ppm: int = 0

    def of(self, party: Party, trade: Trade, value: Fraction) -> Fraction:
        if not (trade.buyer.is_taker or trade.seller.is_taker):
            return value * self.auction_ppm / 1_000_000
        return value * (self.taker_ppm if party.is_taker else self.maker_ppm) / 1_000_000


class Trades:
    """Books trades and their busts.

    Attributes:
        multipliers: by symbol, the value of one unit at a price of 1.
        options: the symbols whose premiums settle on the next business day.
        commissions: by broker.
    """

    def __init__(self, ledger: Ledger, bonds: dict[str, Bond], futures: dict[str, Future]) -> None:
        self.multipliers: dict[str, int] = {}
        self.options: set[str] = set()
        self.fees = Fees()
        self.commissions: defaultdict[str, Commission] = defaultdict(Commission)
        self._ledger = ledger
        self._bonds = bonds
        self._futures = futures
        self._standing: dict[int, tuple[Trade, date, Fees]] = {}
        self._commissioned: defaultdict[tuple[str, date, int], Fraction] = defaultdict(Fraction)

    def book(self, trade: Trade) -> None:
        due = self._ledger.settlement_day
        if trade.symbol in self.options:
            due = business_days_after(self._ledger.today, 1)
        self._standing[trade.trade_id] = trade, due, self.fees
        self._move(trade, due, self.fees, sign=1)

    def bust(self, trade_id: int) -> Trade:
        trade, due, fees = self._standing.pop(trade_id)
        self._move(trade, due, fees, sign=-1)
        return trade

    def _move(self, trade: Trade, due: date, fees: Fees, *, sign: int) -> None:
        ledger = self._ledger
        symbol = trade.symbol
        unit_value = trade.price * self.multipliers[symbol]
        value = trade.qty * unit_value
        for party, bought in trade.sides:
            qty = sign * bought
            cost = qty * unit_value
            if bond := self._bonds.get(symbol):
                cost += bond.buy(party.account, qty, due)
            if future := self._futures.get(symbol):
                future.unsettled_cost[party.account] += cost
                ledger.book(party.account, symbol, qty, Fraction())
            else:
                ledger.book(party.account, symbol, qty, -cost, due)
            ledger.book(party.account, symbol, 0, -sign * fees.of(party, trade, value))
            self._charge_commission(party, trade, sign * value)

    def _charge_commission(self, party: Party, trade: Trade, value: Fraction) -> None:
        broker, _, client = party.account.partition("/")
        if not client or broker not in self.commissions:
            return
        terms = self.commissions[broker]
        charged_together = party.order_id if terms.per == "order" else trade.trade_id
        key = party.account, trade.at.date(), charged_together
        former = terms.on(self._commissioned[key])
        self._commissioned[key] += value
        amount = terms.on(self._commissioned[key]) - former
        self._ledger.book(party.account, trade.symbol, 0, -amount)
        self._ledger.book(broker, trade.symbol, 0, amount)
