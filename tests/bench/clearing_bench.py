"""Clear, net and settle an engine's trades among 1,000 members in 50 shares, on SQLite.

`python -m tests.bench.clearing_bench TRADES` runs another size. The engine's time is not counted.
"""

from __future__ import annotations

import asyncio
import random
import resource
import sys
import tempfile
import time
import timeit
from collections import Counter
from functools import partial
from statistics import median

from msgspec.structs import replace

from exchange.api.v1.accounting_service_pb2 import GetBalanceSheetRequest
from exchange.engine.build import AUTO, build_engine
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CloseSession, CreateInstrument, CreateMember, OpenSession
from exchange.model.money.risk import FeeSchedule
from exchange.model.money.risk_command import AdjustPosition, SetFeeSchedule
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.services.clearing.accounting.reports import balance_sheet
from exchange.services.clearing.bookkeeper import BACKLOG_BYTES
from exchange.services.clearing.books.engine_balances import compare
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.tables import MIGRATIONS
from exchange.services.clearing.fold import fold
from exchange.services.runtime.state.store import Store
from tests.recorder import ABC, buy, sell

MEMBERS, PER_ENTRY = range(1, 1001), 50
MONDAY_NS, DAY_NS = 1_799_020_800 * 10**9, 86_400 * 10**9


def _entries(trades):
    chance, shares = random.Random(1), range(1, min(trades // 1000, 50) + 1)
    yield 0, [CreateMember(f"m{n}", f"m{n}", "op") for n in MEMBERS]
    yield 0, [SetFeeSchedule(FeeSchedule(0, 0, 100, 300, 0), "fees", "op")]
    for n in shares:
        share = replace(ABC, symbol=f"S{n}", mic="XLOC", reference_price=10**11)
        yield 0, [CreateInstrument(share, f"s{n}", "op"), OpenSession(n, f"o{n}", "op")]
        yield 0, [AdjustPosition(m, n, 1, 10**7, 10**11, f"p{m}-{n}", "op", "in") for m in MEMBERS]
    for first in range(0, trades, PER_ENTRY):
        orders = []
        for n in range(first, first + PER_ENTRY):
            terms = str(n), chance.randrange(10, 500, 5), chance.randrange(9900, 10100) * 10**7
            (buyer, seller), share = chance.sample(MEMBERS, 2), chance.choice(shares)
            orders += [
                buy(buyer, *terms, instrument_id=share),
                sell(seller, *terms, instrument_id=share),
            ]
        yield DAY_NS * first // trades, orders
    yield 2 * DAY_NS, [CloseSession(0, "close", "op")]


async def _run(trades, where):
    engine, store = build_engine(AUTO), Store("clearing", f"sqlite:///{where}/clearing.sqlite")
    await store.migrate(MIGRATIONS)
    books, spent = await store.write(lambda db: ClearingBooks(db, {})), Counter()
    backlog, size = [], 0

    def apply(db):
        books.history = ClearingHistory(db)
        fold(books, backlog)
        books.save()

    for index, (at_ns, commands) in enumerate(_entries(trades), 1):
        body = b"".join(map(encode_command, commands))
        backlog.append(
            EventBatch(engine.apply(encode_entry(index, 1, MONDAY_NS + at_ns, len(commands), body)))
        )
        size += len(backlog[-1].raw)
        if size >= BACKLOG_BYTES or at_ns > DAY_NS:
            spent.subtract(cpu_s=time.process_time(), elapsed_s=time.monotonic())
            await store.write(apply)
            spent.update(cpu_s=time.process_time(), elapsed_s=time.monotonic())
            backlog, size = [], 0

    def sheet_ms(db, date):
        books.history, request = ClearingHistory(db), GetBalanceSheetRequest(date=date)
        return 1000 * median(timeit.repeat(lambda: balance_sheet(books, request), number=1))

    for name, date in (("sheet_ms", ""), ("past_sheet_ms", "yesterday")):
        spent[name] = await store.write(partial(sheet_ms, date=date))
    await store.close()
    assert (books.head.last_trade, len(books.obligations)) == (trades, 0)
    assert not compare(books, {0: engine}).breaks
    return {**spent, "peak_MB": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024}


def bench_clearing(report, where, *, quick):
    for name, value in asyncio.run(_run(1_000 if quick else 1_000_000, where)).items():
        report.value(f"clearing.{name}", [value], name.rpartition("_")[2])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        sys.stdout.write(f"{asyncio.run(_run(int(sys.argv[1]), folder))}\n")
