"""Avellaneda-Stoikov quoting with limits, as a state machine in the instrument's units."""

from __future__ import annotations

import math
from statistics import NormalDist

import msgspec

from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.services.algos.config import MakerConfig
from exchange.services.algos.units import BP, CASH, on_tick, parse_qty, qty_units, smallest_order

VARIANCE_MEMORY_S = 60


def black_scholes(
    spot: float, strike: float, years: float, volatility: float, rate: float, *, is_call: bool
) -> float:
    """The value of a European option on an asset without dividends."""
    sign, discounted = 1 if is_call else -1, strike * math.exp(-rate * max(years, 0))
    if min(years, spot, strike) <= 0:
        return max(sign * (spot - discounted), 0)
    deviation, cdf = volatility * math.sqrt(years), NormalDist().cdf
    d1 = math.log(spot / discounted) / deviation + deviation / 2
    return sign * (spot * cdf(sign * d1) - discounted * cdf(sign * (d1 - deviation)))


class Pnl(msgspec.Struct, frozen=True):
    """A market maker's P&L in cash units, with its inventory and the fair value of its mark."""

    profit: int
    inventory: int = 0
    fair: int = 0


class Quoter:
    """Computes Avellaneda-Stoikov quotes from the fair values and fills that it is given.

    Attributes:
        inventory: the position less its target.
        variance: of the fair value, in square basis points per second.
        breach: why it has stopped for good, or "".
    """

    def __init__(self, config: MakerConfig, instrument: Instrument, position: int = 0) -> None:
        self.config, self.instrument = config, instrument
        self.size = parse_qty(instrument, "qty", f"{config.qty:f}")
        self.limit = qty_units(instrument, config.max_position)
        self.inventory = position - qty_units(instrument, config.target_position)
        self.fair, self.variance, self.breach = 0, 1.0, ""
        self._fair_ns = self._profit = 0
        self._is_observed = False

    @property
    def pnl(self) -> Pnl:
        """What `resume` takes."""
        return Pnl(self._profit, self.inventory, self.fair)

    def resume(self, pnl: Pnl) -> None:
        """Continue an earlier run. If the position differs, a split may have changed the price."""
        self._profit = pnl.profit
        if pnl.inventory == self.inventory != 0:
            self.fair = pnl.fair

    @property
    def profit(self) -> float:
        """Since the start, after fees and marked to the fair value, in the currency."""
        return float(self._profit / 10**CASH.decimals)

    @property
    def basis_point(self) -> float:
        """One basis point of the fair value, in price units."""
        return max(abs(self.fair - self.instrument.price_offset), self.instrument.tick_size) / BP

    def observe(self, now_ns: int, fair: int) -> None:
        """Take a new fair value."""
        if self.fair:
            self._profit += self.inventory * (fair - self.fair) * self.instrument.cash_scale
            if self._is_observed and (seconds := (now_ns - self._fair_ns) / NS_PER_S) > 0:
                sample = ((fair - self.fair) / self.basis_point) ** 2 / seconds
                self.variance -= math.expm1(-seconds / VARIANCE_MEMORY_S) * (sample - self.variance)
        self.fair, self._fair_ns, self._is_observed = fair, now_ns, True

    def fill(self, qty: int, price: int, fee: int = 0) -> None:
        """Take an execution; a sale has a negative quantity."""
        self.inventory += qty
        self._profit += qty * ((self.fair or price) - price) * self.instrument.cash_scale - fee

    def receive(self, amount: int) -> None:
        """Take a payment such as funding, in cash units; negative if the maker pays."""
        self._profit += amount

    def distances(self) -> tuple[float, float]:
        """How far bid and ask should be from the fair value, in basis points."""
        gamma = self.config.risk_aversion
        risk = gamma * self.variance * self.config.horizon_s
        half_spread = risk / 2 + math.log1p(gamma * self.config.decay_bp) / gamma
        skew = risk * self.inventory / self.size
        return half_spread + skew, half_spread - skew

    def quotes(
        self, now_ns: int, distances: tuple[float, float] | None = None
    ) -> dict[int, tuple[int, int]]:
        """(price, quantity) by sign; a missing side is to be pulled. Neither crosses fair value."""
        if not self.breach and self.profit <= -float(self.config.max_loss):
            self.breach = f"the loss of {-self.profit:.2f} reached max_loss {self.config.max_loss}"
        if not self.breach and abs(self.inventory) > self.limit:
            self.breach = f"the position is beyond max_position {self.config.max_position}"
        if self.breach or not self.fair or now_ns - self._fair_ns > self.config.stale_s * NS_PER_S:
            return {}
        quotes = {}
        for sign, distance in zip((1, -1), distances or self.distances(), strict=True):
            price = on_tick(
                self.instrument, self.fair - sign * max(round(distance * self.basis_point), 1), sign
            )
            qty = min(self.size, self.limit - sign * self.inventory)
            qty -= qty % self.instrument.lot_size
            if price > 0 and qty >= smallest_order(self.instrument, price):
                quotes[sign] = price, qty
        return quotes
