"""`exchange up --shards`: supervise one `exchange up` per shard, and run the mirror and courier."""

from __future__ import annotations

import asyncio
import os
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.local.cluster_files import is_cluster
from cli.local.local_exchange import running
from cli.local.own_clients import own_client
from cli.local.shard_files import (
    RESTORED_FILE,
    SHARDS_DIR,
    SHARDS_FILE,
    LocalShard,
    command_of,
    lay_out_shards,
    local_shards,
    read_layout,
    served_mark,
    share_secrets_key,
)
from cli.local.up.cluster import SERVING_S, start_stopped
from cli.local.up.detached import environment
from cli.local.up.sequence import (
    NodeGroup,
    ReadyNodes,
    SetupOptions,
    log_failure,
    open_venue,
    run_traders,
    set_up_logging,
)
from cli.local.up.service_process import ServiceProcess
from cli.local.up.supervisor import SupervisedNode, Supervisor
from cli.local.up.supervisor_loop import (
    PREPARE_ERRORS,
    WATCH_S,
    print_with_time,
    refuse,
    run_locked,
    supervise,
)
from exchange.cancellation import cancel_until_done
from storage.durable import make_directory, write_durably
from storage.lock import DirectoryLock
from storage.presence import exists

if TYPE_CHECKING:
    from collections.abc import Iterable

    from exchange.api.v1.shard_service_pb2 import Shard
    from exchange.client import AsyncClient

_EndpointsByShard = dict[str, str]
_CATCH_UP_S = 5.0


def run_shards(
    data: Path,
    port: int,
    *,
    count: int,
    single: bool,
    demo_seed: int | None,
    bare: bool,
    log: Path | None,
    with_services: bool = False,
    edition: str | None = None,
) -> int:
    """Run `count` shards on `data` until SIGINT or SIGTERM. Returns the exit status.

    With `single`, each shard of a new venue is one node instead of a cluster. The other arguments
    are those of `run_cluster`.
    """
    set_up_logging(log)
    try:
        lay_out_shards(data, count, port, single=single)
        lock = DirectoryLock.acquire(data)
        make_directory(data / SHARDS_DIR)
    except PREPARE_ERRORS as error:
        return refuse(error)
    venue = LocalShardedVenue(
        data, with_services=with_services, demo=demo_seed is not None, free_ports=port == 0
    )
    return run_locked(data, lock, log, partial(venue.run, demo_seed, bare=bare, edition=edition))


class SupervisedShard(SupervisedNode):
    """The supervised `exchange up` process that runs one shard of a local venue."""

    def __init__(self, shard: LocalShard, data: Path) -> None:
        super().__init__(shard)
        self.shard = shard
        self._layout = read_layout(data)

    def start(self) -> None:
        # The command names the log file, which moves into the directory at the first start.
        self._serve = command_of(self.shard, self._layout)
        super().start()

    @property
    def endpoints(self) -> str:
        """The API endpoints of the shard; "" while it does not serve."""
        process = running(self.shard.data)
        return process.endpoint if process else ""


class _StartRefused(Exception):
    """A sharded venue cannot start; the text tells the operator why."""


