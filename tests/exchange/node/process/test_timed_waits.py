"""A wait of a thread ends on time although the wall clock is set back during it."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from chaos.rig import shim
from tests.waiting import TIMEOUT_S

WAITER = """
import asyncio, threading
from exchange.node.process.timed_waits import guard_timed_waits

async def main():
    guard_timed_waits()
    waiting = asyncio.create_task(asyncio.to_thread(threading.Event().wait, 1))
    await asyncio.sleep(0.1)
    print("waiting", flush=True)
    print(await waiting)

asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.skipif(bool(shim.missing()), reason=shim.missing())
def test_a_step_back_by_an_hour_does_not_prolong_a_wait(tmp_path):
    levers = shim.ShimControl(shim.build(tmp_path), tmp_path / "levers", tmp_path)
    command, environment = [sys.executable, "-c", WAITER], os.environ | levers.environment
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, bufsize=0) as waiter:
        try:
            assert waiter.stdout.readline() == b"waiting\n"
            levers.bend_clock(-3600)
            assert waiter.communicate(timeout=TIMEOUT_S)[0] == b"False\n"
        finally:
            waiter.kill()
            levers.close()
