"""CPU per batched order at four shards, over that at one.

Both venues are `exchange up --single` with four symbols, and take the same orders in turns from the
routing client. The venue's CPU time is that of its nodes and of the process that runs the mirror.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import AsyncExitStack
from pathlib import Path

from cli.local.local_exchange import running
from exchange.client import AsyncClient, instrument
from tests.bench.figures import Report
from tests.bench.served_node import TICK, OrderFlow

SYMBOLS = 4
SIZES = (1000, 4000, 16_000)
"""Orders per call. Each call has all symbols, so a shard gets a message of a quarter the size.

The largest exceeds one message, so both venues get full ones."""


def bench_shards(report: Report, where: Path, *, quick: bool) -> None:
    """Measure. The quick form compares two shards."""
    counts = (1, 2 if quick else 4)
    places = {count: where / f"shards-{count}" for count in counts}
    try:
        for count, data in places.items():
            options = "--single --port 0 --detach --no-services --no-demo-setup"
            run_exchange("up", "--data", data, "--shards", count, *options.split())
        samples = asyncio.run(_measure(places, *((4000, 1) if quick else (96_000, 5))))
    finally:
        for data in places.values():
            run_exchange("down", "--data", data)
    for size in SIZES:
        for part in ("venue", "client"):
            one, many = (samples[size, part, count] for count in counts)
            name = f"shards.n{size}.{part}"
            report.value(f"{name}.one.cpu_per_order", one, "us")
            report.value(f"{name}.many.cpu_per_order", many, "us", f"{counts[1]} shards")
            report.value(f"{name}.ratio", [b / a for a, b in zip(one, many, strict=True)], "ratio")


def run_exchange(*arguments) -> None:
    """Run the `exchange` command."""
    command = [sys.executable, "-m", "cli.exchange", *map(str, arguments)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def venue_cpu_s(data: Path) -> float:
    """The CPU time of a venue's processes so far."""
    pids = [running(path).pid for path in (data, *data.glob("shards/*/"))]
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # Linux's clock of a process


async def _measure(places, orders, runs):
    samples, traders = defaultdict(list), defaultdict(list)
    async with AsyncExitStack() as stack:
        for count, data in places.items():
            endpoints = running(data).endpoint
            async with AsyncClient(endpoints, operator="bench", timeout=60) as admin:
                for number in range(1, SYMBOLS + 1):
                    terms = {"currency": "USD", "mic": "XLCK", "tick_size": TICK}
                    await admin.create_instrument(instrument(f"I{number}", "equity", **terms))
                await admin.open_session()
                for seed, side in enumerate(("buy", "sell")):
                    await admin.create_member(side)
                    client = AsyncClient(endpoints, member=side, timeout=60)
                    await stack.enter_async_context(client)
                    session = await stack.enter_async_context(client.order_session())
                    traders[count].append((session, OrderFlow(side, seed, (side,), SYMBOLS)))
        for run in range(runs + 1):  # the first warms up
            for size in SIZES:
                for count, data in places.items():
                    venue, client = await _run(data, traders[count], orders if run else 8000, size)
                    if run:
                        samples[size, "venue", count].append(venue)
                        samples[size, "client", count].append(client)
    return samples


async def _run(data, traders, orders, size):
    calls = max(orders // size // len(traders), 1)
    work = [(session, [flow.take(size) for _ in range(calls)]) for session, flow in traders]

    async def trade(session, batches):
        return [await session.send(batch) for batch in batches]

    before = venue_cpu_s(data), time.process_time()
    answers = await asyncio.gather(*(trade(*one) for one in work))
    client_s = time.process_time() - before[1]
    await asyncio.sleep(0.3)  # the event index is written behind
    venue_s = venue_cpu_s(data) - before[0]
    results = [result for batches in answers for batch in batches for result in batch]
    if not all(result.reports and result.reports[0].order_id for result in results):
        raise RuntimeError("an order was not accepted")
    return 1e6 * venue_s / len(results), 1e6 * client_s / len(results)
