"""What replication costs: a cluster of four processes against one node, and the stream alone.

Orders go to both in turns, TURN at a time, so that what else the machine does falls on both. All
four nodes and the client share the machine. `replicated.p50_over_single` is the ratio that the
project limits to 1.6, `replicated.throughput_share` the one that it wants above 0.7. Messages come
for longer than followers may fall behind, and each turn begins once they have caught up: otherwise
they would work in the turn of the one node.

Throughput is what a system gives when it never waits for its client, so FULL messages are in flight
on both. With FEW one node is as fast, while the cluster, whose answers take longer, idles for a
tenth of the time: `replicated.throughput_share_few` shows what such a client gets. Both are
measured with the Python client, which takes a core for itself and holds the one node back;
`replicated.throughput_share_bytes` is the share under a load that does not.

The stream alone has no engine: two replicators with TLS links, journals and fsync, in this process,
so both share one interpreter.
"""

from __future__ import annotations

import asyncio
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from operator import truediv
from pathlib import Path

from chaos.rig.cluster import Cluster
from chaos.rig.process import SERVE
from chaos.rig.site import loopback
from exchange.client import AsyncClient
from exchange.node.composition import SWITCH_INTERVAL_S
from replication.identity import DR
from tests.bench.figures import Report
from tests.bench.load_client import run_load
from tests.bench.pipeline_bench import ORDERS, RUNS, closed_loop, load_of
from tests.bench.served_node import MEMBERS, OrderFlow, served_node, set_up
from tests.bench.stream_pair import StreamPair

TURN = 50
WARM_UP = 50
TURNS = 15
REST_S = 0.5
MESSAGE_COMMANDS = 1000
FULL = 8
FEW = 4
ENTRY_BYTES = 64 * 1024


