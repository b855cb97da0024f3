"""Replicated OUCH over the floor, with new orders alone and with a market maker's mix.

The exchange is `exchange up --auth --edition 0.6 --no-services`, with 32 sessions on funded cash
accounts. It takes turns with the floor, each newly started and alone on the machine. A reject, a
missing answer or a standby that falls out of sync ends the run. Needs Linux and g++.

    python -m tests.bench.ouch_bench
    python -m tests.bench.ouch_bench lone rate --mix new --set cpu.busy_poll_us=200
    python -m tests.bench.ouch_bench rate --mix maker --hold 60
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
import time
import tomllib
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import NamedTuple

from exchange.errors import OperatorFault
from tests.bench.figures import Report
from tests.bench.machine import machine
from tests.bench.whole.programs import Load, running_floor
from tests.bench.whole.venue import Setup, running


class Row(NamedTuple):
    load: Load
    field: str
    figure: str
    unit: str
    target: str


ROWS = {
    "lone": Row(Load("ouch", 1.5, window=0), "p50_ms", "p50_ms", "ms", "at most 1.6"),
    "rate": Row(Load("ouch", 1.5), "rate", "requests_per_s", "1/s", "at least 0.5"),
    "tail": Row(Load("ouch", 2, rate=1200), "p99_ms", "p99_ms", "ms", "at most 3"),
}
MIXES = ("new", "maker")
SETUP = Setup(services=False, funded=True)
RUNS, WARM_UP_S, SETTLE_S = 3, 0.3, 60
REQUESTS_PER_TRADE_MAX = 200


def bench_ouch(report: Report, directory: Path, *, quick: bool) -> None:
    """`ouch.MIX.ROW.*` and `ouch.maker_over_new`."""
    if sys.platform != "linux" or not shutil.which(os.environ.get("CXX", "g++")):
        report.skip("ouch", "needs Linux and g++")
        return
    loads = _loads(ROWS, MIXES, WARM_UP_S if quick else None)
    _compare(report, loads, SETUP, directory, 1 if quick else RUNS)


def _loads(rows, mixes, seconds):
    return {
        (row, mix): ROWS[row].load._replace(mix=mix, seconds=seconds or ROWS[row].load.seconds)
        for row in rows
        for mix in mixes
    }


def _warm_up(run, loads):
    for load in _loads(["rate"], dict.fromkeys(mix for _, mix in loads), WARM_UP_S).values():
        run(load)


def _settle(venue):
    """The register's version, once no order is open and every copy has caught up."""
    deadline = time.monotonic() + SETTLE_S
    while True:
        status = venue.client.status()
        copies = [node for node in status.nodes if node.kind != "arbiter"]
        is_whole = all(x.connected and (x.in_sync or x.kind == "dr") for x in copies)
        if is_whole and not any(x.open_orders or x.lag_entries for x in copies):
            return status.register.version
        if time.monotonic() > deadline:
            raise TimeoutError(f"the cluster is not whole and without open orders: {status}")
        time.sleep(0.05)


def _measure(venue, row, load):
    register, before = _settle(venue), venue.cpu_s()
    result = venue.run_unwatched(load)
    spent = {name: value - before[name] for name, value in venue.cpu_s().items()}
    if _settle(venue) != register:
        raise RuntimeError(f"the primary or standby changed under load: {venue.client.status()}")
    if result.trades < result.orders // REQUESTS_PER_TRADE_MAX:
        raise RuntimeError(f"only {result.trades} trades in {result.orders} requests")
    cpu = ", ".join(f"{name} {value * 1e6 / result.orders:.0f}" for name, value in spent.items())
    _show(f"lockstep, {row}, {load.mix}: {result}, {result.trades:,} trades")
    _show(f"  CPU per request, us: {cpu}, client {result.client_us:.0f}")
    return result


def _compare(report, loads, setup, directory, runs):
    floor, ours = defaultdict(list), defaultdict(list)
    for _ in range(runs):
        with running_floor(2, directory) as run:
            _warm_up(run, loads)
            for (row, mix), load in loads.items():
                floor[row, mix].append(getattr(result := run(load), ROWS[row].field))
                _show(f"floor, {row}, {mix}: {result}")
        with running(None, setup, directory) as venue:
            _warm_up(venue.run_unwatched, loads)
            for (row, mix), load in loads.items():
                ours[row, mix].append(getattr(_measure(venue, row, load), ROWS[row].field))
    for (row, mix), samples in ours.items():
        name, base = f"ouch.{mix}.{row}", median(floor[row, mix])
        add = report.rate if row == "rate" else report.value
        add(f"{name}.{ROWS[row].figure}", samples, ROWS[row].unit, peers={"floor": base})
        note = f"target: {ROWS[row].target}" if mix == "new" else ""
        add(f"{name}.over_floor", [median(samples) / base], "ratio", note)
    if all(("rate", mix) in ours for mix in MIXES):
        share = median(ours["rate", "maker"]) / median(ours["rate", "new"])
        report.rate("ouch.maker_over_new", [share], "ratio", "target: at least 0.8")


def _hold(loads, setup, directory):
    (((row, _), load),) = loads.items()
    with running(None, setup, directory) as venue:
        _warm_up(venue.run_unwatched, loads)
        _settle(venue)
        pids = venue.pids()
        for node in venue.client.status().nodes:
            print(f"{node.role} {node.name} pid {pids[f'node {node.name}']} {node.endpoint}")
        print(f"data {venue.data.resolve()}", flush=True)
        _measure(venue, row, load)


def _show(text):
    print(text, file=sys.stderr, flush=True)


def _parse(arguments):
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("rows", nargs="*", metavar="ROW", help="lone (1 in flight), rate (32), tail (1,200/s)")
    add("--mix", choices=MIXES, help="default: both, or new with --hold")
    add("--runs", type=int, default=RUNS, help="the medians are reported")
    add("--seconds", type=float, help="of each measurement")
    add("--hold", type=float, metavar="SECONDS", help="print the pids and keep one load going")
    add("--set", action="append", default=[], metavar="KEY=VALUE", help="for every node.toml")
    add("--directory", type=Path, default=Path("var/bench"), help="for data and ouch.json")
    options = parser.parse_args(arguments)
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no row is named {unknown.pop()}; there are {', '.join(ROWS)}")
    if any(x is not None and x <= 0 for x in (options.runs, options.seconds, options.hold)):
        parser.error("--runs, --seconds and --hold must be above 0")
    if options.hold and len(options.rows) != 1:
        parser.error("--hold needs exactly one row")
    try:
        tomllib.loads("\n".join(options.set))
    except tomllib.TOMLDecodeError as error:
        parser.error(f"--set takes TOML, such as 'cpu.cores=\"0-1\"': {error}")
    return options


def main(arguments=None):
    options = _parse(arguments)
    options.directory.mkdir(parents=True, exist_ok=True)
    setup = SETUP._replace(settings=tuple(options.set))
    if options.hold:
        _hold(_loads(options.rows, [options.mix or "new"], options.hold), setup, options.directory)
        return
    loads = _loads(options.rows or ROWS, [options.mix] if options.mix else MIXES, options.seconds)
    report = Report(machine(options.directory))
    report.begin("ouch", quick=False)
    _compare(report, loads, setup, options.directory, options.runs)
    print(report.table())
    report.write(options.directory / "ouch.json")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it stops its exchange
    try:
        main()
    except OperatorFault as fault:
        sys.exit(str(fault))
