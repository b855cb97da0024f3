"""Memory over 100 million commands, and what orders wait at the end of a busy day."""

from __future__ import annotations

import asyncio
import multiprocessing
import time

from chaos.clients import bulk
from chaos.clients.load import SYMBOLS
from chaos.rig.cluster import Cluster
from exchange.engine.build import build_engine
from exchange.engine.port import NATIVE
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import StpMode
from exchange.model.units import NS_PER_S
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.node.cluster.status import resident_bytes
from tests.recorder import Recorder, buy, cancel, sell

ENTRY = 1000
STAMP = "#" * 10
SECOND_COMMAND = {
    "cancels": lambda n: cancel(1, f"o{STAMP}{n}", f"c{STAMP}{n}"),
    "trades": lambda n: sell(1, f"s{STAMP}{n}", 10, 1000, stp=StpMode.ALLOW),
}


def bench_memory(report, _where, quick):
    """One member, 100 open orders, 10,000 commands per second of log time, the default window."""
    last = 12 if quick else 100
    with multiprocessing.get_context("spawn").Pool(1, maxtasksperchild=1) as fresh:
        for name in SECOND_COMMAND:
            sizes = fresh.apply(_resident_by_million, (name, last))
            report.value(f"memory.{name}.per_command", [(sizes[5] - sizes[0]) / 5e6], "B")
            for millions in (10, last):
                report.value(f"memory.{name}.at_{millions}m", [sizes[millions] / 1e6], "MB")


def _resident_by_million(name, millions):
    venue = Recorder(build_engine(NATIVE))
    venue.open_market()
    venue.send(*(buy(2, f"rests{n}", 10, 900) for n in range(100)))
    commands = [buy(1, f"o{STAMP}{n}", 10, 1000) for n in range(ENTRY // 2)]
    commands += map(SECOND_COMMAND[name], range(ENTRY // 2))
    template, engine = b"".join(map(encode_command, commands)), venue.engine
    sizes = [resident_bytes()]
    for no in range(1, millions * 1000 + 1):
        body = template.replace(STAMP.encode(), b"%010d" % no)
        ts_ns = venue.ts_ns + no * NS_PER_S // 10
        batch = engine.apply(encode_entry(engine.applied_index + 1, 1, ts_ns, ENTRY, body))
        assert engine.open_order_count == 100
        if no % 1000 == 0:
            assert EventBatch(batch).overview.tally.accepted >= ENTRY // 2
            sizes.append(resident_bytes())
    return sizes


def bench_day_end(report, where, quick):
    """A cluster ends a day of 3 million commands, all within the retry horizon."""
    with Cluster(where / "day-end") as cluster:
        asyncio.run(_day_end(report, cluster, 200_000 if quick else 3_000_000))


async def _day_end(report, cluster, commands):
    cluster.start()
    await cluster.wait_whole()
    await bulk.set_up(cluster)
    await bulk.trade_in_bulk(cluster, 0, commands)
    await cluster.wait_whole()
    async with (
        cluster.operator(60) as operator,
        cluster.access.member(cluster.endpoints, bulk.PROBE, 60) as member,
    ):
        await _longest_wait_ms(member, 2)  # connects
        report.value("day_end.longest_wait_before", [await _longest_wait_ms(member, 8)], "ms")
        before = (await operator.status()).register.version
        await operator.set_day_ends([time.time_ns() + NS_PER_S])
        report.value("day_end.longest_wait", [await _longest_wait_ms(member, 8)], "ms")
        after = await operator.status()
        assert after.nodes[0].trading_day == 2
        report.value("day_end.membership_changes", [after.register.version - before], "changes")
        report.value(
            "day_end.snapshot", [(await operator.create_snapshot()).size_bytes / 1e6], "MB"
        )
    await cluster.close()


async def _longest_wait_ms(member, seconds):
    waits = []
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        await member.submit_order(SYMBOLS[0], "buy", 1, "0.01", tif="ioc")
        waits.append(time.monotonic() - began)
        await asyncio.sleep(0.005)
    return 1000 * max(waits)
