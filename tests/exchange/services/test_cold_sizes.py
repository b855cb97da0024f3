"""Moving to cold storage frees the stores' disks, also while the market trades."""

from __future__ import annotations

import asyncio
import random
import time

import pytest

from exchange.client import cancel_order, new_order
from exchange.client.clearing_calls import Clearing
from exchange.config.node_config import LimitsConfig
from exchange.services.audit import cold as audit
from exchange.services.clearing.books import cold as clearing
from exchange.services.orders import cold as orders
from tests.cold_rig import END_NS, bucket, mover_of
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import venue

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
NAMES = "orders", "clearing", "audit"
ROUNDS = 25_000


async def trade_and_quote(v, chance, rounds):
    """Each round is a trade and a canceled quote, with random client order ids."""
    async with v.client("alice").order_session() as alice, v.client("bob").order_session() as bob:
        for _ in range(rounds // 100):
            ids = [[f"{chance.getrandbits(128):x}" for _ in range(3)] for _ in range(100)]
            await bob.send([new_order("ABC", "sell", 1, 100 * 10**9, cl_ord_id=x[0]) for x in ids])
            commands = []
            for _, fills, quote in ids:
                commands.append(new_order("ABC", "buy", 1, 100 * 10**9, cl_ord_id=fills))
                commands.append(new_order("ABC", "buy", 1, 99 * 10**9, cl_ord_id=quote))
                commands.append(cancel_order(quote))
            await alice.send(commands)
    await v.caught_up()


async def bytes_in_use(v, name):
    def read(db):
        count, free, size = (
            db.exec_driver_sql(f"PRAGMA {one}").scalar()
            for one in ("page_count", "freelist_count", "page_size")
        )
        return (count - free) * size

    return await v.context(name).stores[0].read(read)


async def move(v, before_ns):
    await exctl(v, "audit", "seal")
    await orders.move_old(mover_of(v, "orders"), before_ns)
    await clearing.move_old(mover_of(v, "clearing"), before_ns)
    await audit.move_old(v.context("audit"), None, mover_of(v, "audit"), before_ns)


async def test_under_a_tenth_of_each_store_stays(tmp_path):
    chance, node = random.Random(1), {"limits": LimitsConfig(member_rate=0)}
    with bucket() as s3:
        async with venue(tmp_path, *NAMES, config=s3.config, node=node) as v:
            empty = {name: await bytes_in_use(v, name) for name in NAMES}
            await trade_and_quote(v, chance, ROUNDS)
            await exctl(v, "audit", "seal")
            full = {name: await bytes_in_use(v, name) - empty[name] for name in NAMES}
            await asyncio.gather(move(v, time.time_ns()), trade_and_quote(v, chance, ROUNDS))
            await move(v, END_NS)
            for name in NAMES:
                left = (await bytes_in_use(v, name) - empty[name]) / 2
                moved = sum(len(body) for key, body in s3.objects.items() if f"/{name}/" in key) / 2
                sizes = (f"{size / (3 * ROUNDS):.1f}" for size in (full[name], left, moved))
                print(name, "bytes per order before, after and on S3:", *sizes)  # noqa: T201
                assert left < full[name] / 10

            alice = v.client("alice")
            history = await alice.order_history()
            assert len({one.order.order_id for one in history}) == len(history) == 4 * ROUNDS
            assert [one.report.trade_id for one in await alice.fills(oldest_first=True)] == [
                *range(1, 2 * ROUNDS + 1)
            ]
            for one in chance.sample(history, 200):
                assert (await alice.order_record(one.first_cl_ord_id)).order == one.order
            assert len(await Clearing(alice).rows("ListClearedTrades")) == 2 * ROUNDS
