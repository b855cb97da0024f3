"""Run contenders in turns on the same input, print the medians, and draw them.

    python -m tests.bench.comparison library --tape FILE     (Python 3.12, matching-engine 0.1.1)
    python -m tests.bench.comparison engine --tape FILE --cpptrader PROGRAM
    python -m tests.bench.comparison margin
    python -m tests.bench.comparison replicated
    python -m tests.bench.comparison latency

FILE is a workload of github.com/flash1-dev/matching-engine-benchmark. `PROGRAM FILE` must replay it
and print its CPU seconds and number of trades. LOCKSTEP_RELEASED_BUILD adds release 0.1.0.
"""

from __future__ import annotations

import argparse
import importlib
import statistics
import tempfile
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

from tests.bench.comparison.chart import bar_chart


def main(arguments=None):
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("row", choices=("library", "engine", "margin", "replicated", "latency"))
    parser.add_argument("--tape", type=Path, metavar="FILE")
    parser.add_argument("--cpptrader", metavar="PROGRAM")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--plot", type=Path, metavar="SVG")
    options = parser.parse_args(arguments)
    if options.row in {"library", "engine"} and not options.tape:
        parser.error(f"{options.row} needs --tape")
    row = importlib.import_module(f"tests.bench.comparison.{options.row}")
    samples = defaultdict(list)
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        contenders = row.contenders(options, Path(folder), stack)
        for _ in range(options.runs):
            for name, run in contenders.items():
                nanoseconds, note = run()
                samples[name].append(nanoseconds)
                print(f"  {name}: {nanoseconds:,.0f} ns, {note}", flush=True)
    for name, values in samples.items():
        print(f"{name}: median {statistics.median(values):,.0f} ns")
    if options.plot:
        options.plot.write_text(bar_chart(row.TITLE, samples), encoding="utf-8")


if __name__ == "__main__":
    main()
