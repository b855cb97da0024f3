"""`exchange install` tries a changed database URL before it stops the services."""

from __future__ import annotations

import re
import subprocess
import sys

import psycopg
import pytest

from cli.deployment.host_parts import HostFile, HostPart
from cli.deployment.host_plan import HostSurvey, plan_part
from cli.deployment.remote_host import RemoteHost
from tests.conformance.postgres import postgres

pytestmark = pytest.mark.conformance
STAND_INS = """
runuser() { shift 3; "$@"; }
make_folder() { :; }
check_config() { :; }
chown() { :; }
systemctl() { :; }
stop_part() { echo stopped; exit; }
"""
"""What needs root or systemd. The script ends where it would stop the services."""


@pytest.fixture(scope="module")
def server():
    """The URL without a database's name. `postgres` has a table, and `empty` has none."""
    with postgres() as url:
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("CREATE TABLE service_state (service text)")
            connection.execute("CREATE DATABASE empty")
        yield url.removesuffix("/postgres")


@pytest.fixture
def restart(tmp_path, monkeypatch):
    """Runs a host's steps here, for a services.toml that changes from one text to another."""
    config = tmp_path / "services.toml"
    monkeypatch.setattr(HostPart, "folder", str(tmp_path))

    def restart(old, new, *, tries_databases=True):
        config.write_text(old)
        file = HostFile(str(config), new.encode())
        part = HostPart("services", "unit", "lockstep", (file,), config=config.name)
        plan = plan_part(part, HostSurvey(active={"services"}), sys.prefix)
        scripts = []
        monkeypatch.setattr(RemoteHost, "_ssh", lambda _, __, text: scripts.append(text.decode()))
        RemoteHost("b", [part]).restart([plan], tries_databases=tries_databases)
        functions, _, steps = scripts[0].rpartition("\n{\ncd /\n")
        functions = re.sub(r"/var/lib/|/run/", f"{tmp_path}/", functions)
        script = f"{functions}{STAND_INS}{{\n{steps}"
        done = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=False)
        is_stopped = "stopped" in done.stdout
        assert config.read_text() == (new if is_stopped else old)
        return "stopped" if is_stopped else done.stderr

    return restart


@pytest.mark.parametrize(
    ("new", "outcome"),
    [
        ('database = "SERVER/postgres?application_name=x"', "stopped"),
        ('database = "SERVER/typo"', r"database: cannot connect to \S+/typo.*\n.*--force"),
        ('database = "SERVER/empty"', "/empty has no tables"),
        ('database = "postgresql://u:secret@[/x"', "database must be a URL"),
        ('[clearing]\ndatabase = "SERVER/typo"', "clearing.database: cannot connect"),
        ('[orders]\ndatabase = "SERVER/empty"', "stopped"),
    ],
)
def test_the_services_are_stopped_only_for_a_database_that_works(restart, server, new, outcome):
    result = restart(f'database = "{server}/postgres"', new.replace("SERVER", server))

    assert re.search(outcome, result)
    assert "secret" not in result


def test_an_unchanged_url_and_a_forced_one_are_not_tried(restart, server):
    typo = f'database = "{server}/typo"\n'

    assert restart(typo, f"{typo}split = true") == "stopped"
    assert restart("", typo, tries_databases=False) == "stopped"
