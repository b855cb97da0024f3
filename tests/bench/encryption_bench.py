"""The cost of encryption at rest: one load on a plain and an encrypted node, in turns."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from contextlib import ExitStack

import psutil

from chaos.rig.process import NodeProcess
from exchange.feeds.index.event_index import SETTLE_PERIOD_S
from storage.encryption.master_key import FileKey
from tests.bench.load_client import Load, run_load
from tests.bench.pipeline_bench import load_of
from tests.bench.served_node import MEMBERS, set_up


def bench_encryption(report, directory, *, quick):
    """`encryption.n1000.*` and `n1.*`: orders a second, and the node's CPU for each."""
    key = FileKey(str(directory / "master.key"))
    key.generate()
    loads = [load_of(1000, 8000)] if quick else [load_of(1000, 160_000), Load(1, 500, 1)]
    with ExitStack() as stack:
        nodes = {}
        for name, settings in ("plain", {}), ("encrypted", {"encryption": {"key": key.source}}):
            nodes[name] = node = NodeProcess(directory / name, settings)
            node.start()
            stack.callback(node.kill)
            node.wait_serving()
            asyncio.run(set_up(node.endpoint))
        seed = 1
        for load in loads:
            rates, costs = defaultdict(list), defaultdict(list)
            for turn in range(1 if quick else 8):
                seed += len(MEMBERS)
                for name in sorted(nodes, reverse=bool(turn % 2)):
                    rate, cost = _measure(nodes[name], load._replace(runs=1, seed=seed))
                    rates[name].append(rate)
                    costs[name].append(cost)
            for name in nodes:
                prefix = f"encryption.n{load.size}.{name}"
                report.rate(f"{prefix}.orders_per_s", rates[name])
                report.value(f"{prefix}.cpu_per_order", costs[name], "ns")


def _measure(node, load):
    process = psutil.Process(node.pid)
    before = sum(process.cpu_times()[:2])
    (run,) = run_load(node.endpoint, load)
    time.sleep(SETTLE_PERIOD_S)  # the event index is written later
    spent = sum(process.cpu_times()[:2]) - before
    return run.rate, 1e9 * spent / (load.size * load.messages * len(MEMBERS))
