"""Judge the venue's events by true prices, which only the adversary sets. Amounts are in USD.

It imports nothing of the product.
"""

from __future__ import annotations

from collections import Counter, defaultdict

SHARE, FUTURE, PUT, BOND, PERPETUALS = 1, 2, 3, 4, (5, 6)
SYMBOLS = dict(enumerate(("ABC", "FUT", "PUT", "BND", "PERP5", "PERP6"), 1))
TRADERS, PORTFOLIO = (1, 2, 3, 4), (3, 4)
STRIKE, CONTRACT, TIME_VALUE, SCAN, COUPON = 100, 100, 2, 0.15, 3
MAINTENANCE = {SHARE: 0.25, FUTURE: 0.05, BOND: 0.25} | dict.fromkeys(PERPETUALS, 0.01)
FEED_ERROR, MARKET_ERROR = 0.015, 0.1
"""How far a price may be from the true one, with a current supplied mark and without."""
LARGE = 100
"""A position is large if it is over so many times the volume of the false prints."""


def put_value(spot):
    return max(STRIKE - spot, 0) + TIME_VALUE


def size_of(key):
    return CONTRACT if key == PUT else 1


def pool_of(account, key):
    return account, key in PERPETUALS


class PriceOracle:
    """Keeps each margin account and wallet as if it had paid for its positions in full.

    Attributes:
        former: the true prices before a move that the market is still showing to the venue.
        fed: instruments with a current supplied mark, or index for a perpetual.
        blind: those whose supply has lapsed, with no quotes to replace it.
        unguarded: those whose operator chose neither price protection nor supplied marks.
        printed: the volume of false prints.
        stops: the side of each account's stop in an instrument.
    """

    def __init__(self, *_):
        self.true = dict.fromkeys(SYMBOLS, 100.0) | {PUT: put_value(100)}
        self.former, self.at_expiry = self.true, {}
        self.fed, self.blind, self.unguarded = set(), set(), set()
        self.cash, self.held, self.printed = Counter(), defaultdict(Counter), Counter()
        self.stops, self.findings, self.seen, self._ended = {}, {}, Counter(), []

    def find(self, kind, account, message):
        self.findings.setdefault(kind, f"m{account} {message}")

    def position(self, account, key):
        return self.held[pool_of(account, key)][key]

    def error(self, key):
        return FEED_ERROR if key in self.fed or key in PERPETUALS else MARKET_ERROR

    def observe(self, events):
        for event in events:
            if handler := getattr(self, f"on_{type(event).__name__}", None):
                handler(event)
        while self._ended:
            account, key, reason = self._ended.pop()
            if self.stops.pop((account, key), 0):
                held = f"{self.position(account, key)} {SYMBOLS[key]}"
                self.find("position without its stop", account, f"has {held}; reason {reason}")

    def forget_stops(self, account):
        self.stops = {key: side for key, side in self.stops.items() if key[0] != account}

    def on_CashAdjusted(self, event):
        account, amount = event.account_id, event.amount / 1e18
        self.cash[account, False] += amount
        if event.reason.startswith("coupon") and account:
            self.seen["coupon"] += 1
            if round(amount) != COUPON * self.position(account, BOND):
                self.find("wrong coupon", account, f"gets {amount}")

    def on_MarginMoved(self, event):
        self.cash[event.account_id, False] -= event.amount / 1e18
        self.cash[event.account_id, True] += event.amount / 1e18

    def on_Trade(self, event):
        key = event.instrument_id
        for order, qty in ((event.buy, event.qty), (event.sell, -event.qty)):
            account = order.account_id
            self._book(account, key, qty, event.price / 1e9)
            if order.cl_ord_id.startswith("stop"):
                self.seen["stop fill"] += 1
                if not order.leaves_qty:
                    self.stops.pop((account, key), 0)
            if key in self.blind and (key in PERPETUALS or account in TRADERS):
                self.seen["stale trade"] += 1
                if self.position(account, key) * qty > 0:
                    kind = "index" if key in PERPETUALS else "mark"
                    self.find(f"opened on a stale {kind}", account, f"trades {qty} {SYMBOLS[key]}")

    def on_Canceled(self, event):
        if event.order.cl_ord_id.startswith("stop"):
            self._ended.append((event.order.account_id, event.order.instrument_id, event.reason))

    def on_MarginCall(self, event):
        self.forget_stops(event.account_id)  # the liquidation takes over

    def on_VariationSettled(self, event):
        if event.cause:
            self.cash[event.account_id, True] += event.amount / 1e18
        elif event.instrument_id == FUTURE and event.qty and event.amount:
            self._judge_payment("variation", event, self.true[FUTURE])

    def on_PositionAdjusted(self, event):
        key, kind = event.instrument_id, event.reason.split()[0]
        self._book(event.account_id, key, event.qty, event.price / 1e9 * (key == FUTURE))
        if kind in {"close-out", "buy-in", "compensation"}:
            self._judge_payment(kind, event, self.true[key])
        elif kind == "redemption":
            self._judge_payment(kind, event, 100)
        elif key == FUTURE:
            self._judge_payment("future's expiry", event, self.at_expiry[key])
        elif key == PUT:
            self._judge_payment("option's expiry", event, self.at_expiry[key] - TIME_VALUE)

    def on_LiquidationOrdered(self, event):
        account = event.account_id
        pool = pool_of(account, event.instrument_id)
        self.forget_stops(account)
        if any(self.printed[key] for key in self.unguarded):
            return
        self.seen["liquidation"] += 1
        spare = min(self._spare(pool, prices) for prices in (self.true, self.former))
        if spare > 0:
            is_hedged = account in PORTFOLIO and self.held[pool][PUT]
            kind = "wallet" if pool[1] else "portfolio" if is_hedged else "account"
            self.find(f"solvent {kind} liquidated", account, f"has {spare:.0f} to spare")

    def _book(self, account, key, qty, price):
        pool = pool_of(account, key)
        self.held[pool][key] += qty
        self.cash[pool] -= qty * price * size_of(key)
        if self.stops.get((account, key), 0) * self.held[pool][key] >= 0:
            self.stops.pop((account, key), 0)

    def _spare(self, pool, prices):
        """A lower bound of equity less maintenance margin. A long put is no collateral."""
        held = {key: qty for key, qty in self.held[pool].items() if key != PUT}
        values = {key: qty * prices[key] for key, qty in held.items()}
        margins = {key: abs(value) * MAINTENANCE[key] for key, value in values.items()}
        puts, spot = self.held[pool][PUT] * CONTRACT, prices[SHARE]
        if pool[0] in PORTFOLIO and puts and SHARE in self.fed:
            margins[SHARE] = -min(
                0,
                *(
                    held.get(SHARE, 0) * (moved - spot) + puts * (put_value(moved) - prices[PUT])
                    for moved in (spot * (1 + SCAN * fifth / 5) for fifth in range(-5, 6))
                ),
            )
        doubt = sum(abs(value) * self.error(key) for key, value in values.items())
        return self.cash[pool] + sum(values.values()) - sum(margins.values()) - doubt

    def _judge_payment(self, kind, event, true):
        key, price = event.instrument_id, event.price / 1e9
        priced = SHARE if key == PUT else key
        if abs(event.qty) * size_of(key) > LARGE * self.printed[priced]:
            self.seen[kind] += 1
            if abs(price - true) > max(self.error(key), self.error(priced)) * self.true[priced]:
                what = f"{event.qty} {SYMBOLS[key]} at {price}, not {true}"
                self.find(f"{kind} at a false price", event.account_id, f"settles {what}")
