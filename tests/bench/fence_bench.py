"""How long an event fences its holders while clearing runs. A node and clearing are processes.

`python -m tests.bench.fence_bench [HOLDERS]`. Each has shares, and has bought or written a call.
"""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

from exchange.client import AsyncClient
from exchange.client.messages import Instrument
from exchange.model.enums import InstrumentStatus
from exchange.model.store.namespaces import EX_DATES
from tests.exchange.services.clearing.rig import Desk
from tests.waiting import eventually

AT_ONCE = 100
POLL_S = 0.02
ACTIONS = {"cash_dividend": {"amount": "1"}, "split": {"ratio": "3:2"}}


async def _furnish(desk, holders):
    await desk.configure(expiry_delay_minutes=0)
    await desk.option("C", "90")
    for first in range(0, holders, AT_ONCE):
        names = [f"h{number}" for number in range(first, first + AT_ONCE)]
        await asyncio.gather(*(desk.admin.create_account("alice", name) for name in names))
        legs = [
            {"symbol": "ABC", "qty": -101 * AT_ONCE},
            {"asset": "USD", "amount": str(-10_000 * AT_ONCE)},
        ]
        for number, name in enumerate(names):
            whose = {"member": "alice", "account": name}
            legs += [
                {"symbol": "ABC", "qty": 101, **whose},
                {"symbol": "C", "qty": 1 if number % 2 else -1, **whose},
                {"asset": "USD", "amount": "10000", **whose},
            ]
        await desk.admin.transfer(legs, "opening", allow_overdraft=True)
    await desk.idle()


async def _expiry_s(desk):
    due = datetime.now(UTC) + timedelta(seconds=3)
    await desk.admin.update_instrument(Instrument(symbol="C", expiry_time=due), ["expiry_time"])
    while (await desk.admin.get_instrument("C")).status != InstrumentStatus.RETIRED:  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)
    return time.time() - due.timestamp()


async def _action_s(desk, kind):
    await desk.idle()
    began = time.monotonic()
    action = {"symbol": "ABC", "kind": kind, "ex_date": "today", **ACTIONS[kind]}
    await desk.call("AnnounceCorporateAction", action=action)
    while await desk.admin.list_records(EX_DATES):  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)
    return time.monotonic() - began


async def _measure(holders, where, endpoint):
    async with AsyncClient(endpoint, operator="root", timeout=60) as admin:
        desk = Desk(where, admin, lambda _: admin)
        await eventually(lambda: _is_clearing_up(admin))
        await _furnish(desk, holders)
        seconds = {"expiry": await _expiry_s(desk)}
        for kind in ACTIONS:
            seconds[kind] = await _action_s(desk, kind)
        await desk.reconcile()
    return seconds


async def _is_clearing_up(admin):
    return any(one.name == "clearing" and one.state == "running" for one in await admin.services())


def _run(holders, where):
    exchange, data = [sys.executable, "-m", "cli.exchange"], ["--data", str(where)]
    up = ["up", "--detach", "--single", "--port=0", "--edition=0.6", "--no-services"]
    subprocess.check_output([*exchange, *up, *data])
    try:
        endpoint = json.loads((where / "endpoint.json").read_text())["endpoint"]
        command = ["service", "run", "clearing", "--endpoints", endpoint, "--data", f"{where}/own"]
        with subprocess.Popen([*exchange, *command], stdout=subprocess.DEVNULL) as clearing:
            try:
                return asyncio.run(_measure(holders, where, endpoint))
            finally:
                clearing.terminate()
    finally:
        subprocess.check_output([*exchange, "down", *data])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        count = int(sys.argv[1]) if sys.argv[1:] else 10_000
        sys.stdout.write(f"{_run(count, Path(folder))}\n")
