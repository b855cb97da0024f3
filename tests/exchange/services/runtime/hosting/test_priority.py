"""The priority of a process of consumers, as the kernel shows it."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import asyncio, os, pathlib
from types import SimpleNamespace as Fake
from exchange.services.runtime.hosting import priority
from storage.platform import lower_priority

async def review(own, seq, newest_seq):
    home = Fake(number=0, seq=5, heard_seq=5)
    other = Fake(number=2, seq=seq, heard_seq=newest_seq)
    stalled = Fake(alarms={"stalled": "text"}, shards=[Fake(number=0, seq=1, heard_seq=5)])
    streamless = Fake(alarms={}, shards=[Fake(number=0, seq=None, heard_seq=5)])
    await own.review([stalled, streamless, Fake(alarms={}, shards=[home, other])])
    print(pathlib.Path("/proc/self/autogroup").read_text().split()[-1])

async def main():
    lower_priority(max(6 - os.nice(0), 0))
    print(os.nice(0))
    own = priority.ConsumerPriority()
    for seq, newest_seq in [(0, 10), (10, 20), (19, 30), (30, 30)]:
        await review(own, seq, newest_seq)
    priority.HOLD_S = 0
    await review(own, 30, 30)

asyncio.run(main())
"""


@pytest.mark.skipif(not Path("/proc/self/autogroup").exists(), reason="no autogroup scheduling")
def test_a_process_has_full_priority_from_a_lag_until_it_has_kept_up_for_a_while():
    command = [sys.executable, "-c", PROGRAM]
    output = subprocess.check_output(command, start_new_session=True, text=True)

    low, *levels = map(int, output.split())
    assert levels == [low, low, 0, 0, low]
