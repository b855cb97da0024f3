"""Start `exchange up` and load it from many sessions, one order per message.

This build, release 0.5.0 and a contender such as the floor (floor.cpp) take turns, each alone on
the machine. The release comes from LOCKSTEP_RELEASED_BUILD, or is built from git history. Needs
Linux and g++, and for one row libquickfix-dev.

    python -m tests.bench.whole
    python -m tests.bench.whole curve --recommended --alone --runs 3 --plot latency.svg
    python -m tests.bench.whole sustained --alone --rate 20000 --seconds 10
"""

from __future__ import annotations

import argparse
import json
import signal
import sys
from collections import defaultdict
from pathlib import Path
from statistics import median

from tests.bench.machine import machine
from tests.bench.whole.chart import latency_chart
from tests.bench.whole.programs import program
from tests.bench.whole.rows import PROTOCOLS, RELEASE, ROWS, THIS
from tests.bench.whole.venue import RECOMMENDED, SETUPS
from tests.released_build import optimised_tree


def parse(arguments):
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="rows:\n" + "\n".join(f"  {name:<14}{row.__doc__}" for name, row in ROWS.items()),
        formatter_class=argparse.RawTextHelpFormatter,
    )
    add = parser.add_argument
    add("rows", nargs="*", metavar="ROW", help="default: all")
    add("--alone", action="store_true", help="leave the release out")
    add("--recommended", action="store_true", help="the newest edition, keys and cash accounts")
    add(
        "--fix-database", metavar="URL", help="an empty PostgreSQL database for FIX; one run, alone"
    )
    add("--plot", type=Path, metavar="SVG", help="draw the row `curve`")
    add("--runs", type=int, default=1, help="of each row; the medians are reported")
    add("--seconds", type=float, help="of each measurement")
    add("--rate", type=float, default=0, help="of the open loop; `sustained` then tries no other")
    add("--half", action="store_true", help="halve the rates of `speed`, `stalls` and `burst`")
    add("--orders", type=int, default=200_000, help="of `cpu`")
    add("--protocol", dest="protocols", action="append", choices=PROTOCOLS)
    add("--setup", choices=SETUPS, help="instead of the row's own; bare = without services")
    add("--directory", type=Path, default=Path("var/bench"), help="for data and whole.json")
    options = parser.parse_args(arguments)
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no row is named {unknown.pop()}; there are {', '.join(ROWS)}")
    if options.half and options.rate:
        parser.error("give either --half or --rate")
    if options.plot and "curve" not in (options.rows or ROWS):
        parser.error("--plot needs the row curve")
    options.setup = SETUPS.get(options.setup)
    if options.recommended:
        options.setup = (options.setup or RECOMMENDED)._replace(funded=True)
    if options.fix_database:
        settings = (f"fix.database = {json.dumps(options.fix_database)}",)
        options.setup = (options.setup or RECOMMENDED)._replace(service_settings=settings)
        options.alone = True
    options.builds = {THIS: None} | ({} if options.alone else {RELEASE: optimised_tree(RELEASE)})
    return options


def summary(samples, reference):
    medians = {name: median(values) for name, values in samples.items()}
    base = medians.get(reference)
    return "; ".join(
        f"{name} {value:,.{0 if value >= 100 else 2}f}"
        + (f" = {value / base:.3g} x {reference}" if base and name != reference else "")
        for name, value in medians.items()
    )


def main(arguments=None):
    options = parse(arguments)
    options.directory.mkdir(parents=True, exist_ok=True)
    for name in ("load", "floor"):
        program(name)
    figures, references = defaultdict(lambda: defaultdict(list)), {}
    try:
        for name in options.rows or ROWS:
            for _ in range(options.runs):
                print(f"{name}: {ROWS[name].__doc__}")
                for figure, contender, value, reference in ROWS[name](options):
                    figures[figure][contender].append(value)
                    references[figure] = reference
    finally:
        for figure, samples in figures.items():
            print(f"{figure}: {summary(samples, references[figure])}")
        written = {"machine": machine(options.directory), **figures}
        (options.directory / "whole.json").write_text(json.dumps(written, indent=1) + "\n")
    if options.plot:
        options.plot.write_text(latency_chart(figures), encoding="utf-8")


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it stops its exchange
    main()
