"""Learned quoting against a tuned Avellaneda-Stoikov maker: python -m tests.bench.quoting_bench."""

from __future__ import annotations

import csv
import gzip
import time
from itertools import product

from msgspec.structs import replace

from exchange.services.algos.learning.environment import MAKER, QuotingEnv
from exchange.services.algos.learning.flow import FlowFrame, synthetic
from exchange.services.algos.learning.model import avellaneda_stoikov, rewards, train
from exchange.sim import Market
from tests.bench.algos_bench import shown
from tests.real_flow import recording

EPISODE_S = 30


def recorded_frames():
    """Replay the Bitstamp recording, in dollars and lots of 0.001 BTC."""
    market, frames, second, ids = Market(), [], None, {}
    market.add_instrument("BTC", tick=1)
    with gzip.open(recording(), "rt") as lines:
        for row in csv.DictReader(lines):
            now = int(row["timestamp"]) // 1000
            second = second or now
            while second < now:
                second += 1
                (bid,), (ask,) = market.depth("BTC", 1)
                frames.append(FlowFrame(int(bid.price), bid.qty, int(ask.price), ask.qty, []))
            side, sign = ("buy", 1) if row["direction"] == "bid" else ("sell", -1)
            qty, price = round(float(row["volume"]) * 1000), max(int(float(row["price"])), 1)
            if row["action"] == "created" and qty:
                result = market.submit(side, "BTC", side, qty, price)
                ids[row["id"]] = result.order_id
                if result.trades and frames:
                    taken = sum(trade.qty for trade in result.trades)
                    frames[-1].takers.append((sign * taken, int(result.trades[-1].price)))
            elif row["action"] == "deleted" and ids.get(row["id"]):
                market.cancel(side, ids.pop(row["id"]))
    return frames


def compare(name, flow, training, unseen, episodes):
    started, env = time.process_time(), QuotingEnv(flow)
    model = train(env, training, episodes=episodes)
    seconds = time.process_time() - started

    def classic(settings, seeds):
        rival = QuotingEnv(flow, replace(MAKER, risk_aversion=settings[0], decay_bp=settings[1]))
        return rewards(rival, avellaneda_stoikov(rival), seeds)

    grid = product((0.005, 0.02, 0.08), (0.1, 0.5, 1, 2, 3, 5))
    best = max(grid, key=lambda settings: classic(settings, training[: 4 * episodes]).mean())
    learned, baseline = rewards(env, model, unseen), classic(best, unseen)
    print(f"{name}: trained in {seconds:.0f} CPU s; {len(unseen)} unseen episodes; maker {best}")
    print(f"  learned {shown(learned)}, maker {shown(baseline)}, gain {shown(learned - baseline)}")


def main():
    compare("synthetic", synthetic, range(1000), range(1000, 1100), 3)
    frames = recorded_frames()
    count = (len(frames) - 1) // EPISODE_S
    split = count * 3 // 5

    def episode(number):
        return frames[number * EPISODE_S : (number + 1) * EPISODE_S + 1]

    compare("recorded", episode, range(split), range(split, count), 9)


if __name__ == "__main__":
    main()
