"""The order store of release 0.4.0 is split by shard in a real `exchange up`, and backed up."""

from __future__ import annotations

import json
import os
import shutil
import signal
import sqlite3
import subprocess
import time
from contextlib import closing, contextmanager

import pytest

from cli.local.local_exchange import home_endpoint
from tests.cli.conftest import Exctl, Up, exchange, run
from tests.e2e.test_backup import offline
from tests.released_build import released_python
from tests.waiting import TIMEOUT_S, until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

PATIENT = "--timeout", str(TIMEOUT_S)


def released(*arguments):
    return [*released_python("0.4.0"), "-c", "from cli.exchange import main; main()", *arguments]


def released_orders(data):
    places = "--endpoints", home_endpoint(data), "--data", str(data / "services")
    return released("service", "run", "orders", *places)


@contextmanager
def venue(data, *options, start=None):
    arguments = "up", "--detach", "--data", str(data), *options
    try:
        if start:
            done = subprocess.run(start(*arguments), capture_output=True, text=True, check=False)
        else:
            done = exchange(*arguments, timeout=300)
        assert done.returncode == 0, done.stdout + done.stderr
        yield Exctl(Up(data).endpoint)
    finally:
        exchange("down", "--data", str(data))


def order(exctl, member, text):
    exctl(*PATIENT, "order", "submit", "--member", member, *text.split(), "--tif", "GTC")


def listed(exctl, what):
    """Alice's orders or fills, once the service answers."""
    command = "--endpoints", exctl.endpoint, "-o", "json", "order", what, "--member", "alice"
    answer = until(lambda: (done := run(*command)).exit_code == 0 and done, what, seconds=120)
    (rows,) = json.loads(answer.stdout).values()
    return rows


def store_version(data):
    with closing(sqlite3.connect(data / "services/orders/store.sqlite")) as db:
        return db.execute("SELECT max(schema_version) FROM service_state").fetchone()[0]


def kill_orders(exctl, shard):
    rows = json.loads(
        run("--endpoints", exctl.endpoint, "--shard", shard, "-o", "json", "service", "list").stdout
    )["services"]
    (pid,) = {row["pid"] for row in rows if row["name"] == "orders"}
    os.kill(pid, signal.SIGKILL)


def record_under_0_4_0(data):
    """Returns Alice's orders and fills. The events of XYZ on s2 are then pruned."""
    options = "--shards", "2", "--single", "--port", "0", "--no-services"
    with venue(data, *options, start=released) as exctl:
        with subprocess.Popen(released_orders(data), stdout=subprocess.DEVNULL) as service:
            try:
                order(exctl, "alice", "--cl-ord-id first XYZ buy 10 25")
                order(exctl, "bob", "XYZ sell 1 25")
                order(exctl, "alice", "ABC buy 2 100")
                order(exctl, "bob", "ABC sell 2 100")
                answers = listed(exctl, "history"), listed(exctl, "fills")
            finally:
                service.terminate()
        exctl(*PATIENT, "--shard", "s2", "record", "put", "desk", "note", "after the orders")
        exctl(*PATIENT, "--shard", "s2", "snapshot", "create")
    offline("journal", "prune", "--data", data / "shards/s2", "--yes")
    shutil.rmtree(data / "shards/s2/archive")
    return answers


def test_a_store_of_0_4_0_keeps_every_row_through_the_hand_over_kills_and_a_restore(tmp_path):
    data, backup, new = tmp_path / "data", tmp_path / "backup", tmp_path / "new"
    orders, fills = record_under_0_4_0(data)
    assert (len(orders), len(fills)) == (2, 2)

    with venue(data) as exctl:
        assert (listed(exctl, "history"), listed(exctl, "fills")) == (orders, fills)
        assert store_version(data) == 2
        for shard in ("s1", "s2"):
            exctl(*PATIENT, "cluster", "upgrade", "--shard", shard, "--yes")
        for shard in ("s1", "s2"):
            order(exctl, "bob", "XYZ sell 2 25")
            time.sleep(0.5)  # the hand-over is due within a second
            kill_orders(exctl, shard)
        until(lambda: store_version(data) == 3, "the hand-over", seconds=120)
        order(exctl, "bob", "XYZ sell 3 25")

        later = listed(exctl, "history"), listed(exctl, "fills")
        assert [row["report"]["last_qty"] for row in later[1]] == ["3", "2", "2", "2", "1"]
        assert later[1][3:] == fills
        assert [row["order"]["cum_qty"] for row in later[0]] == ["2", "8"]
        assert later[0][1]["order"]["entry_time"] == orders[1]["order"]["entry_time"]
        assert "s2/orders" in offline("venue", "backup", backup, "--data", data)["services"]

    with venue(data, "--no-services"):
        refused = subprocess.run(released_orders(data), capture_output=True, text=True, check=False)
        assert "version 3" in refused.stderr

    shutil.rmtree(data / "shards/s2/services/orders")
    lacking = offline("venue", "backup", tmp_path / "lacking", "--data", data, code=6)
    assert "shard s2, orders: its whole state" in lacking

    offline("venue", "restore", backup, "--data", new, "--port", 0)
    with venue(new) as exctl:
        assert listed(exctl, "fills") == later[1]
