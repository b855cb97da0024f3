"""A passive strategy on Databento's ESH4 file: time and fills beside peers, and memory.

python -m tests.bench.backtest_bench FILE [--peers PYTHON] [--memory]
"""

from __future__ import annotations

import argparse
import json
import subprocess
import tempfile
from collections import Counter
from pathlib import Path

import psutil

from exchange.backtest import Backtest, Strategy, open_recordings
from tests.bench import backtest_peers
from tests.bench.backtest_peers import LATENCY_NS, START_NS, STEP_NS, best_of


class Probe(Strategy):
    """Joins both best prices with one lot for four seconds in every eight."""

    interval = STEP_NS

    def on_start(self):
        self.steps, self.sent = 0, []

    def on_timer(self):
        self.steps += 1
        for order in self.orders():
            self.cancel(order)
        for symbol in self.contracts if self.steps % 2 else ():
            for side, levels in zip(("buy", "sell"), self.book(symbol), strict=True):
                self.sent += [self.submit(symbol, side, 1, x.price, post_only=True) for x in levels]


def run(path):
    """The price and the fill time of each order."""
    backtest = Backtest(open_recordings(path), feed_latency=0, order_latency=LATENCY_NS)
    probe = Probe()
    filled = {x.order: x.ts_ns for x in backtest.run(probe, start_ns=START_NS).fills}
    return [[float(x.price), filled.get(x.number, 0)] for x in probe.sent]


def peer(python, name, path):
    output = subprocess.check_output([python, "-P", backtest_peers.__file__, name, path])
    return json.loads(output.splitlines()[-1])


def difference(ours, theirs):
    if ours[0] != theirs[0]:
        return "another price"
    if bool(ours[1]) != bool(theirs[1]):
        return "filled only here" if ours[1] else "filled only there"
    return "same" if ours == theirs else "earlier here" if ours < theirs else "later here"


def memory(count):
    """Peak resident megabytes while orders come and go, 1,000 messages a second."""
    with tempfile.TemporaryDirectory() as folder:
        path, process, peak = Path(folder, "A_message.csv"), psutil.Process(), []
        with path.open("w") as file:
            file.writelines(
                f"{n / 1000},{1 + n % 2 * 2},{n // 2 + 1},5,9900,1\n" for n in range(count)
            )
        backtest = Backtest(open_recordings(path))
        backtest.run(Strategy(), progress=lambda _: peak.append(process.memory_info().rss))
    return max(peak) >> 20


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file")
    parser.add_argument("--peers", help="a Python with hftbacktest, databento and nautilus_trader")
    parser.add_argument("--memory", action="store_true")
    args = parser.parse_args()
    print(f"lockstep: {best_of(lambda: run(args.file)):.3f} s")
    if args.peers:
        theirs = peer(args.peers, "hftbacktest", args.file)
        print(
            "orders:",
            dict(Counter(map(difference, run(args.file), theirs.pop("orders"), strict=False))),
        )
        print("hftbacktest:", theirs)
        print("nautilus_trader:", peer(args.peers, "nautilus", args.file))
    for count in (300_000, 3_000_000) if args.memory else ():
        print(f"{count:,} messages: {memory(count)} MB")


if __name__ == "__main__":
    main()
