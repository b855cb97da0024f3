"""What `exchange init` writes and refuses from edition 0.5, for a venue that survives a host."""

from __future__ import annotations

import json
import shutil
import tomllib
from pathlib import Path
from unittest import mock

import pytest
from click.testing import CliRunner
from sqlalchemy import make_url

from cli.deployment import venue_parts
from cli.deployment.deployment_file import read_deployment
from cli.deployment.host_plan import HostSurvey
from cli.deployment.mail_server import MailServer
from cli.deployment.remote_host import RemoteHost
from cli.deployment.venue_watch import VenueWatch
from cli.exchange import main
from cli.security import pki
from exchange import __version__
from exchange.errors import OperatorFault
from exchange.services.runtime.definition import choose_services

THREE = "--edition 0.6 --hosts a.test,b.test,c.test"
WHOLE = f"{THREE} --services b.test,c.test --public-name exchange.test"
PROD = Path("prod")


@pytest.fixture(autouse=True)
def desk(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))


def exchange(words):
    return CliRunner().invoke(main, words.split())


def files_by_host():
    nodes = venue_parts.cluster_nodes(venue_parts.read_nodes(PROD))
    parts = venue_parts.parts_by_host(PROD, nodes, read_deployment(PROD))
    return {
        host: {file.path.removeprefix("/var/lib/lockstep/"): file for x in own for file in x.files}
        for host, own in parts.items()
    }


@pytest.mark.parametrize(("edition", "named"), [("0.4", "0.5"), ("0.5", "0.5"), ("0.6", "0.6")])
@pytest.mark.parametrize("template", ["public", "crypto", "equity"])
def test_the_venue_file_does_not_move_a_venue_to_a_newer_edition_than_before(
    template, edition, named
):
    result = exchange(f"init prod {WHOLE.replace('0.6', edition)} --template {template}")

    assert result.exit_code == 0, result.output
    assert tomllib.loads((PROD / "venue.toml").read_text())["edition"] == named


def test_every_key_and_service_is_on_two_hosts_and_no_authority_on_any():
    Path("password").write_text("hunter2\n")
    result = exchange(f"init prod {WHOLE} --smtp smtps://me@mail.test --smtp-password password")
    assert "exchange install prod --wheel" in result.output
    hosts = files_by_host()

    for name in "master.key", "personal.key", "secrets.key", "services.toml", "Caddyfile":
        holders = [host for host, own in hosts.items() if any(x.endswith(name) for x in own)]
        assert len(holders) >= 2, name
    authorities = {path.read_bytes() for path in PROD.glob("*/ca.key")}
    everything = [file for own in hosts.values() for file in own.values()]
    assert len(authorities) == 3
    assert authorities.isdisjoint(file.content for file in everything)
    assert all(
        file.mode == 0o600 for file in everything if not file.path.startswith("/etc/systemd")
    )

    settings = tomllib.loads(hosts["c.test"]["services/services.toml"].content.decode())
    assert settings["advertise_host"] == "c.test"
    assert settings["identity"]["smtp"]["security"] == "tls"
    assert settings["identity"]["sign_up"] == {"member": "retail"}
    assert len(make_url(settings["database"]).query["host"]) == 3
    cluster = json.loads(hosts["a.test"]["postgresql/patroni.yml"].content)["bootstrap"]["dcs"]
    assert cluster["synchronous_mode"] is cluster["synchronous_mode_strict"] is True
    assert cluster["maximum_lag_on_failover"] > 1 << 60  # see guests/test_database_failover.py
    assert cluster["primary_start_timeout"] == 0
    assert b" commit_gate.py " in hosts["a.test"]["postgresql/start.sh"].content
    assert "postgresql/commit_gate.py" in hosts["a.test"]
    (scraped,) = json.loads((PROD / "monitoring/lockstep.json").read_text())
    assert len(scraped["targets"]) == 5
    checked = exchange("config check prod/n1/node.toml prod/services/services.toml prod/venue.toml")
    assert checked.exit_code == 0, checked.output


