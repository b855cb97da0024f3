"""One process that follows 50 loopback feeds: python -m tests.bench.consolidator_bench [SECONDS].

Each feed has its own gRPC connection and its own instrument on one venue, and all are sources of
one index. The lag runs from sending an order to seeing it in the consolidated stream.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
import time
from pathlib import Path
from statistics import quantiles

import psutil
import tomli_w

from cli.local.demo.starter_market import equity
from tests.exchange.services.algos.rig import process
from tests.service_rig import venue
from tests.waiting import eventually

NAMES = [f"F{number}" for number in range(50)]
LEVELS = 10
ORDERS_PER_S = 20


async def list_books(v, maker):
    for name in NAMES:
        await v.admin.create_instrument(equity(name, "100"))
        await v.admin.open_session(name)
        for level in range(1, LEVELS + 1):
            await maker.submit_order(name, "buy", 1, f"{100 - level / 100:.2f}")
            await maker.submit_order(name, "sell", 1, f"{100 + level / 100:.2f}")


async def lags_ms(maker, seconds):
    """Each order adds 1 to its venue's best bid, so the quantity says which have arrived."""
    sent, seen, lags = {name: [] for name in NAMES}, dict.fromkeys(NAMES, 0), []
    count, start = seconds * ORDERS_PER_S, time.monotonic()

    async def send(offset, name):
        for number in range(count):
            due = start + (number + offset / len(NAMES)) / ORDERS_PER_S
            await asyncio.sleep(due - time.monotonic())
            sent[name].append(time.monotonic())
            await maker.submit_order(name, "buy", 1, "99.99")

    async def read():
        async with maker.watch_consolidated("ALL", depth=1) as stream:
            while len(lags) < count * len(NAMES):
                for name, qty in (await anext(stream)).books[0].bids[0].venues.items():
                    arrived, now = int(qty) - 1, time.monotonic()
                    lags.extend(1000 * (now - at) for at in sent[name][seen[name] : arrived])
                    seen[name] = arrived

    async with asyncio.timeout(60 + 10 * seconds):
        await asyncio.gather(read(), *map(send, range(len(NAMES)), NAMES, strict=True))
    return lags


async def measure(path, seconds):
    async with venue(path, edition=None) as v:
        maker = v.client("mm1")
        await list_books(v, maker)
        feeds = [
            {"name": name, "address": v.endpoint, "member": "mm2", "symbols": {"ALL": name}}
            for name in NAMES
        ]
        table = {"home": False, "feeds": feeds, "indices": [{"symbol": "ALL"}]}
        (path / "feeds.toml").write_text(tomli_w.dumps({"consolidator": table}))
        options = "--config", path / "feeds.toml", "--data", path / "feeds"

        async def all_live():
            is_up = any(x.state == "running" for x in await v.admin.services())
            return is_up and {x.state for x in await v.admin.outside_feeds()} == {"live"}

        with process("service", "run", "consolidator", "--endpoints", v.endpoint, *options) as run:
            await eventually(all_live)
            service, start = psutil.Process(run.pid), time.monotonic()
            service.cpu_percent()
            cuts = quantiles(await lags_ms(maker, seconds), n=100)
            cpu, took = service.cpu_percent(), time.monotonic() - start
            rows = await v.admin.outside_feeds()
            print(
                f"{len(rows)} feeds: {sum(x.updates - 1 for x in rows) / took:.0f} updates/s, "
                f"{cpu:.0f} % of a core, {service.memory_info().rss >> 20} MB, "
                f"lag p50 {cuts[49]:.1f} ms, p99 {cuts[98]:.1f} ms, "
                f"{sum(x.gaps for x in rows)} gaps, {sum(x.reconnects for x in rows)} reconnects"
            )


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(measure(Path(folder), int(sys.argv[1]) if sys.argv[1:] else 20))
