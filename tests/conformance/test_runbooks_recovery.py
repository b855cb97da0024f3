"""Promotion, fail-back and restore of a venue from `exchange init` that runs as under systemd."""

from __future__ import annotations

import json
import re

import pytest

from tests.conformance.runbook_machines import machines
from tests.conformance.runbook_site import blocks, poll, quoted

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(1800)]
PAGE = "disaster-recovery.md"


@pytest.fixture
def site(tmp_path):
    with machines(tmp_path, "abcd") as made:
        made.install(with_dr=True)
        made.start_trading("a:7001,b:7001,c:7001,d:7001")
        made.exctl("band set ABC --call 2s --random-end 0s")  # of the auction after a halt
        yield made


def back_up(site, *hosts):
    """Run the nightly backup and copy it to hosts; returns its place on them."""
    site.shell("systemctl start lockstep-backup", "c")
    for host in hosts:
        site.shell(f"ssh c tar -C /var/lib/lockstep -c backups | ssh {host} tar -C /var/tmp -x")
    return "/var/tmp/backups/*"  # noqa: S108 - a test machine's own


def reopen(site, steps):
    """Run steps that end by resuming the market, and wait until orders match again.

    The reopening auction acknowledges orders but leaves the book crossed. A takeover during it
    extends it by a minute (RULEBOOK R9.2).
    """
    site.shell(steps)
    site.exctl("phase wait ABC continuous --for 180s")


def lose_the_site(site):
    """The link to the DR site fails first. Returns the old primary, and orders on either side."""
    primary, replicated = site.primary(), list(site.acknowledged)
    committed = int(site.exctl("dr status")["committed_seq"])
    poll(lambda: int(site.exctl("dr status")["durable_seq"]) >= committed)
    site.net.network.hold((host, "d") for host in "abc")
    site.trades()
    count = len(site.acknowledged)
    site.trades()
    unreplicated = list(site.acknowledged)[count:]
    site.power_off("abc")
    site.net.network.heal()
    return primary, replicated, unreplicated


def fail_back(site, generation):
    old_services, halt, change, hand_over = blocks(PAGE, "### On several hosts")
    site.shell(old_services, "c")
    site.shell(halt)
    for name, host in site.places.items():
        site.shell(re.sub(r"\bN\b", str(generation), change.replace("NAME", name)), host)
    for name, host in site.places.items():
        site.shell(quoted(PAGE, "systemctl start lockstep-node@").replace("NAME", name), host)
    reopen(site, hand_over)


@pytest.mark.promise(
    "reference/disaster-recovery.md",
    "The steps work as written, and the dump lists exactly the lost orders",
)
def test_a_lost_site_costs_only_the_listed_orders_and_fails_back(site):
    backup = back_up(site, "d")
    site.trades()
    old_primary, replicated, unreplicated = lose_the_site(site)

    promote, *settle_and_resume = blocks(PAGE, "## Losing a site")[0].splitlines()
    (promoted,) = json.loads(site.shell(f"{promote} -o json").stdout)["promoted"]
    on_desk, on_host = blocks(PAGE, "### The services")
    site.shell(on_desk)
    site.shell(on_host.replace("restore BACKUP", f"restore {backup}"), "d")
    reopen(site, "\n".join(settle_and_resume))
    site.trades()
    # It is incomplete until the lost host's leases have run out.
    poll(lambda: not site.shell("systemctl start lockstep-backup", "d", check=False).returncode)

    for host in "abc":
        site.boot(host)
    poll(lambda: not any(site.runs(name) for name in ("n1", "n2", "n3")))
    site.trades()
    dump = quoted(PAGE, "exctl journal dump --data").replace("DIR", f"{old_primary}/data")
    dump = dump.replace("INDEX", str(promoted["log_index"] + 1))
    tail = site.shell(f"cd /var/lib/lockstep; {dump}", site.places[old_primary]).stdout
    listed = re.findall(r"\b(?:rest|buy|sell)-\d+", tail)

    fail_back(site, promoted["generation"])
    assert site.primary() == "n1"
    site.trades()
    site.wait_healthy(but="has lost commits")  # if a store reported commits after the backup
    assert site.kill_primary() == "n1"
    assert site.primary() in {"n2", "dr"}

    lost = site.stop_trading()
    assert set(unreplicated) <= set(lost)
    assert not set(replicated) & set(lost)
    # The order that was in flight may be in the old log, and was never acknowledged from there.
    assert lost in (listed, listed[:-1])
    assert all("halted" in reason for reason in site.refused.values())


@pytest.mark.promise("reference/backup.md", "The steps for several hosts work as written")
def test_a_backup_is_restored_on_several_hosts(site):
    before = list(site.acknowledged)
    backup = back_up(site, *"abcd")
    count = len(site.acknowledged) + 1  # the order in flight may be in the backup
    site.trades()
    after = list(site.acknowledged)[count:]
    site.power_off("abcd")

    text = blocks("backup.md", "### On several hosts")[0]
    node, services = text.replace("BACKUP", backup).replace(" --shard s1", "").splitlines()
    for name, host in site.places.items():
        new_id = """sed -i 's/^cluster_id = .*/cluster_id = "restored"/' node.toml"""
        site.shell(f"cd /var/lib/lockstep/{name}; rm -r data; {new_id}\n{node}", host)
    site.shell(f"cd /var/lib/lockstep/services; rm -r data\n{services}", "c")
    for host in "abcd":
        site.boot(host)
    site.wait_healthy()
    reopen(site, "\n".join(blocks("backup.md", "## Restoring")[0].splitlines()[-2:]))
    site.trades()
    site.kill_primary()

    lost = site.stop_trading()
    assert set(after) <= set(lost)
    assert not set(before) & set(lost)
    assert " ".join(lost) in " ".join(site.acknowledged)  # one unbroken range
