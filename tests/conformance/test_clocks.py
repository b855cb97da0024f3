"""Clock health from the real daemons, on test hosts. Neither adjusts the machine's clock."""

from __future__ import annotations

import tempfile

import pytest

from exchange.config.node_config import ClockConfig
from exchange.node.process.clock_health import read_error_ns
from tests.conformance.hosts import hosts
from tests.conformance.judges import program
from tests.waiting import until

pytestmark = pytest.mark.conformance


def chrony(folder, name):
    role = (
        ("local stratum 1", "allow")
        if name == "source"
        else ("server source minpoll -2 maxpoll -2",)
    )
    files = (f"bindcmdaddress {folder}/{name}", f"pidfile {folder}/{name}.pid")
    return (program("chronyd", "/usr/sbin"), "-x", "-d", "-u", "root", *role, *files)


def ptp(folder, name):
    flags = ["-S", "-2", "-i", "eth0", "--free_running=1", f"--slaveOnly={int(name != 'source')}"]
    flags += ["--logAnnounceInterval=-1", "--logSyncInterval=-2", f"--uds_address={folder}/{name}"]
    return (program("ptp4l", "/usr/sbin"), *flags)


@pytest.mark.parametrize(("daemon", "lost"), [(chrony, "older than"), (ptp, "no grandmaster")])
@pytest.mark.covers("chrony", "linuxptp")
def test_a_clock_has_a_bound_only_while_it_has_a_source(daemon, lost, tmp_path):
    def reading():
        try:
            return read_error_ns(ClockConfig(daemon.__name__, f"{folder}/node", max_age_s=2))
        except ValueError as error:
            return str(error)

    with tempfile.TemporaryDirectory() as folder, hosts(tmp_path, "source", "node") as net:
        net.start("node", *daemon(folder, "node"))
        until(lambda: "has no" in reading(), seconds=90, every=0.3)
        source = net.start("source", *daemon(folder, "source"))
        until(
            lambda: isinstance(bound := reading(), int) and 0 < bound < 10**9, seconds=90, every=0.3
        )
        source.kill()
        until(lambda: lost in str(reading()), seconds=90, every=0.3)
