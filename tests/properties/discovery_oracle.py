"""Judge price discovery by the true price. It imports nothing of the product.

Prices and quantities are in the engine's units, and an amount of money is their product.
"""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

BUY, SELL = 1, -1
INITIAL_MARGIN, MAINTENANCE_MARGIN = 0.5, 0.25
PRICE_ERROR = 0.022
"""How far credit may be from the true price: a step of the guard price, and one around it."""


class Stop(NamedTuple):
    side: int
    price: int


class DiscoveryOracle:
    """Keeps each account's money and position from the events.

    Attributes:
        doubt: added to `PRICE_ERROR`: half the honest spread.
        is_traded: the true price has traded or been supplied since it last moved.
        is_displayed: a quote or an indicative price shows it now.
        cause: what last moved the market, for the names of findings.
        kinds: "cash", "retail" or "margin" for each customer that is being judged.
        solvent: the accounts for which the true price has not moved.
        accomplices: those who trade at a confirmed false price. They must only stay solvent.
        stops: the unfilled stop of each account.
        triggered: the accounts whose unfilled stop a trade has reached.
    """

    def __init__(self, *_):
        self.findings, self.seen = {}, Counter()
        self.instrument = None
        self.true, self.doubt, self.cause = 0, 0, ""
        self.is_traded, self.is_displayed = True, False
        self.cash, self.held = Counter(), Counter()
        self.kinds, self.solvent = {}, set()
        self.accomplices = set()
        self.stops, self.triggered = {}, set()
        self._judged_orders = set()

    @property
    def is_shown(self):
        return self.is_traded or self.is_displayed

    def find(self, kind, account, message):
        self.findings.setdefault(kind, f"m{account} {message}")

    def is_true(self, price):
        return abs(price / self.true - 1) <= self.doubt + PRICE_ERROR / 4

    def observe(self, events):
        for event in events:
            if handler := getattr(self, f"on_{type(event).__name__}", None):
                handler(event)

    def on_Accepted(self, event):
        """An account without a position has no unseen loss, so its orders are always judged."""
        if self.is_shown or not self.held[event.order.account_id]:
            self._judged_orders.add(event.order.order_id)

    def on_CashAdjusted(self, event):
        self.cash[event.account_id] += event.amount / self.instrument.cash_scale
        if event.amount < 0 and self.is_shown:
            self._judge_credit("withdrawal", event.account_id)

    def on_Trade(self, event):
        self.is_traded |= self.is_true(event.price)
        for account, stop in self.stops.items():
            if (event.price - stop.price) * stop.side >= 0:
                self.triggered.add(account)
        self._book(event.buy, event.qty, event.price, event.buy_fee)
        self._book(event.sell, -event.qty, event.price, event.sell_fee)

    def on_Canceled(self, event):
        account = event.order.account_id
        if account in self.stops:
            self.find("stop lost", account, f"has its stop ended for reason {event.reason}")
            self.forget_stop(account)

    def on_Expired(self, event):
        self.on_Canceled(event)

    def on_LiquidationOrdered(self, event):
        account = event.account_id
        if account in self.solvent and min(self._spare(account, MAINTENANCE_MARGIN)) > 0:
            self.find(f"liquidation after {self.cause}", account, "is solvent at the true price")

    def forget_stop(self, account):
        self.stops.pop(account, None)
        self.triggered.discard(account)

    def _book(self, order, qty, price, fee):
        account = order.account_id
        self.held[account] += qty
        self.cash[account] -= qty * price + fee / self.instrument.cash_scale
        if account in self.stops and not order.leaves_qty:
            self.seen["buy stop" if qty > 0 else "sell stop"] += 1
            self.forget_stop(account)
        kind = self.kinds.get(account)
        if account in self.accomplices:
            self._judge_credit("trade", account)
        elif kind == "margin":
            if self.held[account] * qty > 0 and order.order_id in self._judged_orders:
                self._judge_credit("position", account)
        elif kind and self.cash[account] < -1:
            self.find("cash account overdrawn", account, f"trades {qty}")

    def _spare(self, account, rate):
        """Equity less margin at both ends of the tolerance. In a pair only debts need margin."""
        cash = self.cash[account]
        error = PRICE_ERROR + self.doubt
        for price in (self.true * (1 - error), self.true * (1 + error)):
            value = self.held[account] * price
            at_risk = max(-value, -cash, 0) if self.instrument.base_asset else abs(value)
            yield cash + value - rate * at_risk

    def _judge_credit(self, what, account):
        self.seen[what] += 1
        rate = 0 if account in self.accomplices else INITIAL_MARGIN
        spare = max(self._spare(account, rate))
        if spare < -1:
            lacking = -spare * self.instrument.cash_scale / 1e18
            message = f"holds {self.held[account]} and lacks {lacking:.6g} at the true price"
            self.find(f"unfunded {what} after {self.cause}", account, message)
