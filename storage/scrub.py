"""One slow pass over all stored records, beside a running node.

`python -m storage.scrub DIRECTORY PERCENT` uses that share of one core, and prints each fault as a
line of JSON.

The walk of a file's pages holds one read transaction, which keeps LMDB from reusing pages. So it
runs at full speed, for at most WALK_S, and rests afterwards. Reading the records visits their pages
in a file of any size; only the walk checks LMDB's free list and counters.
"""

from __future__ import annotations

import json
import math
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from storage.archive import lower_priority
from storage.platform import drop_cached_pages
from storage.presence import glob
from storage.verify_content import STAGES, Findings, run_stage

SLICE_S: Final = 0.004
WALK_S: Final = 20.0
NAP_S: Final = 0.5


class _WalkTooLong(BaseException):
    """The scrubber has held its read transaction too long, and must give up this walk.

    It is not an Exception, which the verifier could take for damage.
    """


class _Throttle:
    """Keeps this process to a share of one core, and ends it with its parent."""

    def __init__(self, percent: float) -> None:
        self._rest_per_cpu_s, self._node = 100 / percent - 1, os.getppid()
        self._owed_s = self._walk_until_s = 0.0

    def on_slice(self, *_: object) -> None:
        """The process has used another SLICE_S of CPU time."""
        self._owed_s += SLICE_S * self._rest_per_cpu_s
        if not self._walk_until_s:
            self._rest()
        elif time.monotonic() > self._walk_until_s:
            self._walk_until_s = math.inf
            raise _WalkTooLong

    def walk(self, work: Callable[[], None]) -> None:
        """Run `work` without a rest, and give it up after WALK_S."""
        with suppress(_WalkTooLong):
            self._walk_until_s = time.monotonic() + WALK_S
            work()
            self._walk_until_s = math.inf
        self._rest()
        self._walk_until_s = 0.0

    def _rest(self) -> None:
        while os.getppid() == self._node:
            if self._owed_s <= 0:
                return
            nap_s = min(self._owed_s, NAP_S)
            self._owed_s -= nap_s
            time.sleep(nap_s)
        sys.exit("the node has stopped")


def _print_fault(report: dict[str, object]) -> None:
    if "fault" in report:
        sys.stdout.write(json.dumps(report["fault"]) + "\n")
        sys.stdout.flush()


def _main(directory: Path, percent: float) -> None:
    lower_priority()
    for path in glob(directory, "*/data.mdb"):  # a cached page hides damage on the disk
        with path.open("rb") as file:
            drop_cached_pages(file.fileno())
    throttle = _Throttle(percent)
    signal.signal(signal.SIGPROF, throttle.on_slice)
    signal.setitimer(signal.ITIMER_PROF, SLICE_S, SLICE_S)
    try:
        for stage in STAGES:
            check = partial(run_stage, directory, stage, Findings(_print_fault))
            if stage.endswith("structure"):
                throttle.walk(check)
            else:
                check()
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


if __name__ == "__main__":
    _main(Path(sys.argv[1]), float(sys.argv[2]))
