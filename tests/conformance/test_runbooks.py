"""The manual's runbooks on hosts with TLS. Each ends by killing the primary and trading."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import sys
import tomllib
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest
import tomli_w

from tests.cli.commands.local.test_init import commands_of
from tests.conformance.hosts import hosts
from tests.conformance.judges import program
from tests.conformance.postgres import postgres
from tests.released_build import ROOT, released_python, released_tree
from tests.waiting import until

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(1200)]
poll = partial(until, seconds=180, every=1)
ON_POSTGRES = "fix", "funding", "identity", "clearing", "orders"


def quoted(page, start):
    """The first command in a page of the venue's manual that starts so."""
    text = (ROOT / "docs/venue" / page).read_text()
    return re.search(rf"(?m)(?:^|`)({re.escape(start)}[^`#\n]*)", text)[1]


class Site:
    """Hosts a to d, and the operator's desk."""

    def __init__(self, net):
        self.net, self.folder, self.processes = net, net.folder, {}

    def shell(self, lines, host="desk", check=True):
        return self.net.run(host, "bash", "-ec", lines, check=check)

    def exctl(self, words, check=True):
        return json.loads(self.shell(f"exctl -o json {words}", check=check).stdout or "{}")

    def stop(self, name):
        if process := self.processes.pop(name, None):
            process.terminate()
            process.wait()

    def start(self, name, host, *command):
        self.stop(name)
        self.processes[name] = self.net.start(host, *command)

    def services(self):
        return {x["name"]: x for x in self.exctl("service list", check=False).get("services", ())}

    def wait_healthy(self):
        def are_healthy():
            rows = self.services()
            return {"web", *ON_POSTGRES} <= rows.keys() and all(
                one["healthy"] and one["state"] == "running" for one in rows.values()
            )

        self.exctl("cluster wait --for 180s")
        poll(are_healthy, self.services)

    def start_trading(self, endpoints):
        self.exctl("instrument add ABC --tick-size 1 --reference-price 100")
        (self.folder / "members.csv").write_text(
            "Name,Type,Currency,Deposit\nalice,margin,USD,9000000\nbob,margin,USD,9000000\n"
        )
        self.shell("exctl member import members.csv; exctl session open")
        self.shell("for name in alice bob; do exctl pki issue prod/pki member $name; done")
        (self.folder / "rounds").touch()
        self.start(
            "load", "desk", sys.executable, Path(__file__).with_name("runbook_load.py"), endpoints
        )
        self.trades()

    @property
    def rounds(self):
        return (self.folder / "rounds").stat().st_size

    def trades(self):
        before, load = self.rounds, self.processes["load"]
        poll(lambda: self.rounds > before + 3 or load.poll() is not None)
        assert load.poll() is None, (self.folder / "desk.log").read_text()

    def kill_primary(self):
        self.exctl("cluster wait --for 180s")
        name = self.exctl("status", check=False)["register"]["primary"]
        self.processes[name].kill()
        self.trades()
        return name

    def stop_trading(self):
        (self.folder / "stop").touch()
        assert self.processes["load"].wait() == 0, (self.folder / "desk.log").read_text()
        assert re.search(rf"alice +ABC +{self.rounds}\b", self.shell("exctl positions").stdout)

    def shown(self, port):
        return self.shell(f"openssl s_client -connect c:{port} </dev/null | openssl x509").stdout


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    monkeypatch.setenv("EXCTL_TIMEOUT", "120")
    with hosts(tmp_path, "desk", *"abcd") as net:
        yield Site(net)


def unit_command(root, name):
    """What systemd would run for a unit that is installed under a root."""
    instance = name.partition("@")[2].removesuffix(".service")
    text = (root / "etc/systemd/system" / name.replace(f"@{instance}", "@")).read_text()
    lines = [f"export {one}" for one in re.findall(r"(?m)^Environment=(.*)", text)]
    lines += [f"set -a; . {one}" for one in re.findall(r"(?m)^EnvironmentFile=(.*)", text)]
    lines += ["exec " + re.search(r"ExecStart=(.*)", text)[1].replace("%i", instance)]
    return re.sub(r"/(opt|var/lib|etc)/lockstep", rf"{root}\g<0>", "\n".join(lines))


def test_nine_steps_make_a_venue_that_backs_up_reloads_and_fails_over(site, tmp_path):
    program("systemd-sysusers")
    steps = commands_of("venue/deployment.md", "## systemd").replace(".example.com", "")
    assert len("abc") + len(steps.splitlines()) <= 9
    for step in steps.splitlines():
        if not (remote := re.fullmatch(r"ssh (\w) sudo (.*)", step)):
            output = site.shell(step).stdout
            continue
        host, root = remote[1], tmp_path / remote[1]
        (root / "opt").mkdir(parents=True)
        (root / "opt/lockstep").symlink_to(sys.prefix)
        site.shell(f"export DESTDIR={root}; {remote[2]}; {remote[2]}", host)
        keys = [one.stat() for one in root.glob("var/lib/lockstep/*/*.key")]
        assert {(one.st_uid > 0, one.st_mode & 0o777) for one in keys} == {(True, 0o600)}
        for unit in (root / "etc/systemd/system/multi-user.target.wants").iterdir():
            name = re.split("[-@]", unit.stem)[-1]
            site.start(name, host, "sh", "-c", unit_command(root, unit.name))
    assert "#invitation=ada:" in output
    site.wait_healthy()
    site.start_trading("a:7001,b:7001")
    site.shell(unit_command(tmp_path / "c", "lockstep-backup.service"), "c")
    found = {one["check"] for one in site.exctl("doctor", check=False)["findings"]}
    assert found <= {
        "second-approver",
        "order-rate",
        "encryption",
        "day-ends",
        "aml",
        "margin-prices",
        "liabilities",
    }

    pids = {one["pid"] for one in site.services().values()}
    for name in ("n1", "services"):
        site.processes[name].send_signal(signal.SIGHUP)
    poll(lambda: "n1.pem has changed" in (tmp_path / "a.log").read_text())
    poll(lambda: (tmp_path / "c.log").read_text().count("services.pem has changed") >= len(pids))
    assert {one["pid"] for one in site.services().values()} == pids
    site.kill_primary()
    site.stop_trading()