class LocalShardedVenue:
    """The shard processes, mirror, courier and services of a venue that `exchange up` runs."""

    def __init__(
        self, data: Path, *, with_services: bool, demo: bool = False, free_ports: bool = False
    ) -> None:
        self._data = data
        self._processes = [SupervisedShard(shard, data) for shard in local_shards(data)]
        self._home = self._processes[0].shard.name
        self._services: dict[str, ServiceProcess] = {}
        for process in self._processes:
            shard = process.shard
            is_home = shard.name == self._home
            # The home shard's services are those of the whole venue.
            self._services[shard.name] = ServiceProcess(
                data if is_home else shard.data,
                environment(),
                enabled=with_services,
                per_shard=not is_home,
                demo=demo,
                free_ports=free_ports,
            )
        self._supervisor = Supervisor([], print_with_time)
        self._supervisor.watched += self._processes
        self._alarms: dict[str, str] = {}
        self._left_out_notices: list[str] = []

    async def run(self, demo_seed: int | None, *, bare: bool, edition: str | None = None) -> int:
        """Run the venue until SIGINT or SIGTERM. Returns the exit status."""
        options = SetupOptions(data=self._data, demo_seed=demo_seed, bare=bare, edition=edition)
        return await supervise(
            self._supervisor,
            list(self._services.values()),
            start_up=partial(self._start_up, options),
            poll=self._poll,
        )

    def _poll(self, start_up_task: asyncio.Task[None]) -> bool:
        """Restart killed shards. The task also runs the mirror, so the venue ends with it."""
        if start_up_task.done():
            return False
        self._supervisor.poll()
        return True

    async def _start_up(self, options: SetupOptions) -> None:
        """Connect the shards to one venue and run it. Returns only if it cannot start."""
        try:
            await self._serve(options)
        except _StartRefused as error:
            refuse(error)

    async def _serve(self, options: SetupOptions) -> None:
        from exchange.services.mirror.copier import run_mirror
        from exchange.services.shards.courier import run_courier

        serving = await self._wait_for_shards()
        stopped = [name for name in self._names() if name not in serving]
        self._require_enough_shards(serving, stopped)
        have_ports_changed = False
        if self._home in serving:
            have_ports_changed = await _correct_directory(serving[self._home], serving)
        first_endpoints = next(iter(serving.values()))
        async with own_client(first_endpoints, timeout=SERVING_S) as client:
            endpoints = await self._join_shards(client, serving, stopped)
            mirror = asyncio.create_task(run_mirror(client, self._report_alarm), name="mirror")
            mirror.add_done_callback(log_failure)
            courier = asyncio.create_task(run_courier(client, self._report_alarm), name="courier")
            courier.add_done_callback(log_failure)
            joined = {name: serving[name] for name in serving if name in endpoints}
            try:
                # Services read the directory from their own shard, so its copies must be current.
                restored_mark = self._data / RESTORED_FILE
                if have_ports_changed or exists(restored_mark):
                    outdated_copies = await client.await_copies(joined)
                    if not outdated_copies:
                        restored_mark.unlink(missing_ok=True)
                if self._home in serving:
                    further_shards = [name for name in joined if name != self._home]
                    await _wait_until_caught_up(client, further_shards)
                nodes = self._ready_nodes(endpoints, stopped)
                await open_venue(options, nodes)
                await _run_traders_apart(options, nodes)
                await mirror
            finally:
                cancel_until_done(mirror)
                cancel_until_done(courier)
                await asyncio.wait([mirror, courier])

    def _names(self) -> list[str]:
        return [process.shard.name for process in self._processes]

    async def _wait_for_shards(self) -> _EndpointsByShard:
        """Wait until each shard serves or has ended. Returns those that serve."""
        while not self._is_settled():  # noqa: ASYNC110 - Popen has no event
            await asyncio.sleep(WATCH_S)
        return {
            process.shard.name: process.endpoints
            for process in self._processes
            if process.endpoints
        }

    def _is_settled(self) -> bool:
        return all(process.endpoints or process.ended is not None for process in self._processes)

    def _require_enough_shards(self, serving: _EndpointsByShard, stopped: list[str]) -> None:
        if stopped and exists(self._data / RESTORED_FILE):
            logs = [str(process.shard.log) for process in self._processes if not process.endpoints]
            raise _StartRefused(
                f"shard {', '.join(stopped)} did not start. A restored venue needs all "
                "shards at its first start, since it still has the original's addresses. Remove "
                f"the cause in {', '.join(logs)}; if a port is taken, restore again with --port 0"
            )
        if not serving:
            raise self._failed_start(stopped)

    def _failed_start(self, names: list[str]) -> _StartRefused:
        text = f"shard {', '.join(names)} did not start"
        if read_layout(self._data).single:
            # The shard's own message suggests --port, which only lays out a new venue.
            layout_file = self._data / SHARDS_FILE
            text += f"; if its port is taken, change it in {layout_file}, not with --port"
        return _StartRefused(text)

    async def _join_shards(
        self, client: AsyncClient, serving: _EndpointsByShard, stopped: list[str]
    ) -> _EndpointsByShard:
        """Add the new shards to the venue. Returns all of its shards, the stopped ones too."""
        directory = {shard.name: ",".join(shard.endpoints) for shard in await client.shards()}
        never_joined = [name for name in stopped if name not in directory]
        if never_joined:
            raise self._failed_start(never_joined)
        if self._home in serving:
            share_secrets_key([process.shard for process in self._processes])
            for name, endpoints in serving.items():
                if name not in directory and name != self._home:
                    await self._add_shard(client, name, endpoints)
        for process in self._processes:
            write_durably(served_mark(process.shard.data), b"")
        current_endpoints = directory | serving
        return {name: current_endpoints[name] for name in self._names()}

    async def _add_shard(self, client: AsyncClient, name: str, endpoints: str) -> None:
        from exchange.client import ClientError
        from exchange.client.calls.move_credit import share_problem

        try:
            problem = await share_problem(client, name)
            if problem:
                self._leave_out(name, problem)
            else:
                await client.add_shard(name, endpoints, home_name=self._home)
        except ClientError as error:
            raise _StartRefused(f"shard {name}: {error.message}") from error

    def _leave_out(self, name: str, problem: str) -> None:
        """Serve without a new shard, so that staff can raise the limit. It stays empty and idle."""
        del self._processes[self._names().index(name)]
        notice = f"shard {name} is not added: {problem}. The next start tries again"
        self._left_out_notices.append(notice)

    def _ready_nodes(self, endpoints: _EndpointsByShard, stopped: list[str]) -> ReadyNodes:
        edition_obstacle = ""
        if self._home in stopped:
            edition_obstacle = f"the home shard {self._home} is not running"
        return ReadyNodes(
            groups=[
                NodeGroup(endpoints[name], self._services[name], is_running=name not in stopped)
                for name in endpoints
            ],
            setup_timeout_s=SERVING_S,
            print_nodes=partial(self._print_shards, endpoints, stopped),
            print_warnings=partial(warn_of_stopped_shards, self._data),
            takes_commands=not stopped,
            edition_obstacle=edition_obstacle,
            notices=self._left_out_notices,
            endpoint_fields={"shards": endpoints},
        )

    def _print_shards(self, endpoints: _EndpointsByShard, stopped: list[str]) -> None:
        click.echo(f"{len(endpoints)} shards serve (data {self._data}, pid {os.getpid()})")
        for process in self._processes:
            name = process.shard.name
            if name in stopped:
                state = "STOPPED"
            elif name == self._home:
                state = "home"
            else:
                state = ""
            click.echo(f"  {name:<4} {state:<8} {endpoints[name]}  log {process.shard.log}")

    def _report_alarm(self, name: str, text: str) -> None:
        """Print an alarm of the mirror or courier when it begins, and when "" ends it."""
        if bool(text) != bool(self._alarms.get(name)):
            print_with_time(f"mirror: {text or f'{name}: back to normal'}")
        self._alarms[name] = text


