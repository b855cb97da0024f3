"""The venue benchmark's load (margin accounts, fees) on a primary, a standby and an arbiter."""

from __future__ import annotations

import asyncio
import itertools
import time
from functools import partial

import psutil

from chaos.rig.process import SERVE
from exchange.feeds.index.event_index import SETTLE_PERIOD_S
from replication.identity import DR
from tests.bench.load_client import run_load
from tests.bench.pipeline_bench import ORDERS, load_of
from tests.bench.replicated_bench import primary_of, served_cluster
from tests.bench.served_node import MEMBERS
from tests.bench.venue_bench import INSTRUMENTS, SIZE, set_up_venue
from tests.released_build import given_tree, released_serve

TITLE = "Replicated, with risk checks: elapsed nanoseconds per order"


def contenders(_options, folder, stack):
    builds, found = {"Lockstep": SERVE}, {}
    if given_tree("0.1.0"):
        builds["0.1.0"] = released_serve("0.1.0")
    for name, serve in builds.items():
        cluster = stack.enter_context(served_cluster(folder / name, serve))
        asyncio.run(set_up_venue(cluster.endpoints))
        nodes = []
        for process in cluster.processes.values():
            if process.node.kind == DR:
                process.kill()
            else:
                nodes.append(psutil.Process(process.pid))
        found[name] = partial(_measure, cluster, nodes, itertools.count(1, len(MEMBERS)))
    return found


def _measure(cluster, nodes, seeds):
    load = load_of(SIZE, ORDERS[SIZE])._replace(instruments=INSTRUMENTS, seed=next(seeds))
    endpoint, before = asyncio.run(primary_of(cluster)), _cpu_seconds(nodes)
    (run,) = run_load(endpoint, load)
    time.sleep(2 * SETTLE_PERIOD_S)  # the standby and the event index follow later
    cpu_ns = (_cpu_seconds(nodes) - before) * 1e9 / run.orders
    return 1e9 / run.rate, f"{run.rate:,.0f} orders/s, CPU of all nodes {cpu_ns:,.0f} ns"


def _cpu_seconds(nodes):
    return sum(sum(node.cpu_times()[:4]) for node in nodes)
