"""The main function of a service process."""

from __future__ import annotations

import asyncio
import gc
import json
import os
import signal
import sys
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import uvloop

from exchange.allocator import keep_memory
from exchange.cancellation import cancel_until_done, leaving_no_tasks
from exchange.config.start_faults import ALARM, MISCONFIGURED, is_configuration_error
from exchange.errors import OperatorFault
from exchange.files.service_manager import is_managed
from exchange.files.text import replace_text
from exchange.rpc.access.call_limits.open_files import raise_open_files
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.hosting.readiness import Readiness, states_of
from exchange.services.runtime.settings import ProcessPlan
from exchange.services.runtime.state.rewinding import OtherLog
from exchange.services.runtime.state.store_errors import CannotOpenStore
from storage.presence import exists

SETTLE_S = 20.0
WATCH_S = 1.0
STOP_S = 20.0


class StartupReport(msgspec.Struct, frozen=True):
    """The state of one process's services after their first start.

    Attributes:
        notes: alarms and announcements.
        faults: errors in the configuration.
        store_faults: databases that cannot be opened.
        lasting_faults: those of `faults` that no retry can end.
    """

    services: list[str]
    any_runs: bool
    notes: list[str]
    faults: list[str]
    store_faults: list[str]
    lasting_faults: list[str] = []


class EndpointsFile:
    """Keeps services.json, the list of a process's service addresses, up to date.

    A full disk must not stop the services that need none.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._written: dict[str, str] | None = None
        self._problem = ""

    def create(self, endpoints: dict[str, str]) -> list[str]:
        """Write it for the first time. Returns a line for the user if that fails."""
        problem = self._write(endpoints)
        return [f"cannot write {self._path}: {problem}"] if problem else []

    def keep_current(self, endpoints: dict[str, str]) -> None:
        """Write it again if it differs or is gone."""
        if endpoints != self._written or not exists(self._path):
            before, self._problem = self._problem, self._write(endpoints)
            if self._problem not in {"", before}:
                log.warning("%s is out of date: %s", self._path, self._problem)

    def remove(self) -> None:
        """The services stop."""
        self._path.unlink(missing_ok=True)

    def _write(self, endpoints: dict[str, str]) -> str:
        try:
            replace_text(self._path, json.dumps(endpoints, indent=2) + "\n")
        except OSError as error:
            return str(error.strerror)
        self._written = endpoints
        return ""


def serve(
    plan: ProcessPlan,
    endpoints_file: Path,
    on_ready: Callable[[list[str]], None],
    *,
    supervised: bool,
) -> None:
    """Run services until SIGINT or SIGTERM. Raises OperatorFault and ClientError.

    Args:
        plan: what to run.
        endpoints_file: kept current while the process runs.
        on_ready: gets the lines that describe the started services.
        supervised: also stop when stdin closes, and keep running if a service cannot start.
    """
    file, readiness = EndpointsFile(endpoints_file), Readiness(plan)
    work = partial(_run, file=file, readiness=readiness, on_ready=on_ready, supervised=supervised)
    run_host(plan, work, sys.stdin.fileno() if supervised else None)


def run_host(
    plan: ProcessPlan,
    work: Callable[[ServiceHost], Coroutine[Any, Any, None]],
    lifeline: int | None,
) -> None:
    """Run `work` until SIGINT, SIGTERM or the end of the file `lifeline`; then stop the host."""

    async def main() -> None:
        loop, host = asyncio.get_running_loop(), ServiceHost(plan)
        task = loop.create_task(work(host))
        for number in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(number, cancel_until_done, task)
        if lifeline is not None:
            loop.add_reader(
                lifeline, lambda: (loop.remove_reader(lifeline), cancel_until_done(task))
            )
        try:
            await asyncio.wait([task])
            if not task.cancelled():
                task.result()
        finally:
            await stop_in_time(host)

    raise_open_files()
    keep_memory()
    uvloop.run(leaving_no_tasks(main()))


async def stop_in_time(host: ServiceHost) -> None:
    """Stop in bounded time. The stores survive a kill, so what hangs is only named in the log."""
    stopping = asyncio.create_task(host.stop())
    if (await asyncio.wait([stopping], timeout=STOP_S))[0]:
        stopping.result()
        return
    frames = (frame for task in asyncio.all_tasks() for frame in task.get_stack(limit=1))
    places = sorted({f"{one.f_code.co_qualname}:{one.f_lineno}" for one in frames})
    log.error("the services did not stop within %g s; waiting in %s", STOP_S, ", ".join(places))
    os._exit(1)


async def start(host: ServiceHost) -> StartupReport:
    """Start the services, and wait until they run or have failed."""
    await host.start()
    await host.settle(SETTLE_S)
    gc.freeze()
    gc.set_threshold(20_000)  # at the default of 700, requests in flight are scanned over and over
    any_runs = any(runner.error is None for runner in host.runners.values())
    started = StartupReport(list(host.runners), any_runs, [], [], [])
    for name, runner in host.runners.items():
        if isinstance(runner.error, CannotOpenStore):
            started.store_faults.append(f"{name}: {runner.error}")
        elif isinstance(runner.error, OperatorFault) and not isinstance(runner.error, OtherLog):
            started.faults.append(f"{name}: {runner.error}")
            if is_configuration_error(runner.error):
                started.lasting_faults.append(started.faults[-1])
        alarms = runner.context.alarms.values()
        started.notes.extend(f"{ALARM}{name}: {text}" for text in alarms)
        started.notes.extend(runner.context.announcements)
    return started


def describe(
    processes: Sequence[StartupReport], endpoints: Mapping[str, str], *, supervised: bool
) -> list[str]:
    """The lines to print. Unless `supervised`, raises OperatorFault if waiting would not help.

    Under a service manager only an error in the configuration ends the start. A service that waits
    for a database or a bucket keeps retrying, and the others serve meanwhile.
    """
    faults = [text for one in processes for text in one.faults]
    if not any(one.any_runs for one in processes):
        faults += [text for one in processes for text in one.store_faults]
    lasting_faults = [text for one in processes for text in one.lasting_faults]
    if is_managed():
        faults = lasting_faults
    if faults and not supervised:
        raise OperatorFault(faults[0])
    names = [name for one in processes for name in one.services]
    names = sorted(set(names)) if len(processes) > 1 else names
    return [
        f"services: {', '.join(names) or 'none'}",
        *(f"  {key:<8} {to}" for key, to in endpoints.items() if "-" not in key),
        *dict.fromkeys(note for one in processes for note in one.notes),
        *dict.fromkeys(MISCONFIGURED + text for text in lasting_faults),
    ]


async def _run(
    host: ServiceHost,
    file: EndpointsFile,
    readiness: Readiness,
    on_ready: Callable[[list[str]], None],
    *,
    supervised: bool,
) -> None:
    lines = describe([await start(host)], host.endpoints, supervised=supervised)
    on_ready(lines + file.create(host.endpoints))
    try:
        while True:
            file.keep_current(host.endpoints)
            readiness.report(states_of(host))
            await host.watch(WATCH_S)
    finally:
        file.remove()
