"""`exchange init` and `exchange config check`, and the manual's way to a TLS venue."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import sys
import textwrap
import tomllib
from contextlib import ExitStack
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography import x509

from cli.exchange import main
from cli.local.config_edits import edited
from cli.local.ports import can_bind, free_ports
from cli.security import pki
from exchange.config import RetentionConfig, load_config
from exchange.config.cluster_config import REGISTER_FILE
from exchange.node.data.open_data import open_data
from exchange.rpc.access.tls.certificate_expiry import shake_hands
from replication.links.identity import LinkIdentity
from storage.child import child_environment
from storage.errors import StorageError
from storage.marker import MARKER_FILE
from tests.cli.conftest import run
from tests.replication.link_desk import Node, settings_of
from tests.tidy_source import ROOT
from tests.waiting import until

HOSTS = "a.example.com,b.example.com,c.example.com"
MORE_HOSTS = "d.example.com,e.example.com,f.example.com"


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def exchange(line, code=0):
    result = CliRunner().invoke(main, shlex.split(line))
    assert result.exit_code == code, (result.output, result.exception)
    return result.output


def test_config_check_finds_what_would_stop_a_node():
    exchange(f"init prod --hosts {HOSTS}")
    exchange(f"init other --hosts {HOSTS}")
    assert not Path("prod/n1/ca.key").exists()
    assert exchange("config check prod/n1/node.toml prod/arbiter/node.toml").count(": ok") == 2
    assert "cluster_id differs" in exchange("config check prod/n1/node.toml other/n2/node.toml", 2)
    shutil.copy("prod/n2/n2.key", "prod/n1/n1.key")
    assert "n1.key" in exchange("config check prod/n1/node.toml", 2)
    assert "not empty" in exchange(f"init prod --hosts {HOSTS} --context new", 2)


@pytest.mark.parametrize(
    ("good", "old", "new", "problem"),
    [
        ('[web]\nlisten = "127.0.0.1:80"', "listen", "lisen", "lisen"),
        ('[web]\nlisten = "127.0.0.1:80"', "127.0.0.1", "10.0.0.1", "needs tls"),
        ('endpoints = "a:1"', ":1", "", "'a' is not HOST:PORT"),
        ('personal_data_key_file = "file.toml"', "file.toml", "gone", "gone does not exist"),
        (
            f'[[token]]\nname = "a"\nrole = "member"\nsha256 = "{"a" * 64}"',
            "member",
            "boss",
            "boss",
        ),
        ('current = "a"\n[contexts.a]', '"a"', '"b"', "'b' names none"),
        ('edition = "0.4"\n[[instruments]]\nsymbol = "A"', "edition", "editon", "editon"),
    ],
)
def test_config_check_takes_every_kind_of_file(good, old, new, problem):
    Path("file.toml").write_text(good, "utf-8-sig", newline="\r\n")
    assert exchange("config check file.toml") == "file.toml: ok\n"
    Path("file.toml").write_text(good.replace(old, new))
    assert problem in exchange("config check file.toml", 2)


@pytest.mark.root
def test_an_edit_by_root_keeps_the_owner():
    (path := Path("node.toml")).write_text('data_dir = "data"')
    os.chown(path, 10001, 10002)
    with edited(path) as document:
        document["node_name"] = "n2"
    assert (path.stat().st_uid, path.stat().st_gid) == (10001, 10002)


@pytest.mark.parametrize(
    "hosts",
    [
        "a,b",
        "a,,c",
        "a,b,10.0.0.300",
        "a:1,a:1,c",
        "a,b,c:x",
        "a,b,c --services ../x",
        "a,b,c --services c --public-name a_b",
        "a,b,c --services c --public-name A",
        "a.x.org,b.x.org,c.x.org --services s.x.org --public-name *.x.org",
        "a,b,c --kubernetes n",
        "a,b,c --s3 bucket/x",
        "a,b,c --s3 ''",
        "a,b,c --s3 s3://b --s3-endpoint host:9000",
        "a,b,c --s3-endpoint https://host",
    ],
)
def test_wrong_hosts_leave_nothing_behind(hosts):
    exchange(f"init prod --hosts {hosts}", 2)
    assert list(Path().iterdir()) == []


def test_a_shard_shares_the_keys_of_its_venue_or_nothing_is_written():
    def files():
        return sorted(Path().rglob("*"))

    exchange(f"init prod --hosts {HOSTS}")
    exchange(f"init s2 --hosts {MORE_HOSTS} --shard-of prod")
    assert exchange("config check s2/s2-n1/node.toml s2/s2-n2/node.toml").count(": ok") == 2
    for file in "ca.pem", "secrets.key":
        assert Path("s2/s2-n1", file).read_text() == Path("prod/n1", file).read_text()
    assert not list(Path("s2").rglob("ca.key"))
    assert Path("prod/pki/s2-n1.key").stat().st_mode & 0o777 == 0o600
    shutil.rmtree("s2")
    before = files()
    for line, text in [
        (f"s2 --hosts {MORE_HOSTS} --shard-of prod --context new", "s2-n1.pem exists"),
        (f"S_3 --hosts {MORE_HOSTS} --shard-of prod", "'S_3' names the shard"),
        (f"s3 --hosts {MORE_HOSTS} --shard-of prod/n1", "has no pki/ca.key"),
        ("s3 --hosts a:1,a:1,c --shard-of prod", "a:1"),
    ]:
        assert text in exchange(f"init {line}", 2)
        assert files() == before
    for file in Path("prod").glob("*/secrets.key"):
        file.unlink()
    assert "has no secrets.key" in exchange(f"init s3 --hosts {MORE_HOSTS} --shard-of prod", 2)


@pytest.mark.parametrize(
    ("options", "third", "copies", "mode"),
    [
        ("--edition 0.6", "n3", 3, "pause"),
        ("--edition 0.4 --layout three-copies", "n3", 3, "pause"),
        ("--edition 0.6 --layout arbiter", "arbiter", 2, "continue"),
        ("--edition 0.4", "arbiter", 2, "continue"),
        ("", "arbiter", 2, "continue"),
    ],
)
def test_the_edition_selects_the_layout_of_a_venue_and_its_shards(options, third, copies, mode):
    exchange(f"init prod --hosts a,b,c --services c --accept-host-loss {options}")
    exchange("init s2 --hosts d,e,f --shard-of prod")
    for folder in Path(f"prod/{third}"), Path(f"s2/s2-{third}"):
        cluster = load_config(folder / "node.toml").cluster
        assert (len(cluster.data_names), cluster.on_single_copy) == (copies, mode)
        assert len(list(folder.parent.glob("*/secrets.key"))) == copies
    services = tomllib.loads(Path("prod/services/services.toml").read_text())
    assert services["endpoints"].split(",") == ["a:7001", "b:7001", "c:7001"][:copies]
    assert f"lockstep-node@{third}.service" in Path("prod/install/c.sh").read_text()


def test_convert_edits_each_hosts_file_and_names_what_the_arbiter_lacks():
    def convert(node, host):
        return run("cluster", "convert", node, "--config", f"prod/{host}/node.toml", "--yes")

    exchange("init prod --hosts a,b,c,d")
    for wrong in "n2", "dr":
        assert "name the arbiter" in convert(wrong, "n1").stderr
    for host in "n1", "arbiter", "arbiter":
        done = convert("arbiter", host)
        assert (done.exit_code, "secrets.key" in done.stderr) == (0, host == "arbiter")
    exchange("config check prod/n1/node.toml prod/arbiter/node.toml")
    config = load_config(Path("prod/arbiter/node.toml"))
    assert (config.cluster.kind, config.link_listen) == ("data", "0.0.0.0:7301")


def test_a_data_node_that_lost_its_marker_is_not_taken_for_an_arbiter():
    exchange("init prod --hosts a,b,c")
    config = load_config(Path("prod/n1/node.toml"))
    (data := Path(config.data_dir)).mkdir()
    (data / REGISTER_FILE).write_bytes(b"vote")
    open_data(config).close()
    (data / MARKER_FILE).unlink()
    with pytest.raises(StorageError):
        open_data(config)


def retention_in(folder):
    paths = sorted(Path(folder).glob("*/node.toml"))
    return {path.parent.name: load_config(path).retention for path in paths}


@pytest.mark.parametrize(
    ("options", "percents"),
    [
        ("--hosts a,b,c --edition 0.4", {"n1": 35, "n2": 35}),
        ("--hosts a,b,c,a --edition 0.4", {"n1": 17, "n2": 35, "dr": 17}),
        ("--hosts n1,n2,arbiter,dr --edition 0.4", {"n1": 11, "n2": 11, "dr": 11}),
        ("--hosts a,b,c --edition 0.3", {}),
        ("--hosts a,b,c", {}),
    ],
)
def test_the_newest_edition_limits_each_log_to_its_share_of_a_disk(options, percents):
    exchange(f"init prod {options}")
    exchange("init s2 --hosts d,e,f --shard-of prod")
    for name, found in retention_in("prod").items():
        assert found == RetentionConfig(disk_percent=percents.get(name, 0))
    assert retention_in("s2")["s2-n1"].disk_percent == (35 if percents else 0)


def test_s3_reaches_the_nodes_the_history_and_the_values():
    Path("aws.env").write_text(
        '# ours\nexport AWS_ACCESS_KEY_ID="id"\nAWS_SECRET_ACCESS_KEY=a/+=\n'
    )
    endpoint = "https://s3.example.com"
    s3 = f"--s3 s3://b/v/ --s3-endpoint {endpoint} --s3-credentials aws.env"
    exchange(f"init prod --hosts a,b,c --services s {s3}")
    exchange(f"init s2 --hosts d,e,f --shard-of prod {s3}")
    exchange(f"init pods --kubernetes t/r {s3}")

    archived = RetentionConfig(archive_url="s3://b/v/archive", archive_endpoint=endpoint)
    assert retention_in("prod") == {"n1": archived, "n2": archived, "arbiter": RetentionConfig()}
    assert retention_in("s2")["s2-n1"].archive_url == "s3://b/v/s2/archive"
    tables = tomllib.loads(Path("prod/services/services.toml").read_text())
    assert tables["history"] == {"store": "s3://b/v/history", "s3_endpoint": endpoint}
    assert tables["cold_storage"] == {"url": "s3://b/v/cold", "s3_endpoint": endpoint}
    assert Path("prod/s3.env").read_text() == "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/+=\n"
    assert Path("prod/s3.env").stat().st_mode & 0o777 == 0o600
    scripts = Path("prod/install").iterdir()
    assert {one.stem for one in scripts if "a/+=" in one.read_text()} == {"a", "b", "s"}
    values = json.loads(Path("pods/values.yaml").read_text())
    assert (values["s3"], values["envSecret"]) == (
        {"url": "s3://b/v", "endpoint": endpoint},
        "r-s3",
    )
    assert values["servicesConfig"]["cold_storage"] == tables["cold_storage"]
    assert values["secrets"]["s3"] == {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "a/+="}
    Path("typo.env").write_text("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACESS_KEY=b\n")
    typo = "init typo --hosts a,b,c --s3 s3://b --s3-credentials typo.env"
    assert "add AWS_SECRET_ACCESS_KEY" in exchange(typo, 2)
    assert "leave --s3 out" in exchange(f"init s3 --kubernetes t/r --shard-of pods {s3}", 2)
    assert "fill in bare/s3.env" in exchange("init bare --hosts a,b,c --s3 s3://b")


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("s3://id:hunter2@b", "take no credentials"),
        ("s3://b --s3-endpoint https://id:hunter2@host", "take no credentials"),
        ("s3://b --s3-credentials aws.env", "line 2 of aws.env must be"),
        (f"s3://b --s3-credentials {os.devnull}", "sets nothing"),
    ],
)
def test_misplaced_s3_credentials_are_refused_and_not_shown(options, problem):
    Path("aws.env").write_text("\naws_secret_access_key = hunter2\n")
    output = exchange(f"init prod --hosts a,b,c --s3 {options}", 2)
    assert problem in output
    assert "hunter2" not in output


@pytest.mark.promise("venue/security.md", "A service certificate does not pass under a node's name")
def test_clients_accept_no_services_certificate_under_the_name_of_a_node():
    def accepts(identity, host):
        server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.load_cert_chain(f"prod/pki/{identity}.pem", f"prod/pki/{identity}.key")
        try:
            shake_hands(server, ssl.create_default_context(cafile="prod/pki/ca.pem"), host)
        except ssl.SSLCertVerificationError:
            return False
        return True

    assert "is a node's name" in exchange("init prod --kubernetes t --public-name lockstep-dr.t", 2)
    exchange("init prod --kubernetes t")
    exchange("init s2 --kubernetes t --shard-of prod")
    for node in "lockstep-n1.t.svc", "lockstep-s2-n1.t.svc":
        assert not accepts("gateway", node)
        assert not accepts("s2-gateway", node)
    assert accepts("gateway", "lockstep-mirror.t.svc")
    assert accepts("s2-gateway", "lockstep-s2-audit.t.svc")


@pytest.mark.promise("venue/security.md", "A service certificate is no peer")
@pytest.mark.parametrize("place", ["--kubernetes t", f"--hosts {HOSTS} --services c.example.com"])
def test_the_services_certificate_is_no_peer_even_under_its_own_name(place):
    exchange(f"init prod {place}")
    pki.renew(Path("prod/pki"), Path("new"))
    for folder in "prod/pki", "new":
        own, other = (
            LinkIdentity(*(Path(folder, x) for x in (f"{name}.pem", f"{name}.key", "ca.pem")))
            for name in ("n1", "gateway")
        )
        with ExitStack() as stack:
            node = Node(settings_of("n1", {"gateway": 0}, own))
            stack.callback(node.endpoint.stop)
            services = Node(settings_of("gateway", {"n1": node.endpoint.port}, other))
            stack.callback(services.endpoint.stop)
            node.start()
            services.start()
            services.wait_problem("n1", "the certificate names nobody")
    for suffix in "pem", "key":
        shutil.copy(f"prod/pki/gateway.{suffix}", f"prod/n1/n1.{suffix}")
    assert "identity of no node" in exchange("config check prod/n1/node.toml", 2)


def test_certificates_pass_strict_verification_by_dns_name():
    pki.init(Path("old"), ["n1"], addresses=["A.example.com"])
    pki.renew(Path("old"), Path("new"))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain("new/n1.pem", "new/n1.key")
    client = ssl.create_default_context(cafile="old/ca.pem")
    client.load_verify_locations("new/crl.pem")
    client.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_CRL_CHECK_LEAF
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    caller = client.wrap_bio(back, there, server_hostname="a.example.com")
    for side in (caller, server.wrap_bio(there, back, server_side=True)):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    caller.do_handshake()
    lists = (x509.load_pem_x509_crl(Path(d, "crl.pem").read_bytes()) for d in ("old", "new"))
    old, new = (one.extensions.get_extension_for_class(x509.CRLNumber).value for one in lists)
    assert old.crl_number < new.crl_number


def commands_of(page, heading):
    text = (ROOT / "docs" / page).read_text().partition(heading)[2]
    return re.search(r"```sh\n(.*?)```", text, re.DOTALL)[1]


def free_port_pair():
    return next(port for port in free_ports(8) if can_bind(port + 100))


def follow(lines, processes):
    """Run a manual's commands. Servers run until `processes` closes."""
    for line in lines.splitlines():
        program, *words = shlex.split(line, comments=True)
        if words[0] in {"serve", "service"}:
            command = [sys.executable, "-m", "cli.exchange", *words]
            server = processes.enter_context(subprocess.Popen(command, env=child_environment()))
            processes.callback(server.kill)
        elif program == "exchange":
            exchange(shlex.join(words))
        else:
            result = run(*words)
            assert result.exit_code == 0, (line, result.stderr)


