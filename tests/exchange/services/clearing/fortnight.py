"""Two weeks of business, and a cluster of processes that are killed while it runs."""

from __future__ import annotations

import asyncio
import random
import subprocess
import sys
import uuid
from contextlib import AsyncExitStack

import sqlalchemy as sa

from cli.local.cluster_files import lay_out
from cli.local.demo.starter_market import set_up
from exchange.client import AsyncClient, OutcomeUnknownError, UnavailableError
from exchange.rpc.catalogue import request_for
from exchange.services.clearing.books import tables
from tests.exchange.services.clearing.rig import Desk, january, open_desk, set_clock
from tests.waiting import eventually


async def fortnight(desk):
    await desk.configure(
        holidays=["2040-01-16"],
        penalty_bp=1,
        buy_in_agent="mm1",
        buy_in_days=2,
        hold_unsettled=True,
    )
    await desk.option("ABC-C95", "95")
    await desk.add("FUT", "future", "50", expiry_time=january(18, 21))
    await desk.bond(january(17).replace(year=2045))
    for member in ("alice", "bob", "mm1", "mm2"):
        await desk.cash(member, "100000")
    for symbol, price in (("ABC", "90"), ("XYZ", "20"), ("BND", "98")):
        await desk.shares("mm1", symbol, 1000, price)
    await desk.shares("bob", "ABC", 30)
    await desk.announce("ABC", "cash_dividend", 11, amount="0.333", pay_date="2040-01-13")
    await desk.announce("XYZ", "merger", 17, new_symbol="ABC", ratio="1:5", amount="5")
    days = {
        9: [
            "alice bob 50 ABC 100",
            "mm2 mm1 7 ABC 130",
            "alice mm1 2 ABC-C95 6",
            "mm2 mm1 9 ABC 100",
        ],
        10: ["alice mm1 6 BND 99", "alice bob 3 FUT 50"],
        11: ["alice mm1 0.25 BTC-USD 60000"],
        12: ["mm2 alice 10 ABC 102"],
        13: ["alice mm1 33 XYZ 25"],
        17: ["mm2 bob 1 FUT 54"],
        18: ["bob mm1 5 ABC 103"],
        19: ["bob mm1 1 ABC 103", "mm1 bob 1 ABC 103", "bob mm1 2 ABC 103"],
        20: [],
        23: [],
    }
    for day, trades in days.items():
        if day > 9:
            await desk.go(day)
            await desk.admin.open_session()
        for trade in trades:
            await desk.trade(trade)
        if day == 9:
            await desk.admin.bust_trade(2, "erroneous price")
        if day == 13:
            assert await desk.obligations("settlement_date", symbol="XYZ") == ["2040-01-18"] * 2
            assert await desk.obligations("net_qty age", member="bob") == ["-20 2"]
        await desk.admin.close_session()
        await desk.reconcile()
    assert await desk.obligations() == []
    assert (await desk.lots("alice", "lot_id qty"))[:2] == ["T1 40", "T9 6"]
    held = await desk.balances("alice", "settled")
    assert (held["ABC"], held["BND"], len(held)) == ("246", "6", 4)
    assert (await desk.entries("dividend"))[:2] == ["alice 16.65", "bob -6.66"]


def dump(url):
    """The stored books, without times of day and withdrawal holds, which follow the wall clock."""
    engine = sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))
    with engine.connect() as db:
        found = {
            table.name: {
                tuple(row)
                for row in db.execute(sa.select(*(c for c in table.c if c.name != "ts_ns")))
                if row[0] != "hold"
            }
            for table in (
                tables.STATE,
                tables.TRADES,
                tables.JOURNAL,
                tables.CLOSED,
                tables.VALUATIONS,
            )
        }
    engine.dispose()
    return found


async def calm_books(path, url=""):
    url = url or f"sqlite:///{path}/books.sqlite"
    async with open_desk(path, config={"clearing": {"database": url}}, edition=None) as desk:
        await fortnight(desk)
    return dump(url)


class _Storm(Desk):
    """Kills at a random moment after a midnight, when payments are under way."""

    def start(self, name):
        with (self.path / f"{name}.log").open("a") as log:
            command = [sys.executable, "-m", "cli.exchange", *self.commands[name]]
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    async def call(self, rpc, **fields):
        request = request_for(rpc, **fields)
        if getattr(request, "request_id", None) == "":
            request.request_id = uuid.uuid4().hex  # the same in every attempt

        async def attempt():
            try:
                return [await asyncio.wait_for(self.send(rpc, request), 5)]
            except UnavailableError, OutcomeUnknownError, TimeoutError:
                return None

        return (await eventually(attempt))[0]

    async def go(self, day):
        if victim := self.victims.get(day):
            name = (await self.admin.status()).header.node if victim == "primary" else victim
            set_clock(self.path, january(day))
            await self.admin.put_record("test", "clock", b"")
            await asyncio.sleep(self.random.uniform(0, 0.2))
            self.kill(name)
            self.start(name)
        await super().go(day)


async def stormy_books(path, seed, kills, url=""):
    path.mkdir()
    url = url or f"sqlite:///{path}/books.sqlite"
    set_clock(path, january(9))
    kinds = [("n1", "data"), ("n2", "data"), ("arbiter", "arbiter")]
    nodes = lay_out(
        path / "cluster",
        0,
        kinds=kinds,
        tables={"chaos": {"clock_offset_file": str(path / "clock")}},
    )
    endpoints = ",".join(node.api for node in nodes[:2])
    async with AsyncExitStack() as cleanup:

        def client(member=None, **options):
            made = AsyncClient(endpoints, member=member, timeout=60, **options)
            cleanup.push_async_callback(made.close)
            return made

        desk = _Storm(path, client(operator="root"), client)
        desk.random, desk.processes = random.Random(seed), {}
        days = desk.random.sample([11, 12, 13, 17, 18, 19, 20], kills)
        desk.victims = {day: ("service", "primary")[n % 2] for n, day in enumerate(days)}
        desk.commands = {node.name: ["serve", "--config", node.config] for node in nodes}
        desk.commands["service"] = [
            "service",
            "run",
            "clearing",
            f"--endpoints={endpoints}",
            f"--data={path}/services",
            f"--set=clearing.database={url}",
        ]
        for name in desk.commands:
            desk.start(name)
            cleanup.callback(desk.kill, name)
        await set_up(desk.admin)
        await fortnight(desk)
    return dump(url)
