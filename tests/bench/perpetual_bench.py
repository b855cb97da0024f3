"""A crash that liquidates one account in ten, and what orders in another instrument feel of it.

The book takes half of the liquidations, and the other half is deleveraged. The orders are an open
loop on a real node, and the index is supplied once a second throughout.
"""

from __future__ import annotations

import asyncio
import time

from msgspec.structs import replace

from chaos.rig.process import NodeProcess
from cli.bench.open_loop import open_loop
from exchange.api.v1.margin_service_pb2 import Mark
from exchange.client import AsyncClient
from exchange.config.node_config import NodeConfig
from exchange.engine.build import AUTO, build_engine
from exchange.model.command import CreateAccount
from exchange.model.enums import AssetClass, Side
from exchange.model.money import perpetual as p
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.money.risk_command import AdjustCash
from exchange.model.units import CASH_SCALE, DAY_NS, PRICE_SCALE
from exchange.node.data.open_data import open_data
from tests.bench.figures import percentile
from tests.bench.served_node import SYMBOL, TICK, OrderFlow
from tests.recorder import ABC, Recorder, order

PERPETUAL, FUND, MAKER, BROKER = 2, 2, 3, 4
PRICE, CRASHED, PER_S = 100, 90, 300


class Crowd(Recorder):
    """Accounts that are long or short one contract. Every tenth is long with a thin wallet."""

    def __init__(self, accounts):
        super().__init__(build_engine(AUTO))
        self.ts_ns = time.time_ns()
        share = replace(
            ABC, symbol=SYMBOL, tick_size=TICK, lot_size=1, min_order_qty=1, reference_price=0
        )
        self.open_market(
            share, replace(share, symbol="PERP", asset_class=AssetClass.FUTURE), members=4
        )
        terms = p.PerpetualTerms(PERPETUAL, FUND, (p.MarginTier(10**30, 20, 10**6),), 20)
        self.send(p.SetPerpetual(terms, *self.by()), self.index(PRICE))
        self.send(self.deposit(FUND, 10**6)[0], *self.deposit(MAKER, 10**9))
        for first in range(BROKER + 1, BROKER + 1 + accounts, 1_000):
            self.send(*(x for account in range(first, first + 1_000) for x in self.join(account)))
        self.send(self.order(MAKER, Side.BUY, accounts // 20, CRASHED))
        assert self.engine.perpetual(PERPETUAL).open_interest == accounts // 2

    def by(self):
        return self.request_id(), "op"

    def index(self, price):
        return SetMarks(DAY_NS, (SuppliedMark(PERPETUAL, 0, price * PRICE_SCALE),), *self.by())

    def deposit(self, account, dollars):
        cash = AdjustCash(account, 1, dollars * CASH_SCALE, *self.by(), "USD", "deposit")
        return cash, p.MoveMargin(account, PERPETUAL, 0, cash.amount, *self.by())

    def order(self, account, side, qty, price):
        plain = order(min(account, BROKER), self.request_id(), side, qty, price * PRICE_SCALE)
        return replace(plain, account_id=account, instrument_id=PERPETUAL)

    def join(self, account):
        return (
            CreateAccount(BROKER, f"c{account}", *self.by(), independent=1),
            *self.deposit(account, 30 + account % 50 if account % 10 else 5 + account % 3),
            self.order(account, Side.SELL if account % 2 else Side.BUY, 1, PRICE),
        )

    def mark_us(self, price):
        entry, began = self.entry((self.index(price),)), time.perf_counter()
        self.engine.apply(entry)
        return (time.perf_counter() - began) * 1e6


def bench_perpetuals(report, where, *, quick):
    """`perpetuals.*`."""
    for accounts in (1_000,) if quick else (10_000, 100_000):
        crowd = Crowd(accounts)
        calm = [crowd.mark_us(PRICE - n % 3) for n in range(100)]
        report.value(f"perpetuals.{accounts}_accounts.calm_mark_us", calm, "us")
        report.value(
            f"perpetuals.{accounts}_accounts.crash_mark_us", [crowd.mark_us(CRASHED)], "us"
        )
        assert crowd.engine.perpetual(PERPETUAL).liquidating == accounts // 10
    node = NodeProcess(where / "perpetuals")
    with open_data(NodeConfig(str(node.data_dir))) as data:
        data.journal.append(list(enumerate(crowd.entries, 1)))
    node.start()
    try:
        node.wait_serving(300)
        asyncio.run(_crash(report, node.endpoint, accounts, 1 if quick else 10))
        node.stop()
    finally:
        node.kill()


async def _crash(report, endpoint, accounts, calm_s):
    flow = OrderFlow("p", 1)
    async with (
        AsyncClient(endpoint, member="m1") as member,
        AsyncClient(endpoint, operator="bench", timeout=60) as operator,
        member.order_session() as session,
    ):

        async def second(price):
            orders = open_loop(lambda: session.send([flow.next()]), PER_S, PER_S)
            mark = operator.set_marks([Mark(symbol="PERP", index_price=str(price))], DAY_NS)
            return (await asyncio.gather(orders, mark))[0]

        await operator.create_snapshot()  # or the node would take one meanwhile
        await second(PRICE)
        calm = [ns for _ in range(calm_s) for ns in await second(PRICE)]
        crash = []
        while int((await operator.perpetuals())[0].open_interest) > accounts * 45 // 100:
            crash += await second(CRASHED)
            assert len(crash) < 120 * PER_S, "the liquidations do not end"
    report.latency("perpetuals.orders.calm", calm, f"{PER_S} orders/s")
    report.latency("perpetuals.orders.crash", crash, f"{accounts // 10} of {accounts} liquidated")
    usual = percentile(sorted(calm), 0.99)
    report.value("perpetuals.orders.longest_over_usual_p99", [max(crash) / usual], "x")
    report.value("perpetuals.crash_s", [len(crash) / PER_S], "s", note="rounded up")
