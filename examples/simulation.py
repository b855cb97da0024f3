"""A market in one process: the engine as a library, without node, disk or clock.

    .venv/bin/python examples/simulation.py --seed 7

Random traders meet in one book. The same seed gives the same trades and the same digest on every
machine, with either engine: what a strategy earned can be computed again.
"""

from __future__ import annotations

import argparse
import random

from exchange.engine.build import AUTO, BUILT_ENGINES
from exchange.sim import Market

TRADERS = [f"trader{number}" for number in range(10)]


def main() -> None:
    """Simulate and print a summary."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--orders", type=int, default=10_000)
    parser.add_argument("--engine", choices=BUILT_ENGINES, default=AUTO)
    options = parser.parse_args()
    chance = random.Random(options.seed)
    market = Market(options.engine, edition="0.6")
    market.add_instrument("ABC", tick="0.01")
    fair_cents, trades = 10_000, []
    for _ in range(options.orders):
        market.advance("1ms")
        fair_cents += chance.choice((-1, 0, 1))
        price = max(fair_cents + int(chance.gauss(0, 8)), 1) / 100
        trader, side = chance.choice(TRADERS), chance.choice(("buy", "sell"))
        trades += market.submit(trader, "ABC", side, chance.randint(1, 100), price).trades
    shares = sum(trade.qty for trade in trades)
    last = trades[-1].price if trades else "-"
    print(f"{len(trades)} trades of {shares} shares, the last at {last}")
    print(f"{market.engine.open_order_count} open orders")
    print(f"digest {market.engine.events_digest().hex()}")


if __name__ == "__main__":
    main()
