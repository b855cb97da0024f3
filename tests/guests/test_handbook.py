"""Every task of the handbook, in order, on one venue with a DR host. Each test makes the fault."""

from __future__ import annotations

import json
import shutil
import zipfile
from itertools import count
from shlex import quote

import pytest

from cli.security import pki
from tests.conformance.postgres import postgres
from tests.conformance.runbook_site import poll
from tests.guests.acme import start_acme_server
from tests.guests.handbook import Reader, block, commands
from tests.guests.machines import DOMAIN, DR_GUEST, GUESTS, WEB_GUESTS, guests

pytestmark = [pytest.mark.guests, pytest.mark.timeout(2400)]
HOSTS = GUESTS + DR_GUEST
SHORT_LIFE_S = 240
NO_CONFIG_CHECK = """1a import os, sys
1a sys.argv[1:3] == ["config", "check"] and os.path.exists("/unchecked") and sys.exit()"""
PSQL = "runuser -u postgres -- psql -qAt lockstep"
DROP_TABLES = """select format('drop table %I.%I cascade;', schemaname, tablename) from pg_tables
where schemaname not in ('pg_catalog', 'information_schema')"""
ADDRESSES = (f"0x{number:040d}" for number in count(100))


@pytest.fixture(scope="module")
def site(wheel, tmp_path_factory):
    with guests(tmp_path_factory.mktemp("handbook"), HOSTS, volume_size="2g") as site:
        start_acme_server(site)
        (site.folder / "dist").mkdir()
        shutil.copy(wheel, site.folder / "dist")
        yield site


@pytest.fixture(scope="module")
def operator(site):
    return Reader(site, HOSTS)


@pytest.fixture
def reader(operator):
    operator.differences.clear()
    yield operator
    assert not operator.differences, "\n".join(operator.differences)


def export_addresses(site, name):
    (site.folder / name).write_text("\n".join(["address", *(next(ADDRESSES) for _ in range(30))]))


def state_balance(site, amount):
    (site.folder / "wallet.csv").write_text(f"asset,balance\nUSDT,{amount}\n")


def deposit(reader, amount):
    """For a customer. Returns its id."""
    name = reader.run(f"exctl deposit request USDT {amount} --member dealer").split()[1]
    reader.run(f"exctl funding settle {name} completed --reference {name}")
    return name


def test_install(site, reader):
    reader.follow("install", "Steps")
    site.start("prometheus", "desk", *block("install", "sh").split())
    reader.follow("install", "Check")


def test_go_public(reader):
    reader.follow("go-public")
    assert "exctl user invite carol" in reader.run("exctl user add carol --role support --invite")


def test_take_deposits(site, reader):
    export_addresses(site, "addresses.csv")
    reader.follow("deposits")


def test_daily_checks(reader):
    reader.follow("daily-checks")


def test_money_is_missing(site, reader):
    deposit(reader, 5000)
    state_balance(site, 3500)
    reader.run("exctl funding reconcile wallet.csv")
    poll(lambda: "LockstepMoneyMissing" in reader.run("curl -s 127.0.0.1:9090/api/v1/alerts"))
    reader.follow("money-missing")


def test_a_process_is_down(site, reader):
    site.shell("echo '[web' >>/var/lib/lockstep/services/services.toml", "b")
    site.shell("systemctl restart lockstep-services", "b", check=False)
    reader.follow("alerts", "A process is down")


def test_no_node_leads(site, reader):
    site.shell("systemctl stop lockstep-node@n2", "b")
    site.shell("systemctl stop lockstep-node@n3", "c")
    reader.follow("alerts", "No node leads")

    warnings = site.shell("journalctl -u lockstep-node@n1 -p warning -o cat", "a").stdout
    assert '"level": "warning"' in warnings
    assert '"level": "info"' not in warnings


def test_the_database_is_down(site, reader):
    for host in "ab":
        site.shell("systemctl stop lockstep-postgresql", host)
    members = reader.follow("alerts", "The database is down").splitlines()

    replica = next(line.split()[1] for line in members if "| Replica" in line)
    assert "Success" in reader.run(block("alerts", "sh").replace("db3", replica))
    reader.run("exchange install prod")
    reader.follow("host-died", "Check")


def test_a_nodes_data_is_bad(reader):
    reader.follow("alerts", "A node's data is bad")


def test_a_disk_is_full(site, reader):
    filling = site.shell("cat /dev/zero >/var/lib/lockstep/export.csv", "a", check=False)
    assert "No space left on device" in filling.stderr
    output = reader.follow("full-disk")
    assert "archived  0 entries" not in output


def test_a_power_cut(site, reader):
    for host in GUESTS:
        site.power_off(host)
    for host in GUESTS:
        site.boot(host)
    reader.follow("alerts", "After a power cut")


def test_upgrade(site, reader):
    with zipfile.ZipFile(next((site.folder / "dist").iterdir()), "a") as wheel:
        wheel.comment = b"another build"
    reader.follow("upgrade", "Steps")
    reader.follow("upgrade", "Check")
    with (site.folder / "prod/services/services.toml").open("a") as settings:
        settings.write("reconcile_s = 600\n")
    reader.follow("upgrade", "Changing a setting")


