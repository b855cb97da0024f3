"""One slow pass over all stored records, beside a running node.

`python -m storage.scrub DIRECTORY PERCENT` uses that share of one core, and prints each fault as a
line of JSON. It leaves out the verifier's walk of the pages: at this pace its single read
transaction would keep LMDB from reusing pages for hours. Reading every record visits them too.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import Final

from storage.archive import lower_priority
from storage.platform import drop_cached_pages
from storage.verify_content import STAGES, Findings, run_stage

SLICE_S: Final = 0.004


def _throttle(percent: float) -> None:
    node = os.getppid()

    def rest(*_: object) -> None:
        if os.getppid() != node:
            sys.exit("the node has stopped")
        time.sleep(SLICE_S * (100 / percent - 1))

    signal.signal(signal.SIGPROF, rest)
    signal.setitimer(signal.ITIMER_PROF, SLICE_S, SLICE_S)


def _print_fault(report: dict[str, object]) -> None:
    if "fault" in report:
        sys.stdout.write(json.dumps(report["fault"]) + "\n")
        sys.stdout.flush()


def _main(directory: Path, percent: float) -> None:
    lower_priority()
    for path in directory.glob("*/data.mdb"):  # a cached page hides damage on the disk
        with path.open("rb") as file:
            drop_cached_pages(file.fileno())
    _throttle(percent)
    try:
        for stage in STAGES:
            if not stage.endswith("structure"):
                run_stage(directory, stage, Findings(_print_fault))
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


if __name__ == "__main__":
    _main(Path(sys.argv[1]), float(sys.argv[2]))
