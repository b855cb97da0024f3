"""A venue of release 0.3.0 goes through routine care under load, until `exctl doctor` is clean."""

from __future__ import annotations

import json
import re
import shutil
import sys
import tomllib
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta

import pytest
import tomli_w

from tests.conformance.postgres import postgres
from tests.conformance.runbook_site import STORES, Site, blocks, desk_and_hosts, poll, quoted
from tests.released_build import released_python, released_tree

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(2400)]
WENT_BACK = "What follows from the log is recovered"
ONE_MACHINE = "so its loss takes the whole venue"
ALARM_S = 180
"""How long that alarm lasts here. Its real duration would leave the test idle for ten minutes."""
EXCHANGE = (
    "from exchange.services.runtime.state import commit_reports; from cli.exchange import main; "
    f"commit_reports.ALARM_S = {ALARM_S}; main()"
)


def findings(site):
    """All but the warning about one machine: the hosts here share a host name."""
    return [finding for finding in site.findings() if ONE_MACHINE not in finding["problem"]]


class Care:
    """A venue of release 0.3.0 with PostgreSQL, and the runbooks that it goes through."""

    def __init__(self, site, stack):
        self.site, self.stack, self.prod = site, stack, site.folder / "prod"
        self.places = {"n1": "a", "n2": "b", "arbiter": "c"}
        self.exchange = (*released_python("0.3.0"), "-m", "cli.exchange")
        self.upgraded_services = ()
        self.service_names = ["web", "audit", "backup", *STORES]
        self.inside = site.net.network.command("c")
        self.first = stack.enter_context(ExitStack())
        self.database = self.first.enter_context(postgres(5432, inside=self.inside))
        site.net.run("desk", *self.exchange, "init", "prod", "--hosts", "a,b,c")
        site.shell(
            "exctl pki issue prod/pki operator services\n"
            "exctl pki issue prod/pki node gateway --address c\n"
            "mkdir prod/services; cp prod/pki/{ca.pem,services.*,gateway.*} prod/services"
        )
        self.settings = tomllib.loads((released_tree("0.3.0") / "deploy/services.toml").read_text())
        self.settings |= {"endpoints": "a:7001,b:7001", "advertise_host": "c", "split": False}
        servers = "host=127.0.0.1:5432&host=127.0.0.1:5433&target_session_attrs=read-write"
        for name in STORES:
            self.settings.setdefault(name, {})["database"] = (
                f"postgresql://lockstep@/postgres?{servers}"
            )
        for name in self.places:
            self.start_node(name)
        self.start_services()

    def start_node(self, name):
        config = f"prod/{name}/node.toml"
        self.site.start(name, self.places[name], *self.exchange, "serve", "--config", config)

    def start_services(self):
        (config := self.prod / "services/services.toml").write_text(tomli_w.dumps(self.settings))
        run = "service", "run", *self.service_names, "--config", config
        self.site.start("services", "c", *(self.upgraded_services or self.exchange), *run)
        self.site.wait_healthy(but=WENT_BACK)

    def upgrade(self):
        site, self.exchange = self.site, ("exchange",)
        self.start_node("arbiter")
        standby = "n2" if site.exctl("cluster wait") and site.primary() == "n1" else "n1"
        for name in (standby, site.primary()):
            if site.primary() == name:
                site.shell(quoted("cluster.md", "exctl cluster transfer n1").replace("n1", standby))
            fence, unfence = (
                quoted("cluster.md", f"exctl cluster {verb} n2 --reason upgrade").replace(
                    "n2", name
                )
                for verb in ("fence", "unfence")
            )
            site.shell(fence)
            self.start_node(name)
            site.shell(unfence)
        self.upgraded_services = sys.executable, "-c", EXCHANGE
        self.start_services()
        site.shell("exctl cluster upgrade --yes; exctl edition set 0.6 --yes")

    def shown(self, port):
        command = f"openssl s_client -connect c:{port} </dev/null | openssl x509"
        return self.site.shell(command).stdout

    def renewal(self):
        self.site.shell(quoted("certificates.md", "exctl pki renew DATA").replace("DATA", "prod"))
        for name in (*self.places, "services"):
            for file in (self.prod / name).iterdir():
                if (new := self.prod / "pki" / file.name).is_file():
                    shutil.copy(new, file)
        renewed = (self.prod / "pki/gateway.pem").read_text()
        poll(lambda: {self.shown(port) for port in (8443, 9878)} == {renewed})

    def voter_replacement(self):
        site, folder = self.site, self.prod / "n2"
        if site.primary() == "n2":
            site.exctl("cluster transfer n1 --reason replace")
        site.stop("n2")
        site.shell("cd prod; " + quoted("cluster-changes.md", "rm pki/n2").replace("10.0.0.7", "d"))
        replace = quoted("cluster-changes.md", "exctl cluster replace n2 --instance")
        for name in ("n1", "arbiter"):
            site.shell(f"cd prod/{name}; {replace.replace('10.0.0.7', 'd')} --yes")
        site.shell(
            "rm -r prod/n2/data; cp prod/pki/n2.* prod/n2; sed -i s/b:7001/d:7001/ exctl.toml"
        )
        own, other = (
            tomllib.loads((self.prod / x / "node.toml").read_text()) for x in ("n2", "n1")
        )
        own["cluster"]["nodes"] = other["cluster"]["nodes"]
        (folder / "node.toml").write_text(tomli_w.dumps(own))
        self.places["n2"] = "d"
        self.start_node("n2")
        poll(lambda: "cannot reach n2 at d:7001" in str(site.services()), site.services)
        self.settings["endpoints"] = "a:7001,d:7001"
        self.start_services()

    def replica(self):
        """One comes and goes on the host that the voter has left."""
        site, page = self.site, "cluster-changes.md"

        def on_every_node(command):
            for name in self.places:
                site.shell(f"cd prod/{name}; {command.replace('10.0.0.9', 'b')}")

        def is_connected():
            nodes = site.exctl("status", check=False)["nodes"]
            return {one["name"]: one["connected"] for one in nodes}.get("r1")

        issue = quoted(page, "exctl pki issue pki node r1").replace("10.0.0.9", "b")
        site.shell(f"cd prod; {issue}")
        on_every_node(quoted(page, "exctl cluster add r1 --api"))
        site.shell("cd prod; mkdir r1; cp pki/{ca.pem,crl.pem,r1.*} n1/secrets.key r1")
        text = (self.prod / "n1/node.toml").read_text()
        config = tomllib.loads(re.sub(r"n1\.(pem|key)", r"r1.\1", text)) | {"node_name": "r1"}
        config["cluster"]["kind"] = "replica"
        (self.prod / "r1/node.toml").write_text(tomli_w.dumps(config))
        site.start("r1", "b", "exchange", "serve", "--config", "prod/r1/node.toml")
        poll(is_connected)
        self.start_node(site.kill_primary())
        committed = int(site.exctl("status", check=False)["header"]["log_index"])
        dump = f"exctl journal dump --from {committed} --to {committed} --data prod/%s/data"
        entry = site.shell(dump % site.primary()).stdout
        assert poll(lambda: site.shell(dump % "r1", "b").stdout) == entry

        site.stop("r1")
        on_every_node(quoted(page, "exctl cluster remove r1 --config") + " --yes")
        poll(lambda: is_connected() is None)

    def database_failover(self):
        site = self.site
        standby = self.stack.enter_context(postgres(5433, self.database, self.inside))
        query = "SELECT seq FROM service_state WHERE service = 'orders'"
        stored = [f'psql -At {url} -c "{query}"' for url in (self.database, standby)]
        poll(lambda: len({site.shell(one, "c").stdout for one in stored}) == 2)
        self.first.close()
        site.shell(f"psql {standby} -c 'SELECT pg_promote()' -c 'CREATE DATABASE drill'", "c")
        self.database = standby
        poll(lambda: WENT_BACK in str(site.services()["orders"]["alarms"]), site.services)

    def drill(self):
        site, before = self.site, self.site.rounds
        poll(lambda: {one["state"] for one in site.services().values()} == {"running"})
        site.exctl("venue backup BACKUP")
        restore = blocks("backup.md", "### A drill")[0].strip()
        empty = self.database.removesuffix("postgres") + "drill"
        site.shell(f"{restore} --single --database {empty}", "c")
        site.start("drill", "c", "exchange", "up", "--single", "--data", "drill")
        poll((site.folder / "drill/services.json").exists)
        endpoint = json.loads(
            poll(lambda: site.shell("cat drill/endpoint.json", check=False).stdout)
        )["endpoint"]
        exctl = f"EXCTL_CONFIG=/dev/null exctl --endpoints {endpoint}"
        held = re.search(r"alice +ABC +(\d+)", site.shell(f"{exctl} positions", "c").stdout)
        assert before <= int(held[1]) <= site.rounds + 1
        listed = site.shell(f"{exctl} service list", "c", check=False)
        assert "restore drill" in listed.stdout + listed.stderr
        site.stop("drill")

    def doctor(self):
        """Apply each printed fix once. Approvals come last, since they would hold the others."""
        fixes = Fixes(self)
        found = [one for one in findings(self.site) if WENT_BACK not in one["problem"]]
        for one in sorted(found, key=lambda one: one["check"] == "second-approver"):
            name = one["check"].replace("-", "_")
            assert hasattr(fixes, name), found
            getattr(fixes, name)(one["problem"], one["fix"])
        self.start_services()


