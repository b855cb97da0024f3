"""CPU time of a test venue's start and reset, beside that of `exchange up --single`.

python -m tests.bench.fixture_bench
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psutil

from exchange.testing import lockstep_venue

RESETS, SETTLE_S = 20, 5


def cpu_s(process):
    return sum(sum(one.cpu_times()[:4]) for one in (process, *process.children(recursive=True)))


def single():
    with tempfile.TemporaryDirectory() as folder:
        options = ["--single", "--port=0", f"--data={Path(folder, 'data')}"]
        command = [sys.executable, "-m", "cli.exchange", "up", *options]
        with psutil.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
            try:
                next(line for line in process.stdout if line.startswith(b"try"))
                spent, count = cpu_s(process), 1 + len(process.children(recursive=True))
                time.sleep(SETTLE_S)
                later = f"{cpu_s(process):.2f} s in {1 + len(process.children(recursive=True))}"
                print(f"up --single: {spent:.2f} s in {count} processes; {SETTLE_S} s on, {later}")
                return spent
            finally:
                process.terminate()
                process.communicate()


def main():
    with lockstep_venue() as venue:
        (process,) = psutil.Process().children()
        start, began = cpu_s(process), time.perf_counter()
        for _ in range(RESETS):
            venue.reset()
        reset, wall = (cpu_s(process) - start) / RESETS, (time.perf_counter() - began) / RESETS
        print(
            f"{process.memory_info().rss >> 20} MB and {process.num_fds()} files after the resets"
        )
    print(f"start: {start:.2f} s, {start / single():.2f} of `up --single` (target 0.25)")
    print(f"reset: {reset:.3f} s ({wall:.3f} s elapsed), {reset / start:.3f} of it (target 0.05)")


if __name__ == "__main__":
    main()
