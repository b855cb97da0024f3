"""Orders a second in a market as operators run one: many instruments, risk checks, readers.

As `pipeline.single.n1000`, but over INSTRUMENTS, a tenth of them futures, from margin accounts with
limits that pay fees. In `venue.read.*` each member also follows its executions, and the trades and
the book of one instrument; a run lasts until every member was told of its last order there too.
"""

from __future__ import annotations

import asyncio
from pathlib import Path

from exchange.api.v1 import risk_service_pb2 as pb
from exchange.client import AsyncClient, instrument
from tests.bench.figures import Report
from tests.bench.load_client import run_load
from tests.bench.pipeline_bench import ORDERS, RUNS, load_of
from tests.bench.served_node import MEMBERS, TICK, served_node

INSTRUMENTS = 100
SIZE = 1000
MONEY = "1000000000000"


def bench_venue(report: Report, directory: Path, *, quick: bool) -> None:
    """`venue.unread.orders_per_s` and `venue.read.orders_per_s`."""
    load = load_of(SIZE, ORDERS[SIZE] // (40 if quick else 1))
    load = load._replace(runs=1 if quick else RUNS, instruments=INSTRUMENTS)
    for name, readers in (("unread", 0), ("read", len(MEMBERS))):
        with served_node(directory / f"venue-{name}") as node:
            asyncio.run(set_up_venue(node.endpoint))
            rates = [run.rate for run in run_load(node.endpoint, load._replace(readers=readers))]
        note = f"{INSTRUMENTS} instruments, margin accounts, {readers} members follow three streams"
        report.rate(f"venue.{name}.orders_per_s", rates, note=note)


async def set_up_venue(endpoint: str) -> None:
    limits = pb.AccountLimits(
        account_type=pb.ACCOUNT_TYPE_MARGIN, credit_limit=MONEY, concentration_bp=5_000
    )
    async with AsyncClient(endpoint, operator="bench") as client:
        for number in range(2, INSTRUMENTS + 1):
            kind = "equity" if number % 10 else "future"
            new = instrument(f"I{number}", kind, currency="USD", mic="XLCK", tick_size=TICK)
            await client.create_instrument(new)
        await client.open_session()
        await client.set_fee_schedule(pb.FeeSchedule(maker_ppm=-100, taker_ppm=300))
        for member in MEMBERS:
            await client.set_account_limits(member, member, limits)
            await client.adjust_cash(member, member, "USD", MONEY, reason="bench")
