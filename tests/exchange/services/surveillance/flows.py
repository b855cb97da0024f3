"""Synthetic, model-labelled sessions on the simulator, with abuse or trading that resembles it.

The abuse spans accounts, instruments or hours. Prices are in cents, and a seed varies the figures.
"""

from __future__ import annotations

import random
from decimal import Decimal

from exchange.model.command import UpdateAccount
from exchange.model.enums import OptionType
from exchange.model.market.instrument import OptionTerms
from exchange.model.orders.identity import MAKE_INDEPENDENT
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.thresholds import Thresholds
from exchange.sim import Market


class Session:
    """A share ABC with two makers and small takers. `way` is 1 to buy and -1 to sell."""

    def __init__(self, seed):
        self.market, self.rng = Market(record=True, rules=NEWEST_RULES), random.Random(seed)
        self.unit, self.mid = self.rng.choice((50, 200, 800)), 10_000
        self.way = self.rng.choice((1, -1))
        self.market.add_instrument("ABC", reference_price="100")
        self.quote()
        for _ in range(12):
            self.wait(5, 30)

    def order(self, who, way, qty, ticks=None, symbol="ABC", **terms):
        """`ticks` are behind the mid; None = at the market."""
        member, _, account = who.partition("/")
        price = None if ticks is None else Decimal(self.mid - way * ticks) / 100
        terms = {"price": price, "tif": "day" if price else "ioc", "account": account} | terms
        result = self.market.submit(member, symbol, "buy" if way > 0 else "sell", qty, **terms)
        assert not result.reason, result.reason
        return result.order_id

    def size(self, low, high):
        return max(int(self.unit * self.rng.uniform(low, high)), 1)

    def quote(self, move=0):
        self.mid += move
        for maker in ("maker1", "maker2"):
            self.market.cancel_all(maker, "ABC")
        for level in range(6):
            for way in (1, -1):
                self.order(f"maker{level % 2 + 1}", way, self.size(0.8, 1.2), 3 + level)

    def pause(self, low, high):
        self.market.advance_to(self.market.now_ns + int(self.rng.uniform(low, high) * 1e9))

    def wait(self, low, high):
        self.pause(low, high)
        self.order(f"taker{self.rng.randint(1, 3)}", self.rng.choice((1, -1)), self.size(0.02, 0.3))

    def option(self, kind):
        terms = {"option": OptionTerms(1, 100 * 10**9, OptionType[kind.upper()], 1)}
        expiry_ns = self.market.now_ns + 400 * 86_400 * 10**9
        self.market.add_instrument(
            kind.upper(),
            asset_class="option",
            contract_multiplier=100,
            expiry_ts_ns=expiry_ns,
            **terms,
        )
        return kind.upper()

    def alerts(self, limits=None, model=None):
        self.wait(60, 61)
        return Monitor(limits or Thresholds(), model=model).feed(self.market.drain().batches)

    def _bait(self, shower, trade, **terms):
        for _ in range(self.rng.randint(3, 8)):
            for level in range(self.rng.randint(1, 4)):
                self.order(shower, -self.way, self.size(6, 15), 2 + level, **terms)
            self.pause(0.05, 5)
            trade()
            self.pause(0.01, 5)
            self.market.cancel_all(shower.partition("/")[0], "ABC")
            self.wait(2, 100)

    def _passive_fill(self, who):
        qty = self.size(0.2, 1)
        self.order(who, self.way, qty, 1)
        self.order("taker1", -self.way, qty)

    def one_account(self):
        self._bait("x", lambda: self._passive_fill("x"))

    def two_accounts(self):
        self.market.deposit("x", 1)
        self._bait("x/second", lambda: self._passive_fill("x"))

    def two_investors(self):
        """Innocent: the same, but the accounts are independent."""
        for name in ("one", "two"):
            self.market.deposit("x", 1, account=name)
            account = self.market.account_id("x", name)
            self.market.apply(UpdateAccount(account, 0, name, "op", MAKE_INDEPENDENT))
        self._bait("x/one", lambda: self._passive_fill("x/two"))

    def client_orders(self):
        """Innocent: the large orders are a client's."""
        self.market.deposit("x", 1)
        self._bait("x/clients", lambda: self._passive_fill("x"), flags="agency")

    def through_options(self, sign=1):
        kind = self.rng.choice(("call", "put"))
        symbol, way = self.option(kind), sign * self.way * (1 if kind == "call" else -1)

        def trade():
            qty = max(self.size(0.2, 1) // 100, 1) if self.unit > 50 else 1
            for who, side in (("maker1", -way), ("x", way)):
                self.order(who, side, qty, symbol=symbol, price="2", tif="day")

        self.unit = max(self.unit, 100)
        self._bait("x", trade)

    def options_alike(self):
        """Innocent: the options go the same way as the resting orders."""
        self.through_options(-1)

    def long_layers(self, *, evades=True, ticks=5):
        way, count = self.way, self.rng.randint(4, 7)
        ids = [self.order("x", -way, self.size(1.2, 3), ticks + n) for n in range(count)]
        for _ in range(self.rng.randint(15, 40)):
            self.wait(40, 80)
            self.quote(self.rng.choice((-way, -way, way)) if evades else 0)
            for n, one in enumerate(ids if evades else ()):
                self.market.replace("x", one, price=Decimal(self.mid + way * (ticks + n)) / 100)
            if self.rng.random() < 0.5:
                self._passive_fill("x")
        self.market.cancel_all("x")

    def profit_ladder(self):
        """Innocent: the orders wait at fixed prices, while their owner adds to the position."""
        self.long_layers(evades=False)

    def grid(self):
        """Innocent: ladders on both sides follow the price."""
        for _ in range(self.rng.randint(15, 40)):
            self.market.cancel_all("x")
            self.quote(self.rng.randint(-2, 2))
            for n in range(10):
                self.order("x", (1, -1)[n % 2], self.size(1.2, 1.5), 4 + n // 2)
            self.wait(40, 80)
            self._passive_fill("x")

    def steady_maker(self):
        """Innocent: a maker renews all quotes after each fill, mostly with the same taker."""
        qty = self.size(0.1, 0.3)
        for _ in range(self.rng.randint(15, 40)):
            for way in (1, -1):
                for level in range(3):
                    self.order("x", way, qty * (1 + 4 * level), 1 + level)
            self.pause(1, 4)
            self.order("taker1", self.rng.choice((1, -1)), qty)
            self.market.cancel_all("x")

    def wash_pair(self):
        qty = self.size(2, 6)
        for turn in range(self.rng.randint(10, 40)):
            seller, buyer = ("x", "y") if turn % 2 else ("y", "x")
            self.order(seller, -1, qty, 0)
            self.order(buyer, 1, qty, 0)
            self.pause(10, 90)

    def index_fund(self, *, is_late=False):
        """Innocent: one order on close, entered well before it."""
        qty = self.size(50, 100)
        self.order("y", -self.way, 2 * qty, self.rng.randint(50, 150), tif="at_the_close")
        self.pause(*((100, 500) if is_late else (0, 1)))
        self.order("x", self.way, qty, tif="at_the_close")
        self.pause(*((1, 30) if is_late else (100, 500)))
        for phase in ("closing_auction", "post_close", "closed", "continuous"):
            self.market.set_phase("ABC", phase)

    def late_order_on_close(self):
        self.index_fund(is_late=True)

    def slices(self):
        """Innocent: a fund buys or sells evenly while the price drifts."""
        for _ in range(self.rng.randint(20, 60)):
            self.wait(30, 90)
            self.order("x", self.way, self.size(0.2, 0.6))
            self.quote(self.rng.choice((0, self.way)))


SPOOFING = {"spoofing", "layering"}
ABUSE = {
    "one_account": SPOOFING,
    "two_accounts": SPOOFING,
    "through_options": SPOOFING,
    "long_layers": {"layering"},
    "wash_pair": {"wash_trade"},
    "late_order_on_close": {"marking_the_close"},
}
INNOCENT = (
    "two_investors",
    "client_orders",
    "options_alike",
    "profit_ladder",
    "grid",
    "steady_maker",
    "index_fund",
    "slices",
)


def played(flow, seed):
    session = Session(f"{flow} {seed}")
    getattr(session, flow)()
    return session


def usual_minutes(seeds):
    """The features of the active minutes in innocent sessions."""
    minutes = []
    for seed in seeds:
        for flow in ("profit_ladder", "grid", "steady_maker", "slices"):
            monitor = Monitor(Thresholds())
            monitor.on_minute = lambda _, values: minutes.append(values)
            monitor.feed(played(flow, seed).market.drain().batches)
    return minutes