def shard_steps():
    """The handbook's steps that add a shard, on loopback addresses and free ports."""
    text = (ROOT / "docs/handbook/shards.md").read_text().partition("## Adding a shard")[2]
    port = free_port_pair()
    text = text.replace("--shard-of", f"--port {port} --accept-host-loss --shard-of")
    text = re.sub(r"0\.0\.0\.0:\d+", "127.0.0.4:0", text.replace("7001", str(port)))
    for number, host in enumerate(MORE_HOSTS.split(","), 4):
        text = text.replace(host, f"127.0.0.{number}")
    return map(textwrap.dedent, re.findall(r"(?s)```sh\n(.*?) *```", text)[:4])


def back_up_the_shards_services(own_services, unit, processes):
    """Start them with these two steps of the handbook, back them up and restore them."""
    issue, files = own_services.split("\n", 1)
    follow(issue, processes)
    subprocess.run(["/bin/sh", "-ec", files], check=True)
    (names,) = re.findall(r"s/service run/& ([a-z ]+)/", unit)
    command = f"-m cli.exchange service run {names} --config s2-services/services.toml"
    services = subprocess.Popen([sys.executable, *command.split()], env=child_environment())
    processes.enter_context(services)
    processes.callback(services.terminate)
    wanted = len(names.split())
    until(
        lambda: run("--shard", "s2", "service", "list").stdout.count("running") == wanted,
        seconds=120,
    )
    follow("exctl cluster wait", processes)
    backup = run("venue", "backup", "backup", "--encryption-key", "prod/master.key")
    assert backup.exit_code == 0, backup.output
    assert "s2/audit" in backup.stdout
    restore = "venue restore backup --shard s2 --services restored/services.toml"
    shutil.copytree("s2-services", "restored", ignore=shutil.ignore_patterns("data"))
    follow(f"exctl {restore} --encryption-key prod/master.key", processes)
    assert Path("restored/data/audit").is_dir()


