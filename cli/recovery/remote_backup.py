"""Back up a running venue through its API, from any host."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any, Final, NamedTuple

from cli.framework.output import warn
from cli.framework.verb import App
from cli.inspection.cluster_view import ask_shards, shards_of
from cli.recovery.backup_writer import VenueBackupWriter
from cli.recovery.local_backup import services_with_state
from cli.recovery.service_config import configured_stores
from exchange.api.v1 import backup_service_pb2 as pb
from exchange.api.v1.backup_service_pb2_grpc import BackupServiceStub, StoreBackupServiceStub
from exchange.api.v1.runtime_service_pb2 import ListServicesRequest, ListServicesResponse
from exchange.client import ClientError
from exchange.client.cluster_view import ClusterView
from exchange.files import postgres
from exchange.model.store.namespaces import SHARD_STORES
from exchange.node.backup.layout import BackupError
from exchange.node.backup.venue_layout import VenueBackup, is_outside
from exchange.services.backup.named_files import named_files
from exchange.services.backup.stores import BackupItem, ServiceStores
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.ipc.directory_lock import directory_id, instance_of
from storage.durable import make_directory, write_durably
from storage.presence import exists, is_dir

AGENT: Final = "backup"
STATELESS: Final = frozenset({AGENT, "web", "marketdata", "mirror", "shards"})
"""Services that keep nothing, or only a cache."""

ONE_COPY: Final = "a backup holds one directory of each service"

RETRY_S: Final = 0.2
SILENCE_S: Final = 6 * 3600
"""Longest wait for the next part. A node sends nothing until it has made its whole backup."""


class RemoteBackup(NamedTuple):
    """Takes a backup of a running venue's service stores and logs through its API.

    Attributes:
        configs: services.toml files on this host, whose stores are read directly.
    """

    app: App
    writer: VenueBackupWriter
    configs: Sequence[Path]

    def back_up(self) -> VenueBackup:
        """Copy the stores, then the logs. A ClientError ends the command."""
        views = self._views()
        numbers = self._numbers(views)
        for name, view in views.items():
            self._copy_stores(name, numbers[name], view)
        self.writer.leave_out("", "services.toml, and the certificates and secrets that it names")
        self.writer.leave_out("", "the operators' own tokens; the token file has only their hashes")
        views = self._views()
        floors = {name: view.leading[0].applied_seq for name, view in views.items()}
        for number, view in enumerate(views.values()):
            self._copy_log(view, self.writer.shard_path(number))
        return self.writer.finish(floors, single=next(iter(views.values())).register is None)

    def _views(self) -> dict[str, ClusterView]:
        views = self.app.drive(self._await_primaries)
        for name, view in views.items():
            if not view.leading:
                what = f"shard {name}" if name else self.app.connection.endpoints
                raise BackupError(f"{what} has no primary; see `exctl status`. No backup was made")
        return views

    async def _await_primaries(self) -> dict[str, ClusterView]:
        """Wait, up to the timeout, through a failover or a lapse of a busy primary's lease."""
        deadline = time.monotonic() + self.app.connection.timeout_s
        while True:
            views = await ask_shards(self.app.connection)
            is_electing = any(view.answers and not view.leading for view in views.values())
            if not is_electing or time.monotonic() > deadline:
                return views
            await asyncio.sleep(RETRY_S)

    def _numbers(self, views: dict[str, ClusterView]) -> dict[str, int]:
        if "" in views:
            return {"": 0}
        home = next(iter(views.values()))
        shards = self.app.drive(lambda: shards_of(self.app.connection, home))
        if not shards:
            raise BackupError("no node of the home shard listed the shards. No backup was made")
        return {row.name: row.number for row in shards}

    def _copy_stores(self, shard: str, number: int, view: ClusterView) -> None:
        writer, is_home = self.writer, not number
        lists_shards = is_home and bool(shard)
        # Those that cover all shards read this one too, but have their state at home.
        listed = self.app.drive(lambda: self._services(_primary(view)))
        registered = {one.name for one in (*listed.services, *listed.absent)}
        done = {name for name in service_names() if not is_home and load_service(name).spans}
        in_use = set() if is_home else self.app.drive(lambda: self._shard_stores(_primary(view)))
        in_use |= writer.handed_over(number)  # a fork may have taken the record back
        copies = {name: load_service(name) for name in done & (registered | in_use)}
        done -= {name for name, one in copies.items() if one.stores_per_shard}
        skipped = done | STATELESS
        standing_by = set[str]()
        for stores in map(configured_stores, self.configs if is_home else ()):
            if not is_dir(stores.data_dir):
                raise BackupError(f"the services' data_dir {stores.data_dir} does not exist")
            elsewhere = _active_elsewhere(stores, listed)
            names = [name for name in services_with_state(stores) if name not in elsewhere]
            standing_by |= elsewhere
            skipped |= {name for name in names if _is_shared(stores, name)}
            for name in sorted(done.intersection(names) - STATELESS):
                writer.leave_out(shard, f"{name}: {stores.data_dir / name}; {ONE_COPY}")
            for name in (x for x in names if x not in done):
                read = partial(stores.read, [name], writer.dumped, lists_shards=lists_shards)
                writer.add_service(shard, name, read)
            writer.add(shard, (one.left_out() for one in named_files(stores)))
            done.update(names)
        agents = {
            directory_id(one.instance): one.endpoints["grpc"]
            for one in listed.services
            if one.name == AGENT and one.state == "running" and "grpc" in one.endpoints
        }
        for one in sorted(listed.services, key=lambda one: one.state != "running"):
            is_wanted = one.name not in {*done, *STATELESS} and one.state != "standby"
            if is_wanted and directory_id(one.instance) in agents:
                agent = agents[directory_id(one.instance)]
                read = partial(self._items, agent, one.name, lists_shards=lists_shards)
                writer.add_service(shard, one.name, read)
                done.add(one.name)
        for name in sorted(done - skipped):
            active = (x for x in listed.services if x.name == name and x.state != "standby")
            if (count := len({directory_id(x.instance) for x in active})) > 1:
                writer.leave_out(shard, f"{name}: all but one of its {count} copies; {ONE_COPY}")
        known = {*registered, *listed.consumers, *in_use}
        for name in sorted(known - done):
            if name not in STATELESS:
                here = "has only its standby" if name in standing_by else "does not name it"
                why = f"no `{AGENT}` service runs in its process, and --services {here}"
                writer.miss(shard, name, f"its whole state; {why}")

    def _items(self, agent: str, service: str, *, lists_shards: bool) -> Iterator[BackupItem]:
        request = pb.ReadStoresRequest(
            services=[service], dumped=self.writer.dumped, lists_shards=lists_shards
        )
        stream = self._stream(agent, StoreBackupServiceStub, request, ends_command=False)
        for head, content in _split(stream, "kind"):
            yield BackupItem(head.kind, head.service, head.name, content)

    async def _services(self, endpoint: str) -> ListServicesResponse:
        async with self.app.connection.client(endpoint=endpoint, routed=False) as client:
            listed: ListServicesResponse = await client.call(ListServicesRequest())
            return listed

    async def _shard_stores(self, endpoint: str) -> set[str]:
        """The services whose copy there has taken over. A stopped one may not be listed."""
        async with self.app.connection.client(endpoint=endpoint, routed=False) as client:
            return {record.key for record in await client.list_records(SHARD_STORES)}

    def _copy_log(self, view: ClusterView, target: Path) -> None:
        """A standby that is in sync has every committed entry, and spares the primary."""
        spare = [
            endpoint
            for endpoint, answer in zip(view.endpoints, view.answers, strict=True)
            if answer.nodes[0].role == "standby" and answer.nodes[0].in_sync
        ]
        for source in spare:
            try:
                self._read_log(source, target, ends_command=False)
            except ClientError as error:
                warn(f"{source} made no backup, so another node is asked: {error.message}")
                if exists(target):
                    shutil.rmtree(target)
            else:
                return
        self._read_log(_primary(view), target, ends_command=True)

    def _read_log(self, source: str, target: Path, *, ends_command: bool) -> None:
        request = pb.ReadBackupRequest()
        stream = self._stream(source, BackupServiceStub, request, ends_command=ends_command)
        for head, content in _split(stream, "name"):
            if is_outside(head.name):
                raise BackupError(f"{source} sent {head.name!r}, which lies outside the backup")
            make_directory((target / head.name).parent)
            write_durably(target / head.name, content)

    def _stream(
        self, endpoint: str, stub: type, request: Any, *, ends_command: bool
    ) -> Iterator[Any]:
        """A ClientError is raised, unless it `ends_command`."""

        async def read() -> AsyncIterator[Any]:
            async with self.app.connection.client(
                endpoint=endpoint, serving_only=False, routed=False
            ) as client:
                rpc = request.DESCRIPTOR.name.removesuffix("Request")
                async for message in getattr(client.api(stub), rpc)(request):
                    yield message

        messages = read()

        async def following() -> Any:
            try:
                async with asyncio.timeout(SILENCE_S):
                    return await anext(messages, None)
            except TimeoutError:
                raise BackupError(f"{endpoint} sent nothing for {SILENCE_S} s") from None
            except ClientError as error:
                if ends_command:
                    raise
                return error

        while (message := self.app.drive(following)) is not None:
            if isinstance(message, ClientError):
                raise message
            yield message


