"""A venue that release 0.4.0 installed is upgraded, moves to PostgreSQL, and then loses a host."""

from __future__ import annotations

import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from shlex import join

import pytest

from tests.conformance.runbook_site import poll
from tests.guests.handbook import commands
from tests.guests.machines import DOMAIN, GUESTS, guests
from tests.guests.venue import GuestVenue
from tests.released_build import ROOT, released_python, released_tree
from tests.tidy_source import PACKAGES

pytestmark = [pytest.mark.guests, pytest.mark.timeout(2400)]
RELEASE = "0.4.0"


def install_by_hand(site, host, wheel):
    """Today's wheel brings the dependencies; the release's packages then replace its own."""
    disk = site.folder / host
    shutil.copy(wheel, disk / "srv")
    pip = f"/opt/lockstep/bin/pip install -q --no-compile '/srv/{wheel.name}[all]'"
    site.shell(f"python3.14 -m venv /opt/lockstep; {pip}", host)
    (libraries,) = disk.glob("opt/lockstep/lib/*/site-packages")
    for package in PACKAGES:
        shutil.rmtree(libraries / package)
        shutil.copytree(released_tree(RELEASE) / package, libraries / package)


@pytest.mark.promise("reference/deployment.md", "A venue of 0.4.0 moves to two hosts")
def test_a_customer_of_an_old_venue_outlives_the_host_that_had_the_stores(wheel, tmp_path):
    with guests(tmp_path) as site:
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda host: install_by_hand(site, host, wheel), GUESTS))
        hosts = ",".join(f"{name}.{DOMAIN}" for name in GUESTS)
        init = f"init prod --edition 0.4 --hosts {hosts} --services c.{DOMAIN}"
        site.shell(f"{join(released_python(RELEASE))} -m cli.exchange {init}")
        for host in GUESTS:
            site.shell(f"ssh {host} sudo sh <prod/install/{host}.{DOMAIN}.sh")
        site.wait_healthy()
        site.shell(
            """exctl member add alice; exctl account add alice ann --independent
            exctl kyc submit alice --account ann --full-name "Example Holdings" --country DE"""
        )

        GuestVenue(site).use_wheel(wheel)
        assert "NOT REPLACED" not in site.shell(commands("upgrade", "Steps", [4, 5])).stdout
        page = (ROOT / "docs/reference/deployment.md").read_text().replace("example.com", DOMAIN)
        settings = re.search(r"(?s)```toml\n(services = .*?)```", page)[1]
        (tmp_path / "prod/deployment.toml").write_text(settings)
        assert "--move-stores" in site.shell("exchange install prod", check=False).stderr
        assert "NOT REPLACED" not in site.shell("exchange install prod --move-stores").stdout

        def losses():
            return [x for x in site.findings() if x["check"] in {"host-loss", "health"}]

        poll(lambda: not losses(), losses)
        site.destroy("c")
        show = "exctl --timeout 10 customer show alice/ann"
        poll(lambda: "Example Holdings" in site.shell(show, check=False).stdout)
