"""A venue's backup with PostgreSQL and S3, and on the schedules of Helm and systemd."""

from __future__ import annotations

import asyncio
import json
import re
import shutil
import subprocess
import sys
import tomllib
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest
import tomli_w

from cli.local.ports import free_ports
from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.runtime.definition import load_service
from tests.compatibility.visitor import visit
from tests.conformance.judges import program
from tests.conformance.postgres import postgres
from tests.conformance.seaweed import seaweed
from tests.conformance.test_deployment import DEPLOY, objects, render
from tests.e2e.test_backup import offline
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.waiting import until

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]
PROGRAMS = Path(sys.executable).parent


@pytest.mark.promise(
    "reference/backup.md", "PostgreSQL is restored from S3, only into an empty database"
)
async def test_a_shared_database_is_dumped_once_and_restored_from_s3(tmp_path):
    new = tmp_path / "new"
    with postgres() as url, seaweed(tmp_path / "s3") as s3:
        config = {"audit": {"database": url}, "identity": {"database": url}}
        async with venue(tmp_path, *config, config={**config, "data_dir": "node/services"}) as rig:
            await rig.caught_up()
        text = "".join(f'[{name}]\ndatabase = "{url}"\n' for name in config)
        (tmp_path / "node/services.toml").write_text(text)
        place = f"s3://{s3.bucket}/monday", "--s3-endpoint", s3.endpoint
        backup = "venue", "backup", *place, "--data", tmp_path / "node"
        assert len(offline(*backup)["databases"]) == 1
        assert "not empty" in offline(*backup, code=1)

        restore = "venue", "restore", *place, "--data", new, "--port", 0
        assert "has tables" in offline(*restore, code=1)
        assert "database of its own" in offline(*restore, "--drill", code=1)
        assert not new.exists()
        with psycopg.connect(url, autocommit=True) as db:
            tip = db.execute("SELECT * FROM audit_tip").fetchall()
            db.execute("CREATE DATABASE restored")
        other = url.removesuffix("postgres") + "restored"
        offline(*restore, "--database", other)
        with psycopg.connect(other) as db:
            assert db.execute("SELECT * FROM audit_tip").fetchall() == tip != []
        assert tomllib.loads((new / "services.toml").read_text())["identity"]["database"] == other

        s3.client().delete_object(Bucket=s3.bucket, Key="monday/shards/0/events")
        assert "missing" in offline("venue", "verify", *place, code=5)


async def test_a_top_level_database_is_backed_up_and_a_drill_gets_its_own(tmp_path):
    new, key = tmp_path / "data", tmp_path / "node/personal.key"
    with postgres() as url:
        async with venue(tmp_path) as rig:
            create_key_file(key)
            config = {"database": url, "personal_data_key_file": str(key)}
            await rig.start_services("audit", "fix", config=config | {"data_dir": "node/services"})
            public_keys = await exctl(rig, "audit", "key")
        (tmp_path / "node/services.toml").write_text(tomli_w.dumps(config))
        backup = offline("venue", "backup", tmp_path / "night", "--data", tmp_path / "node")
        assert len(backup["databases"]) == 1
        drill = "venue", "restore", tmp_path / "night", "--data", new, "--port", 0, "--drill"
        assert "database of its own" in offline(*drill, code=1)
        with psycopg.connect(url, autocommit=True) as db:
            db.execute("CREATE DATABASE drill")
        other = url.removesuffix("postgres") + "drill"
        offline(*drill, "--database", other)
        assert url not in (text := (new / "services.toml").read_text())
        assert tomllib.loads(text)["database"] == other

        def keys_of_drill():
            with visit(tmp_path, {"flags": ""}, "--single --port 0") as v:
                return v.exctl("audit key")

        assert await asyncio.to_thread(keys_of_drill) == json.loads(public_keys)