def trade(symbol):
    for name, side in (("m0", "buy"), ("m19", "sell")):
        identity = ("--cert", f"prod/pki/{name}.pem", "--key", f"prod/pki/{name}.key")
        result = run(*identity, "order", "submit", symbol, side, "1", "10")
    assert "filled" in result.stdout, result.output


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_manual_sets_up_a_tls_venue_in_ten_commands_and_adds_a_shard(monkeypatch):
    monkeypatch.setenv("EXCTL_TIMEOUT", "60")
    lines = commands_of("venue/venue.md", "## Three hosts")
    assert len(lines.splitlines()) <= 10
    Path("instruments.csv").write_text(
        "Symbol,Tick\n" + "".join(f"S{n},0.01\n" for n in range(500))
    )
    members = "".join(f"m{n},margin,USD,1000\n" for n in range(20))
    Path("members.csv").write_text(f"Name,Type,Currency,Deposit\n{members}")
    port = free_port_pair()
    options = f"--port {port} --accept-host-loss"
    init, rest = lines.replace(HOSTS, f"localhost,127.0.0.2,127.0.0.3 {options}").split("\n", 1)
    with ExitStack() as processes:
        follow(init, processes)
        for name in "n1", "n2", "n3":
            shutil.move(f"prod/{name}", name)
        follow(rest, processes)
        assert run("instrument", "list").stdout.count("continuous") == 500
        assert run("limits", "get").stdout.count("margin") == 20
        for name in "member m0", "member m19", "operator services":
            follow(f"exctl pki issue prod/pki {name}", processes)
        trade("S499")
        assert run("doctor").exit_code == 5
        bands = "".join(f"S{n},10,5000\n" for n in range(499))
        Path("bands.csv").write_text(f"Symbol,Reference,Static Band Bp\n{bands}")
        follow("exctl instrument import bands.csv\nexctl band set S499 --dynamic-bp 500", processes)

        # A shard gets the venue's secrets key from a node's folder.
        shutil.copytree("n1", "prod/n1", ignore=shutil.ignore_patterns("data"))
        Path("services.toml").write_text(
            f'endpoints = "localhost:{port},127.0.0.2:{port},127.0.0.3:{port}"\n'
            'data_dir = "services"\n[cluster]\n'
            'ca_file = "prod/pki/ca.pem"\ncertificate_file = "prod/pki/services.pem"\n'
            'key_file = "prod/pki/services.key"\n'
        )
        nodes, joining, own_services, unit = shard_steps()
        follow(nodes.splitlines()[0], processes)
        for name in "n1", "n2", "n3":
            follow(f"exchange serve --config s2/s2-{name}/node.toml", processes)
        follow("exchange service run mirror shards --config services.toml", processes)
        follow("exctl --context s2 cluster wait\nexctl --context s2 cluster upgrade", processes)
        follow(f"{joining.splitlines()[-1]}\nexctl shard move S499 --to s2", processes)
        for name in "m0", "m19":
            follow(f"exctl shard transfer {name} {name} USD 100 --to s2", processes)
        trade("S499")
        positions = run("--shard", "s2", "positions")
        assert re.search(r"m0 +S499 +2\b", positions.stdout), positions.output
        follow("exctl approval require all", processes)
        doctor = run("doctor")
        assert doctor.exit_code == 0, doctor.output

        back_up_the_shards_services(own_services, unit, processes)
