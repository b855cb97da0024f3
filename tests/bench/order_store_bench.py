"""The order store on SQLite: its write rate, and a page of 100 fills as it grows 100-fold.

Made-up event batches go through the service's own fold. Of ten orders, eight are canceled one page
later and two trade. A page is of a random account and starts at a random time. The two stores are
read in turns, so that noise affects both alike.
"""

from __future__ import annotations

import asyncio
import random
import statistics
import time
from contextlib import AsyncExitStack
from functools import partial
from itertools import islice
from pathlib import Path

from msgspec.structs import replace

from exchange.api.v1.order_history_service_pb2 import DisplayTerms, ListFillsRequest
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import CancelReason, OrdStatus
from exchange.model.wire.codec import encode_batch, encode_event
from exchange.services.orders import queries
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.fold import write_page
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.paging import PageWindow
from exchange.services.orders.schema import MIGRATIONS
from exchange.services.runtime.peers.order_history import displayed
from exchange.services.runtime.state.store import Store
from tests.bench.figures import Report

PAGE_ORDERS, FILLS, PRICE = 2500, 100, 100 * 10**9


def bench_order_store(report: Report, where: Path, *, quick: bool) -> None:
    """`orders.page.large_over_small` should be at most 1.5."""
    sizes, accounts = ((10_000, 50_000), 10) if quick else ((100_000, 10_000_000), 100)
    asyncio.run(_measure(report, where, sizes, accounts, 50 if quick else 500))


def _batches(accounts):
    chance, seq, number = random.Random(1), 1, 0
    due = [e.InstrumentChanged(1, replace(displayed("ABC", DisplayTerms()), instrument_id=1))]
    while True:
        events, due = due, []
        for _ in range(PAGE_ORDERS // 10):
            orders = []
            for side in (1, 2) * 5:
                number += 1
                ids = number, 1, chance.randrange(accounts) + 1, 1, 0
                name = f"{chance.getrandbits(128):032x}"
                orders.append(e.OrderState(*ids, side, 2, 1, 2, 1, 0, 9, 0, 9, PRICE, 0, 0, name))
            events += map(e.Accepted, orders)
            filled = {"ord_status": OrdStatus.FILLED, "cum_qty": 9, "cum_notional": 9 * PRICE}
            sides = (replace(order, leaves_qty=0, **filled) for order in orders[:2])
            events.append(e.Trade(number // 10, 1, PRICE, 9, 2, *sides))
            for order in orders[2:]:
                gone = replace(order, leaves_qty=0, ord_status=OrdStatus.CANCELED)
                due.append(e.Canceled(CancelReason.REQUESTED, 9, gone, f"c{order.cl_ord_id}"))
        page = number // PAGE_ORDERS
        yield EventBatch(encode_batch(page, page, seq, [encode_event(one, 0) for one in events]))
        seq += len(events)


async def _measure(report, where, sizes, accounts, samples):
    async with AsyncExitStack() as cleanup:
        readers = {}
        for name, size in zip(("small", "large"), sizes, strict=True):
            store = Store("orders", f"sqlite:///{where}/orders-{name}.sqlite")
            cleanup.push_async_callback(store.close)
            messages = await _fill(report, name, store, size, accounts)
            last_start = (size - 3 * FILLS * 5 * accounts // 2) // PAGE_ORDERS
            readers[name] = store, partial(_time_page, messages, accounts, last_start)
        chance, times = random.Random(2), {name: [] for name in readers}
        for _ in range(samples):
            for name, (store, read) in readers.items():
                times[name].append(await store.read(partial(read, chance)))
    for name, own in times.items():
        report.latency(f"orders.page.{name}", own)
    small, large = map(statistics.median, times.values())
    note = f"{sizes[1]} and {sizes[0]} orders"
    report.value("orders.page.large_over_small", [large / small], "ratio", note)
    size = (where / "orders-large.sqlite").stat().st_size
    report.value("orders.bytes_per_order", [size / sizes[1]], "bytes")


async def _fill(report, name, store, size, accounts):
    catalog, rates, cpu_rates = InstrumentCatalog(), [], []
    await store.migrate(MIGRATIONS)
    for batch in islice(_batches(accounts), size // PAGE_ORDERS):
        began, cpu = time.perf_counter(), time.process_time()
        await store.write(partial(write_page, shard=0, catalog=catalog, batches=[batch]))
        rates.append(PAGE_ORDERS / (time.perf_counter() - began))
        cpu_rates.append(PAGE_ORDERS / (time.process_time() - cpu))
    report.rate(f"orders.write.{name}.orders_per_s", rates)
    report.rate(f"orders.write.{name}.orders_per_cpu_s", cpu_rates)
    return MessageBuilder(catalog, lambda *_: ("member", "account"))


def _time_page(messages, accounts, last_start, chance, db):
    scope = queries.OrderQueryScope(1, [chance.randrange(accounts) + 1], [1])
    window = PageWindow((chance.randint(0, last_start), 0), (queries.ID_MAX, 0), FILLS, True)
    began = time.perf_counter_ns()
    page, _ = queries.list_fills(db, messages, scope, window, ListFillsRequest(net=True))
    took = time.perf_counter_ns() - began
    assert len(page.fills) == FILLS
    return took
