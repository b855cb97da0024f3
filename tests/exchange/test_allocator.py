"""Batches that wait together and are freed together leave their memory to the next ones."""

from __future__ import annotations

import subprocess
import sys

BATCHES, PAGES = 12, 256
ROUNDS = 50

MAKE_AND_FREE = f"""
import resource, sys
from exchange.allocator import keep_memory
if sys.argv[1] == "keep" and not keep_memory():
    sys.exit("no mallopt")
def round():
    batches = [b"x" * ({PAGES} * 4096) for _ in range({BATCHES})]
round()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range({ROUNDS}):
    round()
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


def faults(how: str) -> int:
    """Page faults of a process of its own, for the settings are the process's."""
    done = subprocess.run(
        [sys.executable, "-c", MAKE_AND_FREE, how], capture_output=True, text=True, check=True
    )
    return int(done.stdout)


def test_memory_is_faulted_in_once_and_not_for_every_batch() -> None:
    assert faults("keep") < BATCHES * PAGES < ROUNDS * BATCHES * PAGES // 2 < faults("give")
