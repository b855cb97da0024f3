"""Find and stop the exchange that runs on a data directory.

The directory's lock decides whether one is running; `endpoint.json` only says where. A process is
signalled only while it holds that lock, since a stale pid may have been reused.
"""

from __future__ import annotations

import json
import os
import signal
import time
from pathlib import Path
from typing import NamedTuple

from storage.durable import write_durably
from storage.lock import holder, is_held
from storage.platform import has_exited

CONFIG_FILE = "services.toml"
ENDPOINT_FILE = "endpoint.json"
LOG_FILE = "exchange.log"
PID_FILE = "exchange.pid"
DEFAULT_DATA = Path("var/data")
DEFAULT_PORT = 7001
POLL_S = 0.05
LOOK_S = 0.001
NAMING_S = 0.5
"""A process that has just taken the lock writes its pid within this. Until then the file names
nobody, and a signal to process 0 would end the sender's whole process group."""


class RunningExchange(NamedTuple):
    """The process that runs an exchange on a data directory, and its HOST:PORT ("" until ready)."""

    pid: int
    endpoint: str


def running(data: Path) -> RunningExchange | None:
    """The process that holds the lock of `data`; None if there is none, or its pid is unknown."""
    deadline = time.monotonic() + NAMING_S
    while is_held(data):
        pid = holder(data)
        if pid:
            announced = read_endpoint(data)
            if announced is not None and announced.pid == pid:
                return announced
            return RunningExchange(pid, "")
        if time.monotonic() > deadline:
            break
        time.sleep(LOOK_S)
    return None


def read_endpoint(data: Path) -> RunningExchange | None:
    """What `endpoint.json` says, whether or not that exchange still runs; None = no such file."""
    try:
        fields = json.loads((data / ENDPOINT_FILE).read_text("utf-8"))
        return RunningExchange(int(fields["pid"]), str(fields["endpoint"]))
    except OSError, ValueError, KeyError, TypeError:
        return None  # The file is absent, or another program wrote it.


def home_endpoint(data: Path) -> str:
    """The endpoints of a sharded venue's home shard; "" for a venue without shards."""
    try:
        endpoints_by_shard = json.loads((data / ENDPOINT_FILE).read_bytes())["shards"]
        return str(next(iter(endpoints_by_shard.values())))
    except OSError, ValueError, KeyError:
        return ""


def write_endpoint(data: Path, endpoint: str, **more: object) -> None:
    """Say that this process serves `data` at `endpoint`; readers see it whole or not at all."""
    text = json.dumps(
        {"endpoint": endpoint, "pid": os.getpid(), "data": str(data.resolve()), **more}
    )
    write_durably(data / ENDPOINT_FILE, f"{text}\n".encode())
    (data / PID_FILE).write_text(f"{os.getpid()}\n", "ascii")


def forget_endpoint(data: Path) -> None:
    """Remove what `write_endpoint` wrote."""
    for name in (ENDPOINT_FILE, PID_FILE):
        (data / name).unlink(missing_ok=True)


def stop(data: Path, exchange: RunningExchange, timeout_s: float) -> bool:
    """Ask the exchange to stop (SIGTERM) and wait; whether it ended within `timeout_s`.

    Raises PermissionError if it is another user's.
    """
    try:
        os.kill(exchange.pid, signal.SIGTERM)
    except ProcessLookupError:
        return not is_held(data)
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        if not is_held(data) and not is_alive(exchange.pid):
            return True
        time.sleep(POLL_S)
    return False


def is_alive(pid: int) -> bool:
    """Whether the process runs; one that ended and was not yet waited for does not."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return not has_exited(pid)
