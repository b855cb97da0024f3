"""`python -m tests.bench.web_bench`: WebSocket fan-out.

It loads a web process of its own beside the cluster and services of `exchange up`.
The clients are bare protocols, so that they leave the CPU to the server.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import uvloop

from exchange.client import AsyncClient
from exchange.rpc.access.call_limits.open_files import raise_open_files
from tests.waiting import eventually

SECONDS = 10
SUBSCRIBERS = 5000
UPGRADE = (
    b"GET /api/v1/stream HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
    b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
    b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
)
SUBSCRIBE = b'{"op":"subscribe","channel":"book","symbol":"XYZ"}'

counts = Counter()


class Subscriber(asyncio.Protocol):
    def connection_made(self, transport):
        self.transport = transport
        transport.write(UPGRADE)

    def data_received(self, data):
        if data.startswith(b"HTTP/1.1 101"):
            self.transport.write(bytes((0x81, 0x80 | len(SUBSCRIBE), 0, 0, 0, 0)) + SUBSCRIBE)
        if b'"error"' in data or data.startswith(b"HTTP/1.1 4"):
            counts["failures"] += 1
        counts["bytes"] += len(data)
        counts["snapshots"] += data.count(b'"snapshot"')
        counts["updates"] += data.count(b'"update"')


async def connected(port, clients):
    connect = asyncio.get_running_loop().create_connection
    for client in clients:
        await connect(lambda client=client: client, "127.0.0.1", port)
    return clients


async def measure(name, process, clients):
    await asyncio.sleep(2)
    counts[name], started, cpu = 0, time.monotonic(), sum(process.cpu_times()[:2])
    await asyncio.sleep(SECONDS)
    elapsed, cpu = time.monotonic() - started, sum(process.cpu_times()[:2]) - cpu
    print(
        f"{name}: {counts[name] / elapsed:,.0f}/s on {len(clients)} connections, "
        f"{cpu / counts[name] * 1e6:.1f} us of CPU each, {process.memory_info().rss / 1e6:.0f} MB, "
        f"{counts['failures']} failures, load average {psutil.getloadavg()[0]:.1f}"
    )
    for client in clients:
        client.transport.close()


async def move_book(client):
    for step in itertools.count():
        await client.submit_order("XYZ", "buy", 1, f"24.{step % 50:02}")
        await asyncio.sleep(0.01)


async def load(endpoints, pid):
    async with AsyncClient(endpoints, member="mm1", operator="local") as client:

        async def registered():
            return [row for row in await client.services() if row.pid == pid and row.endpoints]

        (web,) = await eventually(registered)
        process, port = psutil.Process(web.pid), urlsplit(web.endpoints["http"]).port
        subscribers = await connected(port, [Subscriber() for _ in range(SUBSCRIBERS)])
        await eventually(lambda: counts["snapshots"] >= SUBSCRIBERS)
        mover = asyncio.create_task(move_book(client))
        await measure("updates", process, subscribers)
        mover.cancel()


def main():
    raise_open_files()
    exchange = [sys.executable, "-m", "cli.exchange"]
    with tempfile.TemporaryDirectory() as data:
        try:
            subprocess.check_output([*exchange, "up", "--detach", "--port=0", "--data", data])
            endpoints = json.loads(Path(data, "endpoint.json").read_text())["endpoint"]
            command = ["service", "run", "web", "--endpoints", endpoints, "--data", f"{data}/web"]
            command.append("--set=companions=false")  # `exchange up` runs them
            with subprocess.Popen([*exchange, *command], stdout=subprocess.DEVNULL) as web:
                try:
                    uvloop.run(load(endpoints, web.pid))
                finally:
                    web.terminate()
        finally:
            subprocess.check_output([*exchange, "down", "--data", data])


if __name__ == "__main__":
    main()