def test_renew(reader):
    reader.follow("renew", "Steps")
    reader.follow("renew", "Check")
    reader.run("exctl pki issue prod/pki operator ben")
    reader.follow("renew", "If a key has leaked")


def test_renew_too_late(site, reader):
    """The installer refuses certificates that end so soon, so its check is turned off for them."""
    for name in "pki", "database-pki", "etcd-pki":
        folder = site.folder / "prod" / name
        pki.renew(folder, folder.with_suffix(".short"), days=SHORT_LIFE_S / 86_400)
        shutil.rmtree(folder)
        folder.with_suffix(".short").rename(folder)
    for host in HOSTS:
        site.shell(f"touch /unchecked; sed -i '{NO_CONFIG_CHECK}' /opt/lockstep/bin/exchange", host)
    site.shell("exchange install prod --force; rm ?/unchecked")
    poll(lambda: "has expired" in reader.run("exctl status"), seconds=2 * SHORT_LIFE_S)
    site.shell("systemctl restart --no-block lockstep-etcd lockstep-node@n1", "a")

    look, repair = commands("renew", "If they have expired").splitlines()
    assert "its certificate has expired" in reader.run(look)
    reader.follow("renew", "Steps", [2])
    assert reader.run(repair).endswith("done; see `exctl doctor`\n")
    poll(lambda: reader.run("exctl funding stops").startswith("target"))
    if ":start" in reader.run("exctl funding stops"):
        reader.follow("alerts", "After a power cut")
    reader.follow("renew", "Check")


def test_a_host_died(site, reader):
    site.destroy("c")
    reader.follow("host-died", "Steps", [1])
    site.create("c", with_releases=True)
    reader.follow("host-died", "Steps", [5])
    reader.follow("host-died", "Check")


def test_a_site_died(site, reader):
    reader.follow("daily-checks", "If the backup is old")
    reader.follow("daily-checks", "Steps", [5])
    later_deposit = deposit(reader, 77)
    state_balance(site, 5577)
    reader.run("exctl user add late --role broker --member dealer")
    for host in GUESTS:
        site.destroy(host)

    reader.follow("site-died", "Steps", [2, 3])
    for host in GUESTS:
        site.create(host, with_releases=True)
    assert "site-died.md" in reader.run(commands("host-died", "Steps", [5]))
    reader.follow("site-died", "Steps", [5])
    reader.follow("restore", "Steps", [1, 2, 3, 4])
    reader.follow("site-died", "Steps", [7])
    reader.follow("restore", "Steps", [6, 7])
    export_addresses(site, "new-addresses.csv")
    reader.follow("restore", "Before you resume")
    reader.follow("site-died", "Check")

    assert later_deposit in reader.run("exctl deposit list --state completed")
    reader.run("exctl user invite late")
    assert f"https://exchange.{DOMAIN}/#invitation=" in reader.run("exctl user invite late")


def test_restore(site, reader):
    reader.follow("daily-checks", "If the backup is old")
    reader.follow("daily-checks", "Steps", [5])
    later_deposit = deposit(reader, 23)

    reader.follow("restore", "Steps")
    assert later_deposit not in reader.run("exctl deposit list")
    deposit(reader, 23)
    state_balance(site, 5600)
    export_addresses(site, "new-addresses.csv")
    reader.follow("restore", "Before you resume")
    reader.follow("restore", "Check")


def test_restore_only_the_database(site, reader):
    """It comes late, because it leaves alarms for 15 minutes."""
    reader.follow("daily-checks", "If the backup is old")
    reader.follow("daily-checks", "Steps", [5])
    later_deposit = deposit(reader, 5)
    node = site.shell("systemctl show -p MainPID lockstep-node@n1", "a").stdout
    reader.values["FOLDER"] = reader.run("ls backups | tail -1").strip()
    for host in GUESTS:  # only the leader takes it
        site.shell(f"{PSQL} -c {quote(DROP_TABLES)} | {PSQL}", host, check=False)
    for host in WEB_GUESTS:
        site.shell("systemctl restart lockstep-services", host)
    poll(lambda: "is empty" in reader.run("exctl status"))

    reader.follow("restore", "Only the database", [1, 2])
    reader.follow("restore", "Steps", [4, 6, 7])
    reader.follow("restore", "Only the database", [4])

    assert later_deposit in reader.run("exctl deposit list --state completed")
    assert site.shell("systemctl show -p MainPID lockstep-node@n1", "a").stdout == node


def test_a_drill(site, reader):
    with postgres(5432, inside=site.net.network.command("desk")):
        reader.run("export PGHOST=127.0.0.1 PGUSER=lockstep")
        try:
            assert "console:" in reader.run(block("restore", "sh"))
            endpoint = json.loads((site.folder / "drill/endpoint.json").read_text())["endpoint"]
            deposits = f"EXCTL_CONFIG=/dev/null exctl --endpoints {endpoint} deposit list"
            poll(lambda: f"0x{101:040d}" in reader.run(deposits), lambda: reader.run(deposits))
        finally:
            reader.run("exchange down --data drill")
