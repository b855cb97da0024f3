"""Run a trading client where it can reach nothing but the venue. They all default to public hosts.

The client gets a network namespace with only a loopback interface. Run as a script inside it, this
file listens on the venue's port and hands the socket out to the test, which relays the connections.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import socket
import struct
import subprocess
import sys
from contextlib import asynccontextmanager, suppress
from functools import cache
from urllib.parse import urlsplit

SIOCSIFFLAGS, IFF_UP = 0x8914, 1
UNSHARE = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else [])]


@cache
def _can_isolate():
    return subprocess.run([*UNSHARE, "true"], check=False, capture_output=True).returncode == 0


@asynccontextmanager
async def isolated(url, *command, log, env=None):
    """A process that can connect only to `url`, on loopback. Its output is appended to `log`."""
    from exchange.tcp_relay import TcpRelay
    from tests.conformance.judges import missing

    if not _can_isolate():
        missing("trading clients run in a network namespace: allow user namespaces, or be root")
    port = urlsplit(url).port
    own = {"PATH": os.environ["PATH"], "HOME": str(log.parent), "LOCKSTEP_URL": url, **(env or {})}
    here, there = socket.socketpair()
    with here, there, log.open("a") as output:
        process = await asyncio.create_subprocess_exec(
            *(*UNSHARE, sys.executable, "-I", __file__, str(there.fileno()), str(port), *command),
            pass_fds=[there.fileno()],
            env=own,
            cwd=log.parent,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        there.close()
        _, handed, *_ = await asyncio.to_thread(socket.recv_fds, here, 1, 1)
    assert handed, log.read_text()
    relay = TcpRelay(f"127.0.0.1:{port}")
    await relay.listen(sock=socket.socket(fileno=handed[0]))
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        await relay.close()


async def run_isolated(url, *command, folder, env=None, timeout_s=240):
    """The output of a client, which must succeed."""
    log = folder / "client.log"
    log.write_text("")
    async with isolated(url, *command, log=log, env=env) as process:
        with suppress(TimeoutError):
            await asyncio.wait_for(process.wait(), timeout_s)
        assert process.returncode == 0, log.read_text()
    return log.read_text()


def _enter(handle, port, *command):
    with socket.socket(fileno=int(handle)) as parent, socket.socket() as listener:
        fcntl.ioctl(listener, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        listener.bind(("127.0.0.1", int(port)))
        listener.listen()
        socket.send_fds(parent, [b"."], [listener.fileno()])
    os.execv(command[0], command)  # noqa: S606 - the test's own command


if __name__ == "__main__":
    _enter(*sys.argv[1:])