def bench_replicated(report: Report, directory: Path, *, quick: bool) -> None:
    """`replicated.*`: single orders, 1000 commands a message, and the stream without engine.

    And `pipeline.replicated.*`: what `pipeline.single.*` is, on the cluster;
    `pipeline.pair.*`: the same once the DR node is gone, with primary, standby and arbiter.
    """
    rounds, messages, turns = (100, 2, 1) if quick else (2_000, 100, TURNS)
    with (
        served_node(directory / "alone") as node,
        served_cluster(directory / "cluster") as cluster,
    ):
        alone, replicated = asyncio.run(_orders(node.endpoint, cluster.endpoints, rounds))
        full, few = (
            asyncio.run(_messages(node.endpoint, cluster.endpoints, count, messages, window))
            for window, count in ((FULL, turns), (FEW, -(-turns // 3)))
        )
        primary = asyncio.run(primary_of(cluster))
        of_one = _bytes(report, "alone", node.endpoint, 0, quick=quick)
        of_four = _bytes(report, "replicated", primary, 0, quick=quick)
        for process in cluster.processes.values():
            if process.node.kind == DR:
                process.kill()
        _bytes(report, "pair", primary, len(MEMBERS), quick=quick)
    report.latency("replicated.alone", alone, "OrderSession, one order a message, one node")
    report.latency("replicated.single", replicated, "the same on the cluster, in turns with it")
    ratio = statistics.median(replicated) / statistics.median(alone)
    report.value("replicated.p50_over_single", [ratio], "ratio", note="cluster over one node, p50")
    one, four = full
    report.rate("replicated.n1000.alone.orders_per_s", one, note=f"one node, {FULL} in flight")
    report.rate("replicated.n1000.orders_per_s", four, note="cluster, in turns with it")
    for name, rates, window in (("share", full, FULL), ("share_few", few, FEW)):
        share = statistics.median(map(truediv, rates[1], rates[0], strict=False))
        note = f"cluster over one node, turn by turn; Python client, {window} messages in flight"
        report.value(f"replicated.throughput_{name}", [share], "ratio", note=note)
    note = "the same of bytes made before: the client takes little of the machine"
    report.value("replicated.throughput_share_bytes", [of_four / of_one], "ratio", note=note)
    _stream(report, directory, quick=quick)


@contextmanager
def served_cluster(directory: Path, serve=SERVE) -> Iterator[Cluster]:
    """A cluster of processes that is whole, set up; killed at the end.

    Its clocks cannot be bent: a chaos run looks for a file at each stamp, which would count too.
    """
    site = loopback(directory, relayed=False)._replace(tables_of=lambda _: {})
    with Cluster(directory, site=site, serve=serve) as cluster:
        cluster.start()
        asyncio.run(_whole(cluster))
        asyncio.run(set_up(cluster.endpoints))
        yield cluster


def _bytes(report: Report, name: str, endpoint: str, seed: int, *, quick: bool) -> float:
    """`pipeline.NAME.*`; orders a second with MESSAGE_COMMANDS in a message."""
    medians = {}
    for size, orders in ORDERS.items():
        load = load_of(size, orders // 40 if quick else orders // 2)
        runs = run_load(endpoint, load._replace(runs=1 if quick else RUNS, seed=seed + size))
        note = (
            f"bytes made before, {len(MEMBERS)} streams, {load.window} messages in flight on each"
        )
        rates = [run.rate for run in runs]
        report.rate(f"pipeline.{name}.n{size}.orders_per_s", rates, note=note)
        medians[size] = statistics.median(rates)
    return medians[MESSAGE_COMMANDS]


async def primary_of(cluster: Cluster) -> str:
    try:
        return cluster.processes[(await cluster.wait_primary()).primary].endpoint
    finally:
        await cluster.close()


async def _whole(cluster: Cluster) -> None:
    try:
        await cluster.wait_whole()
    finally:
        await cluster.close()


async def _orders(alone: str, cluster: str, rounds: int) -> tuple[list[int], list[int]]:
    samples: tuple[list[int], list[int]] = ([], [])
    async with (
        AsyncClient(alone, member=MEMBERS[0], timeout=60) as one,
        AsyncClient(cluster, member=MEMBERS[0], timeout=60) as many,
        one.order_session() as first,
        many.order_session() as second,
    ):
        flows = (OrderFlow("s", 1), OrderFlow("s", 1))
        sessions = (first, second)
        for turn in range(-(-(rounds + WARM_UP) // TURN)):
            for session, flow, kept in zip(sessions, flows, samples, strict=True):
                for _ in range(TURN):
                    began = time.perf_counter_ns()
                    await session.send([flow.next()])
                    if turn * TURN >= WARM_UP:
                        kept.append(time.perf_counter_ns() - began)
    return samples


async def _messages(
    alone: str, cluster: str, turns: int, messages: int, window: int
) -> tuple[list[float], list[float]]:
    rates: tuple[list[float], list[float]] = ([], [])
    async with (
        AsyncClient(alone, member=MEMBERS[1], timeout=60) as one,
        AsyncClient(cluster, member=MEMBERS[1], timeout=60) as many,
        one.order_session() as first,
        many.order_session() as second,
    ):
        flow = OrderFlow(f"t{window}", 2)
        for _ in range(turns):
            tape = [flow.take(MESSAGE_COMMANDS) for _ in range(messages)]
            for session, kept in zip((first, second), rates, strict=True):
                began = time.perf_counter()
                await closed_loop(session, tape, window)
                kept.append(messages * MESSAGE_COMMANDS / (time.perf_counter() - began))
                await asyncio.sleep(REST_S)
    return rates


def _stream(report: Report, directory: Path, *, quick: bool) -> None:
    count = 100 if quick else 2_000
    interval_s = sys.getswitchinterval()
    sys.setswitchinterval(SWITCH_INTERVAL_S)  # as a node does
    try:
        _stream_of(report, directory / "stream", count)
    finally:
        sys.setswitchinterval(interval_s)


def _stream_of(report: Report, directory: Path, count: int) -> None:
    with StreamPair(directory) as pair:
        pair.commit(WARM_UP, 200)
        samples = pair.commit(count, 200)
        report.latency("replicated.stream.commit", samples, "200 bytes, durable on both nodes")
        began = time.perf_counter()
        pair.pipeline(count, ENTRY_BYTES)
        size = count * ENTRY_BYTES / 1e6
        rate = size / (time.perf_counter() - began)
        note = f"entries of {ENTRY_BYTES} bytes, pipelined, durable on both nodes"
        report.rate("replicated.stream.rate", [rate], "MB/s", note)
