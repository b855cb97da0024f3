"""The money oracle with books for perpetuals. It imports nothing of the product."""

from __future__ import annotations

from collections import Counter, defaultdict
from fractions import Fraction

from tests.properties.money_oracle import Oracle, money, price_of

PERPETUALS, FUND, REDUCE_ONLY = (8, 9), 7, 8
CAUSES = {1: "funding", 2: "liquidation fee", 3: "insurance", 4: "loss share"}
BRACKETS = ((5_000, 50, "0.01", 0), (50_000, 10, "0.05", 200), (10**10, 2, "0.2", 7_700))
"""Largest value, leverage, maintenance rate and the amount that is taken off."""


def maintenance(value):
    return next(value * Fraction(rate) - less for cap, _, rate, less in BRACKETS if value <= cap)


class PerpetualOracle(Oracle):
    """To the other books, money that enters a wallet is a withdrawal.

    `net` is an account's money in perpetuals as if it had paid for its positions in full.
    `sides` has the long (1) and the short (2) of accounts in hedge mode.
    `step` has what happened since the adversary last cleared it, by account.
    """

    def __init__(self, cash_accounts, margin_accounts):
        super().__init__(cash_accounts, margin_accounts)
        self.net, self.qty, self.unpaid = Counter(), defaultdict(Counter), Counter()
        self.marks, self.stale, self.fundings, self.paid_in = {}, set(), set(), 0
        self.hedged, self.sides, self._named = set(), Counter(), {}
        self.step, self._last_trade = defaultdict(Counter), 0

    def equity(self, account):
        return self.net[account] + sum(n * self.marks[key] for key, n in self.qty[account].items())

    def observe(self, events):
        others = []
        for event in events:
            name = type(event).__name__
            about = getattr(event, "order", event.mark if name == "MarkChanged" else event)
            is_fee = name == "TradeFees" and event.trade_id == self._last_trade
            if name == "AccountChanged":
                self._switch(event.account)
            if not is_fee and getattr(about, "instrument_id", 0) not in PERPETUALS:
                others.append(event)
            elif handler := getattr(self, f"perpetual_{name}", None):
                handler(event)
        super().observe(others)

    def _switch(self, account):
        number = account.account_id
        if bool(account.hedge_mode) == (number in self.hedged):
            return
        if any(self.qty[number].values()) or any(
            n for x, n in self.sides.items() if x[0] == number
        ):
            self.find("position mode changed with a position", number, str(account))
        self.hedged ^= {number}
        self.seen["position mode changes"] += 1

    def perpetual_TermsChanged(self, event):
        self._named[event.order.order_id] = event.terms.position_side

    def _take_side(self, order, qty, *, is_bust):
        if order.account_id not in self.hedged:
            return
        whose, side = (order.account_id, order.instrument_id), self._named.get(order.order_id)
        if not side and is_bust:  # a trade of one-way mode counts as opening unless reduce-only
            side = 1 if (qty < 0) != bool(order.flags & REDUCE_ONLY) else 2
        if not side:
            self.find("an order without a position side", order.account_id, str(order))
            return
        self.sides[*whose, side] += qty

    def _judge_sides(self, order, *, is_bust):
        """Only a bust can take more from a side than it has. Then the two sides are added up."""
        long, short = ((order.account_id, order.instrument_id, side) for side in (1, 2))
        if self.sides[long] < 0 or self.sides[short] > 0:
            if not is_bust:
                self.find("a side was flipped", order.account_id, str(order))
            net = self.sides[long] + self.sides[short]
            self.sides[long], self.sides[short] = max(net, 0), min(net, 0)
            self.seen["bust beyond a side"] += 1
        self.seen["hedges"] += bool(self.sides[long] and self.sides[short])

    def perpetual_MarkChanged(self, event):
        key = event.mark.instrument_id
        if not event.until_ts_ns:
            self.stale.add(key)
            return
        self.stale.discard(key)
        self.marks[key], index = price_of(event.mark.mark_price), price_of(event.mark.index_price)
        if abs(self.marks[key] - index) > index * Fraction("0.003") + Fraction("0.005"):
            self.find("mark far from the index", FUND, f"sees {self.marks[key]} and {index}")

    def perpetual_MarginMoved(self, event):
        if event.isolated:
            return
        amount = money(event.amount)
        if amount > 0:
            self._act(event.account_id, "withdrawal")
        self.held[event.account_id]["USD"] -= amount
        self.outside["USD"] -= amount
        self.net[event.account_id] += amount
        self.paid_in += amount

    def perpetual_Trade(self, event, sign=1):
        self._last_trade = event.trade_id
        self.seen["offsets"] += event.buy.source == event.sell.source == "liquidation"
        for order, qty, fee in ((event.buy, 1, event.buy_fee), (event.sell, -1, event.sell_fee)):
            self._take(order.account_id, event, sign * qty * event.qty)
            self._take_side(order, sign * qty * event.qty, is_bust=sign < 0)
            self.net[order.account_id] -= sign * money(fee)
            self.paid_in -= sign * money(fee)
            self.step[order.source or "trade"][order.account_id] += 1
            self.seen[f"perpetual {order.source or 'trade'}"] += 1
            if order.source and event.instrument_id in self.stale:
                self.find("liquidation at a stale index", order.account_id, "was closed")
        for order in (event.buy, event.sell):
            self._judge_sides(order, is_bust=sign < 0)

    def perpetual_TradeBusted(self, event):
        self.perpetual_Trade(event, -1)

    def perpetual_PositionAdjusted(self, event):
        self._take(event.account_id, event, event.qty)
        if event.account_id in self.hedged:  # the final settlement closes one side
            self.sides[event.account_id, event.instrument_id, 1 + (event.qty > 0)] += event.qty

    def _take(self, account, event, qty):
        self.qty[account][event.instrument_id] += qty
        self.net[account] -= qty * price_of(event.price)

    def perpetual_FundingFixed(self, event):
        key, rate = event.instrument_id, Fraction(event.rate, 10**8)
        if (key, event.funding_ts_ns) in self.fundings or key in self.stale:
            self.find("funding twice or at a stale index", FUND, str(event))
        self.fundings.add((key, event.funding_ts_ns))
        for account, held in self.qty.items():
            self.unpaid[account] -= held[key] * self.marks[key] * rate

    def perpetual_VariationSettled(self, event):
        if cause := CAUSES.get(event.cause):
            self.net[event.account_id] += money(event.amount)
            self.step[cause][event.account_id] += money(event.amount)
            self.seen[cause] += event.account_id != FUND
            self.unpaid[event.account_id] -= money(event.amount) * (cause == "funding")

    def judge_account(self, account, view):
        """Compare the engine's view with these books, when no slice is waiting."""
        shown = sum(x.balance + x.isolated_margin for x in view.wallets)
        if money(shown + sum(x.unrealised for x in view.positions)) != self.equity(account):
            self.find("books differ", account, f"has {float(self.equity(account))}: {view}")
        if self.unpaid[account]:
            self.find("wrong funding", account, f"is still due {float(self.unpaid[account])}")
        for one in view.positions:
            qty = self.qty[account][one.instrument_id]
            if account in self.hedged:
                qty = self.sides[account, one.instrument_id, one.position_side]
            if one.qty != qty:
                self.find("wrong position", account, f"has {qty}: {one}")
            value = abs(qty) * self.marks[one.instrument_id]
            if money(one.maintenance_margin) != maintenance(value):
                self.find("wrong maintenance margin", account, str(one))

    def judge_open_interest(self, key, shown):
        longs = [n for (_, number, side), n in self.sides.items() if (number, side) == (key, 1)]
        longs += [max(held[key], 0) for x, held in self.qty.items() if x not in self.hedged]
        if shown != sum(longs):
            self.find("wrong open interest", FUND, f"sees {shown}, not {sum(longs)}")

    def judge_fund(self):
        if surplus := sum(map(self.equity, list(self.net))) - self.paid_in:
            self.find("conservation", FUND, f"sees {float(surplus)} appear in perpetuals")
        if (balance := self.held[FUND]["USD"] + self.net[FUND]) < 0:
            self.find("a hole", FUND, f"is the fund and has {float(balance)}")
