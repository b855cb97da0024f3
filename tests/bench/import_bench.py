"""Time `exctl instrument import` into a new single node, from process start to exit."""

from __future__ import annotations

import subprocess
import sys
import time

import psutil

from tests.cli.conftest import running


def bench_import(report, where, *, quick):
    for count in (100,) if quick else (2_500, 5_000, 10_000):
        path = where / f"import-{count}.csv"
        rows = "".join(f"S{n},Equity,USD,0.01,100,{n + 1}.50\n" for n in range(count))
        path.write_text(f"Symbol,Asset Class,Currency,Tick Size,Lot Size,Reference Price\n{rows}")
        with running(where / f"import-{count}") as up:
            command = [sys.executable, "-m", "cli.exctl", "--endpoints", up.endpoint]
            before = _clocks(up.pid)
            subprocess.check_output([*command, "instrument", "import", path])
            for name, value in _clocks(up.pid).items():
                report.value(f"import.{count}.{name}_s", [value - before[name]], "s")


def _clocks(node):
    return {
        "elapsed": time.monotonic(),
        "client_cpu": sum(psutil.Process().cpu_times()[2:4]),
        "node_cpu": sum(psutil.Process(node).cpu_times()[:2]),
    }