def test_an_existing_cluster_and_a_load_balancer_replace_patroni_and_caddy():
    exchange(f"init prod {WHOLE} --no-proxy --database postgresql://me@db.test/venue --s3 s3://b/v")
    own = files_by_host()["b.test"]

    assert not [path for path in own if path.startswith(("etcd", "postgresql", "proxy"))]
    assert b'database = "postgresql://me@db.test/venue"' in own["services/services.toml"].content
    assert b"BACKUP=s3://b/v/backups\n" in own["/etc/lockstep/backup.env"].content


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (f"{THREE} --services c.test", "only c.test runs the services"),
        ("--edition 0.6 --hosts a,a,b", "2 of the 3 voting nodes are on a"),
        ("--edition 0.6 --hosts localhost,127.0.0.2,127.0.0.3", "on one machine"),
        ("--hosts a,a,b --services a,b", "need PostgreSQL"),
        (f"{THREE} --services b.test,b.test --accept-host-loss", "names b.test twice"),
        (f"{THREE} --services b.test,", "'' is not an IP address"),
        (f"{WHOLE} --database sqlite:///x", "must start with postgresql://"),
        (f"{WHOLE} --database postgresql://me@localhost/x", "a database to itself"),
        (f"{WHOLE} --public-name 192.0.2.1", "ACME certifies DNS names"),
        (f"{WHOLE} --acme-server http://acme.test", "starts with https://"),
        (f"{WHOLE} --smtp smtp://me:hunter2@mail.test", "takes no password"),
        (f"{WHOLE} --smtp smtp://me@mail.test", "go together"),
        (f"{WHOLE} --smtp mail.test --mail-from nobody", "'nobody' is not a plain mail address"),
        (f"{WHOLE} --metrics-port 9200", "the metrics of n2 and the services' metrics would both"),
        (f"{WHOLE} --metrics-port 8008", "a.test:8008: choose another --metrics-port"),
        (f"{WHOLE} --port 7401", "algos service would both use c.test:7401: choose another --port"),
        (f"{WHOLE} --port 5332", "the replication of n1 and PostgreSQL"),
        (f"{WHOLE} --port 143", "the gateway link of n2 and Caddy's HTTPS"),
        ("--edition 0.6 --hosts a,a:7301,b --accept-host-loss", "n2 and the gateway link of n1"),
        ("--hosts a,b,c --services b,c --port 8443", "the API of n2 and the web service"),
        (f"{THREE} --smtp mail.test", "--smtp goes with --services"),
    ],
)
def test_a_refusal_names_the_fault_and_writes_nothing(options, message):
    result = exchange(f"init prod {options}")

    assert result.exit_code
    assert message in result.output
    assert "hunter2" not in result.output
    assert not PROD.exists()


def test_one_host_can_be_accepted_and_older_editions_get_nothing_new():
    assert exchange(f"init prod {THREE} --services c.test --accept-host-loss").exit_code == 0
    assert (PROD / "install/c.test.sh").exists()
    exchange("init old --edition 0.4 --hosts a,a,b --services b --public-name exchange.test")

    assert not {"encryption", "metrics_listen"} & {
        *tomllib.loads(Path("old/n1/node.toml").read_text())
    }
    assert not {"monitoring", "venue.toml", "master.key"} & {x.name for x in Path("old").iterdir()}
    assert Path("old/install/b.sh").exists()


def test_an_older_edition_is_warned_of_a_clash_and_of_what_it_lacks():
    result = exchange("init old --hosts a,b,c --services b --metrics-port 9200")

    assert result.exit_code == 0
    assert "would both use b:9200" in result.stderr
    assert "--edition 0.6 would add" in result.stderr
    assert not exchange(f"init prod {WHOLE}").stderr


def test_a_shard_on_the_hosts_of_its_venue_needs_other_ports():
    exchange(f"init prod {WHOLE}")
    shard = "init s2 --hosts a.test,b.test,c.test --shard-of prod"

    assert "the API of s2-n1 and the API of n1" in exchange(shard).output
    assert exchange(f"{shard} --port 7011").exit_code == 0


@pytest.mark.parametrize(
    ("url", "security"), [("m:465", "tls"), ("m:587", "starttls"), ("smtp://m:465", "starttls")]
)
def test_port_465_means_tls_unless_a_scheme_is_given(url, security):
    assert MailServer.parse(url, "a@b.test", None).settings["security"] == security


def test_the_name_of_a_deleted_venue_is_free_after_the_edit_that_the_refusal_names():
    exchange(f"init prod {THREE}")
    shutil.rmtree(PROD)

    assert "[contexts.prod] and the line `current`" in exchange(f"init prod {THREE}").output
    Path("exctl.toml").write_text("")
    assert exchange(f"init prod {THREE}").exit_code == 0


