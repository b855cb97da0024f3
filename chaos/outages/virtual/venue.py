"""Nodes and services as tasks of a `VirtualLoop`."""

from __future__ import annotations

import asyncio
import contextvars
import tempfile
from collections.abc import Callable, Coroutine
from datetime import datetime
from pathlib import Path
from typing import Any, TypeVar

from chaos.outages.schedule import MONDAY
from chaos.outages.tripwire import TRIPWIRE, Tripwire, counting_commands
from chaos.outages.venue import STORE, Failure, Options, ServiceProcess, Stuck, Venue
from chaos.outages.virtual.environment import virtual_environment
from chaos.outages.virtual.loop import VirtualClock, VirtualLoop
from exchange.config.node_config import AuthConfig, LimitsConfig, NodeConfig, ScrubConfig
from exchange.model.units import NS_PER_S
from exchange.node.composition import Node
from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan

T = TypeVar("T")
MEMORY_DISK = Path("/dev/shm")  # noqa: S108 - only the parent of a private folder
POLL_S = 0.05


def run_virtual(options: Options, play: Callable[[Venue], Coroutine[Any, Any, T]]) -> T:
    """Run `play` on a new venue. Raises what a node or a callback of the loop has raised."""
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
    def __init__(self, folder: Path, options: Options, clock: VirtualClock) -> None:
        super().__init__(folder, options)
        self._clock = clock
        self._nodes: list[Node] = []
        self._faults: list[BaseException] = []

    async def start_node(self, name: str) -> str:
        key_file = self.folder / "secrets.key"
        create_key_file(key_file)
        config = NodeConfig(
            str(self.folder / name),
            listen="127.0.0.1:0",
            engine=self.options.engine,
            order_path="python",
            reflection=False,
            auth=AuthConfig(secrets_key_file=str(key_file)),
            limits=LimitsConfig(disk_reserve_bytes=0),
            scrub=ScrubConfig(cpu_percent=0),
        )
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
    """A kill is a stop after which the store's files are put back as they were at that moment."""

    _host: ServiceHost
    _tripwire: Tripwire
    _ending: asyncio.Task[None] | None = None
    _is_kill = False

    async def start(self, failure: Failure | None = None) -> None:
        table = {"endpoints": self.endpoint, "data_dir": str(self.folder)}
        plan = make_plan({self.name: load_service(self.name)}, table, self.folder)
        self._host = ServiceHost(plan)
        self._tripwire = Tripwire(self._end, self._trace)
        self.down.clear()
        await self.plan(failure)
        variables = contextvars.copy_context()
        variables.run(TRIPWIRE.set, self._tripwire)
        await asyncio.create_task(self._host.start(), context=variables)
        runner = self._host.runners[self.name]
        while not self.down.is_set():
            self._raise_error()
            if runner.context.state == "running":
                await self._host.shared.link.report()
                return
            await asyncio.sleep(POLL_S)

    async def plan(self, failure: Failure | None) -> None:
        self._is_kill = failure is not None and failure.is_kill
        if failure:
            self._tripwire.arm(failure.commands, loses_answer=failure.is_kill)
        else:
            self._tripwire.disarm()

    async def close(self) -> None:
        if not self.down.is_set():
            await self.plan(Failure(0, is_kill=False))
        if self._ending:
            await self._ending
            self._raise_error()

    def _raise_error(self) -> None:
        for runner in self._host.runners.values():
            if runner.error:
                raise Stuck(f"{self.name} has failed: {runner.error!r}") from runner.error

    def _trace(self, line: str) -> None:
        self.options.trace(f"    {self.name}: {line}")

    def _end(self) -> None:
        self._trace("down")
        self.down.set()
        image = {path: path.read_bytes() for path in self._files()} if self._is_kill else {}
        self._ending = asyncio.create_task(self._stop(image))

    async def _stop(self, image: dict[Path, bytes]) -> None:
        await self._host.stop()
        for path, content in image.items():
            path.write_bytes(content)

    def _files(self) -> list[Path]:
        return [*self.folder.glob(f"*/{STORE}*"), *self.folder.glob("*.commits")]
