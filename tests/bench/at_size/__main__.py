"""Compare the default exchange at two sizes.

A size is a number of instruments. Each comes with 100 funded accounts, 50 users and 1,000 past
orders, all of one trading day. A size is filled once and kept in --directory. Every run measures a
copy of it, so runs start from the same state. With under 40 GB of memory, measure size 10000 in two
runs: --setup single, and --setup bare-cluster for the failover.
Under `nice` on a busy machine, the consumers get too little CPU to keep their leases.

    python -m tests.bench.at_size
    python -m tests.bench.at_size pages sign-in --sizes 10 100
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.bench.at_size.filling import fill
from tests.bench.at_size.kept_venue import started
from tests.bench.at_size.population import Size
from tests.bench.at_size.rows import ROWS, timed
from tests.bench.machine import machine
from tests.bench.whole.venue import SETUPS


def parse(arguments):
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    add("rows", nargs="*", metavar="ROW", help=f"{', '.join(ROWS)}; default: all")
    add("--sizes", type=int, nargs="+", default=[1000, 10_000], metavar="INSTRUMENTS")
    add("--setup", choices=SETUPS, default="cluster", help="bare = without services")
    add("--fill-only", action="store_true", help="measure nothing")
    add("--directory", type=Path, default=Path("var/bench/at-size"), help="for data and figures")
    options = parser.parse_args(arguments)
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no row is named {unknown.pop()}; there are {', '.join(ROWS)}")
    if min(options.sizes) < 2:
        parser.error("a size needs at least 2 instruments")
    return options


def measure(filled, size, setup, rows):
    """Yields the name and value of each figure. Restart and memory are always measured."""
    with tempfile.TemporaryDirectory(dir=filled.parent) as folder:
        data = Path(folder, "data")
        subprocess.check_call(["cp", "-a", "--reflink=auto", filled, data])
        os.sync()
        yield "disk, MB", sum(file.stat().st_blocks for file in data.rglob("*")) * 512 / 1e6
        with started(data, setup) as venue:
            wall_s = venue.start_s + timed(venue, venue.settle)[0]
            yield from _times("restart", wall_s, venue.total_cpu_s())
            memory = venue.memory_mb()
            for name, value in {**memory, "all": sum(memory.values())}.items():
                yield f"memory of {name}, MB", value
            for row in (row for name, row in ROWS.items() if name in rows):
                for figure in row(venue, size):
                    yield from _times(*figure)


def _times(name, wall_s, cpu_s):
    return (f"{name}, ms", wall_s * 1e3), (f"{name}, CPU ms", cpu_s * 1e3)


def main(arguments=None):
    options, figures = parse(arguments), {}
    directory = options.directory.resolve()
    directory.mkdir(parents=True, exist_ok=True)
    setup, rows = SETUPS[options.setup], options.rows or ROWS
    for count in options.sizes:
        data, size = directory / f"{options.setup}-{count}", Size(count)
        print(f"{count:,} instruments, {size.accounts:,} accounts, {size.orders:,} orders")
        fill(data, size, setup)
        for name, value in () if options.fill_only else measure(data, size, setup, rows):
            values = figures.setdefault(name, {})
            first = next(iter(values.values()), 0)
            print(f"  {name}: {value:,.1f}" + (f" = {value / first:.1f} x" if first else ""))
            values[count] = value
    if figures:
        written = {"machine": machine(directory), **figures}
        (directory / "at_size.json").write_text(json.dumps(written, indent=1) + "\n")


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it stops its exchange
    main()
