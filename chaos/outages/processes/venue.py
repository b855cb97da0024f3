"""Nodes and services as child processes on loopback. A kill is SIGKILL, and a stop SIGTERM."""

from __future__ import annotations

import asyncio
import signal
import sys
import tempfile
import time
from asyncio.subprocess import PIPE, Process
from collections.abc import Callable, Coroutine
from datetime import datetime
from pathlib import Path
from typing import Any, cast

import msgspec

from chaos.outages.processes import child
from chaos.outages.processes.child import CLOCK_FILE, OK, Launch
from chaos.outages.schedule import MONDAY
from chaos.outages.venue import Failure, Options, ServiceProcess, Stuck, Venue
from exchange.files.text import replace_text
from exchange.model.units import NS_PER_S

STOP_S = 30.0
LOG_TAIL_CHARS = 2000


def run_on_processes[T](options: Options, play: Callable[[Venue], Coroutine[Any, Any, T]]) -> T:
    """Run `play` on a new venue."""
    with tempfile.TemporaryDirectory() as folder:
        venue = _ProcessVenue(Path(folder), options)
        venue.set_time(MONDAY)
        return asyncio.run(play(venue))


class _Child:
    """The parent's handle of a node or service process in the outage search.

    It sets `ended` when the process has exited.
    """

    _process: Process
    _input: asyncio.StreamWriter
    _reading: asyncio.Task[None]

    def __init__(self, folder: Path, options: Options, ended: asyncio.Event) -> None:
        self._folder = folder
        self._options = options
        self._ended = ended
        self._log = folder.with_suffix(".log")
        self._answers: asyncio.Queue[str] = asyncio.Queue()

    async def start(self, endpoint: str = "", failure: Failure | None = None) -> str:
        with self._log.open("ab") as log:
            # Linux shares the cores by session, so in ours it could starve beside other tests'
            # nodes. It needs no Ctrl-C, because it stops at the end of its input.
            command = sys.executable, "-m", child.__name__
            self._process = await asyncio.create_subprocess_exec(
                *command, stdin=PIPE, stdout=PIPE, stderr=log, start_new_session=True
            )
        self._input = cast("asyncio.StreamWriter", self._process.stdin)
        self._reading = asyncio.create_task(self._read())
        options = self._options
        launch = Launch(str(self._folder), options.rules, options.engine, endpoint, failure)
        return await self.ask(launch)

    async def ask(self, message: object) -> str:
        """The answer, or "" once the process has exited."""
        self._input.write(msgspec.json.encode(message) + b"\n")
        return await self._answers.get()

    async def close(self) -> None:
        self._input.close()
        await asyncio.wait([self._reading], timeout=STOP_S)
        status = self._process.returncode
        if status is None:
            self._process.kill()
        await self._reading
        if status not in {0, -signal.SIGKILL}:
            how = "did not stop" if status is None else f"exited with status {status}"
            raise Stuck(f"{self._folder.name} {how}: {self._log.read_text()[-LOG_TAIL_CHARS:]}")

    async def _read(self) -> None:
        async for raw in cast("asyncio.StreamReader", self._process.stdout):
            line = raw.decode().strip()
            if line.startswith(OK):
                self._answers.put_nowait(line.removeprefix(OK).strip())
            else:
                self._options.trace(f"    {self._folder.name}: {line}")
        await self._process.wait()
        self._ended.set()
        self._answers.put_nowait("")


class _ProcessVenue(Venue):
    """The outage search's venue whose nodes and services are real child processes."""

    def __init__(self, folder: Path, options: Options) -> None:
        super().__init__(folder, options)
        self._nodes: list[_Child] = []
        self._set_to: datetime | None = None

    async def start_node(self, name: str) -> str:
        node = _Child(self.folder / name, self.options, asyncio.Event())
        self._nodes.append(node)
        if endpoint := await node.start():
            return endpoint
        raise Stuck(f"node {name} did not start")

    def service(self, name: str, endpoint: str) -> ServiceProcess:
        return _ChildService(name, self.folder / name, endpoint, self.options)

    def set_time(self, at: datetime) -> None:
        if at != self._set_to:
            self._set_to = at
            offset_ns = int(at.timestamp()) * NS_PER_S - time.time_ns()
            replace_text(self.folder / CLOCK_FILE, str(offset_ns))

    async def close(self) -> None:
        await asyncio.gather(*(node.close() for node in self._nodes))


class _ChildService(ServiceProcess):
    """A service of the outage search that runs as a real child process."""

    _child: _Child

    async def start(self, failure: Failure | None = None) -> None:
        self.down.clear()
        self._child = _Child(self.folder, self.options, self.down)
        await self._child.start(self.endpoint, failure)

    async def plan(self, failure: Failure | None) -> None:
        await self._child.ask(failure)

    async def close(self) -> None:
        await self._child.close()
