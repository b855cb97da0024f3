"""`deploy/`, judged by Helm, Kubernetes, Compose, systemd and Prometheus."""

from __future__ import annotations

import base64
import json
import os
import shutil
import subprocess
import sys
import tomllib
from functools import partial
from pathlib import Path

import pytest
import yaml

from cli.deployment.helm_values import GROUPS
from cli.deployment.service_files import WITH_API
from cli.inspection.config_files import problems_of
from cli.local.ports import free_port
from cli.security import pki
from exchange.config import load_config
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.settings import make_plan
from tests.cli.commands.local.test_init import commands_of
from tests.conformance.hosts import hosts
from tests.conformance.judges import missing, program
from tests.conformance.kubernetes import kubernetes
from tests.conformance.runbook_site import quoted
from tests.conformance.seaweed import S3
from tests.tidy_source import ROOT
from tests.waiting import until

poll = partial(until, seconds=90, every=0.3)  # each attempt starts a process
pytestmark = [pytest.mark.conformance, pytest.mark.timeout(400)]
DEPLOY = ROOT / "deploy"
OUTSIDE = "postgresql.url=postgresql://u@db/x,kafka.brokers=broker:9092,s3.url=s3://bucket/x"


def render(*flags):
    command = [program("helm"), "template", "lockstep", DEPLOY / "helm/lockstep", *flags]
    return subprocess.check_output(command, text=True)


def objects(text, *kinds):
    return {o["metadata"]["name"]: o for o in yaml.safe_load_all(text) if o and o["kind"] in kinds}


@pytest.fixture
def keys(tmp_path, monkeypatch):
    """Run the manual's commands that make the keys."""
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    script = quoted("deployment.md", "exchange init venue")
    subprocess.check_call(["bash", "-ec", script], cwd=tmp_path)
    return tmp_path / "venue"


def test_outside_servers_reach_the_configurations(tmp_path):
    maps = objects(render("--set", OUTSIDE), "ConfigMap")

    def settings(group):
        table = tomllib.loads(maps[f"lockstep-{group}"]["data"]["config.toml"])
        return make_plan({}, table, tmp_path).settings

    (tmp_path / "node.toml").write_text(maps["lockstep-n1"]["data"]["config.toml"])
    assert load_config(tmp_path / "node.toml").retention.archive_url == "s3://bucket/x/archive"
    assert settings("fix").fix.database == "postgresql://u@db/x"
    assert settings("kafka").kafka.brokers == "broker:9092"
    assert settings("backoffice").history.store == "s3://bucket/x/history"


@pytest.mark.parametrize(
    ("values", "database"),
    [
        ("", ""),
        ("postgresql.url={home}", ""),
        ("servicesConfig.orders.database={home}", ""),
        ("servicesConfig.database={home}", ""),
        ("servicesConfig.orders.database=sqlite:////data/orders.db", ""),
        ("postgresql.url={home},shards.s2.servicesConfig.orders.database={home}2", "{home}2"),
        ("servicesConfig.database={home},shards.s2.servicesConfig.database={home}2", "{home}2"),
        (
            "servicesConfig.orders.database={home},shards.s2.servicesConfig.database={home}2",
            "{home}2",
        ),
    ],
)
def test_a_shard_keeps_its_copy_of_orders_and_its_own_store(tmp_path, values, database):
    home = "postgresql://u@db/x"
    text = render("--set-json", 'shards={"s2":{}}', "--set", values.format(home=home))
    table = tomllib.loads(objects(text, "ConfigMap")["lockstep-s2-orders"]["data"]["config.toml"])
    plan = make_plan({"orders": load_service("orders")}, table, tmp_path)
    assert plan.settings.orders.database == database.format(home=home)


def test_a_shards_copy_of_orders_is_refused_the_database_of_home(capfd):
    home = "postgresql://u@db/x"
    values = f"postgresql.url={home},shards.s2.servicesConfig.orders.database={home}"
    with pytest.raises(subprocess.CalledProcessError):
        render("--set-json", 'shards={"s2":{}}', "--set", values)
    assert "shards.s2.servicesConfig.orders.database" in capfd.readouterr().err


@pytest.mark.parametrize(
    ("flags", "third"),
    [
        ("", "n3"),
        ("--set edition=0.4,layout=three-copies,nodes.n3.memory=8Gi --is-upgrade", "n3"),
        ("--set layout=arbiter", "arbiter"),
        ("--set edition=0.4", "arbiter"),
        ("--set fullNames=true", "arbiter"),
        ("--is-upgrade", "arbiter"),
    ],
)
def test_only_a_new_venue_gets_three_copies_by_default(flags, third):
    maps = objects(render("--set-json", 'shards={"s2":{}}', *flags.split()), "ConfigMap")
    for prefix in "", "s2-":
        cluster = tomllib.loads(maps[f"lockstep-{prefix}{third}"]["data"]["config.toml"])["cluster"]
        assert len(cluster["nodes"]) == 4
        assert (cluster["kind"], cluster.get("on_single_copy")) == (
            ("data", "pause") if third == "n3" else ("arbiter", None)
        )
    assert ("lockstep-n3:7001" in maps["lockstep-fix"]["data"]["config.toml"]) == (third == "n3")