async def test_fix_learns_of_a_restore_that_another_process_loaded(tmp_path):
    with postgres() as url:
        config = {"fix": {"database": url}, "audit": {"database": url}}
        async with venue(tmp_path, *config, config={**config, "data_dir": "node/services"}) as rig:
            trader = await Trader(rig.endpoints["fix"], await rig.api_key("alice")).logon()
            await trader.logout()
        text = "".join(f'[{name}]\ndatabase = "{url}"\n' for name in config)
        (tmp_path / "node/services.toml").write_text(text)
        offline("venue", "backup", tmp_path / "night", "--data", tmp_path / "node")
        with psycopg.connect(url, autocommit=True) as db:
            db.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        (pod := tmp_path / "audit.toml").write_text(text)
        offline("venue", "restore", tmp_path / "night", "--services", pod, "--only", "audit")
        new = {"data_dir": "new"}
        offline("backup", "restore", tmp_path / "night/shards/0", "--data", tmp_path / "b/node")

        async with venue(tmp_path / "b", "fix", config=config | new, demo=False) as rig:
            assert "went back" not in rig.context("fix").alarms
            trader.address = rig.endpoints["fix"]
            with pytest.raises(ConnectionError, match="ResetSeqNumFlag=Y"):
                await trader.logon()


def test_a_further_shard_gets_the_services_that_run_once_per_shard():
    text = render("--set", "shards.s2.nodes.n1.memory=8Gi,kafka.brokers=b:1,s3.url=s3://b/x")
    runs = {
        name: one["spec"]["template"]["spec"]["containers"][0]["command"][3:-2]
        for name, one in objects(text, "StatefulSet", "Deployment").items()
    }
    home = {x for name, run in runs.items() if "-s2-" not in name for x in run} - {
        "mirror",
        "shards",
    }
    other = {x for name, run in runs.items() if "-s2-" in name for x in run}
    assert other == {name for name in home if not load_service(name).spans} | {"orders"}
    assert "s3://b/x/s2/history" in text
    assert "lockstep.s2." in text


