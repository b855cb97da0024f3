"""Make PostgreSQL's commits wait until Patroni would promote the standby that confirms them.

Patroni promotes only a standby that etcd's /sync key names. But it lets any standby confirm commits
while it has chosen none, and it names its choice in /sync seconds after it has begun to confirm.

This program runs beside Patroni, and overrides Patroni's `synchronous_standby_names`. Until /sync
names the chosen standby, the override waits for that standby and also for one that does not exist.
Patroni then sees its choice as synchronous and writes /sync, while no commit is confirmed. The
override lists no other standby, so Patroni cannot name one that misses commits if this program
lags or stops. Commits then wait.

Usage: python3 commit_gate.py PATRONI_CONFIG OVERRIDE_FILE

Debian's Python runs it, so it may use only the standard library and syntax of Python 3.11.
"""

from __future__ import annotations

import base64
import http.client
import json
import os
import re
import signal
import ssl
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

SETTING = "synchronous_standby_names"
ABSENT_STANDBY = "lockstep_commit_gate"
PERIOD_S = 0.1
ETCD_TIMEOUT_S = 2


def standby_names(chosen: Sequence[str], promotable: Sequence[str]) -> str:
    """The setting, given the standbys in Patroni's own setting and those in /sync."""
    # A Patroni that restarts beside a running primary forgets its choice, but keeps /sync.
    awaited = list(chosen or promotable)
    if not promotable or not set(promotable) <= set(awaited):
        awaited.append(ABSENT_STANDBY)
    return f"{len(awaited)} ({','.join(awaited)})"


def chosen_standbys(postgresql_conf: str) -> list[str]:
    """Patroni writes `db2`, `2 (db2,db3)`, or `*` for none. The members' names need no quotes."""
    line = re.search(rf"(?m)^{SETTING} = '(.*)'$", postgresql_conf)
    return re.findall(r"[a-z]\w*", line[1]) if line else []


class Etcd:
    """Reads Patroni's keys through the member of etcd that Patroni uses."""

    def __init__(self, patroni: dict[str, Any]) -> None:
        etcd = patroni["etcd3"]
        self._prefix = f"/service/{patroni['scope']}/"
        self._connection = http.client.HTTPConnection(etcd["hosts"][0], timeout=ETCD_TIMEOUT_S)
        if etcd.get("protocol") == "https":
            tls = ssl.create_default_context(cafile=etcd["cacert"])
            tls.load_cert_chain(etcd["cert"], etcd["key"])
            self._connection = http.client.HTTPSConnection(
                etcd["hosts"][0], timeout=ETCD_TIMEOUT_S, context=tls
            )

    def read(self, *names: str) -> list[dict[str, Any]]:
        """The keys' values at one moment; empty for a missing key. Raises OSError."""
        keys = [base64.b64encode(f"{self._prefix}{name}".encode()).decode() for name in names]
        request = {"success": [{"request_range": {"key": key}} for key in keys]}
        try:
            self._connection.request("POST", "/v3/kv/txn", json.dumps(request).encode())
            response = self._connection.getresponse()
            body = response.read()
        except (OSError, http.client.HTTPException) as error:
            self._connection.close()
            raise OSError(f"etcd does not answer: {error!r}") from error
        if response.status != http.HTTPStatus.OK:
            raise OSError(f"etcd answers {response.status}: {body.decode(errors='replace')}")
        ranges = [part["response_range"].get("kvs") for part in json.loads(body)["responses"]]
        return [json.loads(base64.b64decode(kvs[0]["value"])) if kvs else {} for kvs in ranges]


class CommitGate:
    """Keeps the override of one member's server current, on a standby too, which may be promoted.

    The override is a file of its own, which postgresql.auto.conf includes if it exists. A setting
    in the data directory would be copied to other members, and would block the commits of a release
    without this program.
    """

    def __init__(self, patroni: dict[str, Any], override: Path) -> None:
        self._member = patroni["name"]
        self._data = Path(patroni["postgresql"]["data_dir"])
        self._override = override
        self._loaded: tuple[int, str] | None = None
        # Without etcd, a primary keeps running in Patroni's failsafe mode. So does its override.
        self._text = _read(override) or f"{SETTING} = '{standby_names([], [])}'\n"

    def decide(self, cluster_settings: dict[str, Any], sync: dict[str, Any]) -> None:
        """Follow the values of /config and /sync."""
        modes = "synchronous_mode", "synchronous_mode_strict"
        if cluster_settings and not all(cluster_settings.get(mode) for mode in modes):
            self._text = "# An operator has allowed commits without a standby.\n"
        elif conf := _read(self._data / "postgresql.conf"):  # empty while Patroni rewrites it
            named = sync.get("sync_standby") if sync.get("leader") == self._member else None
            value = standby_names(chosen_standbys(conf), named.split(",") if named else [])
            self._text = f"{SETTING} = '{value}'\n"

    def apply(self) -> None:
        """Write the override, and make a running server load it. Raises OSError."""
        if _read(self._override) != self._text:
            _replace(self._override, self._text, is_durable=False)
        # The data directory of a stopped server may be in the hands of pg_rewind or pg_basebackup.
        if postmaster := self._postmaster():
            if self._include_override():
                self._loaded = None
            if self._loaded != (postmaster, self._text):
                os.kill(postmaster, signal.SIGHUP)
                self._loaded = postmaster, self._text

    def _postmaster(self) -> int | None:
        """After a crash, the id in the server's file may be that of another process."""
        pid = _read(self._data / "postmaster.pid").partition("\n")[0]
        with suppress(FileNotFoundError, PermissionError, ProcessLookupError):
            if pid.isdigit() and Path(f"/proc/{pid}/cwd").samefile(self._data):
                return int(pid)
        return None

    def _include_override(self) -> bool:
        """Whether that was needed. ALTER SYSTEM replaces the line with the setting of its time."""
        path = self._data / "postgresql.auto.conf"
        lines = _read(path).splitlines()
        include = f"include_if_exists '{self._override}'"
        wanted = [line for line in lines if line != include and not line.startswith(SETTING)]
        wanted.append(include)
        if wanted != lines:
            _replace(path, "".join(f"{line}\n" for line in wanted), is_durable=True)
        return wanted != lines


def _read(path: Path) -> str:
    try:
        return path.read_text("utf-8", "surrogateescape")
    except FileNotFoundError:
        return ""


def _replace(path: Path, text: str, *, is_durable: bool) -> None:
    new = path.with_name(f"{path.name}.new")
    with new.open("w", encoding="utf-8", errors="surrogateescape") as file:
        file.write(text)
        if is_durable:
            file.flush()
            os.fsync(file.fileno())
    new.replace(path)


def main(patroni_config: str, override: str) -> None:
    """Run until killed. A problem is logged once, and the step is retried."""
    patroni = json.loads(Path(patroni_config).read_bytes())
    etcd = Etcd(patroni)
    gate = CommitGate(patroni, Path(override))

    def decide() -> None:
        gate.decide(*etcd.read("config", "sync"))

    reported: set[str] = set()
    while True:
        problems = set()
        for step in decide, gate.apply:
            try:
                step()
            except OSError as error:
                problems.add(f"commit gate: {error}\n")
        sys.stderr.writelines(problems - reported)
        reported = problems
        time.sleep(PERIOD_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
