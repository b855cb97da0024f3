"""A week under construction: its listings, accounts and prices, and what people may ask for."""

from __future__ import annotations

import random
from collections.abc import Callable
from datetime import datetime, timedelta

from chaos.outages.requests import HOME, SECOND
from chaos.outages.schedule import DAYS, Step, moment

SHARES = {"ABC": 100.0, "DEF": 40.0, "XYZ": 25.0}
SPREAD = 0.02
LISTING, FUNDING, OPENING, ANNOUNCING = (moment("Mon", f"08:{n}0") for n in range(4))
DEALER = "dealer"
"""The other side of the positions with which the week starts."""

Request = Callable[[datetime], None]
"""Adds a request at a time, with the prices of that day."""


class Week:
    """Builds a random week of listings, prices and requests for the outage search.

    Features add to it. Their events cluster around one night, where the outage is too.

    Attributes:
        night: the index of the day that follows that night.
        prices: the true price of each quoted instrument, on the day being generated.
        moves: by day, changes of those prices before the open.
        customers: the symbols that each trades.
        requests: those from which each moment of a trading day draws one.
        due: the times at which clearing has work.
    """

    def __init__(self, rng: random.Random, features: list[str]) -> None:
        self.rng = rng
        self.features = features
        self.night = rng.choice((2, 3))
        self.steps: list[Step] = []
        self.prices: dict[str, float] = {}
        self.moves: list[tuple[str, str, Callable[[float], float]]] = []
        self.customers: dict[str, list[str]] = {}
        self.requests: list[Request] = []
        self.due: list[datetime] = []
        self._longs: set[tuple[str, str]] = set()
        self.far_share = rng.choice(("ABC", "DEF")) if "shards" in features else ""
        self.add(LISTING, "account", DEALER, "unlimited")
        self.add(OPENING, "open")

    def add(self, at: datetime, verb: str, *args: object) -> None:
        """Add a step. A float is a price."""
        words = (f"{arg:.2f}" if isinstance(arg, float) else str(arg) for arg in args)
        step = Step(at, verb, tuple(words))
        self.steps.append(step)
        if verb in {"buy", "deliver_in"}:
            self._longs.add((step.args[0], step.args[1]))

    def due_day(self, clock: str = "00:00") -> str:
        """Draw the day of an event at some time of day: in the night, or in the next one."""
        index = self.night + self.rng.choice((0, 0, 0, 1))
        day = DAYS[index if clock == "00:00" else index - 1]
        self.due.append(moment(day, clock))
        return day

    def share(self, symbol: str) -> None:
        """List a share, unless it is listed."""
        if symbol not in self.prices:
            shard = [SECOND] if symbol == self.far_share else []
            self.add(LISTING, "share", symbol, SHARES[symbol], *shard)
            self.quote(symbol, SHARES[symbol])

    def quote(self, symbol: str, price: float) -> None:
        """Give an instrument its own maker and taker, whom no other instrument's event holds up."""
        self.prices[symbol] = price
        self.add(LISTING, "account", f"maker-{symbol}", "unlimited")
        self.add(LISTING, "account", f"taker-{symbol}", "unlimited")
        if "protection" not in self.features:
            self.add(LISTING, "unprotect", symbol)

    def customer(self, who: str, kind: str, cash: int, **holdings: int) -> None:
        """Open an account, unless it exists. Most of its cash goes where its first symbol is."""
        if who in self.customers:
            return
        self.customers[who] = list(holdings)
        self.add(LISTING, "account", who, kind)
        self.add(FUNDING, "deposit", who, cash)
        if self.far_share:
            is_far = next(iter(holdings)) == self.far_share
            elsewhere = self.rng.choice((0, cash // 4, cash // 2))
            if sent := cash - elsewhere if is_far else elsewhere:
                self.add(FUNDING, "send", who, HOME, sent)
        for symbol, qty in holdings.items():
            if symbol in SHARES:
                self.share(symbol)
            if qty:
                self.add(FUNDING, "deliver_in", who, symbol, qty)

    def position(self, who: str, symbol: str, qty: int, price: float) -> None:
        """Start the week with a trade against the dealer. A negative quantity is sold."""
        resting, taking = ("offer", "buy") if qty > 0 else ("bid", "sell")
        self.add(OPENING, resting, DEALER, symbol, price, abs(qty))
        self.add(OPENING, taking, who, symbol, price, abs(qty))

    def anyone(self) -> tuple[str, str]:
        """Draw a customer, and one of its symbols."""
        who = self.rng.choice(list(self.customers))
        return who, self.rng.choice(self.customers[who])

    def part(self) -> str:
        """Draw how much of what it has a customer spends."""
        return self.rng.choice(("30%", "100%", "100%"))

    def trade(self, at: datetime) -> None:
        """A customer trades with the maker. Staff may bust that, also on the next day."""
        who, symbol = self.anyone()
        price = self.prices[symbol]
        is_long = (who, symbol) in self._longs
        if self.rng.random() < (0.8 if is_long else 0.25):
            self.add(at, "sell", who, symbol, price, self.part())
        else:
            self.add(at, "buy", who, symbol, price + SPREAD, self.part() if symbol in SHARES else 2)
        may_bust_late = "late-busts" in self.features and at < moment("Fri")
        if "busts" in self.features and self.rng.choice((True, False)):
            self.add(at + timedelta(minutes=self.rng.choice((11, 101))), "bust", who)
        elif may_bust_late and self.rng.choice((True, False)):
            when = DAYS[at.weekday()], f"{at:%H:%M:%S}"
            self.add(at + timedelta(days=1, minutes=13), "incident", who, symbol, *when)

    def rest(self, at: datetime) -> None:
        """A customer leaves an order a little away from the market, where the next day may be."""
        who, symbol = self.anyone()
        price = self.prices[symbol]
        if (who, symbol) in self._longs and self.rng.choice((True, False)):
            self.add(at, "rest_offer", who, symbol, price * 1.005, self.part())
        else:
            qty = self.part() if symbol in SHARES else 2
            self.add(at, "rest_bid", who, symbol, price * 0.995, qty)

    def withdraw(self, at: datetime) -> None:
        """A customer takes cash out."""
        who, _ = self.anyone()
        is_wire = "bank" in self.features and "/" not in who
        self.add(at, "wire_out" if is_wire else "withdraw", who, self.part())