def test_ouch_gets_a_listener_and_a_way_in():
    text = render("--set", "ouch=true")
    config = tomllib.loads(objects(text, "ConfigMap")["lockstep-n1"]["data"]["config.toml"])
    service, policy = (
        objects(text, x)["lockstep-n1"]["spec"] for x in ("Service", "NetworkPolicy")
    )

    assert config["ouch"] == {"listen": "0.0.0.0:7201", "strict": True, "day_events": True}
    assert {"name": "ouch", "port": 7201} in service["ports"]
    assert {"port": 7201} in policy["ingress"][0]["ports"]


@pytest.mark.covers("kubernetes-helm", "kubernetes-client", "kubernetes-server", "etcd")
def test_a_real_api_server_accepts_the_chart(tmp_path):
    text = render("--set", OUTSIDE + ",envSecret=env,storageClass=fast")
    (tmp_path / "good.yaml").write_text(text)
    (tmp_path / "bad.yaml").write_text(text.replace("readinessProbe", "readynessProbe"))
    with kubernetes(tmp_path) as shell:
        apply = "kubectl apply --dry-run=server --warnings-as-errors -f"

        assert shell(f"{apply} good.yaml").stdout.count("created") == text.count("\nkind: ")
        assert "readynessProbe" in shell(f"{apply} bad.yaml", check=False).stderr


def test_every_service_with_an_api_has_a_port_of_its_own():
    ports = tomllib.loads((DEPLOY / "services.toml").read_text())["grpc_listen"]
    serving = {
        name
        for name in service_names()
        for path in (ROOT / "exchange/services" / name).rglob("*.py")
        if ".serve_grpc(" in path.read_text()
    }

    assert set(ports) == serving == set(WITH_API)
    assert len(set(ports.values())) == len(ports)


def test_the_chart_can_run_every_service_but_multicast(tmp_path):
    groups = yaml.safe_load((DEPLOY / "helm/lockstep/values.yaml").read_text())["services"]
    feeds = [{"name": "east", "address": "127.0.0.1:1", "symbols": ["ABC"]}]
    values = f'shards={{"s2":{{}}}},servicesConfig.consolidator.feeds={json.dumps(feeds)}'
    text = render("--set", OUTSIDE + ",backup.claim=backups", "--set-json", values)
    pods = [x["spec"]["template"] for x in objects(text, "StatefulSet", "Deployment").values()]
    words = [word for pod in pods for word in pod["spec"]["containers"][0]["command"]]
    config = objects(text, "ConfigMap")["lockstep-consolidator"]["data"]["config.toml"]
    settings = make_plan({}, tomllib.loads(config), tmp_path).settings

    assert set(service_names()) - set(words) == {"itch"}
    assert words.count("consolidator") == 1
    assert settings.consolidator.symbols() == ["ABC"]
    assert "consolidator" not in render()
    assert {*groups, "mirror"} == {*GROUPS}
    assert f"lockstep-{{{','.join(GROUPS)}}}" in (ROOT / "docs/reference/deployment.md").read_text()


def lay_out_pods(folder, keys, *flags):
    """Each workload's container, with its volumes as folders."""
    text, containers = render("-n", "trading", "-f", keys / "values.yaml", *flags), {}
    secrets, maps = objects(text, "Secret"), objects(text, "ConfigMap")
    for name, workload in objects(text, "StatefulSet", "Deployment").items():
        pod, home = workload["spec"]["template"]["spec"], f"{folder / name}/"
        named = {v["name"]: v["secret"]["secretName"] for v in pod["volumes"] if "secret" in v}
        for mount in pod["containers"][0]["volumeMounts"]:
            (volume := Path(home, Path(mount["mountPath"]).name)).mkdir(parents=True)
            files = secrets[named[mount["name"]]]["data"] if mount["name"] in named else {}
            for file, content in files.items():
                (volume / file).write_bytes(base64.b64decode(content))
        config = maps[name]["data"]["config.toml"]
        Path(home, "config/config.toml").write_text(config.replace("/lockstep/", home))
        containers[name] = json.loads(json.dumps(pod["containers"][0]).replace("/lockstep/", home))
    return containers


