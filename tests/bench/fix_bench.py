"""The FIX gateway as a process before one node: latency, throughput, memory of 500 sessions."""

from __future__ import annotations

import asyncio
import time

import psutil
import uvloop

from cli.local.ports import free_port
from exchange.client import AsyncClient, decimal_price
from exchange.protocols.fix.codec import FIX44, fields, frame, timestamp, to_wire
from tests.bench.served_node import MEMBERS, SYMBOL, OrderFlow, served_node
from tests.exchange.services.fix.rig import Trader, gateway_process


def body(order):
    return fields(
        *((11, order.cl_ord_id), (55, order.symbol), (54, order.side), (38, order.order_qty)),
        *((40, 2), (44, decimal_price(order.price)), (59, 0 if order.time_in_force == 1 else 3)),
        *((2964, 2), (60, timestamp(time.time()))),
    )


async def latency(report, endpoint, fix, count):
    """Alternate between FIX and the gRPC stream, so that both meet the same load."""
    flow, by_fix, by_grpc = OrderFlow("l", 1, ("buy",)), [], []
    async with AsyncClient(endpoint, member="m2") as client, client.order_session() as session:
        for _ in range(count):
            order = flow.next()
            text, start = body(order), time.perf_counter_ns()
            fix.session.send("D", text)
            while (await fix.inbox.get())[11] != order.cl_ord_id:
                pass
            by_fix.append(time.perf_counter_ns() - start)
            await asyncio.sleep(0.002)
            start = time.perf_counter_ns()
            await session.send([order])
            by_grpc.append(time.perf_counter_ns() - start)
            await asyncio.sleep(0.002)
    await fix.logout()
    report.latency("one order by FIX", by_fix)
    report.latency("one order by gRPC stream", by_grpc)


async def throughput(report, gateway, port, key, count):
    flow = OrderFlow("t", 2)
    bodies = [("A", fields((98, 0), (108, 0), (553, key[0]), (554, key[1])))]
    bodies += [("D", body(flow.next())) for _ in range(count)]
    header = fields((49, "LOAD"), (52, timestamp(time.time())), (56, "LOCKSTEP"))
    frames = [f"35={kind}\x0134={n}\x01{header}{text}" for n, (kind, text) in enumerate(bodies, 1)]
    data = to_wire("".join(frame(FIX44, text) for text in frames))
    reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=1 << 28)
    start, cpu = time.perf_counter(), sum(gateway.cpu_times()[:2])
    writer.write(data)
    answers = await reader.readuntil(b"\x0111=t%d\x01" % count)
    seconds, cpu = time.perf_counter() - start, sum(gateway.cpu_times()[:2]) - cpu
    writer.close()
    assert answers.count(b"\x01150=0\x01") == count
    report.value("FIX orders, pipelined", [count / seconds], "1/s")
    report.value("FIX orders per gateway CPU second", [count / cpu], "1/s")
    report.value("FIX reports per order", [answers.count(b"\x0135=8\x01") / count], "")


async def measure(report, directory, endpoint, quick):
    async with AsyncClient(endpoint, operator="bench") as admin:
        made = [await admin.create_api_key(member=member) for member in MEMBERS]
    keys, port = [(each.key, each.secret) for each in made], free_port()
    address, sessions = f"127.0.0.1:{port}", 5 if quick else 500
    async with gateway_process(directory / "fix", endpoint, port, "companions=false") as process:
        gateway = psutil.Process(process.pid)
        await latency(
            report, endpoint, await Trader(address, keys[0]).logon(), 20 if quick else 500
        )
        await throughput(report, gateway, port, keys[2], 500 if quick else 50_000)
        for number in range(sessions):
            fix = await Trader(address, keys[number % len(keys)], f"S{number}").logon()
            await fix.ask(f"35=D|11=s{number}|55={SYMBOL}|54=1|38=1|40=2|44=60", "150=0")
        report.value(f"gateway with {sessions} sessions", [gateway.memory_info().rss / 1e6], "MB")


def bench_fix(report, directory, *, quick):
    with served_node(directory / "fix-node") as node:
        uvloop.run(measure(report, directory, node.endpoint, quick))
