"""The quoting environment and its model."""

from __future__ import annotations

import gymnasium
import numpy as np
import pytest
from gymnasium.utils.env_checker import check_env

from exchange.services.algos.learning.environment import QuotingEnv
from exchange.services.algos.learning.flow import FlowFrame
from exchange.services.algos.learning.model import WEIGHTS, Model, rewards, train


def test_gymnasium_accepts_the_environment():
    env = gymnasium.make("lockstep/Quoting-v0").unwrapped
    check_env(env)
    with pytest.raises(ValueError, match="two finite numbers"):
        env.step(np.array([np.nan, 0]))


def test_training_finds_the_spread_that_takers_pay():
    env = QuotingEnv(lambda _: [FlowFrame(9990, 9, 10_010, 9, [(10, 10_007), (-10, 9993)])] * 2)
    assert rewards(env, Model(np.zeros(WEIGHTS)), [0])[0] == 6
    assert rewards(env, train(env, [0], generations=5, episodes=1), [0])[0] >= 12
