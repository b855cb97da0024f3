"""How long a symbol with 100,000 open orders pauses when it moves to another shard.

The venue is `exchange up --shards 2 --single`. The pause runs from the log time of the export to
that of the last change of the directory, which follows the import.
"""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from cli.local.local_exchange import running
from exchange.client import AsyncClient, instrument, new_order
from exchange.model.store.namespaces import STEPS, SYMBOLS
from tests.bench.figures import Report
from tests.bench.shard_bench import run_exchange, venue_cpu_s

BATCH, LEVELS = 1000, 500


def bench_move(report: Report, where: Path, *, quick: bool) -> None:
    """`move.pause_s`, and `move.cpu_s` of the venue and the client, clean-up included."""
    data, (orders, runs) = where / "move", (2_000, 1) if quick else (100_000, 5)
    try:
        options = "--shards 2 --single --port 0 --detach --no-services --no-demo-setup"
        run_exchange("up", "--data", data, *options.split())
        pauses, cpu = zip(*asyncio.run(_measure(data, orders, runs)), strict=True)
    finally:
        run_exchange("down", "--data", data)
    report.value("move.pause_s", list(pauses), "s", f"{orders} orders")
    report.value("move.cpu_s", list(cpu), "s", f"{orders} orders")


async def _measure(data, orders, runs):
    endpoints, samples = running(data).endpoint, []
    async with AsyncClient(endpoints, operator="bench", timeout=120) as admin:
        terms = {"currency": "USD", "mic": "XLCK", "tick_size": "0.01"}
        await admin.create_instrument(instrument("HOT", "equity", **terms))
        await admin.open_session()
        for side, best in (("buy", 1), ("sell", 1000)):
            await admin.create_member(side)
            async with (
                AsyncClient(endpoints, member=side, timeout=120) as client,
                client.order_session() as session,
            ):
                for start in range(0, orders // 2, BATCH):
                    await session.send(
                        new_order("HOT", side, 10, str(best + n % LEVELS), cl_ord_id=f"o-{n:014}")
                        for n in range(start, start + BATCH)
                    )
        book = await admin.order_book("HOT", depth=LEVELS)
        if sum(level.order_count for level in (*book.bids, *book.asks)) != orders:
            raise RuntimeError("an order was not accepted")
        for _ in range(runs):
            await asyncio.sleep(2)  # the event index is written behind
            before = venue_cpu_s(data) + time.process_time()
            move = await admin.move_symbol("HOT")
            cpu_s = venue_cpu_s(data) + time.process_time() - before
            left = await admin.pinned(move.from_shard).get_record(STEPS, "HOT")
            placed = [
                await x.get_record(SYMBOLS, "HOT") for x in (await admin.shard_clients()).values()
            ]
            ended_ns = max(record.update_time.ToNanoseconds() for record in placed)
            samples.append(((ended_ns - left.update_time.ToNanoseconds()) / 1e9, cpu_s))
            after = await admin.order_book("HOT", depth=LEVELS)
            if (after.bids, after.asks) != (book.bids, book.asks):
                raise RuntimeError("the book changed")
    return samples
