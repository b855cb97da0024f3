"""What book subscribers cost a node, and the rates of the ITCH encoder and the history writer.

All rates are per CPU second. The events are those of the plain workload, 1,000 commands an entry.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import AsyncExitStack

import grpc
import psutil

from exchange.api.v1.market_data_service_pb2 import SubscribeOrderBookRequest
from exchange.api.v1.order_service_pb2 import OrderSessionRequest, OrderSessionResponse
from exchange.client import cancel_order, new_order
from exchange.engine.build import build_engine
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.enums import ExecType
from exchange.services.marketdata import tape
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.runtime.folding.local_cache import LocalCache
from exchange.services.runtime.history.files import LocalFiles
from tests.bench.served_node import MID_TICKS, SYMBOL, TICK, served_node
from tests.bench.workload import PlainWorkload

API = "/exchange.api.v1."
STAMP = "#" * 8
IN_FLIGHT = 4


def bench_market_data(report, directory, *, quick):
    """`marketdata.*`."""
    with served_node(directory / "readers") as node:
        costs = asyncio.run(_node_costs(node, 1 if quick else 3, 20 if quick else 400))
    for readers, samples in costs.items():
        report.value(f"marketdata.node.s{readers}.cpu_per_command", samples, "us")
    ratios = [many / none for none, many in zip(*costs.values(), strict=True)]
    report.value("marketdata.node.s100_over_s0", ratios, "ratio")
    flow, engine = PlainWorkload(1, 10, 1000).tape(2000 if quick else 300_000), build_engine("auto")
    raws = [engine.apply(entry) for entry in (*flow.setup, *flow.entries)]
    if NATIVE_SCAN:
        encoded, stored = zip(*(_itch(raws, directory / f"itch{n}") for n in range(5)), strict=True)
        report.rate("marketdata.itch.encoded_per_s", encoded)
        report.rate("marketdata.itch.stored_per_s", stored)
    report.rate("marketdata.products.events_per_s", [asyncio.run(_products(raws, directory))])
    _history(report, raws, directory / "history", 1 if quick else 10)


async def _node_costs(node, rounds, messages):
    async def read(call):
        while await call.read():
            pass

    costs, process = {0: [], 100: []}, psutil.Process(node.pid)
    request = SubscribeOrderBookRequest(symbol=SYMBOL).SerializeToString()
    for number, readers in enumerate([*costs] * rounds):
        async with AsyncExitStack() as stack:
            own = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
            trader, *channels = [
                await stack.enter_async_context(grpc.aio.insecure_channel(node.endpoint, own))
                for _ in range(readers + 1)
            ]
            for channel in channels:
                call = channel.unary_stream(API + "MarketDataService/SubscribeOrderBook")(request)
                await call.read()
                stack.callback(asyncio.create_task(read(call)).cancel)
            before = sum(process.cpu_times()[:2])
            await _load(trader, range(number * messages, (number + 1) * messages))
            costs[readers].append((sum(process.cpu_times()[:2]) - before) / messages * 1000)
    return costs


async def _load(channel, stamps):
    """Messages of 500 orders at 20 prices and their 500 cancels."""
    names = [f"{STAMP}{n}" for n in range(500)]
    commands = [
        {"submit": new_order(SYMBOL, "buy", 1, (MID_TICKS - n % 20) * TICK, cl_ord_id=name)}
        for n, name in enumerate(names)
    ] + [{"cancel": cancel_order(name, cl_ord_id=f"c{name}")} for name in names]
    template = OrderSessionRequest(commands=commands).SerializeToString()
    method = channel.stream_stream(
        API + "OrderService/OrderSession", None, OrderSessionResponse.FromString
    )
    call, waiting = method(metadata=[("lockstep-member", "m1")]), 0
    await call.write(OrderSessionRequest(logon={}).SerializeToString())
    for stamp in stamps:
        await call.write(template.replace(STAMP.encode(), b"%08d" % stamp))
        waiting += len(commands)
        while waiting > (stamp != stamps[-1]) * (IN_FLIGHT - 1) * len(commands):
            if results := (await call.read()).results:
                assert results[-1].reports[0].exec_type in (ExecType.NEW, ExecType.CANCELED)
                waiting -= len(results)
    call.cancel()


def _itch(raws, path):
    """Rates from event batches to messages, and on to packets stored for retransmission."""
    from exchange.services.itch.feed import ItchFeed
    from exchange.services.itch.message_log import SCHEMA, MessageLog

    feed, cache = ItchFeed(MarketImage()), LocalCache(path, SCHEMA)
    log, begun = MessageLog(cache.db, "BENCHMARK0", 5_000_000), time.process_time()
    blocks = [feed.apply(EventBatch(raw)) for raw in raws]
    encoded = time.process_time()
    for block in blocks:
        log.append(block)
    cache.db.commit()
    assert len(feed.listed) == 10
    return [log.next_sequence / (end - begun) for end in (encoded, time.process_time())]


async def _products(raws, directory):
    cache, begun = LocalCache(directory / "tape", tape.SCHEMA), time.process_time()
    market = MarketProducts(ProductState(), tape.Tape(cache.db))
    for raw in raws:
        market.fold([EventBatch(raw)])
    cache.db.commit()
    return market.seq / (time.process_time() - begun)


def _history(report, raws, path, repeats):
    """The same events again and again, renumbered, to see whether memory grows with length."""
    from exchange.services.history.writer import HistoryWriter

    writer, memory, begun = HistoryWriter(LocalFiles(path)), [], time.process_time()
    for raw in raws * repeats:
        first_seq = (writer.market.seq + 1).to_bytes(8, "little")
        writer.add([EventBatch(raw[:24] + first_seq + raw[32:])])
        memory.append(psutil.Process().memory_info().rss)
    writer.flush()
    events, size = writer.stored_seq, sum(one.stat().st_size for one in path.rglob("*.parquet"))
    report.rate(
        "marketdata.history.events_per_s",
        [events / (time.process_time() - begun)],
        note=f"{events} events",
    )
    report.value("marketdata.history.bytes_per_event", [size / events], "bytes")
    for name, samples in (("early", memory[: len(memory) // 5]), ("late", memory)):
        report.value(
            f"marketdata.history.memory_{name}",
            [max(samples)],
            "bytes",
            "with the benchmark's own data",
        )
