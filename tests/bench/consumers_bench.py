"""CPU time per order of each default consumer, without a node or a network.

`python -m tests.bench.consumers_bench [ORDERS [ORDERS_PER_ENTRY [CONSUMER...]]] [--against 0.3.0]`

Four members trade one share: 82 % of the orders rest and 18 % are IOC. Each consumer gets the pages
that it would get at RATE orders a second, and writes to its own SQLite file or folder.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import random
import subprocess
import sys
import tempfile
import time
from contextlib import AsyncExitStack, closing
from functools import partial
from pathlib import Path
from statistics import median

from msgspec.structs import replace

from exchange.allocator import keep_memory
from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.engine.build import AUTO, build_engine
from exchange.feeds.market.public_market import MarketImage
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CreateInstrument, CreateMember, OpenSession
from exchange.model.enums import OrderFlag, Side, TimeInForce
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.services.audit import recorder
from exchange.services.audit import schema as audit_schema
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.keyring import Keyring
from exchange.services.audit.trail import TrailWriter
from exchange.services.clearing import bookkeeper
from exchange.services.clearing.books import tables as clearing_schema
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.fold import fold
from exchange.services.history import service as history_service
from exchange.services.history.writer import HistoryWriter
from exchange.services.itch import message_log
from exchange.services.itch.feed import ItchFeed
from exchange.services.marketdata import service as marketdata_service
from exchange.services.marketdata import tape
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.orders import follower
from exchange.services.orders import schema as orders_schema
from exchange.services.orders.catalog import InstrumentCatalog
from exchange.services.orders.fold import write_page
from exchange.services.runtime import Position
from exchange.services.runtime.folding.local_cache import LocalCache
from exchange.services.runtime.history.files import open_store
from exchange.services.runtime.state.store import Store
from exchange.services.surveillance import watcher
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.thresholds import Thresholds
from tests.recorder import ABC, order
from tests.released_build import ROOT, optimised_tree

RATE, MEMBERS, CENT = 24_000, 4, 10**7
SINGLY_MAX = 32
"""Entries up to this size are made of one order per message."""
MONDAY_NS = 1_799_020_800 * 10**9


def load_batches(orders, per_entry):
    """The raw event batches of the workload, after one that sets up the market."""
    chance, engine = random.Random(1), build_engine(AUTO)
    share = replace(ABC, tick_size=CENT, lot_size=1, min_order_qty=1, reference_price=10**11)
    commands = [CreateMember(f"m{n}", f"m{n}", "op") for n in range(MEMBERS)]
    commands += CreateInstrument(replace(share, mic="XLOC"), "s", "op"), OpenSession(1, "o", "op")
    for index, first in enumerate(range(0, orders + 1, per_entry), 1):
        ts_ns, body = MONDAY_NS + first * 10**9 // RATE, b"".join(map(encode_command, commands))
        yield engine.apply(encode_entry(index, 1, ts_ns, len(commands), body))
        commands = []
        for number in range(first, first + per_entry):
            member, rests = chance.randrange(MEMBERS), chance.random() < 0.82
            far = int(min(500, chance.paretovariate(1.2)))
            away = far if rests else -min(far, 5)
            side, cents = (Side.SELL, 10_000 + away) if member % 2 else (Side.BUY, 10_000 - away)
            terms = f"12345-{number}", side, chance.randint(1, 99), cents * CENT
            how_long = TimeInForce.DAY if rests else TimeInForce.IOC
            flags = OrderFlag.AGENCY.value
            commands.append(order(member + 1, *terms, time_in_force=how_long, flags=flags))


async def _store(name, migrations, where, cleanup, **options):
    store = Store(name, f"sqlite:///{where}/{name}.sqlite", **options)
    cleanup.push_async_callback(store.close)
    await store.migrate(migrations)
    return store


def _end(page):
    return Position(page[-1].head.last_seq, page[-1].head.ts_ns)


async def _surveillance(pages, _where, _cleanup):
    monitor = Monitor(Thresholds())
    for page in pages(watcher.LINGER_MS):
        monitor.feed(page)
    monitor.save()


async def _marketdata(pages, where, cleanup):
    cache = cleanup.enter_context(closing(LocalCache(where / "tape.sqlite", tape.SCHEMA)))
    market = MarketProducts(ProductState(), tape.Tape(cache.db))
    for page in pages(marketdata_service.LINGER_MS):
        market.fold(page)
    cache.checkpoint(market.seq, market.saved, at_once=True)


async def _itch(pages, where, cleanup):
    cache = cleanup.enter_context(closing(LocalCache(where / "feed.sqlite", message_log.SCHEMA)))
    feed, messages = ItchFeed(MarketImage()), message_log.MessageLog(cache.db, "0" * 10, 10**7)
    for page in pages(5):
        messages.append(feed.apply_all(page))
    messages.flush()
    cache.checkpoint(feed.market.seq, feed.market.image, at_once=True)


async def _history(pages, where, _cleanup):
    writer = HistoryWriter(open_store(str(where / "history"), "", Path))
    for page in pages(history_service.LINGER_MS):
        writer.add(page)
    writer.flush()


async def _audit(pages, where, cleanup):
    store, directory = await _store("audit", audit_schema.MIGRATIONS, where, cleanup), Directory()
    writer = await store.write(lambda db: TrailWriter(db, Keyring(where / "keys")))
    origin = {"kind": "command", "principal": "m1", "address": "127.0.0.1", "gateway": "ouch"}
    origin_event = AccessEvent(log_id="0" * 16, log_index=1, ts_ns=MONDAY_NS, **origin)
    for page in pages(1000 * recorder.BLOCK_RECORDS // (3 * RATE)):
        directory.on_batch(page[0])
        orders = [batch.overview.tally.accepted for batch in page]
        count = sum(one if one <= SINGLY_MAX else 1 for one in orders)
        origins = [origin_event] * count  # a node records one for each message
        append = partial(
            writer.append, block=AuditBlock.of(page, origins, directory), day="2027-01-04"
        )
        await store.write(append, position=_end(page))


async def _clearing(pages, where, cleanup):
    store = await _store("clearing", clearing_schema.MIGRATIONS, where, cleanup)
    books = await store.write(lambda db: ClearingBooks(db, {}))

    def apply(page, db):
        books.history = ClearingHistory(db)
        fold(books, page)
        books.save()

    for page in pages(bookkeeper.LINGER_MS):
        await store.write(partial(apply, page), position=_end(page))


async def _orders(pages, where, cleanup):
    migrations, page_bytes = orders_schema.MIGRATIONS, orders_schema.PAGE_BYTES
    store = await _store("orders", migrations, where, cleanup, page_bytes=page_bytes)
    catalog = InstrumentCatalog()
    for page in pages(int(1000 * follower.COLLECT_S)):
        work = partial(write_page, shard=0, catalog=catalog, batches=page)
        await store.write(work, position=_end(page))


CONSUMERS = {
    one.__name__[1:]: one
    for one in (_surveillance, _marketdata, _itch, _history, _audit, _clearing, _orders)
}


async def measure(where, orders, per_entry, names=CONSUMERS):
    """CPU microseconds per order, by consumer."""
    batches, found = list(map(EventBatch, load_batches(orders, per_entry))), {}
    for batch in batches:  # the consumers of a process share these
        assert batch.head.event_count
        assert batch.overview.kinds

    def pages(linger_ms):
        size = max(RATE * linger_ms // 1000 // per_entry, 1)
        yield batches[:1]
        yield from (batches[at : at + size] for at in range(1, len(batches), size))

    gc.freeze()  # as a service process does
    thresholds = gc.get_threshold()
    gc.set_threshold(20_000)
    for name in names:
        async with AsyncExitStack() as cleanup:
            began = time.process_time()
            await CONSUMERS[name](pages, where, cleanup)
            found[name] = (time.process_time() - began) * 1e6 / orders
    gc.set_threshold(*thresholds)
    gc.unfreeze()
    return found


def bench_consumers(report, where, *, quick):
    for per_entry in (4, 256):
        (folder := where / f"consumers-{per_entry}").mkdir()
        found = asyncio.run(measure(folder, 2_560 if quick else 256_000, per_entry))
        for name, us in found.items():
            report.value(f"consumers.n{per_entry}.{name}.cpu_us_per_order", [us], "us")


def _line(figures):
    return " ".join(f"{name} {value:.2f}" for name, value in figures.items())


def _run_in(tree, arguments):
    """The figures of a tree's own copy of this program, which knows that tree's page lengths."""
    command = ["env", f"PYTHONPATH={tree}", sys.executable, "-m", __spec__.name, *arguments]
    words = subprocess.check_output(command, cwd=tree, text=True).split()
    return dict(zip(words[::2], map(float, words[1::2]), strict=True))


def compare(release, arguments, turns):
    """Print the medians of both builds, and of their ratio in each turn."""
    tree, rows = optimised_tree(release), {"this build": [], release: [], "ratio": []}
    for _ in range(turns):
        rows["this build"].append(ours := _run_in(ROOT, arguments))
        rows[release].append(theirs := _run_in(tree, arguments))
        rows["ratio"].append({name: ours[name] / theirs[name] for name in ours})
    for title, runs in rows.items():
        print(f"{title:11}", _line({name: median(one[name] for one in runs) for name in runs[0]}))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("orders", type=int, nargs="?", default=100_000)
    parser.add_argument("per_entry", type=int, nargs="?", default=4)
    parser.add_argument("consumers", nargs="*", default=list(CONSUMERS))
    parser.add_argument("--against", choices=["0.3.0"], help="take turns with this release")
    parser.add_argument("--turns", type=int, default=3)
    options = parser.parse_args()
    sizes = options.orders, options.per_entry
    if options.against:
        compare(options.against, [*map(str, sizes), *options.consumers], options.turns)
        return
    keep_memory()  # as a service process does
    with tempfile.TemporaryDirectory() as temporary:
        figures = asyncio.run(measure(Path(temporary), *sizes, options.consumers))
    print(_line(figures | {"all": sum(figures.values())}))


if __name__ == "__main__":
    main()