def _active_elsewhere(stores: ServiceStores, listed: ListServicesResponse) -> set[str]:
    """The services that stand by in this directory, while their state is in another one."""
    try:
        here = directory_id(instance_of(stores.data_dir))
    except FileNotFoundError:  # no service has run there yet
        return set()
    own = (row for row in listed.services if directory_id(row.instance) == here)
    return {row.name for row in own if row.state == "standby" and not _is_shared(stores, row.name)}


def _is_shared(stores: ServiceStores, service: str) -> bool:
    """Whether every copy of a service can read all of its state."""
    has_keys = stores.tables.get("personal_data_key_file") or stores.setting("audit", "key_file")
    if service == "audit" and not has_keys:  # its signing keys are in the active copy's directory
        return False
    return postgres.is_postgres(stores.database(service)) or bool(stores.setting(service, "store"))


def _primary(view: ClusterView) -> str:
    pairs = zip(view.endpoints, view.answers, strict=True)
    return next(endpoint for endpoint, answer in pairs if answer.nodes[0].may_serve)


def _split(messages: Iterator[Any], field: str) -> Iterator[tuple[Any, Iterator[bytes]]]:
    """Each message in which a field is set, with the data of those that follow it."""
    count = 0

    def number(message: Any) -> int:
        nonlocal count
        count += bool(getattr(message, field))
        return count

    for _, group in groupby(messages, number):
        yield next(group), (message.data for message in group)  # noqa: B031 - head, then the rest