class Pods:
    """The rendered chart on loopback: an address per workload, and folders for its volumes."""

    FLAGS = "shards.s2.nodes.n1.memory=1Gi,nodes.dr=null,backup.claim=backups"
    NODES = "n1", "n2", "n3"
    GROUPS = "audit", "clearing", "mirror", "s2-audit"

    def __init__(self, folder):
        self.folder = folder
        self.names = [*self.NODES, *(f"s2-{name}" for name in self.NODES), *self.GROUPS]
        self.hosts = {name: f"127.0.7.{number}" for number, name in enumerate(self.names, 1)}
        used = "7001", "7101", "7200", "7201", "9100"
        self.ports = dict(zip(used, map(str, free_ports(len(used))), strict=True))

    def local(self, name, text):
        text = text.replace("0.0.0.0", self.hosts.get(name, ""))  # noqa: S104 - removed here
        text = re.sub(r'lockstep-([a-z0-9-]+)(?=[":])', lambda x: self.hosts.get(x[1], x[0]), text)
        text = re.sub(r":(\d{4})\b", lambda x: f":{self.ports.get(x[1], x[1])}", text)
        return text.replace("/lockstep/", f"{self.folder / name}/")

    def run(self, *command, codes=(0,)):
        done = subprocess.run(
            [PROGRAMS / command[0], *command[1:]],
            cwd=self.folder,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode in codes, done.stderr
        return done.stdout

    def make_keys(self):
        def hosts(prefix):
            return ",".join(f"{self.hosts[prefix + x]}:{self.ports['7001']}" for x in self.NODES)

        init = "exchange", "init", "--accept-host-loss"  # All pods are on loopback.
        self.run(*init, "venue", "--edition=0.6", "--hosts", hosts(""))
        self.run(*init, "s2", "--hosts", hosts("s2-"), "--shard-of", "venue")
        addresses = [f"--address={self.hosts[name]}" for name in self.GROUPS]
        self.run("exctl", "pki", "issue", "venue/pki", "operator", "services")
        self.run("exctl", "pki", "issue", "venue/pki", "node", "gateway", *addresses)
        for name in (*self.names, "backup"):
            own = [*self.folder.glob(f"venue/{name}"), *self.folder.glob(f"s2/{name}")]
            shutil.copytree([*own, self.folder / "venue/pki"][0], self.folder / name / "keys")
        return hosts("s2-")

    def start(self, stack, text):
        for name in self.names:
            shutil.rmtree(self.folder / name / "data", ignore_errors=True)
            for volume in ("config", "data"):
                (self.folder / name / volume).mkdir(exist_ok=True)
            config = objects(text, "ConfigMap")[f"lockstep-{name}"]["data"]["config.toml"]
            (self.folder / name / "config/config.toml").write_text(self.local(name, config))
            workload = objects(text, "StatefulSet", "Deployment")[f"lockstep-{name}"]
            pod = json.loads(self.local(name, json.dumps(workload["spec"]["template"]["spec"])))
            for container in pod.get("initContainers", ()):
                self.run(*container["command"])
            first, *rest = pod["containers"][0]["command"]
            log = stack.enter_context((self.folder / f"{name}.log").open("a"))
            process = subprocess.Popen([PROGRAMS / first, *rest], stdout=log, stderr=log)
            stack.enter_context(process)
            stack.callback(process.kill)


def test_the_chart_backs_up_two_shards_on_schedule_and_restores_them(tmp_path, monkeypatch):
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    pods = Pods(tmp_path / "pods")
    pods.folder.mkdir()
    second, text = pods.make_keys(), render("--set", Pods.FLAGS)

    def exctl(words, codes=(0,)):
        options = "--context", "venue", "--timeout", "120", "-o", "json"
        return pods.run("exctl", *options, *words.split(), codes=codes)

    def are_running(shard, *names):
        status = json.loads(exctl(f"--shard {shard} status", codes=(0, 5)))
        return {*names} <= {x["name"] for x in status["services"] if x["state"] == "running"}

    with ExitStack() as stack:
        pods.start(stack, text)
        exctl("cluster wait")
        exctl(f"shard add s2 {second}")
        exctl("instrument add ABC --tick-size 1 --shard s2")
        exctl("session open")
        until(lambda: are_running("s1", "audit", "clearing", "backup"), seconds=90, every=0.3)
        until(lambda: are_running("s2", "audit", "backup"), seconds=90, every=0.3)
        keys = exctl("--shard s2 audit key")
        job = objects(text, "CronJob")["lockstep-backup"]["spec"]["jobTemplate"]["spec"]
        command = json.dumps(job["template"]["spec"]["containers"][0]["command"])
        made = json.loads(pods.run(*json.loads(pods.local("backup", command)), "-o", "json"))
    assert made["services"] == ["s1/audit", "s1/clearing", "s2/audit"]

    with ExitStack() as stack:
        pods.start(stack, render("--set", f"{Pods.FLAGS},clusterId=new,restore.url={made['path']}"))
        exctl("cluster wait")
        until(lambda: are_running("s2", "audit"), seconds=90, every=0.3)
        assert exctl("--shard s2 audit key") == keys
        assert "halted" in exctl("phase show").lower()


def test_systemd_accepts_the_backup_timer_and_rates_its_unit_hardened(tmp_path):
    analyze, unit = program("systemd-analyze"), tmp_path / "lockstep-backup.service"
    timer = shutil.copy(DEPLOY / "systemd/lockstep-backup.timer", tmp_path)
    unit.write_text(
        (DEPLOY / "systemd" / unit.name).read_text().replace("/opt/lockstep", sys.prefix)
    )

    assert subprocess.call([analyze, "verify", "--recursive-errors=no", unit, timer]) == 0
    assert subprocess.call([analyze, "security", "--offline=true", "--threshold=25", unit]) == 0