def test_a_listener_on_another_host_gets_itch_or_is_shown_what_is_missing(site):
    site.shell("exchange init prod --hosts a,b,c --services c")
    for name, host in (("n1", "a"), ("n2", "b"), ("arbiter", "c")):
        site.start(name, host, "exchange", "serve", "--config", f"prod/{name}/node.toml")
    site.exctl("instrument add ABC --tick-size 1")
    own = site.net.network.addresses["c"]
    run = ["exchange", "service", "run", "itch", "--config=prod/services/services.toml"]
    run += [
        f"--set=itch.{x}" for x in (f"interface={own}", "ttl=1", f'allowed_sources=["{own}/24"]')
    ]
    listen = partial(
        site.shell, "exctl itch listen --limit 1 --tls-ca prod/pki/ca.pem", check=False
    )

    site.start("services", "c", *run)
    poll(lambda: "itch.replay_listen" in listen().stderr)
    more = f"--set=itch.replay_listen={own}:9001", f"--set=itch.snapshot_listen={own}:9002"
    site.start("services", "c", *run, *more)
    assert "type=" in poll(lambda: listen().stdout, listen)


class Care:
    """A venue of release 0.3.0 with PostgreSQL, and the runbooks that it goes through."""

    def __init__(self, site, stack):
        self.site, self.stack, self.prod = site, stack, site.folder / "prod"
        self.places = {"n1": "a", "n2": "b", "arbiter": "c"}
        self.exchange = (*released_python("0.3.0"), "-m", "cli.exchange")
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
        for name in ON_POSTGRES:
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
        run = "service", "run", "web", "audit", "backup", *ON_POSTGRES
        self.site.start("services", "c", *self.exchange, *run, "--config", config)
        self.site.wait_healthy()

    def upgrade(self):
        site, self.exchange = self.site, ("exchange",)
        self.start_node("arbiter")
        standby = "n2" if site.exctl("cluster wait") and self.primary() == "n1" else "n1"
        for name in (standby, self.primary()):
            site.shell(
                quoted("operations.md", "exctl cluster fence n2 --reason upgrade").replace(
                    "n2", name
                )
            )
            self.start_node(name)
            for start in ("unfence n2 --reason upgrade", "transfer n2 --reason upgrade"):
                site.shell(quoted("operations.md", f"exctl cluster {start}").replace("n2", name))
        self.start_services()
        site.shell("exctl cluster upgrade --yes; exctl edition set 0.4 --yes")

    def primary(self):
        return self.site.exctl("status", check=False)["register"]["primary"]

    def renewal(self):
        self.site.shell(quoted("operations.md", "exctl pki renew").replace("DATA", "prod"))
        for name in (*self.places, "services"):
            for file in (self.prod / name).iterdir():
                if (new := self.prod / "pki" / file.name).is_file():
                    shutil.copy(new, file)
        renewed = (self.prod / "pki/gateway.pem").read_text()
        poll(lambda: {self.site.shown(port) for port in (8443, 9878)} == {renewed})

    def voter_replacement(self):
        site, folder = self.site, self.prod / "n2"
        if self.primary() == "n2":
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

    def database_failover(self):
        site = self.site
        standby = self.stack.enter_context(postgres(5433, self.database, self.inside))
        query = "SELECT seq FROM service_state WHERE service = 'orders'"
        stored = [f'psql -At {url} -c "{query}"' for url in (self.database, standby)]
        poll(lambda: len({site.shell(one, "c").stdout for one in stored}) == 2)
        self.first.close()
        site.shell(f"psql {standby} -c 'SELECT pg_promote()' -c 'CREATE DATABASE drill'", "c")
        self.database = standby
        poll(lambda: "went back" in str(site.services()["orders"]["alarms"]), site.services)

    def drill(self):
        site, before = self.site, self.site.rounds
        poll(lambda: {one["state"] for one in site.services().values()} == {"running"})
        site.exctl("venue backup BACKUP")
        restore = commands_of("venue/backup.md", "### A drill").strip()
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


def test_a_released_venue_goes_through_routine_care_under_load(site):
    with ExitStack() as stack:
        care = Care(site, stack)
        site.start_trading("a:7001,b:7001,d:7001")
        for runbook in (
            care.upgrade,
            care.renewal,
            care.voter_replacement,
            care.database_failover,
            care.drill,
        ):
            runbook()
            care.start_node(site.kill_primary())
            site.exctl("cluster wait --for 180s")
        site.stop_trading()
        site.exctl("approval require all")
        poll(
            lambda: not site.shell("exctl doctor", check=False).returncode,
            lambda: site.exctl("doctor", check=False),
        )
        for one in site.exctl("doctor")["findings"]:
            assert one["check"] not in {"backup", "reachability"}, one
            assert one["check"] != "health" or "went back" in one["problem"], one
