"""The load client and the floor, compiled on demand."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.released_build import ROOT

HERE = Path(__file__).parent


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


def program(name):
    source = HERE / f"{name}.cpp"
    digest = hashlib.sha256(source.read_bytes() + (HERE / "sessions.hpp").read_bytes())
    path = ROOT / "build" / f"bench-{name}-{digest.hexdigest()[:12]}"
    if not path.exists():
        path.parent.mkdir(exist_ok=True)
        partial = path.with_suffix(f".{os.getpid()}")
        flags = ["-std=c++20", "-O2", "-Wall", "-Wextra"]
        subprocess.run([os.environ.get("CXX", "g++"), *flags, "-o", partial, source], check=True)
        partial.rename(path)
    return path


@contextmanager
def started(load, port, logins):
    """The running client; `result_of` waits for it."""
    numbers = (port, load.seconds, load.rate, load.window, load.batch, load.orders)
    command = [program("load"), load.protocol, *map(str, numbers), load.mix, *logins]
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
def running_floor(copies, directory):
    """A function that runs a load on the floor."""

    def run(load):
        with started(load._replace(protocol="ouch"), port, ["any:"] * load.sessions) as client:
            return result_of(client)

    with (
        tempfile.TemporaryDirectory(dir=directory) as folder,
        subprocess.Popen([program("floor"), folder, str(copies)], stdout=subprocess.PIPE) as floor,
    ):
        try:
            port = int(floor.stdout.readline())
            yield run
        finally:
            floor.kill()