async def _wait_until_caught_up(client: AsyncClient, shard_names: list[str]) -> None:
    """Wait until restarted shards take orders again, which they do once the mirror has run.

    A shard that is slow or fails does not hold up the start: it raises an alarm of its own.
    """
    from cli.inspection.stale_shard import awaits_mirror
    from exchange.client import ClientError

    with suppress(TimeoutError):
        async with asyncio.timeout(_CATCH_UP_S):
            for name in shard_names:
                with suppress(ClientError):
                    shard = await client.shard(name)
                    while await awaits_mirror(shard):  # noqa: ASYNC110 - remote state
                        await asyncio.sleep(WATCH_S)


async def _run_traders_apart(options: SetupOptions, nodes: ReadyNodes) -> None:
    """Run the traders in a task of their own, so that their failure does not end the mirror."""
    traders = asyncio.create_task(run_traders(options, nodes), name="demo")
    traders.add_done_callback(log_failure)
    try:
        await asyncio.wait([traders])
    finally:
        cancel_until_done(traders)


def _vacating_first(corrections: list[Shard], listed: Iterable[Shard]) -> list[Shard]:
    """The directory refuses an endpoint that it lists for another shard. So that one goes first.

    No order helps two shards that swap their ports.
    """
    former = {row.name: set(row.endpoints) for row in listed}
    waiting, ordered = list(corrections), []

    def blockers(shard: Shard) -> int:
        others = (former[other.name] for other in waiting if other is not shard)
        return sum(not endpoints.isdisjoint(shard.endpoints) for endpoints in others)

    while waiting:
        ordered.append(min(waiting, key=blockers))
        waiting.remove(ordered[-1])
    return ordered


async def _correct_directory(home_endpoints: str, serving: _EndpointsByShard) -> bool:
    """Enter the shards' present endpoints in the shard directory. Returns whether any changed.

    Nothing may follow the old entries first: in a copy of a venue, they lead to the original.
    """
    from exchange.api.v1.shard_service_pb2 import SetShardRequest, Shard
    from exchange.client import ClientError

    try:
        async with own_client(home_endpoints, timeout=SERVING_S) as client:
            home_client = client.with_routing(routed=False)
            directory = await home_client.shard_status()
            corrections = [
                Shard(name=row.name, number=row.number, endpoints=serving[row.name].split(","))
                for row in directory.shards
                if row.name in serving and serving[row.name] != ",".join(row.endpoints)
            ]
            for shard in _vacating_first(corrections, directory.shards):
                await home_client.call(SetShardRequest(shard=shard))
    except ClientError as error:
        raise _StartRefused(f"the shards' ports cannot change: {error.message}") from error
    return bool(corrections)


def start_stopped_shards(data: Path) -> int:
    """Start the stopped shards and nodes of a running venue. Returns the exit status."""
    exit_status = exit_codes.OK
    for shard in local_shards(data):
        if running(shard.data) is None:
            shard_status = _start_shard(shard, data)
        elif is_cluster(shard.data):
            shard_status = start_stopped(shard.data)
        else:
            continue
        if shard_status != exit_codes.OK:
            exit_status = shard_status
    return exit_status


def _start_shard(shard: LocalShard, data: Path) -> int:
    process = SupervisedShard(shard, data)
    deadline = time.monotonic() + SERVING_S
    process.start()
    while process.is_running() and not process.endpoints and time.monotonic() < deadline:
        time.sleep(WATCH_S)
    if not process.endpoints:
        click.echo(f"shard {shard.name} does not start:\n{process.log_tail()}", err=True)
        return exit_codes.REFUSED
    click.echo(f"shard {shard.name} had stopped and runs again at {process.endpoints}")
    return exit_codes.OK


def warn_of_stopped_shards(data: Path) -> None:
    """Warn of the shards that do not run."""
    for shard in local_shards(data):
        if running(shard.data) is None:
            click.echo(
                f"exchange: shard {shard.name} IS NOT RUNNING, the others trade without it; "
                f"{shard.log} says why. `exchange up --data {data}` tries again",
                err=True,
            )
