"""The runbook for a full disk, on a venue from `exchange init` that runs as under systemd."""

from __future__ import annotations

import sys

import pytest

from tests.conformance.runbook_machines import machines
from tests.conformance.runbook_site import LOAD, blocks, poll, quoted

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(1200)]
PAGE, FOLDER = "cluster.md", "/var/lib/lockstep/n1"
DISK_MIB, RESERVE_MIB = 160, 16


def fill_until(site, condition):
    for _ in range(DISK_MIB // 4):
        done = site.shell(f"{sys.executable} {LOAD} fill {site.endpoints}", check=False)
        assert not done.returncode or "below the reserve" in done.stderr, done.stderr
        if condition(done):
            return
    pytest.fail("the log has outgrown the disk")


def test_a_node_whose_log_filled_its_disk_is_pruned_and_leads_again(tmp_path):
    with machines(tmp_path, "abc") as site:
        site.shell("mkdir -p /var/lib/lockstep /mnt/archive", "a")
        site.shell("mount -t tmpfs -o size=1g,mode=755 small /var/lib/lockstep", "a")
        site.install()
        site.systemctl("stop", "n1")
        site.shell(f"mount -o remount,size={DISK_MIB}m /var/lib/lockstep", "a")
        reserve = rf"\n[limits]\ndisk_reserve_bytes = {RESERVE_MIB << 20}\n"
        site.shell(f"printf '{reserve}' >> {FOLDER}/node.toml", "a")
        site.systemctl("start", "n1")
        site.exctl("cluster wait --for 180s")
        if site.primary() != "n1":
            site.exctl("cluster transfer n1 --reason start")
        site.start_trading("a:7001,b:7001,c:7001")

        fill_until(site, lambda done: done.returncode or site.primary() != "n1")
        poll(lambda: site.primary() != "n1")
        assert any("below the reserve" in one["problem"] for one in site.findings())
        site.trades()
        fill_until(site, lambda _: not site.runs("n1"))
        assert "No space left" in site.log("a", "node@n1")
        site.trades()

        site.systemctl("start", "n1")
        site.shell(quoted(PAGE, "exctl --endpoints NODE snapshot").replace("NODE", "a:7001"))
        site.shell(blocks(PAGE, "### A full disk")[0], "a")
        site.shell(f"sed -i 's/^disk_percent = 35$/disk_percent = 1/' {FOLDER}/node.toml", "a")
        segments = set((archive := tmp_path / "a/mnt/archive/n1").iterdir())
        site.shell(quoted(PAGE, "systemctl start lockstep-node@n1"), "a")
        site.shell("exctl cluster wait --for 180s; exctl cluster transfer n1 --reason pruned")
        site.trades()

        site.shell(f"{sys.executable} {LOAD} fill {site.endpoints}")
        for _ in range(3):
            site.exctl("--endpoints a:7001 snapshot create")
            site.trades()
        poll(lambda: set(archive.glob("*.gz")) > segments, site.findings)
        site.shell(f"exctl journal verify --data {FOLDER}/data; test -s {FOLDER}/data/ballast", "a")
        assert not [one for one in site.findings() if one["check"] == "health"]
        assert site.kill_primary() == "n1"
        assert site.stop_trading() == []
