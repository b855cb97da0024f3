"""`exctl shard transfer` and `move` on real processes, some of which are killed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest

from cli.local.local_exchange import running
from exchange.client import Client
from tests.cli.conftest import Exctl, exchange
from tests.cli.test_shards import up
from tests.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture
def data(tmp_path):
    try:
        done = up(tmp_path / "data", "--shards", "2", "--single", "--port", "0")
        assert done.returncode == 0, done.stderr
        yield tmp_path / "data"
    finally:
        exchange("down", "--data", str(tmp_path / "data"))


def test_funds_and_a_symbol_arrive_although_exctl_and_a_shard_are_killed(data):
    endpoint = running(data).endpoint
    exctl = Exctl(endpoint)
    with (
        Client(endpoint, operator="root", timeout=120) as admin,
        Client(endpoint, member="alice", timeout=120) as alice,
    ):
        admin.adjust_cash("alice", "alice", "USD", "100", reason="wire")
        transfer = "--timeout 120 shard transfer alice alice usd 40 --to s2 --own"
        assert exctl.json(*transfer.split())["state"] == "credited"
        assert [x.balances[0].cash for x in admin.shard("s2").portfolios("alice")] == ["40"]
        for name in "cab":
            alice.submit_order("ABC", "buy", 1, "99", cl_ord_id=name)

        def is_exported():
            return admin.shard("s1").get_record("shard.step", "ABC")

        move = [sys.executable, "-m", "cli.exctl", "--endpoints", endpoint, "--timeout", "120"]
        with subprocess.Popen([*move, "--operator", "root", "shard", "move", "ABC"]) as mover:
            while not is_exported():
                assert mover.poll() in {None, 0}
            mover.kill()
        os.kill(running(data / "shards" / "s2").pid, signal.SIGKILL)

        until(lambda: admin.moves("ABC")[0].state != "running")
        assert exctl.json("shard", "pending") == {"pending": []}
        orders = admin.shard("s2").list_orders(symbol="ABC", live_only=True)
        assert [order.cl_ord_id for order in orders] == list("cab")
        assert exctl.json("--timeout", "120", "shard", "move", "ABC")["to_shard"] == "s1"
