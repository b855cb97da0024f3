"""A small neural quoting policy, trained by the cross-entropy method."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from exchange.services.algos.learning.environment import (
    DISTANCE_MAX_BP,
    FEATURES,
    Array,
    QuotingEnv,
)

Policy = Callable[[Array], Array]
HIDDEN = 3
WEIGHTS = HIDDEN * FEATURES + HIDDEN + FEATURES + 1
_SIDES = np.array([[1, 1, 1, 1, 1], [-1, -1, -1, 1, 1]])


@dataclass(frozen=True)
class Model:
    """A small neural network that sets a market maker's quotes: a linear term and a tanh layer.

    The ask is the bid of the mirrored market.
    """

    weights: NDArray[Any]

    def __call__(self, observation: Array) -> Array:
        """The action for an observation."""
        inputs, split = _SIDES * observation, HIDDEN * FEATURES
        hidden = np.tanh(inputs @ self.weights[:split].reshape(FEATURES, HIDDEN))
        score = np.hstack([hidden, inputs]) @ self.weights[split:-1] + self.weights[-1]
        return np.asarray(1 / (1 + np.exp(1 - score)), np.float32)


def avellaneda_stoikov(env: QuotingEnv) -> Policy:
    """The service's market maker as a policy."""
    return lambda _: np.array(env.quoter.distances(), np.float32) / np.float32(DISTANCE_MAX_BP)


def rewards(env: QuotingEnv, policy: Policy, seeds: Sequence[int]) -> NDArray[np.float64]:
    """The total reward of each episode."""
    totals = np.zeros(len(seeds))
    for index, seed in enumerate(seeds):
        observation, is_over = env.reset(seed=seed)[0], False
        while not is_over:
            observation, reward, is_over, _, _ = env.step(policy(observation))
            totals[index] += reward
    return totals


def train(
    env: QuotingEnv,
    seeds: Sequence[int],
    *,
    generations: int = 12,
    population: int = 24,
    episodes: int = 3,
) -> Model:
    """Fit a model on these episodes, repeatably. A generation's candidates meet the same ones."""
    chance = np.random.default_rng(0)
    mean, deviation = np.zeros(WEIGHTS), np.full(WEIGHTS, 0.6)
    for _ in range(generations):
        batch = chance.choice(seeds, episodes).tolist()
        candidates = chance.normal(mean, deviation, (population, WEIGHTS))
        scores = [rewards(env, Model(each), batch).mean() for each in candidates]
        elite = candidates[np.argsort(scores)[-max(population // 4, 2) :]]
        mean, deviation = elite.mean(axis=0), elite.std(axis=0) + 0.05
    return Model(mean)


def interval(samples: NDArray[np.float64]) -> tuple[float, float, float]:
    """The mean, and the ends of its 95 % bootstrap confidence interval."""
    means = np.random.default_rng(0).choice(samples, (5000, len(samples))).mean(axis=1)
    low, high = np.percentile(means, [2.5, 97.5])
    return float(samples.mean()), float(low), float(high)