class Fixes:
    """By check, what an operator does with a finding. Commands and keys come from its text."""

    def __init__(self, care):
        self.care, self.site = care, care.site

    def run(self, text, start, host="desk", **values):
        command = re.search(rf"{start}.*?(?=[,;`]| with |$)", text)[0]
        for name, value in values.items():
            command = command.replace(name, str(value))
        self.site.shell(command, host)

    def margin_prices(self, _, fix):
        self.run(fix, "exctl", SYMBOL="ABC")

    def order_rate(self, problem, fix):
        for member in problem.partition(" for ")[2].split(", "):
            self.run(fix, "exctl", MEMBER=member)

    def runaway_limits(self, problem, fix):
        for member in problem.partition(" of ")[2].split(", "):
            self.run(fix, "exctl", **{"MEMBER [ACCOUNT]": member}, CODE="USD", AMOUNT=10**9)

    def day_ends(self, _, fix):
        first, last = (datetime.now(UTC).date() + timedelta(days) for days in (2, 30))
        days = f"--from {first} --to {last} --template crypto"
        self.run(fix, "exctl schedule generate", **{"--from DAY --to DAY": days}, FILE="days.toml")
        self.run(fix, "exctl schedule set", FILE="days.toml --yes")

    def second_approver(self, _, fix):
        for name in ("ada", "grace"):
            self.site.shell(f"exctl user add {name} --role admin; exctl user invite {name}")
        self.run(fix, "exctl")

    def services(self, problem, _):
        self.care.service_names += problem.rpartition(": ")[2].split(", ")

    def fix_durability(self, _, fix):
        setting = tomllib.loads(re.fullmatch("set (.*) in services.toml", fix)[1])
        self.care.settings["fix"] |= setting["fix"]

    def personal_data(self, _, fix):
        self.run(fix, "exctl", FILE=(key := self.care.prod / "services/personal.key"))
        self.care.settings[re.search(r"(\w+) in services.toml", fix)[1]] = str(key)

    def encryption(self, problem, fix):
        care, key = self.care, self.care.prod / "master.key"
        self.run(fix, "exctl encryption keygen", KEY=key)
        for name in re.search("of (.*) is not", problem)[1].split(", "):
            if self.site.primary() == name:
                self.site.exctl(f"cluster transfer {'n2' if name == 'n1' else 'n1'} --reason key")
            self.site.stop(name)
            data = f"prod/{name}/data"
            self.run(fix, "exctl encryption enable", care.places[name], KEY=key, DIR=data)
            care.start_node(name)
            self.site.exctl("cluster wait --for 180s")
        variable = re.search(r"backups then need (\w+)", fix)[1]
        self.site.shell(f"{variable}={key} exctl venue backup ENCRYPTED")


def test_a_released_venue_goes_through_routine_care_under_load(tmp_path):
    with desk_and_hosts(tmp_path, "abcd") as net, ExitStack() as stack:
        care = Care(site := Site(net), stack)
        site.start_trading("a:7001,b:7001,d:7001")
        for runbook in (
            care.upgrade,
            care.database_failover,  # early, so that its alarm runs out during the others
            care.renewal,
            care.voter_replacement,
            care.replica,
            care.drill,
            care.doctor,
        ):
            runbook()
            care.start_node(site.kill_primary())
            site.exctl("cluster wait --for 180s")

        def is_clean_after_a_failover():
            care.start_node(site.kill_primary())
            poll(lambda: all(WENT_BACK in x["problem"] for x in findings(site)), site.findings)
            return not findings(site)

        poll(is_clean_after_a_failover, site.findings, seconds=2 * ALARM_S)
        assert site.stop_trading() == []
        assert site.refused == {}
        assert [finding["check"] for finding in site.exctl("doctor")["findings"]] == ["host-loss"]
        assert findings(site) == []
