"""Other traders' activity, second by second, in whole ticks and lots."""

from __future__ import annotations

import math
import random
from collections.abc import Sequence
from typing import NamedTuple

SECONDS = 120
TAKE_CHANCE = 0.7


class FlowFrame(NamedTuple):
    """One second of other traders' activity in the quoting environment.

    It has the best quotes as the second begins, and its aggressive orders as (signed quantity,
    limit).
    """

    bid: int
    bid_qty: int
    ask: int
    ask_qty: int
    takers: Sequence[tuple[int, int]] = ()


def synthetic(seed: int) -> list[FlowFrame]:
    """A random walk with a hidden drift, which shows in the book's imbalance and in who trades."""
    chance, price, drift, frames = random.Random(seed), 10_000.0, 0.0, []
    for _ in range(SECONDS + 1):
        drift = 0.8 * drift + chance.gauss(0, 0.4)
        lean, middle = round(40 * math.tanh(drift + chance.gauss(0, 0.5))), round(price)
        sign = 1 if chance.gauss(drift, 1) > 0 else -1
        order = sign * chance.randint(1, 20), middle + sign * math.ceil(chance.expovariate(1 / 3))
        takers = [order] if chance.random() < TAKE_CHANCE else []
        frames.append(FlowFrame(middle - 6, 50 + lean, middle + 6, 50 - lean, takers))
        price += chance.gauss(drift, 1)
    return frames
