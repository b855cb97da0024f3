"""Two traders whose every answer is later held against a node's log."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from contextlib import asynccontextmanager

from chaos.checks.checker import HistoryChecker
from chaos.checks.history import ClientHistory
from chaos.checks.journal_reader import entries
from chaos.clients.load import LoadTrader, open_market
from chaos.clients.ouch_load import OuchLoad
from exchange.client import AsyncClient
from tests.tidy_source import ROOT
from tests.waiting import eventually


async def exctl(*arguments):
    """Run exctl in its own process: LMDB opens a directory once in each."""
    command = [sys.executable, "-m", "cli.exctl", "-o", "json", *map(str, arguments)]
    done = await asyncio.to_thread(
        subprocess.run, command, cwd=ROOT, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@asynccontextmanager
async def load(endpoints, members=("trader-a", "trader-b")):
    history = ClientHistory()
    async with AsyncClient(endpoints, operator="test", timeout=60) as operator:
        await open_market(operator, members)
    traders = [
        LoadTrader(endpoints, name, history, seed=seed, commands_per_s=100)
        for seed, name in enumerate(members)
    ]
    async with asyncio.TaskGroup() as group:
        for trader in traders:
            group.create_task(trader.run_session())
        await progress(history)
        yield history
        for trader in traders:
            trader.stop()


async def progress(history):
    wanted = history.acknowledged_count + 100
    await eventually(lambda: history.acknowledged_count >= wanted)


@asynccontextmanager
async def ouch_load(endpoint, members, commands_per_s=200, **options):
    traders = [
        OuchLoad([endpoint], (name, ""), seed=seed, commands_per_s=commands_per_s, **options)
        for seed, name in enumerate(members)
    ]
    async with asyncio.TaskGroup() as group:
        for trader in traders:
            group.create_task(trader.run())
        await ouch_progress(traders)
        yield traders
        for trader in traders:
            trader.stop()


async def ouch_progress(traders):
    wanted = {trader: trader.rounds + 10 for trader in traders}
    await eventually(lambda: all(one.rounds >= rounds for one, rounds in wanted.items()))


def check(data, digest, acknowledged):
    """Replay a stopped node's log from entry 1 with the history checker."""
    checker = HistoryChecker()
    checker.replay(entries(data, 1, digest.log_index))
    checker.check_digest(digest.log_index, digest.state_digest.hex(), digest.events_digest.hex())
    checker.check_acknowledged(acknowledged)
    checker.compare_positions()
    assert acknowledged
    assert checker.violations == []
