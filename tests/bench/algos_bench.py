"""Tracking error, routing cost and memory of parent orders: python -m tests.bench.algos_bench."""

from __future__ import annotations

import asyncio
import random
import tempfile
import time
from pathlib import Path

import numpy as np

from exchange.services.algos.execution.costs import analyse
from exchange.services.algos.execution.parent import Parent
from exchange.services.algos.execution.simulation import Simulation
from exchange.services.algos.execution.terms import DAY_NS, parse_terms
from exchange.services.algos.learning.model import interval
from exchange.sim import Market
from tests.exchange.services.algos.rig import Algos, position, process, running_copies
from tests.service_rig import venue
from tests.waiting import eventually

SEEDS = range(100)
BUCKETS = 78
FEES_PPM = {"lit": 30, "east": 10, "west": 50}


def shown(samples):
    return "{:.2f} ({:.2f} to {:.2f})".format(*interval(np.array(samples)))


def simulation(fees, volumes=(), **given):
    markets = {name: Market(record=True, start_ns=20_000 * DAY_NS) for name in fees}
    instruments = [market.add_instrument("ABC", tick=1) for market in markets.values()]
    now = markets["lit"].now_ns
    parent = Parent("p", parse_terms(instruments[0], {"side": "buy"} | given, now, volumes), now)
    return markets, Simulation(parent, "ABC", markets, fees_ppm=fees)


def tracking_error(seed, strategy):
    """Distance from the day's VWAP in basis points; the curve comes from 20 other noisy days."""
    chance, price = np.random.default_rng(seed), 10_000
    shape = 1 + 4 * np.linspace(-1, 1, BUCKETS) ** 2
    *history, today = 5000 * shape * chance.lognormal(0, 0.3, (21, BUCKETS))
    curve = [*sum(history).tolist(), *[0] * (288 - BUCKETS)]
    markets, sim = simulation(
        {"lit": 0}, curve, strategy=strategy, qty="10000", duration="390m", interval="5m"
    )
    market = markets["lit"]
    for volume in today:
        price += round(chance.normal(0, 12))
        market.cancel_all("mm")
        for side, other, at in (("buy", "sell", price - 1), ("sell", "buy", price + 1)):
            market.submit("mm", "ABC", side, 10**6, at)
            market.submit("crowd", "ABC", other, int(volume / 2), at)
        sim.step()
        market.advance("5m")
    assert sim.parent.state == "filled"
    return abs(analyse(sim.instrument, sim.parent, [], {}, 0).vwap_bp)


def routing_cost(seed, names):
    """Basis points over the true midpoint, with fees, on the same books whichever are used."""
    aliases = dict(zip(FEES_PPM, names, strict=False))
    markets, sim = simulation(
        {alias: FEES_PPM[name] for alias, name in aliases.items()},
        strategy="twap",
        qty="2500",
        duration="5s",
    )
    for second in range(5):
        for alias, market in markets.items():
            chance = random.Random(f"{seed}/{second}/{aliases[alias]}")
            best = 10_000 + chance.randint(1, 3)
            market.cancel_all("mm")
            for level in range(10):
                market.submit("mm", "ABC", "sell", chance.randint(50, 400), best + level)
        sim.step()
        markets["lit"].advance("1s")
    assert sim.parent.state == "filled"
    fees = sum(each.fee for each in sim.parent.venues.values()) / 1e18
    return (sim.parent.value / 1e9 + fees) / 2500 - 10_000


async def memory(path):
    async with venue(path, edition=None) as v:
        with process(
            "service", "run", "algos", "--endpoints", v.endpoint, "--data", path / "a"
        ) as service:
            await eventually(lambda: running_copies(v.admin))
            await v.client("bob").submit_order("ABC", "sell", 100_000, "100")
            alice, started = Algos(v.client("alice")), time.monotonic()
            for _ in range(20):
                await asyncio.gather(
                    *(alice.submit("twap", 100, duration="30m") for _ in range(50))
                )
            await asyncio.sleep(25)
            live = (await alice.call("ListParents", live_only=True)).parents
            print(
                f"{len(live)} live parents, {await position(alice.client)} slices filled "
                f"in {time.monotonic() - started:.0f} s"
            )
            print(usage(service.pid))


def usage(pid):
    peak = Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]
    ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15]))
    return f"peak resident memory {int(peak) * 1024 / 1e6:.0f} MB, {ticks / 100} CPU s"


def main():
    vwap, twap = (np.array([tracking_error(seed, x) for seed in SEEDS]) for x in ("vwap", "twap"))
    print(f"tracking, bp: VWAP {shown(vwap)}, TWAP {shown(twap)}, gain {shown(twap - vwap)}")
    routed = np.array([routing_cost(seed, FEES_PPM) for seed in SEEDS])
    single = np.array([min(routing_cost(seed, [x]) for x in FEES_PPM) for seed in SEEDS])
    print(
        f"cost, bp: routed {shown(routed)}, single {shown(single)}, gain {shown(single - routed)}"
    )
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(memory(Path(folder)))


if __name__ == "__main__":
    main()