def test_each_pod_of_a_later_shard_has_a_certificate_for_its_name(tmp_path, keys):
    init = commands_of("handbook/kubernetes.md", "## Add a shard").splitlines()[0]
    subprocess.check_call(["bash", "-ec", init], cwd=tmp_path)
    pods = lay_out_pods(tmp_path, keys, "-f", tmp_path / "s2/values.yaml")

    assert {"lockstep-mirror", "lockstep-s2-marketdata", "lockstep-s2-audit"} <= pods.keys()
    for name in pods:
        assert problems_of([tmp_path / name / "config/config.toml"]) == []


@pytest.mark.parametrize(
    ("address", "problem"),
    [
        ("*.trading.svc", "lists *.trading.svc, so clients would accept it as a node"),
        ("lockstep-algos.trading.svc.cluster.local", "does not list lockstep-algos.trading.svc"),
    ],
)
def test_the_chart_refuses_a_services_certificate_with_wrong_names(keys, capfd, address, problem):
    path = pki.issue(keys / "pki", pki.NODE, "other", addresses=[address]).path
    replaced = f"--set-file=secrets.services.gateway\\.pem={path}"
    with pytest.raises(subprocess.CalledProcessError):
        render("-n", "trading", "-f", keys / "values.yaml", replaced)
    assert problem in capfd.readouterr().err


def test_the_rendered_chart_trades_alerts_and_survives_a_new_address(tmp_path, keys):
    pods = lay_out_pods(tmp_path, keys)
    shutil.copytree(DEPLOY / "monitoring", keys, dirs_exist_ok=True)
    with hosts(tmp_path, "desk", *pods) as net:

        def start(name):
            variables = [f"{v['name']}={v.get('value', 'node')}" for v in pods[name]["env"]]
            return net.start(name, "env", *variables, *pods[name]["command"])

        def passes(name, probe="readinessProbe"):
            return not net.run(name, *pods[name][probe]["exec"]["command"], check=False).returncode

        def exctl(words):
            return json.loads(net.run("desk", "exctl", "-o", "json", *words.split()).stdout)

        def curl(*words):
            command = ("curl", "-s", "--noproxy", "*", "--cacert", keys / "pki/ca.pem", *words)
            return net.run("desk", *command, check=False).stdout

        def query(text):
            answer = curl("127.0.0.1:9090/api/v1/query", "--data-urlencode", f"query={text}")
            return json.loads(answer)["data"]["result"]

        def order(side):
            body = {"symbol": "ABC", "side": side, "orderType": "limit", "quantity": 1, "price": 5}
            bearer = "Authorization: Bearer {key}:{secret}".format(**api_keys[side])
            url = "https://lockstep-web.trading.svc:8443/api/v1/orders"
            return json.loads(curl(url, "-H", bearer, "--json", json.dumps(body)))

        processes = {name: start(name) for name in pods}
        exctl("pki issue venue/pki service prometheus")
        exctl("pki issue venue/pki member buy")
        flags = ("--config.file=venue/prometheus.yaml", "--web.listen-address=127.0.0.1:9090")
        net.start("desk", program("prometheus"), *flags, "--storage.tsdb.path=tsdb")
        poll(lambda: all(map(passes, pods)), seconds=240)
        assert all(passes(name, "livenessProbe") for name in pods)
        exctl("instrument add ABC --tick-size 1")
        exctl("session open")
        (tmp_path / "members.csv").write_text(
            "Name,Type,Currency,Deposit\nbuy,margin,USD,1000\nsell,margin,USD,1000\n"
        )
        net.run("desk", "exctl", "member", "import", "members.csv")
        api_keys = {side: exctl(f"apikey create --member {side}") for side in ("buy", "sell")}
        assert (placed := order("buy")).get("remainingQuantity") == "1", placed

        metrics = "https://lockstep-n1:9100/metrics"
        assert curl(metrics) == ""
        assert "may not" in curl(
            metrics, "--cert", "venue/pki/buy.pem", "--key", "venue/pki/buy.key"
        )
        poll(lambda: len(query("up == 1")) == len(pods))
        leader = poll(lambda: query("exchange_takes_commands == 1"))[0]["metric"]["instance"]
        leader = leader.removesuffix(":9100")
        processes[leader].kill()
        poll(lambda: query('ALERTS{alertname="LockstepProcessDown",alertstate="firing"}'))
        poll(lambda: query("exchange_in_sync_copies == 2"))
        for panel in json.loads((keys / "dashboard.json").read_text())["panels"]:
            found = query(panel["targets"][0]["expr"].replace("$job", "lockstep"))
            assert found or panel["title"] in {"Rejections", "Alarms"}, panel["title"]

        net.change_address(leader)
        start(leader)
        poll(lambda: passes(leader))
        exctl("cluster wait --for 60s")
        exctl(f"cluster transfer {leader.removeprefix('lockstep-')} --reason back")
        assert order("sell").get("filledQuantity") == "1"
        candles = ("exctl", "-o", "json", "candles", "ABC", "--interval", "1m")
        poll(lambda: "5000000000" in net.run("desk", *candles, check=False).stdout)
        lines = (tmp_path / f"{leader}.log").read_text().splitlines()
        assert "role primary" in " ".join(json.loads(line)["message"] for line in lines)


