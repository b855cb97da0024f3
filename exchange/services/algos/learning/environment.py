"""A Gymnasium environment in which an agent quotes through the real matching engine."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any

import gymnasium
import numpy as np
from numpy.typing import NDArray

from exchange.model.units import NS_PER_S, PRICE_SCALE
from exchange.services.algos.config import MakerConfig
from exchange.services.algos.learning.flow import FlowFrame, synthetic
from exchange.services.algos.making.quoter import Quoter
from exchange.services.algos.units import SIDE_NAMES
from exchange.sim import Market

Array = NDArray[np.float32]
SYMBOL, AGENT = "SIM", "agent"
MAKER = MakerConfig(AGENT, SYMBOL, Decimal(10), Decimal(50), Decimal(10**12))
FEATURES = 5
DISTANCE_MAX_BP = 10
INVENTORY_PENALTY = 0.02


class QuotingEnv(gymnasium.Env[Array, Array]):
    """A Gymnasium environment in which a market-making agent quotes in the matching engine.

    One step is a second. `flow` gives an episode's frames for a seed.

    Observation: inventory, book imbalance, last return, spread and time elapsed, within -1 to 1.
    Action: the distances of bid and ask from the midpoint, as shares of 10 basis points.
    Reward: profit in basis points of one quote's value, less a penalty on squared inventory. The
    last step also pays half the spread on what is left.
    """

    def __init__(
        self, flow: Callable[[int], Sequence[FlowFrame]] = synthetic, maker: MakerConfig = MAKER
    ) -> None:
        self.observation_space = gymnasium.spaces.Box(-1, 1, (FEATURES,))
        self.action_space = gymnasium.spaces.Box(0, 1, (2,))
        self._flow, self._maker = flow, maker
        self._frames: Sequence[FlowFrame] = ()
        self._second = 0

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Array, dict[str, Any]]:
        """Start an episode on an empty market."""
        super().reset(seed=seed)
        self._frames = self._flow(int(self.np_random.integers(2**31)) if seed is None else seed)
        self._second, self.market = 0, Market()
        self.quoter = Quoter(self._maker, self.market.add_instrument(SYMBOL, tick=1))
        return self._show_frame(), {}

    def step(self, action: Array) -> tuple[Array, float, bool, bool, dict[str, Any]]:
        """Quote behind the others' orders, then let them trade and move their quotes."""
        if self._second >= len(self._frames) - 1:
            raise gymnasium.error.ResetNeeded("no episode is running; call reset")
        if np.shape(action) != (2,) or not np.isfinite(action).all():
            raise ValueError(f"action {action!r} must be two finite numbers")
        bid, ask = (DISTANCE_MAX_BP * min(max(float(each), 0), 1) for each in action)
        quoter, before = self.quoter, self.quoter.profit
        self.market.cancel_all(AGENT)
        for sign, (price, qty) in quoter.quotes(self.market.now_ns, (bid, ask)).items():
            self._submit(AGENT, sign * qty, price // PRICE_SCALE)
        for qty, price in self._frames[self._second].takers:
            self._submit("takers", qty, price, "ioc")
        self._second += 1
        self.market.advance(NS_PER_S)
        observation, frame = self._show_frame(), self._frames[self._second]
        is_last = self._second == len(self._frames) - 1
        profit = (
            quoter.profit - before - is_last * abs(quoter.inventory) * (frame.ask - frame.bid) / 2
        )
        profit_bp = profit * PRICE_SCALE / (quoter.basis_point * quoter.size)
        reward = profit_bp - INVENTORY_PENALTY * (quoter.inventory / quoter.size) ** 2
        return observation, reward, is_last, False, {"profit_bp": profit_bp}

    def _show_frame(self) -> Array:
        frame, quoter = self._frames[self._second], self.quoter
        self.market.cancel_all("book")
        self._submit("book", frame.bid_qty, frame.bid)
        self._submit("book", -frame.ask_qty, frame.ask)
        fair = (frame.bid + frame.ask) * PRICE_SCALE // 2
        move = fair - (quoter.fair or fair)
        quoter.observe(self.market.now_ns, fair)
        features = (
            quoter.inventory / quoter.limit,
            (frame.bid_qty - frame.ask_qty) / (frame.bid_qty + frame.ask_qty),
            move / quoter.basis_point / 4,
            (frame.ask - frame.bid) * PRICE_SCALE / quoter.basis_point / 20,
            self._second / len(self._frames),
        )
        return np.array(features, np.float32).clip(-1, 1)

    def _submit(self, member: str, qty: int, price: int, tif: str = "day") -> None:
        result = self.market.submit(
            member, SYMBOL, SIDE_NAMES[1 if qty > 0 else -1], abs(qty), price, tif
        )
        if result.reason:
            raise ValueError(
                f"second {self._second}: {qty} at {price} is rejected: {result.reason}"
            )
        for trade in result.trades:
            if sign := (trade.buyer == AGENT) - (trade.seller == AGENT):
                self.quoter.fill(sign * int(trade.qty), int(trade.price) * PRICE_SCALE)
