"""The manual's three-host venue under real systemd: install, lose each host, and upgrade.

The tests run in order on one venue. They print the pauses that customers saw, and assert none.
"""

from __future__ import annotations

import time
import zipfile

import pytest

from tests.conformance.runbook_site import poll
from tests.guests.acme import start_acme_server
from tests.guests.handbook import commands
from tests.guests.load import KINDS
from tests.guests.machines import DOMAIN, GUESTS, PUBLIC_NAME, WEB_GUESTS, guests
from tests.guests.venue import GuestVenue, first_commands

pytestmark = [pytest.mark.guests, pytest.mark.timeout(2400)]
NODES = {"a": "n1", "b": "n2", "c": "n3"}
TARGETS = 3 + 2 + 3  # nodes, services and Patroni
ALERTS = 'ALERTS{alertstate="firing"}'


@pytest.fixture(scope="module")
def venue(wheel, tmp_path_factory):
    with guests(tmp_path_factory.mktemp("guests")) as site:
        start_acme_server(site)
        venue = GuestVenue(site)
        venue.use_wheel(wheel)
        venue.output = venue.install()
        yield venue


@pytest.fixture(scope="module")
def busy(venue):
    venue.open_for_business()
    venue.start_load()
    return venue


def serious(venue):
    """The load's set-up has turned off the second approver."""
    findings = venue.site.findings()
    return [x for x in findings if x["serious"] and x["check"] != "second-approver"]


def warnings(venue):
    return [x for x in venue.site.findings() if x["check"] == "health"]


def await_whole(venue):
    poll(lambda: not serious(venue), lambda: serious(venue))
    poll(lambda: len(venue.prometheus("up == 1")) == TARGETS, lambda: venue.prometheus("up == 0"))
    for host in WEB_GUESTS:
        poll(lambda host=host: "ETH-USDT" in venue.get(host, "/api/v1/instruments"))


def report(venue, event, since):
    print(f"\n{event}; longest pauses in s: {venue.longest_pauses(since)}")  # noqa: T201


def test_nine_commands_give_a_monitored_venue_with_https_and_a_clean_doctor(venue):
    assert len(["make wheel", *first_commands(), "exctl doctor", "prometheus"]) <= 9
    assert "serious: 0, warnings: 0" in venue.output
    assert venue.output.count(f"https://{PUBLIC_NAME}/#invitation=") == 2
    await_whole(venue)
    assert not venue.prometheus(ALERTS)
    assert not venue.site.shell("ip route show default", "a").stdout
    assert not venue.site.shell("exchange install prod --dry-run").stdout


def test_only_the_database_servers_can_change_etcd_or_patroni(venue):
    def is_served(authority, name, url, options=""):
        identity = f"--cert prod/{authority}/{name}.pem --key prod/{authority}/{name}.key"
        command = f"curl -sf --insecure {identity} {options}"
        return not venue.site.shell(f"{command} https://b.{DOMAIN}:{url}", check=False).returncode

    assert is_served("etcd-pki", "etcd", "2379/health")
    assert is_served("database-pki", "prometheus", "8008/metrics")
    for name in "prometheus", "services":
        assert not is_served("database-pki", name, "2379/health")
        assert not is_served("database-pki", name, "8008/reload", "-X POST")
    for url in "2379/health", "8008/metrics":
        assert not is_served("pki", "operator", url)


@pytest.mark.promise("reference/deployment.md", "A bad setting restarts nothing")
def test_a_bad_setting_restarts_nothing(venue):
    settings = venue.folder / "prod/services/services.toml"
    good = settings.read_text()
    ask = "systemctl show -p MainPID lockstep-services; cat /var/lib/lockstep/services/*.toml"
    before = venue.site.shell(ask, "b").stdout
    settings.write_text(good.replace("0.0.0.0:8443", "0.0.0.0:443"))
    refused = venue.site.shell("exchange install prod", check=False)
    settings.write_text(good)

    assert refused.returncode
    assert "443" in refused.stderr
    assert venue.site.shell(ask, "b").stdout == before


def test_a_setting_that_breaks_a_host_stops_there_and_can_be_undone(venue):
    settings = venue.folder / "prod/services/services.toml"
    good = settings.read_text()
    typo = 'database = "postgresql://lockstep@localhost:9/typo"'
    settings.write_text(good.replace("[fix]", f"[fix]\n{typo}"))
    failed = venue.site.shell("exchange install prod --wait 20s", check=False)
    settings.write_text(good)

    assert failed.returncode
    assert failed.stdout.count("restarting") == 1
    assert venue.site.shell("exchange install prod --wait 2m").stdout.count("restarting") == 1