@pytest.mark.covers("docker-compose")
def test_compose_accepts_its_file_and_the_services_theirs(monkeypatch):
    monkeypatch.setenv("LOCKSTEP_USER", "1000:1000")
    command = [program("docker-compose"), "-f", DEPLOY / "compose.yaml", "config", "--services"]
    plan = make_plan({}, tomllib.loads((DEPLOY / "services.toml").read_text()), DEPLOY)

    assert len(subprocess.check_output(command).split()) == 5
    assert plan.settings.web.listen == "0.0.0.0:8443"


@pytest.mark.usefixtures("keys")
def test_compose_passes_the_s3_credentials_to_all_but_the_arbiter(tmp_path, monkeypatch):
    monkeypatch.setenv("LOCKSTEP_USER", "1000:1000")
    (tmp_path / "aws.env").write_text("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=secret\n")
    init = commands_of("reference/deployment.md", "## Compose").splitlines()[0]
    init += " --context compose --s3 s3://b/v --s3-credentials aws.env"
    subprocess.check_call(["bash", "-ec", init], cwd=tmp_path)
    (tmp_path / "deploy").mkdir()
    file = shutil.copy(DEPLOY / "compose.yaml", tmp_path / "deploy")
    found = yaml.safe_load(
        subprocess.check_output([program("docker-compose"), "-f", file, "config"])
    )

    without = [k for k, v in found["services"].items() if "AWS_ACCESS_KEY_ID" not in str(v)]
    assert without == ["arbiter"]
    assert load_config(tmp_path / "var/venue/dr/node.toml").retention.disk_percent == 11


@pytest.mark.usefixtures("keys")
def test_the_chart_takes_the_s3_values_of_init(tmp_path):
    (tmp_path / "aws.env").write_text("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=secret\n")
    init = "exchange init other --kubernetes trading --s3 s3://b/v --s3-credentials aws.env"
    subprocess.check_call(init.split(), cwd=tmp_path)
    text = render("-n", "trading", "-f", tmp_path / "other/values.yaml")
    maps, pod = objects(text, "ConfigMap"), objects(text, "StatefulSet")["lockstep-n1"]
    (source,) = pod["spec"]["template"]["spec"]["containers"][0]["envFrom"]

    assert "s3://b/v/archive" in maps["lockstep-n1"]["data"]["config.toml"]
    assert "s3://b/v/history" in maps["lockstep-backoffice"]["data"]["config.toml"]
    assert list(objects(text, "Secret")[source["secretRef"]["name"]]["data"]) == [
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
    ]


@pytest.mark.usefixtures("keys")
def test_an_installer_gives_its_units_a_private_file_for_s3(tmp_path):
    program("systemd-sysusers")
    if os.geteuid():
        missing("the installer needs root")
    (root := tmp_path / "root").joinpath("opt").mkdir(parents=True)
    (root / "opt/lockstep").symlink_to(sys.prefix)
    lines = "exchange init prod --hosts a,b,c --services a --s3 s3://b/v; sh prod/install/a.sh"
    unused = S3(f"http://127.0.0.1:{free_port()}").environment
    subprocess.check_call(
        ["bash", "-ec", lines], cwd=tmp_path, env={**os.environ, **unused, "DESTDIR": root}
    )

    found = (root / "etc/lockstep/s3.env").stat()
    assert (found.st_uid, found.st_mode & 0o777) == (0, 0o600)
    for unit in "lockstep-node@n1", "lockstep-services":
        drop_in = root / f"etc/systemd/system/{unit}.service.d/s3.conf"
        assert drop_in.read_text() == "[Service]\nEnvironmentFile=/etc/lockstep/s3.env\n"


@pytest.mark.parametrize("name", ["lockstep-node@.service", "lockstep-services.service"])
@pytest.mark.covers("systemd")
def test_systemd_accepts_a_unit_and_rates_it_hardened(name, tmp_path):
    unit, analyze = tmp_path / name.replace("@", "@n1"), program("systemd-analyze")
    unit.write_text((DEPLOY / "systemd" / name).read_text().replace("/opt/lockstep", sys.prefix))

    assert subprocess.call([analyze, "verify", "--recursive-errors=no", unit]) == 0
    assert subprocess.call([analyze, "security", "--offline=true", "--threshold=25", unit]) == 0
