"""A grid of 40 orders that wakes every 100 ms, on Tardis level data, beside hftbacktest.

python -m tests.bench.replay_bench BOOK TRADES [--copies 10] [--peers PYTHON] [--memory]

The files are Binance's ETHUSDT perpetual. They are played several times in a row.
"""

from __future__ import annotations

import argparse
import gzip
import subprocess
import sys
import tempfile
from decimal import Decimal
from pathlib import Path

from exchange.backtest import Backtest, Strategy, open_recordings, save_events
from tests.bench.backtest_bench import peer
from tests.bench.backtest_peers import GRID_LEVELS, GRID_STEP, GRID_WAKE_NS, best_of

STEP, QTY = Decimal(str(GRID_STEP)), Decimal("0.01")
PEAK = """import sys
from tests.bench.replay_bench import *
run(open_recordings(*sys.argv[1:]))
print(Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0])"""


class Grid(Strategy):
    """Keeps an order at each multiple of a step near the best prices, as `hft_grid` does."""

    interval = GRID_WAKE_NS

    def on_start(self):
        (self.symbol,), self.rungs = self.contracts, {}

    def on_order(self, order):
        if order.status in {"filled", "canceled", "rejected"}:
            del self.rungs[int(order.price / STEP) * (1 if order.side == "buy" else -1)]

    def on_timer(self):
        bids, asks = self.book(self.symbol)
        if not (bids and asks):
            return
        bid, ask = int(bids[0].price / STEP), -int(asks[0].price / STEP) - 1
        wanted = {*range(bid - GRID_LEVELS, bid), *range(ask - GRID_LEVELS, ask)}
        for rung in self.rungs.keys() - wanted:
            self.cancel(self.rungs[rung])
        for rung in wanted.difference(self.rungs):
            side = "buy" if rung > 0 else "sell"
            self.rungs[rung] = self.submit(self.symbol, side, QTY, abs(rung) * STEP, post_only=True)


def run(recordings):
    return Backtest(recordings).run(Grid())


def repeated(paths, copies, folder):
    """The files with their rows so many times, each time later by their length."""
    files = [gzip.decompress(Path(path).read_bytes()).decode().splitlines() for path in paths]
    times = [int(lines[at].split(",")[3]) for lines in files for at in (1, -1)]
    span_us, made = max(times) - min(times) + 100_000, []
    for name, (heading, *lines) in zip(("book", "trades"), files, strict=True):
        made.append(Path(folder, f"{name}.csv.gz"))
        rows = [line.split(",", 4) for line in lines]
        with gzip.open(made[-1], "wt", 1) as file:
            file.write(heading + "\n")
            for n in range(0, copies * span_us, span_us):
                file.writelines(
                    f"{a},{b},{int(c) + n},{int(d) + n},{e}\n" for a, b, c, d, e in rows
                )
    return made


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs=2)
    parser.add_argument("--copies", type=int, default=10)
    parser.add_argument("--peers", help="a Python with hftbacktest")
    parser.add_argument("--memory", action="store_true")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        files, saved = repeated(args.files, args.copies, folder), Path(folder, "events.parquet")
        recordings = open_recordings(*files)
        save_events(recordings, saved)
        results = run(recordings)
        print(f"{results.messages:,} events, {results.orders:,} orders, {len(results.fills)} fills")
        convert, repeat = (
            best_of(lambda: open_recordings(*files), 3),
            best_of(lambda: run(recordings)),
        )
        reopen = best_of(lambda: open_recordings(saved), 3)
        print(f"convert {convert:.3f} s, run {repeat:.3f} s, open the Parquet file {reopen:.3f} s")
        if args.peers:
            theirs = peer(args.peers, "grid", folder)
            both = (convert + repeat) / (theirs["convert"] + theirs["run"])
            print(f"hftbacktest: {theirs}\nconvert and run: {both:.2f} times (target 2)")
            print(f"repeat run: {repeat / theirs['run']:.2f} times (target 3)")
        for copies in (args.copies, 10 * args.copies) if args.memory else ():
            command = [sys.executable, "-c", PEAK, *repeated(args.files, copies, folder)]
            print(f"{copies} copies: {int(subprocess.check_output(command)) >> 10} MB")


if __name__ == "__main__":
    main()
