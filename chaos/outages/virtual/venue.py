"""Nodes and services as tasks of a `VirtualLoop`."""

from __future__ import annotations

import asyncio
import contextvars
import tempfile
from collections.abc import Callable, Coroutine
from datetime import datetime
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from chaos.outages.hosting import node_config, raise_service_error, service_plan, until_running
from chaos.outages.schedule import MONDAY
from chaos.outages.tripwire import TRIPWIRE, Tripwire, counting_commands
from chaos.outages.venue import STORE, Failure, Options, ServiceProcess, Stuck, Venue
from chaos.outages.virtual.environment import virtual_environment
from chaos.outages.virtual.loop import VirtualClock, VirtualLoop
from exchange.model.units import NS_PER_S
from exchange.node.composition import Node
from exchange.services.runtime.hosting.host import ServiceHost

MEMORY_DISK = Path("/dev/shm")  # noqa: S108 - only the parent of a private folder


def run_virtual[T](options: Options, play: Callable[[Venue], Coroutine[Any, Any, T]]) -> T:
    """Run `play` on a new venue."""
    clock = VirtualClock(int(MONDAY.timestamp()) * NS_PER_S)
    with (
        tempfile.TemporaryDirectory(dir=MEMORY_DISK if MEMORY_DISK.is_dir() else None) as folder,
        virtual_environment(clock, options.rules),
        counting_commands(),
        asyncio.Runner(loop_factory=lambda: VirtualLoop(clock)) as runner,
    ):
        venue = _VirtualVenue(Path(folder), options, clock)
        return runner.run(play(venue))


class _VirtualVenue(Venue):
    """The outage search's venue whose nodes and services are tasks on a simulated event loop."""

    def __init__(self, folder: Path, options: Options, clock: VirtualClock) -> None:
        super().__init__(folder, options)
        self._clock = clock
        self._nodes: list[Node] = []
        self._faults: list[BaseException] = []

    async def start_node(self, name: str) -> str:
        config = node_config(self.folder / name, self.options.engine)
        config = replace(config, order_path="python")  # the native path has a thread and sockets
        node = Node(config, on_fault=self._faults.append)
        self._nodes.append(node)
        await node.start()
        return node.endpoint

    def service(self, name: str, endpoint: str) -> ServiceProcess:
        return _VirtualService(name, self.folder / name, endpoint, self.options)

    def set_time(self, at: datetime) -> None:
        self._clock.wall_ns = max(self._clock.wall_ns, int(at.timestamp()) * NS_PER_S)

    async def close(self) -> None:
        for node in self._nodes:
            await node.stop()
        if self._faults:
            raise Stuck(f"a node has stopped: {self._faults[0]!r}") from self._faults[0]


class _VirtualService(ServiceProcess):
    """A service of the outage search that runs as a task on the simulated event loop.

    A kill is a stop after which the store's files are put back as they were at that moment.
    """

    _host: ServiceHost
    _tripwire: Tripwire
    _ending: asyncio.Task[None] | None = None

    async def start(self, failure: Failure | None = None) -> None:
        self._host = ServiceHost(service_plan(self.folder, self.endpoint))
        self._tripwire = Tripwire(self._end, self._trace)
        self.down.clear()
        await self.plan(failure)
        variables = contextvars.copy_context()
        variables.run(TRIPWIRE.set, self._tripwire)
        await asyncio.create_task(self._host.start(), context=variables)
        await until_running(self._host, self._tripwire)

    async def plan(self, failure: Failure | None) -> None:
        self._tripwire.plan(failure)

    async def close(self) -> None:
        if not self.down.is_set():
            await self.plan(Failure(0, is_kill=False))
        if self._ending:
            await self._ending
            raise_service_error(self._host)

    def _trace(self, line: str) -> None:
        self.options.trace(f"    {self.name}: {line}")

    def _end(self, failure: Failure) -> None:
        self.down.set()
        image = {path: path.read_bytes() for path in self._files()} if failure.is_kill else {}
        self._ending = asyncio.create_task(self._stop(image))

    async def _stop(self, image: dict[Path, bytes]) -> None:
        await self._host.stop()
        for path, content in image.items():
            path.write_bytes(content)

    def _files(self) -> list[Path]:
        return [*self.folder.glob(f"*/{STORE}*"), *self.folder.glob("*.commits")]
