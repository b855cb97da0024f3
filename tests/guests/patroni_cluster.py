"""Three members of Debian's Patroni with PostgreSQL, and one of etcd, as processes on loopback."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil
import psycopg

from cli.deployment.database_cluster import COMMIT_GATE
from cli.deployment.host_parts import SCRIPTS
from cli.local.ports import free_port
from tests.conformance.judges import program
from tests.waiting import until

MEMBERS = "db1", "db2", "db3"
USER = "nobody"


class PatroniCluster:
    """`folder` has the unpacked packages in `debian`, and gets the data and logs."""

    def __init__(self, folder, settings):
        self._folder, self._running = folder, {}
        self._etcd = f"127.0.0.1:{free_port()}"
        self._ports = {name: free_port() for name in MEMBERS}
        programs = program("initdb", *Path("/usr/lib/postgresql").glob("*/bin")).parent
        for name, port in self._ports.items():
            api, server = f"127.0.0.1:{free_port()}", f"127.0.0.1:{port}"
            config = {
                "scope": "lockstep",
                "name": name,
                "watchdog": {"mode": "off"},
                "restapi": {"listen": api, "connect_address": api},
                "etcd3": {"hosts": [self._etcd]},
                "bootstrap": {"dcs": settings, "initdb": ["data-checksums", {"auth": "trust"}]},
                "postgresql": {
                    "listen": server,
                    "connect_address": server,
                    "bin_dir": str(programs),
                    "data_dir": str(folder / name),
                    "pgpass": str(folder / f"{name}.pgpass"),
                    "basebackup": {"checkpoint": "fast"},
                    "authentication": {
                        "superuser": {"username": "postgres"},
                        "replication": {"username": "replicator"},
                    },
                    "parameters": {"unix_socket_directories": str(folder)},
                },
            }
            (folder / f"{name}.yml").write_text(json.dumps(config))

    def _command(self, name, *words):
        usr = self._folder / "debian/usr"
        variables = f"PYTHONPATH={usr}/lib/python3/dist-packages", f"HOME={self._folder}"
        return ["setpriv", "--reuid", USER, "env", *variables, usr / "bin" / name, *words]

    def _start(self, name, command):
        with (self._folder / f"{name}.log").open("a") as log:
            self._running[name] = subprocess.Popen(
                command, cwd=self._folder, stdout=log, stderr=log
            )

    def start_etcd(self):
        url, peer = f"http://{self._etcd}", f"http://127.0.0.1:{free_port()}"
        options = (
            *(f"--{kind}-client-urls={url}" for kind in ("listen", "advertise")),
            *(f"--{kind}-peer-urls={peer}" for kind in ("listen", "initial-advertise")),
            f"--initial-cluster=default={peer}",
        )
        self._start("etcd", self._command("etcd", *options))

        def has_version():
            with suppress(OSError), urllib.request.urlopen(f"{url}/version", timeout=5) as answer:  # noqa: S310
                return json.load(answer)["etcdcluster"] not in {"not_decided", "3.0.0"}

        until(has_version)

    def start(self, name, *, has_gate=True):
        """As the unit's start script does. That of release 0.5.0 has no commit gate."""
        path = f"{self._folder}/debian/usr/bin:{os.environ['PATH']}"
        release = "sh", SCRIPTS / "release-leader.sh", name, f"--endpoints={self._etcd}"
        subprocess.run(release, env=os.environ | {"PATH": path}, check=True)
        if has_gate:
            self.start_gate(name)
        self._start(name, self._command("patroni", f"{name}.yml"))

    def start_gate(self, name):
        gate = "/usr/bin/python3", "-I", COMMIT_GATE.name, f"{name}.yml", self._override(name)
        self._start(f"{name}-gate", ["setpriv", "--reuid", USER, *gate])

    def _override(self, name):
        return self._folder / f"{name}-gate.conf"

    def _end(self, name):
        if process := self._running.pop(name, None):
            process.kill()
            process.wait()

    def kill_gate(self, name):
        self._end(f"{name}-gate")

    def kill(self, name):
        """End Patroni and its server at once, as a power cut or its systemd unit does."""
        self._end(name)
        self.kill_server(name)
        self.kill_gate(name)
        self._override(name).unlink(missing_ok=True)

    def stop(self, name):
        """As `systemctl stop` does."""
        self._running[name].terminate()
        self._running[name].wait()
        self.kill(name)

    def restart_patroni_alone(self, name):
        """Its server goes on running, which the systemd unit does not allow."""
        self._end(name)
        self._start(name, self._command("patroni", f"{name}.yml"))

    def kill_server(self, name):
        with suppress(FileNotFoundError, psutil.NoSuchProcess):
            pid_file = self._folder / name / "postmaster.pid"
            # The id is negative during crash recovery in single-user mode.
            postmaster = psutil.Process(abs(int(pid_file.read_text().split()[0])))
            postmaster.suspend()
            for one in (*postmaster.children(), postmaster):
                with suppress(psutil.NoSuchProcess):
                    one.kill()
            pid_file.unlink()  # Nobody may reap the postmaster here, so its id could stay in use.

    def kill_all(self):
        for name in list(self._running):
            self.kill(name)

    def control(self, *words):
        """The output of patronictl."""
        command = self._command("patronictl", "-c", "db1.yml", *words)
        return subprocess.run(
            command, cwd=self._folder, capture_output=True, text=True, check=True
        ).stdout

    def members(self):
        return json.loads(self.control("list", "--format", "json") or "[]")

    def roles(self):
        """The running members by role."""
        return {row["Role"]: row["Member"] for row in self.members() if row["State"] == "running"}

    def await_whole(self):
        """Ask the primary too: etcd lists a killed member as running until its key expires."""
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"

        def is_whole():
            roles = self.roles()
            with suppress(psycopg.OperationalError):
                has_all = roles.keys() == {"Leader", "Sync Standby", "Replica"}
                return has_all and self.value(roles["Leader"], streaming) == len(MEMBERS) - 1

        until(is_whole, self.logs, seconds=180, every=1)

    def connect(self, name):
        address = f"host=127.0.0.1 port={self._ports[name]} user=postgres connect_timeout=2"
        return psycopg.connect(address, autocommit=True)

    def value(self, name, query):
        with self.connect(name) as db:
            return db.execute(query).fetchone()[0]

    def primary(self):
        """The running member that takes writes, if any."""
        for name in self._running.keys() & set(MEMBERS):
            with suppress(psycopg.OperationalError):
                if not self.value(name, "SELECT pg_is_in_recovery()"):
                    return name
        return None

    @contextmanager
    def receiving_nothing(self, name):
        """Stop a standby's WAL receiver."""
        receiver = self.value(name, "SELECT pid FROM pg_stat_wal_receiver")
        os.kill(receiver, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(receiver, signal.SIGCONT)

    def _key(self, name):
        key = f"/service/lockstep/{name}"
        words = f"--endpoints={self._etcd}", "get", "--print-value-only", key
        output = subprocess.check_output(self._command("etcdctl", *words), cwd=self._folder)
        return json.loads(output)

    def published_lsn(self):
        """The primary's position, as Patroni has written it to etcd."""
        return self._key("status")["optime"]

    def chosen(self, name):
        """Patroni's own value of `synchronous_standby_names`, which the gate overrides."""
        conf = (self._folder / name / "postgresql.conf").read_text()
        line = re.search(r"synchronous_standby_names = '(.*)'", conf)
        return line and line[1]

    def promotable(self):
        """The standby that Patroni's /sync key names, if any."""
        return self._key("sync")["sync_standby"]

    def logs(self):
        return {log.stem: log.read_text()[-1500:] for log in sorted(self._folder.glob("db*.log"))}


@contextmanager
def patroni_cluster(packages, settings, *, has_gates=True):
    """A cluster with a leader, a synchronous standby and a replica. Needs root."""
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        shutil.chown(folder, USER)
        shutil.copytree(packages, folder / "debian", symlinks=True)
        shutil.copy(COMMIT_GATE, folder)
        cluster = PatroniCluster(folder, settings)
        cleanup.callback(cluster.kill_all)
        cluster.start_etcd()
        for name in MEMBERS:
            cluster.start(name, has_gate=has_gates)
        cluster.await_whole()
        yield cluster
