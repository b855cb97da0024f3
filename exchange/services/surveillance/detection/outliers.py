"""Scores each active minute of an owner with a Gaussian mixture fitted to the venue's history.

The model is plain numbers, so a model file cannot run code and scoring needs no scikit-learn.
"""

from __future__ import annotations

from collections import Counter
from math import exp, log, log1p, tau
from typing import Annotated, Literal

import msgspec

from exchange.services.surveillance.detection.anomaly import CANCELS, FILLS, ORDERS
from exchange.services.surveillance.detection.state import (
    BUY,
    Act,
    Finding,
    Market,
    Trader,
    net,
    since,
    total,
)

FEATURES = (
    "the number of orders",
    "cancels per order",
    "fills per order",
    "the largest order",
    "size shown against the side traded",
    "trades with one counterparty",
    "volume bought and sold back",
    "the price move in the direction traded",
)
SCORE_PER_STEP = 20
_LENGTH = msgspec.Meta(min_length=len(FEATURES), max_length=len(FEATURES))
Number = Annotated[float, msgspec.Meta(ge=-1e6, le=1e6)]
Positive = Annotated[float, msgspec.Meta(ge=1e-30, le=1e6)]


class MixtureComponent(msgspec.Struct, forbid_unknown_fields=True):
    """One component of the outlier model's Gaussian mixture: a usual way to trade.

    It has its share of all minutes, and a normal distribution per feature.
    """

    weight: Positive
    means: Annotated[list[Number], _LENGTH]
    variances: Annotated[list[Positive], _LENGTH]

    def distances(self, values: list[float]) -> list[float]:
        """The squared z-score of each feature."""
        terms = zip(values, self.means, self.variances, strict=True)
        return [(value - mean) ** 2 / variance for value, mean, variance in terms]

    def log_density(self, values: list[float]) -> float:
        """Of a minute under this style, times its weight."""
        spread = sum(log(tau * variance) for variance in self.variances)
        return log(self.weight) - (sum(self.distances(values)) + spread) / 2


class OutlierModel(msgspec.Struct, forbid_unknown_fields=True):
    """A Gaussian mixture that scores a trader's minute as an outlier, for surveillance.

    It was fitted to so many `minutes`. Scores above `threshold` raise an alert.
    """

    version: Literal[1]
    minutes: int
    threshold: Number
    styles: Annotated[list[MixtureComponent], msgspec.Meta(min_length=1, max_length=100)]

    def score(self, values: list[float]) -> float:
        """The negative log-likelihood of a minute."""
        densities = [style.log_density(values) for style in self.styles]
        most = max(densities)
        return -most - log(sum(exp(density - most) for density in densities))


def features(market: Market, trader: Trader, largest: Act, start_ns: int) -> list[float]:
    """The FEATURES of the minute from `start_ns`, in which `largest` was the largest order."""
    counts, fills = trader.minute, since(trader.fills, start_ns)
    bought, gross = net(fills, BUY), total(fills)
    against = total(fill for fill in fills if fill.side != largest.side)
    counterparties = Counter(fill.other for fill in fills)
    move_bp = market.move_bp(BUY, fills[0].price, fills[-1].price) if bought else 0
    return [
        log(counts[ORDERS]),
        log1p(counts[CANCELS] / counts[ORDERS]),
        log1p(counts[FILLS] / counts[ORDERS]),
        log(largest.qty / exp(market.log_size)),
        log1p(largest.qty * len(fills) / gross) if against else 0,
        log1p(max(counterparties.values(), default=0)),
        log1p((gross - abs(bought)) / exp(market.log_size)),
        log1p(max(move_bp if bought > 0 else -move_bp, 0)),
    ]


def finding(model: OutlierModel, values: list[float], evidence: list[Act]) -> Finding | None:
    """A finding if the minute fits no style."""
    if (score := model.score(values)) <= model.threshold:
        return None
    nearest = max(model.styles, key=lambda style: style.log_density(values))
    _, feature = max(zip(nearest.distances(values), FEATURES, strict=True))
    return Finding(
        "outlier",
        1 + (score - model.threshold) / SCORE_PER_STEP,
        f"This minute is unlike the {model.minutes:,} that the model learned from (score "
        f"{score:.1f}, threshold {model.threshold:.1f}), most of all in {feature}.",
        evidence,
    )
