"""With the settings of `exchange init`, one failing host leaves PostgreSQL a primary and all data.

These run Debian's Patroni on this machine, without guests.
"""

from __future__ import annotations

import os
import re
import shlex

import pytest

from cli.deployment.database_cluster import CLUSTER_SETTINGS
from tests.conformance.judges import missing
from tests.guests import image
from tests.guests.patroni_cluster import patroni_cluster
from tests.released_build import ROOT
from tests.waiting import until

pytestmark = [pytest.mark.guests, pytest.mark.timeout(600)]
ADDED_SINCE_0_5 = "maximum_lag_on_failover", "primary_start_timeout"


@pytest.fixture(params=["new", "upgraded"])
def cluster(request):
    if os.geteuid():
        missing("Patroni runs as another user, which needs root")
    settings = dict(CLUSTER_SETTINGS)
    if request.param == "upgraded":
        settings = {key: value for key, value in settings.items() if key not in ADDED_SINCE_0_5}
    with patroni_cluster(image.unpacked_patroni(), settings) as running:
        if request.param == "upgraded":
            page = (ROOT / "docs/reference/compatibility.md").read_text()
            running.control(*shlex.split(re.search(r"patroni\.yml (edit-config .*?)`", page)[1]))
        with running.connect(running.primary()) as db:
            db.execute("CREATE TABLE payments AS SELECT 1 AS id")
        yield running


def assert_takes_over(cluster, standby, former):
    assert until(cluster.primary, cluster.logs, every=0.2) == standby
    with cluster.connect(standby) as db:
        db.execute("INSERT INTO payments VALUES (2)")
        assert db.execute("SELECT id FROM payments ORDER BY id").fetchall() == [(1,), (2,)]
    cluster.start(former)
    cluster.await_whole()
    until(lambda: cluster.value(former, "SELECT count(*) FROM payments") == 2, cluster.logs)


def test_the_synchronous_standby_takes_over_during_a_bulk_write(cluster):
    roles = cluster.roles()
    primary, standby = roles["Leader"], roles["Sync Standby"]
    with cluster.receiving_nothing(standby), cluster.connect(primary) as db:
        db.execute("BEGIN")
        db.execute("SELECT pg_logical_emit_message(true, 'bulk', repeat('x', 64 << 20))")
        received = cluster.value(standby, "SELECT pg_last_wal_receive_lsn() - '0/0'")
        until(lambda: cluster.published_lsn() > received + (32 << 20))
        cluster.kill(primary)
        db.close()
    assert_takes_over(cluster, standby, primary)


@pytest.mark.parametrize("crashed", ["server", "unit"])
def test_a_primary_that_restarts_and_fails_again_leaves_a_successor(cluster, crashed):
    roles = cluster.roles()
    primary, standby = roles["Leader"], roles["Sync Standby"]
    if crashed == "server":
        cluster.kill_server(primary)
    else:
        cluster.kill(primary)
        cluster.start(primary)
    until(cluster.primary, cluster.logs)
    cluster.kill(primary)
    assert_takes_over(cluster, standby, primary)
