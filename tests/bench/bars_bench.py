"""CPU time of a moving-average strategy on 100,000 bars, here and in backtesting.py.

python -m tests.bench.bars_bench    (after `make judges`)

Each program is a whole process that reads the same CSV file.
"""

from __future__ import annotations

import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np

from tests.conformance.judges import judge_python

BARS, ROUNDS = 100_000, 5
OURS = """
import sys
from exchange.backtest import Backtest, Strategy, open_recordings

class Cross(Strategy):
    side = 0

    def on_bar(self, bar):
        closes = self.history(bar.symbol, 20).close.tolist()
        side = 1 if sum(closes[-10:]) / 10 > sum(closes) / 20 else -1
        if len(closes) == 20 and side != self.side:
            self.submit(bar.symbol, "buy" if side > 0 else "sell", 20 if self.side else 10)
            self.side = side

backtest = Backtest(open_recordings(sys.argv[1]), capital=100_000, edition="0.6")
results = backtest.run(Cross())
print(len(results.fills), "fills")
"""
THEIRS = """
import sys
import pandas as pd
from backtesting import Backtest, Strategy
from backtesting.lib import crossover

class Cross(Strategy):
    def init(self):
        self.fast, self.slow = (
            self.I(lambda n: pd.Series(self.data.Close).rolling(n).mean(), n) for n in (10, 20)
        )

    def next(self):
        if crossover(self.fast, self.slow):
            self.buy(size=10)
        elif crossover(self.slow, self.fast):
            self.sell(size=10)

table = pd.read_csv(sys.argv[1], index_col=0, parse_dates=True)
print(Backtest(table, Cross, cash=100_000, exclusive_orders=True).run()["# Trades"], "trades")
"""


def write_bars(path):
    cents = 100_000 + np.random.default_rng(1).integers(-20, 21, 4 * BARS).cumsum().reshape(-1, 4)
    times = np.datetime64("2024-01-01T00:00:00") + np.arange(BARS) * np.timedelta64(60, "s")
    rows = (
        f"{time},{x[0] / 100},{x.max() / 100},{x.min() / 100},{x[-1] / 100},{x[1]}"
        for time, x in zip(times, cents, strict=True)
    )
    path.write_text("\n".join(["Date,Open,High,Low,Close,Volume", *rows, ""]))


def cpu_s(command):
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.check_output(command, stderr=subprocess.DEVNULL, text=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, output.strip()


def main():
    with tempfile.TemporaryDirectory() as folder:
        write_bars(path := Path(folder, "ABC.csv"))
        programs = {
            "Lockstep": [sys.executable, "-c", OURS, path],
            "backtesting.py": [judge_python("backtesting"), "-c", THEIRS, path],
        }
        rounds = [[cpu_s(command) for command in programs.values()] for _ in range(ROUNDS)]
    medians = []
    for name, runs in zip(programs, zip(*rounds, strict=True), strict=True):
        medians.append(statistics.median(seconds for seconds, _ in runs))
        print(f"{name}: {medians[-1]:.2f} s, {runs[0][1]}")
    print(f"ratio: {medians[0] / medians[1]:.2f} (target 1)")


if __name__ == "__main__":
    main()
