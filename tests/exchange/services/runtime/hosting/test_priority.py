"""The priority of a process of consumers, as the kernel shows it."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import asyncio, pathlib
from exchange.services.runtime.hosting import priority
from storage.platform import lower_priority

async def main():
    lower_priority(6)
    own = priority.ConsumerPriority(6)
    readings = [(0, 10, 30), (10, 20, 30), (19, 30, 30), (30, 30, 30), (30, 30, 0)]
    for seq, newest_seq, priority.HOLD_S in readings:
        await own.review([None, newest_seq, seq], newest_seq)
        print(pathlib.Path("/proc/self/autogroup").read_text().split()[-1])

asyncio.run(main())
"""


@pytest.mark.skipif(not Path("/proc/self/autogroup").exists(), reason="no autogroup scheduling")
def test_a_late_process_stops_yielding_until_it_has_kept_up_for_a_while():
    command = [sys.executable, "-c", PROGRAM]
    output = subprocess.check_output(command, start_new_session=True, text=True)

    first, *others = map(int, output.split())
    assert [level - first for level in others] == [0, -6, -6, 0]