def test_a_further_host_gets_into_the_certificate_and_the_old_one_can_be_revoked():
    exchange(f"init prod {WHOLE}")
    pki.ensure_service(PROD / "pki", "gateway", ["d.test"])
    (gateway,) = (row for row in pki.show(PROD / "pki") if row.path.stem == "gateway")

    assert {"b.test", "d.test", "exchange.test"} <= {*gateway.names}
    assert len(list((PROD / "pki/earlier/gateway").iterdir())) == 1
    assert files_by_host()["b.test"]["services/gateway.pem"].content == gateway.path.read_bytes()


@pytest.mark.parametrize(
    ("edit", "message"),
    [
        (('"a.test",\n    "b.test",', '"b.test",\n    "a.test",'), "in this order"),
        (('    "a.test",\n', ""), "database needs 3 hosts"),
        (("keep_days", "keep_day"), "keep_day"),
    ],
)
def test_install_refuses_an_edit_before_it_calls_a_host(edit, message, monkeypatch):
    exchange(f"init prod {WHOLE}")
    read_deployment(PROD).save(PROD, "installed.toml")
    (PROD / "deployment.toml").write_text((PROD / "deployment.toml").read_text().replace(*edit))
    monkeypatch.setenv("PATH", "")

    assert message in exchange("install prod").output


def test_install_makes_no_second_authority_for_a_running_database(monkeypatch):
    exchange(f"init prod {WHOLE}")
    read_deployment(PROD).save(PROD, "installed.toml")
    (PROD / "database-pki").rename("elsewhere")
    monkeypatch.setenv("PATH", "")

    assert "restore it from your copy" in exchange("install prod").output
    assert not (PROD / "database-pki").exists()


def test_a_shards_nodes_are_installed_through_a_link_to_the_venues_authority(monkeypatch):
    exchange(f"init prod {WHOLE}")
    exchange("init s2 --hosts d.test,e.test,f.test --shard-of prod")
    assert "link s2/pki to the pki/ of its venue" in exchange("install s2").output

    Path("s2/pki").symlink_to("../prod/pki")
    ssh = mock.Mock(return_value=f"version {__version__}\nrelease /opt/release\n")
    monkeypatch.setattr(RemoteHost, "_ssh", ssh)
    monkeypatch.setattr(VenueWatch, "_await", mock.Mock())
    result = exchange("install s2")
    assert result.exit_code == 0, result.output
    assert "e.test: starting s2-n2" in result.output
    assert Path("s2/monitoring/prometheus.yml").read_text().count("job_name") == 1


def test_a_forced_install_names_a_host_that_it_skipped_even_if_that_host_is_back(monkeypatch):
    exchange(f"init prod {WHOLE}")
    surveyed = []

    def survey(host):
        surveyed.append(host.name)
        if host.name == "c.test" and surveyed.count("c.test") == 2:
            raise OperatorFault("c.test: no route to host")
        return HostSurvey(version=__version__)

    monkeypatch.setattr(RemoteHost, "_ssh", mock.Mock(return_value=""))
    monkeypatch.setattr(RemoteHost, "survey", survey)
    result = exchange("install prod --force")

    assert "b.test: starting services" in result.output
    assert "c.test: starting services" not in result.output
    assert "c.test: NOT REACHED" in result.output


def test_a_shard_gets_the_editions_defaults_although_the_venues_node_folders_were_moved_away():
    exchange(f"init prod {WHOLE}")
    (PROD / "n1/secrets.key").rename(PROD / "secrets.key")
    for name in "n1", "n2", "n3":
        (PROD / name).rename(name)
    exchange("init s2 --hosts d.test,e.test,f.test --shard-of prod")

    settings = tomllib.loads(Path("s2/s2-n1/node.toml").read_text())
    assert {"encryption", "retention", "metrics_listen"} <= settings.keys()
    assert Path("s2/s2-n1/master.key").read_bytes() == (PROD / "master.key").read_bytes()


def test_their_tables_start_the_services_that_a_second_shard_needs():
    usual, _ = choose_services([])
    chosen, _ = choose_services([], tables=["mirror", "shards"])

    assert chosen.keys() - usual.keys() == {"mirror", "shards"}
