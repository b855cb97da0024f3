"""`exchange up --replay` and `--follow`, and a strategy on them, as processes."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from contextlib import ExitStack

import pytest

from cli.local.local_auth import local_token
from cli.local.local_exchange import running
from exchange.client import AsyncClient
from tests.backtest_rig import BOOK, MAKER_FILE, lobster
from tests.cli.conftest import exchange
from tests.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


async def has_book(client, *wanted):
    async def matches():
        book = await client.order_book("TEST")
        return tuple((x.price / 1e9, x.qty) for x in (*book.bids, *book.asks)) == wanted

    return await eventually(matches)


async def test_one_paper_venue_replays_a_file_and_another_follows_it(tmp_path):
    def up(name, *options):
        data = f"--data={tmp_path / name}"
        cleanup.callback(exchange, "down", data)
        done = exchange("up", "--single", "--detach", "--port=0", data, *options)
        assert done.returncode == 0, done.stderr
        return running(tmp_path / name).endpoint

    with ExitStack() as cleanup:
        east = up("east", "--no-services", f"--replay={lobster(tmp_path, BOOK)}")
        (feeds := tmp_path / "feeds.toml").write_text(
            f'[consolidator]\nhome = false\nfeeds = [{{name = "east", address = "{east}", '
            'symbols = ["TEST"]}]\n'
        )
        west = up("west", f"--follow={feeds}", "--tick=0.05", "--auth")
        async with AsyncClient(west, token=local_token(tmp_path / "west")) as operator:
            key = await operator.create_api_key(member="bob")
        async with AsyncClient(west, token=f"{key.key}:{key.secret}") as bob:
            await has_book(bob, (10, 100), (10.05, 100))
            command = [sys.executable, "-m", "cli.exctl", f"--endpoints={east}", "-ojson"]
            command += ["strategy", "run", MAKER_FILE, "test", "--member=alice", "--set=lots=3"]
            maker = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE)
            try:
                await has_book(bob, (10, 103), (10.05, 103))
            finally:
                maker.terminate()

            assert json.loads((await maker.communicate())[0])["orders"] == 2
            await has_book(bob, (10, 100), (10.05, 100))
            assert (await bob.submit_order("TEST", "buy", 5)).cum_qty == 5


def test_another_exchanges_directory_is_refused(tmp_path):
    options = ["up", "--single", "--detach", "--port=0", "--no-services", f"--data={tmp_path}/d"]
    assert exchange(*options).returncode == exchange("down", options[-1]).returncode == 0

    assert "is no paper venue" in exchange(*options, f"--replay={lobster(tmp_path, BOOK)}").stderr