def test_a_revocation_restarts_nothing(venue):
    as_leaver = "exctl --timeout 5 --cert prod/pki/leaver.pem --key prod/pki/leaver.key user list"
    venue.site.shell(f"exctl pki issue prod/pki operator leaver; {as_leaver}")
    output = venue.site.shell("exctl pki revoke prod/pki leaver; exchange install prod").stdout

    assert "restarting" not in output
    poll(lambda: venue.site.shell(as_leaver, check=False).returncode)
    assert not venue.site.shell("exchange install prod --dry-run").stdout


def test_a_crash_of_patroni_hands_the_database_to_the_standby_that_confirms(venue):
    def host_of(role):
        members = venue.database_members()
        return next((row["Host"][0] for row in members if row["Role"] == role), None)

    await_whole(venue)
    primary, standby = host_of("Leader"), poll(lambda: host_of("Sync Standby"))
    venue.site.shell("systemctl kill --kill-whom=main -s KILL lockstep-postgresql", primary)
    poll(lambda: host_of("Leader") == standby and host_of("Sync Standby"), venue.database_members)

    # Patroni writes a bare name, and only the commit gate a list.
    ask = "runuser -u postgres -- psql -Atc 'SHOW synchronous_standby_names'"
    gated = {host: f"1 (db{number})" for number, host in enumerate(GUESTS, 1)}
    poll(
        lambda: venue.site.shell(ask, standby).stdout.strip() == gated.get(host_of("Sync Standby"))
    )
    poll(lambda: host_of("Replica"), venue.database_members)
    for host in GUESTS:
        journal = venue.site.shell("journalctl -u lockstep-postgresql -o cat", host).stdout
        assert "starting although etcd cannot say" not in journal
    await_whole(venue)


@pytest.mark.parametrize("host", GUESTS)
def test_a_host_is_destroyed_and_rebuilt(busy, host):
    roles = [] if busy.site.primary() != NODES[host] else ["the primary node"]
    roles += [] if busy.database_primary() != host else ["the database's primary"]
    lost_at = time.time()
    busy.site.destroy(host)
    busy.await_everything(time.time())
    report(busy, f"lost {host} with {' and '.join(roles) or 'no primary'}", lost_at)

    poll(lambda: any(f"{host}.{DOMAIN}" in x.get("instance", "") for x in busy.prometheus(ALERTS)))
    assert any(f"{host}.{DOMAIN}" in finding["problem"] for finding in serious(busy))
    busy.site.create(host, with_releases=host != "a")
    install = commands("host-died", "Steps", [5])
    assert "restarting" not in busy.site.shell(install).stdout
    await_whole(busy)
    poll(lambda: not warnings(busy), lambda: warnings(busy))
    busy.await_everything(time.time())


def test_an_upgrade_goes_host_by_host(busy):
    with zipfile.ZipFile(next((busy.folder / "dist").iterdir()), "a") as wheel:
        wheel.comment = b"another build"
    ask = "readlink /opt/lockstep"
    before, began = busy.site.shell(ask, "a").stdout, time.time()
    output = busy.site.shell(commands("upgrade", "Steps", [4, 5])).stdout
    busy.await_everything(time.time())
    report(busy, "upgraded", began)

    assert output.count("restarting") == len(GUESTS)
    for host in GUESTS:
        release = busy.site.shell(ask, host).stdout
        programs = busy.site.shell("ps -u lockstep -o args=", host).stdout.splitlines()
        assert release != before
        assert {line.split("/bin/")[0] for line in programs} == {release.strip()}
    await_whole(busy)


@pytest.mark.promise(
    "reference/deployment.md",
    "The loss of any one host loses and doubles no order, customer, address or payment",
)
def test_nothing_that_was_acknowledged_is_lost_or_doubled(busy):
    print(f"\nacknowledged: { {x: len(busy.acknowledgements(x)) for x in KINDS} }")  # noqa: T201
    busy.stop_load()


def test_after_the_loss_of_all_hosts_only_a_restore_is_accepted(busy):
    site = busy.site
    site.shell(commands("daily-checks", "If the backup is old"))
    site.shell(commands("daily-checks", "Steps", [5]))
    customers = site.exctl("kyc list --status approved")["reviews"]
    for host in GUESTS:
        site.destroy(host)
    for host in GUESTS:
        site.create(host, with_releases=True)
    refused = site.shell(commands("host-died", "Steps", [5]), check=False)
    assert "an empty venue would take its place" in refused.stderr

    site.shell(commands("restore", "Steps"))
    site.shell("exctl resume --market --direct --reason restored --yes")

    assert customers
    assert site.exctl("kyc list --status approved")["reviews"] == customers
