"""A process's connections to the shards that the directory names."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from exchange.api.v1.shard_service_pb2 import Shard
from exchange.cancellation import TaskGroup, cancel_until_done
from exchange.errors import OperatorFault
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.store.namespaces import SYMBOLS
from exchange.services.runtime.cluster.connections import RETRY_S, ClusterConnection
from exchange.services.runtime.cluster.reference_data import ReferenceData
from exchange.services.runtime.cluster.shared_stream import SharedEventStream
from exchange.services.runtime.settings import Settings

LOOK_S = 0.5


class ShardConnection(NamedTuple):
    """A service process's connection, reference data and event stream for one shard."""

    name: str
    number: int
    link: ClusterConnection
    reference: ReferenceData
    stream: SharedEventStream


class ShardConnections:
    """A service process's connections to all shards, with the credentials of its own cluster.

    The other shards are there once opened.
    """

    def __init__(
        self, settings: Settings, link: ClusterConnection, reference: ReferenceData
    ) -> None:
        self._settings, self._link, self._reference = settings, link, reference
        self._stream = SharedEventStream(link)
        self._others: list[ShardConnection] = []
        self._opened: list[ShardConnection] = []
        self._shared_seq = -1
        self.covering: list[str] = []

    @property
    def own(self) -> ShardConnection:
        """The cluster at the configured endpoints."""
        name = self._reference.directory.shards.own
        return ShardConnection(name, 0, self._link, self._reference, self._stream)

    @property
    def own_number(self) -> int:
        """The number of that cluster in the venue; 0 on the home shard and without shards."""
        shards = self._reference.directory.shards
        entry = shards.entries().get(shards.own) if shards.own != shards.home else None
        return entry.number if entry else 0

    @property
    def is_home(self) -> bool:
        """Whether that cluster is the home shard of a sharded venue, which it then stays."""
        shards = self._reference.directory.shards
        entry = shards.entries().get(shards.own)
        return entry is not None and not entry.number

    def all(self) -> list[ShardConnection]:
        """By number."""
        return [self.own, *self._others]

    def check(self, services: list[str]) -> None:
        """Raise OperatorFault for nodes of several shards, or spanning `services` not at home."""
        shards, given = self._reference.directory.shards, {*self._link.client.endpoints}
        named = [name for name, one in shards.entries().items() if given & {*one.endpoints}]
        if len(named) > 1:
            raise OperatorFault(f"endpoints has nodes of {' and '.join(named)}; give one shard's")
        if services and shards.own and shards.entries() and shards.own != shards.home:
            endpoints = ",".join(shards.entries()[shards.home].endpoints)
            raise OperatorFault(
                f"{', '.join(services)} must run on the home shard, not on {shards.own}; "
                f"give --endpoints {endpoints}, or name other services"
            )

    async def follow(self, on_opened: Callable[[], None]) -> None:
        """Keep the other shards open until cancelled. Calls back each time their list is new.

        A shard that is down is not waited for; its directory stays empty until it answers.
        """
        while True:
            opened = self._wanted()
            self._others = [self._open(*entry) for entry in opened]
            async with TaskGroup() as group:
                tasks = [group.create_task(_keep_current(log)) for log in self._others]
                while not all(map(_is_settled, self._others)):  # noqa: ASYNC110 - timed state
                    await asyncio.sleep(RETRY_S)
                self._share_directory()
                on_opened()
                while self._wanted() == opened:
                    await asyncio.sleep(LOOK_S)
                    self._share_directory()
                for task in tasks:
                    cancel_until_done(task)

    async def close(self) -> None:
        """Disconnect from the other shards, once no service uses them."""
        await asyncio.gather(*(log.stream.close() for log in (self.own, *self._opened)))
        await asyncio.gather(*(log.link.close() for log in self._opened))

    def _share_directory(self) -> None:
        directory = self._reference.directory
        if self._others and self._shared_seq != directory.shards.last_change_seq:
            self._shared_seq = directory.shards.last_change_seq
            rows = {
                name: Shard(name=name, number=one.number, endpoints=one.endpoints)
                for name, one in directory.shards.entries().items()
            }
            for symbol, _ in directory.records.items(SYMBOLS):
                with suppress(UnreadableRecord):  # its requests then go home, which refuses them
                    rows.get(directory.shards.owner(symbol), Shard()).symbols.append(symbol)
            self._link.shard_directory.load(rows.values())

    def _wanted(self) -> list[tuple[str, int, tuple[str, ...]]]:
        if self.own_number:
            return []
        entries = self._reference.directory.shards.entries().items()
        return [(name, one.number, tuple(one.endpoints)) for name, one in entries if one.number]

    def _open(self, name: str, number: int, endpoints: tuple[str, ...]) -> ShardConnection:
        settings = replace(self._settings, endpoints=endpoints)
        link = ClusterConnection(settings, self._link.instance, self._link.lock_id)
        link.covering = self.covering
        self._opened.append(
            ShardConnection(name, number, link, ReferenceData(link), SharedEventStream(link))
        )
        return self._opened[-1]


def _is_settled(log: ShardConnection) -> bool:
    return bool(log.reference.position.seq) or log.link.is_down


async def _keep_current(log: ShardConnection) -> None:
    async with TaskGroup() as tasks:
        for node in log.link.nodes:
            tasks.create_task(log.link.keep_reporting(node))
        await log.reference.load()
        await log.reference.follow()
