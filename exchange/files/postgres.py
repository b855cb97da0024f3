"""Dump and load whole PostgreSQL databases with the server's own client programs."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from itertools import islice
from typing import IO, Final, cast
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from exchange.files.live_copy import StoreError
from exchange.redaction import conceal, redact

_TABLES: Final = (
    "SELECT count(*) FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')"
)
_KEEPALIVES: Final = "keepalives_idle=15&keepalives_interval=5&keepalives_count=3"
"""Without them, a dump waits for two hours after the server's host has gone silent."""
_HEAD_LINES: Final = 24
_BLOCK_BYTES: Final = 1 << 16
_TOO_NEW: Final = b"SET transaction_timeout = 0;\n"
"""From release 17 on, pg_restore writes it even for a server that does not know the setting."""
_BEGIN_LOAD: Final = f"""BEGIN ISOLATION LEVEL READ COMMITTED;
SELECT pg_advisory_xact_lock(hashtext('lockstep restore'));
{_TABLES} \\gset
\\echo :count
"""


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


def libpq_url(url: str) -> str:
    """Without SQLAlchemy's additions: a driver's name, and `host=A:PORT&host=B:PORT`."""
    place, _, query = url.partition("://")[2].partition("?")
    pairs = [pair for pair in query.split("&") if pair]
    hosts = [unquote(pair[5:]) for pair in pairs if pair.startswith("host=")]
    if len(hosts) > 1 or any(host.count(":") == 1 for host in hosts):
        split = [host.split(":") if host.count(":") == 1 else [host, ""] for host in hosts]
        names, ports = (quote(",".join(column)) for column in zip(*split, strict=True))
        pairs = [f"host={names}", f"port={ports}", *(x for x in pairs if not x.startswith("host="))]
    return f"postgresql://{place}?{'&'.join(pairs)}".removesuffix("?")


def dump(service: str, url: str) -> Iterator[bytes]:
    """The database of a service, in pg_dump's custom format. Raises StoreError."""
    what = f"dump {service}.database"
    url, _, query = url.partition("?")
    url += f"?{_KEEPALIVES}&{query}"  # the URL's own settings come later, and win
    with _running(what, url, "pg_dump", "--format=custom", "--compress=0") as process:
        while process.stdout and (part := process.stdout.read(1 << 20)):
            yield part


def is_empty(url: str) -> bool:
    """Whether a database has no tables. Raises StoreError."""
    with _running(f"read {address(url)}", url, "psql", "-XAt", "-c", _TABLES) as process:
        count = process.communicate()[0]
    return not int(count)


def load(url: str, content: Iterable[bytes], then: str = "") -> bool:
    """Load a dump and run the SQL `then`, completely or not at all. Raises StoreError.

    Loads of one database take turns. Returns False, and changes nothing, if it has tables by then.
    """
    what = f"load {address(url)}"
    with _running(what, url, "psql", "-XAtq", "-vON_ERROR_STOP=1", "-o", os.devnull) as session:
        script, answers = cast("IO[bytes]", session.stdin), cast("IO[bytes]", session.stdout)
        with suppress(BrokenPipeError), script:  # it gave up, and its exit status says so
            script.write(_BEGIN_LOAD.encode())
            script.flush()
            if is_first := answers.readline().strip() == b"0":
                _write_script(what, content, script)
                script.write(f"RESET ALL; {then}; COMMIT;\n".encode())
    return is_first


def _write_script(what: str, content: Iterable[bytes], script: IO[bytes]) -> None:
    """Write a dump as SQL that neither begins nor ends a transaction."""
    # Without --single-transaction, the script would commit after any large objects.
    options = "--single-transaction", "--no-owner", "--no-privileges", "--file=-"

    def feed(pipe: IO[bytes]) -> None:
        with suppress(BrokenPipeError), pipe:
            pipe.writelines(content)

    with _running(what, "", "pg_restore", *options) as process, ThreadPoolExecutor(1) as thread:
        feeding = thread.submit(feed, cast("IO[bytes]", process.stdin))
        with cast("IO[bytes]", process.stdout) as lines:
            head = islice(lines, _HEAD_LINES)
            held = b"".join(x for x in head if x not in {_TOO_NEW, b"BEGIN;\n"})
            while block := lines.read(_BLOCK_BYTES):
                script.write(held[:-_BLOCK_BYTES])
                held = held[-_BLOCK_BYTES:] + block
        feeding.result()
    script.write(b"\n".join(held.rsplit(b"\nCOMMIT;\n", 1)))


@contextmanager
def _running(what: str, url: str, name: str, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    connects = bool(url)
    url = libpq_url(url)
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
            [program, *options, *(["--no-password", f"--dbname={url}"] if connects else [])],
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
