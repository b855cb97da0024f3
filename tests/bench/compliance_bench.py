"""Surveillance and audit: `python -m tests.bench.compliance_bench PART [N [FIRST]]`.

accuracy: N synthetic episodes of each pattern and N look-alikes, from seed FIRST.
sessions: the same for abuse across accounts, instruments and hours, by rules and by the model.
flow: the recorded flow at its own times, dealt at random to N owners, FIRST times over.
"""

from __future__ import annotations

import asyncio
import csv
import gzip
import random
import resource
import sys
import tempfile
import time
from collections import Counter
from decimal import Decimal
from functools import partial
from itertools import groupby
from pathlib import Path

from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CancelOrder, NewOrder
from exchange.model.enums import OrderFlag, OrdType, StpMode, TimeInForce
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.keyring import Keyring
from exchange.services.audit.recorder import BLOCK_RECORDS
from exchange.services.audit.schema import MIGRATIONS
from exchange.services.audit.trail import TrailWriter
from exchange.services.runtime.state.store import Store
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.thresholds import Thresholds
from exchange.sim import Market
from tests.real_flow import SIDES, TICK, recording


async def accuracy(folder, count=20, first=1000):
    from tests.exchange.services.surveillance.agents import EPISODES, alerts, play, stage

    async with stage(folder, edition=None) as v:
        for pattern in EPISODES:
            for seed in range(first, first + count):
                for guilty in (True, False):
                    await play(v, pattern, seed, guilty=guilty)
        found = {(alert.symbol, alert.pattern) for alert in await alerts(v)}
    for pattern in EPISODES:
        hits = [v.truth[symbol] == pattern for symbol, named in found if named == pattern]
        print(f"{pattern}: precision {sum(hits)}/{len(hits)}, recall {sum(hits)}/{count}")


async def sessions(_, count=20, first=1000):
    from exchange.services.surveillance.training import train
    from tests.exchange.services.surveillance.flows import ABUSE, INNOCENT, played, usual_minutes

    model = train(usual_minutes(range(30)), 0.001)
    for flow in (*ABUSE, *INNOCENT):
        runs = [played(flow, seed).alerts(model=model) for seed in range(first, first + count)]
        ruled = [[one for one in alerts if one.pattern != "outlier"] for alerts in runs]
        right = sum(any(one.pattern in ABUSE.get(flow, ()) for one in alerts) for alerts in ruled)
        learned = sum(any(one.pattern == "outlier" for one in alerts) for alerts in runs)
        print(f"{flow}: {right}/{count} found, {sum(map(len, ruled))} alerts; model {learned}")


def recorded_batches(owners, laps):
    """An entry for each 10 ms of the recording. Size changes are left to the engine's fills."""
    market, rng, members = Market(start_ns=1, record=True), random.Random(1), {}
    market.add_instrument("BTC-USD", tick="1", lot="0.00000001", asset_class="crypto")
    for number in range(owners):
        market.deposit(f"m{number}", 1)
    yield from market.drain().batches
    engine, waiting, now_ns = market.engine, [], 0
    for lap in range(laps):
        with gzip.open(recording(), "rt") as lines:
            for row in csv.DictReader(lines):
                ts_ns, name = (
                    (int(row["timestamp"]) + lap * 2_000_000) // 10 * 10**7,
                    f"{lap}.{row['id']}",
                )
                if waiting and ts_ns > now_ns:
                    body = b"".join(map(encode_command, waiting))
                    yield EventBatch(
                        engine.apply(
                            encode_entry(engine.applied_index + 1, 1, now_ns, len(waiting), body)
                        )
                    )
                    waiting = []
                now_ns = max(now_ns, ts_ns)
                if row["action"] == "created":
                    who = members[name] = rng.randint(1, owners)
                    kind = SIDES[row["direction"]], OrdType.LIMIT, TimeInForce.GTC, StpMode.ALLOW
                    flag = rng.choice((OrderFlag.AGENCY, OrderFlag.PRINCIPAL))
                    qty, price = (
                        int(Decimal(row["volume"]).scaleb(8)),
                        max(int(float(row["price"])), 1) * TICK,
                    )
                    waiting.append(NewOrder(who, who, 1, *kind, flag, qty, price, 0, name))
                elif row["action"] == "deleted" and name in members:
                    waiting.append(CancelOrder(members.pop(name), 0, f"c{name}", name))


async def flow(folder, owners=50, laps=1):
    store, monitor, directory = (
        Store("audit", f"sqlite:///{folder}/db"),
        Monitor(Thresholds()),
        Directory(),
    )
    await store.migrate(MIGRATIONS)
    writer = await store.write(lambda db: TrailWriter(db, Keyring(folder / "keys")))
    sums, found = Counter(), Counter()
    for _, group in groupby(
        recorded_batches(owners, laps), lambda b: b.head.first_seq // BLOCK_RECORDS
    ):
        page = list(group)
        for batch in page:
            directory.on_batch(batch)
            sums.update(
                events=batch.head.event_count, orders=batch.overview.tally.accepted, entries=1
            )
        origin = {"kind": "command", "principal": "m1", "address": "127.0.0.1", "gateway": "grpc"}
        origins = [
            AccessEvent(log_index=b.head.log_index, ts_ns=b.head.ts_ns, **origin) for b in page
        ]
        started = time.process_time()
        found.update(alert.pattern for alert in monitor.feed([EventBatch(b.raw) for b in page]))
        between = time.process_time()
        block = AuditBlock.of([EventBatch(b.raw) for b in page], origins, directory)
        await store.write(partial(writer.append, block=block, day="2026-01-01"))
        sums.update(surveillance=between - started, audit=time.process_time() - between)
    await store.close()
    print(f"{sums['events']} events in {sums['entries']} entries, {sums['orders']} orders")
    print(f"{1e5 * found.total() / sums['orders']:.1f} alerts per 100,000 orders: {dict(found)}")
    for name in ("surveillance", "audit"):
        print(f"{name}: {sums['events'] / sums[name]:,.0f} events per CPU second")
    print(f"audit: {(folder / 'db').stat().st_size / sums['events']:.0f} bytes an event")
    print(f"peak with the engine: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10} MB")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        run = {"accuracy": accuracy, "sessions": sessions, "flow": flow}[sys.argv[1]]
        asyncio.run(run(Path(temporary), *map(int, sys.argv[2:])))
