"""The engine on which a search plays a seed, so that a range of seeds covers both."""

from __future__ import annotations

import random

from exchange.engine.build import BUILT_ENGINES


def engine_of(seed: int) -> str:
    """One of the built engines. It is drawn, since other choices follow a seed's remainder."""
    return random.Random(f"engine {seed}").choice(BUILT_ENGINES)
