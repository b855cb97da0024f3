"""Dump and load whole PostgreSQL databases with the server's own client programs."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final
from urllib.parse import parse_qsl, unquote, urlsplit

from exchange.files.live_copy import StoreError
from exchange.redaction import conceal, redact

_TABLES: Final = (
    "SELECT count(*) FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"
)


def is_postgres(url: str) -> bool:
    """Whether a service's `database` is on PostgreSQL."""
    return url.startswith("postgres")


def address(url: str) -> str:
    """HOST:PORT/NAME, which is equal for two URLs of one database and holds no password."""
    parts = urlsplit(url)
    query = dict(parse_qsl(parts.query))
    host = query.get("host") or parts.netloc.rpartition("@")[2].lower()
    if not host.rpartition(":")[2].isdecimal():
        host += f":{query.get('port', 5432)}"
    return f"{host}/{query.get('dbname') or unquote(parts.path[1:]) or parts.username or ''}"


def dump(service: str, url: str) -> Iterator[bytes]:
    """The database of a service, in pg_dump's custom format. Raises StoreError."""
    what = f"dump {service}.database"
    with _running(what, url, "pg_dump", "--format=custom", "--compress=0") as process:
        while process.stdout and (part := process.stdout.read(1 << 20)):
            yield part


def is_empty(url: str) -> bool:
    """Whether a database has no tables. Raises StoreError."""
    with _running(f"read {address(url)}", url, "psql", "-XAt", "-c", _TABLES) as process:
        count = process.communicate()[0]
    return not int(count)


def load(url: str, content: Iterable[bytes]) -> None:
    """Load a dump completely or not at all. Raises StoreError."""
    options = "--single-transaction", "--no-owner", "--no-privileges"
    with (
        _running(f"load {address(url)}", url, "pg_restore", *options) as process,
        suppress(BrokenPipeError),  # it gave up, and its exit status says so
    ):
        if process.stdin:
            with process.stdin:
                process.stdin.writelines(content)


@contextmanager
def _running(what: str, url: str, name: str, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    url = f"postgresql://{url.partition('://')[2]}"
    environment = {"PGCONNECT_TIMEOUT": "10", **os.environ}
    if password := urlsplit(url).password:  # other users can read a command line
        environment["PGPASSWORD"] = unquote(password)
        url = url.replace(f":{password}@", "@", 1)
    url, _, query = url.partition("?")
    kept = []
    for pair in filter(None, query.split("&")):
        if pair.startswith("password="):
            environment["PGPASSWORD"] = unquote(pair.removeprefix("password="))
        else:
            kept.append(pair)
    url += f"?{'&'.join(kept)}" if kept else ""
    conceal(environment.get("PGPASSWORD", ""))
    program = shutil.which(name)
    if program is None:
        raise StoreError(f"cannot {what}, which is on PostgreSQL: install {name}")
    with (
        tempfile.TemporaryFile("w+") as errors,
        subprocess.Popen(  # noqa: S603 - no shell; the URL is the operator's
            [program, *options, "--no-password", f"--dbname={url}"],
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
        ) as process,
    ):
        yield process
        if process.wait():
            errors.seek(0)
            raise StoreError(f"cannot {what}: {redact(errors.read().strip())}")
