"""The load client and the contenders, compiled on demand."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from cli.local.ports import free_ports
from tests.released_build import ROOT

HERE = Path(__file__).parent
HAS_QUICKFIX = Path("/usr/include/quickfix").is_dir()
EXECUTOR_SETTINGS = """[DEFAULT]
ConnectionType=acceptor
BeginString=FIX.4.4
SenderCompID=LOCKSTEP
StartTime=00:00:00
EndTime=00:00:00
ResetOnLogon=Y
SocketNodelay=Y
UseDataDictionary=N
SocketAcceptPort={port}
FileStorePath={folder}
"""


class Load(NamedTuple):
    """An open loop at `rate`, or with 0 a closed one with `window` messages per session.

    With `window` 0, one message is in flight in all. load.cpp describes each `mix`.
    """

    protocol: str
    seconds: float
    rate: float = 0
    sessions: int = 32
    window: int = 1
    batch: int = 1
    orders: int = 0
    mix: str = "new"
    symbol: str = "ABC"


class Result(NamedTuple):
    orders: int
    refused: int
    rate: float
    p50_ms: float
    p99_ms: float
    p999_ms: float
    client_us: float
    trades: int

    def __str__(self):
        return (
            f"{self.rate:,.0f}/s, p50 {self.p50_ms:.2f} ms, p99 {self.p99_ms:.2f} ms, "
            f"p99.9 {self.p999_ms:.1f} ms, {self.refused:,} of {self.orders:,} refused"
        )


def program(name, flags=("-std=c++20", "-Wall", "-Wextra")):
    source = HERE / f"{name}.cpp"
    digest = hashlib.sha256(source.read_bytes() + (HERE / "sessions.hpp").read_bytes())
    path = ROOT / "build" / f"bench-{name}-{digest.hexdigest()[:12]}"
    if not path.exists():
        path.parent.mkdir(exist_ok=True)
        partial = path.with_suffix(f".{os.getpid()}")
        compiler = os.environ.get("CXX", "g++")
        subprocess.run([compiler, "-O2", "-o", partial, source, *flags], check=True)
        partial.rename(path)
    return path


@contextmanager
def started(load, port, logins):
    """The running client; `result_of` waits for it."""
    numbers = (port, load.seconds, load.rate, load.window, load.batch, load.orders)
    command = [program("load"), load.protocol, *map(str, numbers), load.mix, load.symbol, *logins]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as client:
        try:
            yield client
        finally:
            client.kill()


def result_of(client):
    output = client.stdout.read()
    if client.wait():
        raise ConnectionError(f"the load client ended with status {client.returncode}")
    return Result(**json.loads(output))


@contextmanager
def _serving(command, protocol):
    """A function that runs a load on a server, which prints its port and takes any login."""

    def run(load):
        logins = [f"S{number}:-" for number in range(load.sessions)]
        with started(load._replace(protocol=protocol), port, logins) as client:
            return result_of(client)

    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        try:
            port = int(server.stdout.readline())
            yield run
        finally:
            server.kill()


@contextmanager
def running_floor(copies, directory):
    with (
        tempfile.TemporaryDirectory(dir=directory) as folder,
        _serving([program("floor"), folder, str(copies)], "ouch") as run,
    ):
        yield run


@contextmanager
def running_executor(sessions, directory):
    executor = program("executor", ("-std=c++14", "-Wno-deprecated", "-lquickfix", "-lpthread"))
    with tempfile.TemporaryDirectory(dir=directory) as folder:
        text = EXECUTOR_SETTINGS.format(port=free_ports(1)[0], folder=folder)
        text += "".join(f"[SESSION]\nTargetCompID=S{number}\n" for number in range(sessions))
        (settings := Path(folder, "executor.cfg")).write_text(text)
        with _serving([executor, settings], "fix") as run:
            yield run


def running_grpc_floor():
    return _serving([sys.executable, "-m", "tests.bench.whole.grpc_floor"], "grpc")
