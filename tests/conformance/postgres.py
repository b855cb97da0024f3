"""A temporary PostgreSQL server on loopback."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

from cli.local.ports import free_port
from tests.conformance.judges import program
from tests.waiting import until


@contextmanager
def postgres(port=0, standby_of="", inside=(), *, streams=False):
    """Yields the URL of an empty database, or of a standby: one that `streams`, or gets no more.

    `inside` is a command prefix that enters a network namespace.
    """
    programs = program("initdb", *Path("/usr/lib/postgresql").glob("*/bin")).parent
    user = "nobody" if os.geteuid() == 0 else None  # the server does not run as root
    # With subprocess's own `user`, gRPC's fork handlers run and may crash the child.
    as_user = ["setpriv", "--reuid", user] if user else []
    with tempfile.TemporaryDirectory() as folder:

        def run(name, *arguments):
            command = [*inside, *as_user, programs / name, "-D", "data", *arguments]
            subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)

        if user:
            shutil.chown(folder, user)
        port = port or free_port()
        if standby_of:
            run("pg_basebackup", "--no-sync", "-c", "fast", "-d", standby_of, *["-R"] * streams)
            Path(folder, "data/standby.signal").touch()
        else:
            run("initdb", "--no-sync", "-A", "trust", "-U", "lockstep", "-E", "UTF8", "--no-locale")
        run("pg_ctl", "start", "-l", "log", "-o", f"-F -h 127.0.0.1 -p {port} -k {folder}")
        try:
            yield f"postgresql://lockstep@127.0.0.1:{port}/postgres"
        finally:
            run("pg_ctl", "stop", "-m", "immediate")


@contextmanager
def pgbouncer(url, port=0):
    """Yields the URL of a transaction pooler in front of a database."""
    port, server = port or free_port(), urlsplit(url).port
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "pgbouncer.ini")
        config.write_text(
            f"[databases]\n* = host=127.0.0.1 port={server} user=lockstep\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            "auth_type = any\npool_mode = transaction\nserver_login_retry = 1\n"
        )
        as_user = ["-u", "nobody"] if os.geteuid() == 0 else []
        command = [program("pgbouncer", Path("/usr/sbin")), "-q", *as_user, config]
        with subprocess.Popen(command) as process:
            try:
                until(lambda: _listens(port))
                yield url.replace(str(server), str(port))
            finally:
                process.kill()


def _listens(port):
    with socket.socket() as probe:
        return not probe.connect_ex(("127.0.0.1", port))
