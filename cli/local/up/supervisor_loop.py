"""The main loop of `exchange up` for a cluster or shards, whose nodes are child processes."""

from __future__ import annotations

import asyncio
import signal
import time
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from cli.framework import exit_codes
from cli.local.cluster_files import Misplaced, PortTaken
from cli.local.local_exchange import forget_endpoint
from cli.local.up.detached import move_log_in
from cli.local.up.sequence import log_failure
from cli.local.up.service_process import ServiceProcess
from cli.local.up.supervisor import Supervisor
from exchange.cancellation import cancel_until_done, leaving_no_tasks
from exchange.errors import OperatorFault
from storage.errors import StorageError
from storage.lock import DirectoryLock

WATCH_S = 0.1
"""How often the child processes are polled."""

PREPARE_ERRORS = (OperatorFault, Misplaced, PortTaken, StorageError, OSError)
"""The errors of creating, locking and checking a data directory, which `refuse` prints."""


def refuse(problem: object) -> int:
    """Print why a start is refused. Returns the exit status."""
    click.echo(f"exchange: {problem}", err=True)
    return exit_codes.REFUSED


def run_locked(
    data: Path, lock: DirectoryLock, log: Path | None, main: Callable[[], Awaitable[int]]
) -> int:
    """Run `main` on a prepared data directory, then remove the endpoint file and release `lock`."""
    move_log_in(log, data)
    try:
        return asyncio.run(leaving_no_tasks(main()))
    finally:
        forget_endpoint(data)
        lock.release()


async def supervise(
    supervisor: Supervisor,
    services: Sequence[ServiceProcess],
    *,
    start_up: Callable[[], Coroutine[Any, Any, None]],
    poll: Callable[[asyncio.Task[None]], bool],
) -> int:
    """Start the child processes, run until SIGINT or SIGTERM, and stop everything.

    Args:
        supervisor: runs the nodes or shards.
        services: are stopped while the nodes still answer them.
        start_up: waits for the nodes, opens the venue and runs its traders.
        poll: is called every `WATCH_S` with the task of `start_up`, to look after the children.
            It returns False to stop the venue.

    Returns:
        The exit status, which is OK if a signal arrived and all children have ended.
    """
    signalled = asyncio.Event()
    loop = asyncio.get_running_loop()
    for signal_number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(signal_number, signalled.set)
    supervisor.start()
    start_up_task = loop.create_task(start_up(), name="up")
    try:
        while not signalled.is_set():
            keeps_running = poll(start_up_task)
            if not keeps_running:
                break
            with suppress(TimeoutError):
                async with asyncio.timeout(WATCH_S):
                    await signalled.wait()
    finally:
        cancel_until_done(start_up_task)
        await asyncio.wait([start_up_task])
        log_failure(start_up_task)
        await asyncio.gather(*(process.stop() for process in services))
        still_running = await asyncio.to_thread(supervisor.stop)
        for name in still_running:
            click.echo(f"exchange: {name} was asked to stop and has not ended", err=True)
    if signalled.is_set() and not still_running:
        return exit_codes.OK
    return exit_codes.REFUSED


def print_with_time(line: str) -> None:
    """Print a line about a child process, with the time."""
    # A full disk or a closed pipe is no reason to stop all nodes.
    with suppress(OSError):
        click.echo(f"{time.strftime('%Y-%m-%d %H:%M:%S')} {line}")
