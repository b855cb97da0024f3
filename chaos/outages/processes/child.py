"""A node or service as a process. It reads a `Launch` and then failures from stdin, as JSON lines.

It answers each line with one that starts with `ok`. Its other lines are the service's commands.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import time
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import msgspec

from chaos.outages.hosting import node_config, raise_service_error, service_plan, until_running
from chaos.outages.tripwire import TRIPWIRE, Tripwire, counting_commands
from chaos.outages.venue import Failure
from exchange.config.node_config import ChaosConfig
from exchange.model.units import NS_PER_S
from exchange.node.composition import AnyNode, serve
from exchange.node.market.active_rules import ActiveRules
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.hosting.process import run_host

OK = "ok"
CLOCK_FILE = "clock"
WATCH_S = 0.2


class Launch(msgspec.Struct, frozen=True):
    """Tells a child process of the outage search which service or node to run in `folder`.

    Without an `endpoint` it is a node.
    """

    folder: str
    rules: int
    engine: str
    endpoint: str = ""
    failure: Failure | None = None


def _say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def _end(*, is_kill: bool) -> None:
    os.kill(os.getpid(), signal.SIGKILL if is_kill else signal.SIGTERM)


def _follow_stdin(tripwire: Tripwire | None) -> None:
    """Take the next failure. At the end of the input, the parent is gone or wants a stop."""
    line = sys.stdin.readline()
    if line and tripwire:
        tripwire.plan(msgspec.json.decode(line, type=Failure | None))
        if not tripwire.is_tripped:
            _say(OK)
    else:
        asyncio.get_running_loop().remove_reader(sys.stdin)
        _end(is_kill=False)


def _run_node(launch: Launch, clock: Path) -> int:
    def on_started(node: AnyNode) -> None:
        asyncio.get_running_loop().add_reader(sys.stdin, _follow_stdin, None)
        _say(f"{OK} {node.endpoint}")

    config = node_config(Path(launch.folder), launch.engine)
    config = msgspec.structs.replace(config, chaos=ChaosConfig(clock_offset_file=str(clock)))
    with patch.object(ActiveRules, "for_new_market", lambda _: launch.rules):
        return serve(config, on_started)


async def _serve(tripwire: Tripwire, host: ServiceHost) -> None:
    asyncio.get_running_loop().add_reader(sys.stdin, _follow_stdin, tripwire)
    await host.start()
    await until_running(host, tripwire)
    if not tripwire.is_tripped:
        _say(OK)
    while True:
        await host.watch(WATCH_S)
        raise_service_error(host)


def _run_service(launch: Launch, clock: Path) -> int:
    true_time = SimpleNamespace(**vars(time))

    def time_ns() -> int:
        return int(true_time.time_ns()) + int(clock.read_text("ascii"))

    tripwire = Tripwire(lambda failure: _end(is_kill=failure.is_kill), _say)
    tripwire.plan(launch.failure)
    TRIPWIRE.set(tripwire)
    plan = service_plan(Path(launch.folder), launch.endpoint)
    with (
        patch("grpc._cython.cygrpc.time", true_time),  # its core keeps deadlines in true time
        patch("grpc.aio._utils.time", true_time),
        patch("time.time_ns", time_ns),
        patch("time.time", lambda: time_ns() / NS_PER_S),
        counting_commands(),
    ):
        run_host(plan, partial(_serve, tripwire), None)
    return 0


def main() -> int:
    """Run until a failure or the end of stdin."""
    launch = msgspec.json.decode(sys.stdin.readline(), type=Launch)
    run = _run_service if launch.endpoint else _run_node
    return run(launch, Path(launch.folder).with_name(CLOCK_FILE))


if __name__ == "__main__":
    sys.exit(main())
