"""Background traders. Each is a strategy with a seed, so a run can be repeated."""

from __future__ import annotations

import math
import random
from abc import ABC, abstractmethod
from collections import defaultdict, deque
from decimal import Decimal

from exchange.backtest.strategy import Strategy
from exchange.model.units import NS_PER_S
from exchange.sim import arguments as a

AGENTS_MAX = 1_000


class Agent(Strategy, ABC):
    """Base class of a backtest's background traders, which act in each instrument on a timer.

    Attributes:
        lots: the size of an order.
        max_lots: the largest position.
        price: the price to assume until the book has two sides; 0 waits for that.
    """

    seed = 0
    lots = 5
    max_lots = 500
    price = Decimal(0)

    def on_start(self) -> None:
        """Seed the agent."""
        self.chance = random.Random(f"{type(self).__name__}/{self.seed}")
        self._mids = {key: float(self.price) / float(x.tick) for key, x in self.contracts.items()}

    def on_timer(self) -> None:
        """Replace the orders of the last step."""
        for order in self.orders():
            self.cancel(order)
        for symbol, contract in self.contracts.items():
            bids, asks = self.book(symbol)
            if bids and asks:
                self._mids[symbol] = float((bids[0].price + asks[0].price) / 2 / contract.tick)
            if self._mids[symbol]:
                self.act(symbol, self._mids[symbol])

    @abstractmethod
    def act(self, symbol: str, mid: float) -> None:
        """Trade, given the midpoint in ticks."""

    def enter(self, symbol: str, sign: int, ticks: float, tif: str = "gtc") -> None:
        """Buy (1) or sell (-1) at a price in ticks, within the position limit."""
        contract, limit = self.contracts[symbol], sign * math.floor(sign * ticks)
        if limit > 0 and sign * self.position(symbol) / contract.lot + self.lots <= self.max_lots:
            side = "buy" if sign > 0 else "sell"
            self.submit(symbol, side, self.lots * contract.lot, limit * contract.tick, tif=tif)


class Noise(Agent):
    """A background trader that takes a random side at a random price around the midpoint.

    The price is normally distributed.
    """

    spread_ticks = 3.0

    def act(self, symbol: str, mid: float) -> None:
        """Enter one order."""
        self.enter(symbol, self.chance.choice((1, -1)), self.chance.gauss(mid, self.spread_ticks))


class Value(Agent):
    """A background trader that trades towards its own estimate of the fair value.

    That value is a random walk of `volatility_bp` a second from the start.
    """

    volatility_bp = 1.0
    edge_ticks = 1.0

    def on_start(self) -> None:
        """Begin without a value."""
        super().on_start()
        self._values: dict[str, float] = {}

    def act(self, symbol: str, mid: float) -> None:
        """Buy below the value, or sell above it."""
        step = self.volatility_bp / 10_000 * math.sqrt(self.session.interval_ns / NS_PER_S)
        value = self._values.get(symbol, mid) * math.exp(self.chance.gauss(0, step))
        self._values[symbol], sign = value, 1 if value > mid else -1
        self.enter(symbol, sign, value - sign * self.edge_ticks)


class Momentum(Agent):
    """A background trader that follows the trend of the midpoint.

    It acts when the midpoint is a tick from its mean over `window` steps.
    """

    window = 20
    slippage_ticks = 3

    def on_start(self) -> None:
        """Begin without a past."""
        super().on_start()
        self._past: dict[str, deque[float]] = defaultdict(lambda: deque(maxlen=self.window))

    def act(self, symbol: str, mid: float) -> None:
        """Cross the spread in the direction of the trend."""
        past = self._past[symbol]
        past.append(mid)
        if abs(trend := mid - sum(past) / len(past)) >= 1:
            sign = 1 if trend > 0 else -1
            self.enter(symbol, sign, mid + sign * self.slippage_ticks, "ioc")


class Maker(Agent):
    """A background market maker that quotes `levels` prices a side, skewed by its position."""

    levels = 5
    half_spread_ticks = 1.0

    def act(self, symbol: str, mid: float) -> None:
        """Enter the quotes."""
        held = float(self.position(symbol) / self.contracts[symbol].lot)
        centre = mid - self.levels * held / self.max_lots
        for level in range(self.levels):
            for sign in (1, -1):
                self.enter(symbol, sign, centre - sign * (self.half_spread_ticks + level))


KINDS: dict[str, type[Agent]] = {
    "noise": Noise,
    "value": Value,
    "momentum": Momentum,
    "maker": Maker,
}


def crowd(text: str, seed: int = 0, price: Decimal = Decimal(0)) -> list[Agent]:
    """The agents of a list such as "noise=10,maker". Raises ValueError."""
    agents: list[Agent] = []
    for part in filter(str.strip, text.lower().split(",")):
        name, _, number = (word.strip() for word in part.partition("="))
        a.check_names("agent", [name], KINDS)
        total = len(agents) + a.unsigned(name, number or 1)
        if total > AGENTS_MAX:
            raise ValueError(f"agents: {total} are too many; the limit is {AGENTS_MAX}")
        seeds = range(seed * AGENTS_MAX + len(agents), seed * AGENTS_MAX + total)
        agents += [KINDS[name](seed=one, price=price) for one in seeds]
    return agents
