"""With the settings of `exchange init`, only a standby that Patroni would promote confirms commits.

These run Debian's Patroni on this machine, without guests.
"""

from __future__ import annotations

import os
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from cli.deployment.database_cluster import CLUSTER_SETTINGS
from tests.conformance.judges import missing
from tests.guests import image
from tests.guests.handbook import page
from tests.guests.patroni_cluster import MEMBERS, patroni_cluster
from tests.waiting import TIMEOUT_S, until

pytestmark = [pytest.mark.guests, pytest.mark.timeout(600)]


@contextmanager
def cluster_with_a_payment(**options):
    if os.geteuid():
        missing("Patroni runs as another user, which needs root")
    with patroni_cluster(image.unpacked_patroni(), CLUSTER_SETTINGS, **options) as running:
        with running.connect(running.primary()) as db:
            db.execute("CREATE TABLE payments AS SELECT 1 AS id")
        yield running


@pytest.fixture
def cluster():
    with cluster_with_a_payment() as running:
        yield running


def members(cluster):
    roles = cluster.roles()
    return roles["Leader"], roles["Sync Standby"], roles["Replica"]


def pay(cluster, primary):
    """Commit a row. Returns the standby that was promotable when the commit succeeded."""
    with cluster.connect(primary) as db:
        db.execute("INSERT INTO payments VALUES (2)")
        return cluster.promotable()


def assert_takes_over_with_the_payment(cluster, standby, primary):
    cluster.kill(primary)
    assert until(cluster.primary, cluster.logs, every=0.2) == standby
    assert cluster.value(standby, "SELECT array_agg(id ORDER BY id) FROM payments") == [1, 2]


def test_after_the_loss_of_the_synchronous_standby(cluster):
    primary, standby, replica = members(cluster)
    cluster.kill(standby)

    assert pay(cluster, primary) == replica
    assert_takes_over_with_the_payment(cluster, replica, primary)


def test_after_a_failover(cluster):
    primary, standby, replica = members(cluster)
    cluster.kill(primary)
    until(cluster.primary, cluster.logs)

    assert pay(cluster, standby) == replica
    assert_takes_over_with_the_payment(cluster, replica, standby)


def test_after_a_time_without_standbys(cluster):
    primary, standby, replica = members(cluster)
    cluster.kill(replica)
    cluster.kill(standby)
    until(lambda: not cluster.promotable(), cluster.logs, every=0.2)
    cluster.start(replica)

    assert pay(cluster, primary) == replica
    assert_takes_over_with_the_payment(cluster, replica, primary)


def test_after_patroni_has_restarted_beside_a_running_primary(cluster):
    """Patroni then lets any standby confirm commits, while /sync still names one."""
    primary, *_ = members(cluster)
    cluster.restart_patroni_alone(primary)
    until(lambda: cluster.chosen(primary) == "*", cluster.logs)
    cluster.value(primary, "SELECT pg_reload_conf()")  # as Patroni does if it writes pg_hba.conf
    cluster.await_whole()
    _, standby, replica = members(cluster)
    cluster.kill(standby)

    assert pay(cluster, primary) == replica
    assert_takes_over_with_the_payment(cluster, replica, primary)


def test_commits_wait_while_the_gate_is_down(cluster):
    primary, standby, replica = members(cluster)
    is_waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    cluster.kill_gate(primary)
    cluster.kill(standby)
    until(lambda: cluster.chosen(primary) == replica, cluster.logs)
    with ThreadPoolExecutor() as threads:
        try:
            payment = threads.submit(pay, cluster, primary)
            until(lambda: cluster.value(primary, is_waiting), cluster.logs)
            assert not cluster.promotable()
        finally:
            cluster.start_gate(primary)
        assert payment.result(TIMEOUT_S) == replica


def test_alter_system_does_not_freeze_the_gate(cluster):
    primary, standby, replica = members(cluster)
    with cluster.connect(primary) as db:
        db.execute("ALTER SYSTEM SET work_mem = '5MB'")
    cluster.kill(standby)
    assert pay(cluster, primary) == replica
    assert cluster.value(primary, "SHOW work_mem") == "5MB"


def test_commits_go_on_without_etcd(cluster):
    primary, *_ = members(cluster)
    cluster.kill("etcd")
    cluster.kill_gate(primary)
    cluster.start_gate(primary)
    until(lambda: cluster.logs()[f"{primary}-gate"].count("etcd does not answer"), cluster.logs)
    assert cluster.value(primary, "INSERT INTO payments VALUES (2) RETURNING id") == 2


def test_an_operator_can_allow_commits_without_a_standby(cluster):
    primary, standby, replica = members(cluster)
    cluster.kill(replica)
    cluster.kill(standby)
    cluster.control("edit-config", "--force", "--set", "synchronous_mode=false")

    assert cluster.value(primary, "INSERT INTO payments VALUES (2) RETURNING id") == 2


def test_an_upgrade_adds_the_gate_and_going_back_removes_it():
    with cluster_with_a_payment(has_gates=False) as cluster:
        for has_gate in True, False:
            for name in MEMBERS:
                cluster.stop(name)
                cluster.start(name, has_gate=has_gate)
                cluster.await_whole()
            primary, standby, replica = members(cluster)
            cluster.stop(standby)
            promotable = pay(cluster, primary)
            assert promotable == replica or not has_gate
            cluster.start(standby, has_gate=has_gate)
            cluster.await_whole()


def test_the_handbook_promotes_the_standby_with_the_last_commit(cluster):
    steps = page("alerts", "The database has no leader")
    position = re.search(r'"(SELECT .*)"', steps)[1]
    failover = re.search(r"patroni\.yml (failover .*)", steps)[1]
    primary, standby, replica = members(cluster)
    cluster.kill(replica)
    assert pay(cluster, primary) == standby
    cluster.kill(standby)
    until(lambda: not cluster.promotable(), cluster.logs, every=0.2)
    cluster.kill(primary)
    for name in standby, replica:
        cluster.start(name)

    def states():
        return [(row["Role"], row["State"]) for row in cluster.members()]

    until(lambda: states() == [("Replica", "running")] * 2, cluster.logs, every=1)
    until(lambda: cluster.value(standby, position) > cluster.value(replica, position))
    assert not cluster.primary()
    cluster.control(*shlex.split(failover.replace("db3", standby)))

    assert until(cluster.primary, cluster.logs) == standby
    assert pay(cluster, standby) == replica
    assert cluster.value(standby, "SELECT count(*) FROM payments") == 3
