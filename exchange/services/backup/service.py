"""The `backup` service: hands the stores of its process to `exctl venue backup` on another host."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from itertools import chain
from pathlib import Path

import msgspec

from exchange.api.v1 import backup_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.rpc.call import Call
from exchange.services.backup.named_files import named_files
from exchange.services.backup.stores import ServiceStores
from exchange.services.runtime import Context, Service
from exchange.services.runtime.definition import service_names


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How backups read this process's stores.

    Attributes:
        direct_urls: for a database behind a transaction pooler, by the pooler's HOST:PORT/NAME:
            the URL of the server itself, for `pg_dump`.
    """

    direct_urls: dict[str, str] = {}


class StoreBackupServicer:
    """The gRPC servicer that streams this process's service stores for a venue backup."""

    def __init__(self, stores: ServiceStores) -> None:
        self._stores = stores

    async def ReadStores(
        self, request: pb.ReadStoresRequest, _: Call
    ) -> AsyncIterator[pb.ReadStoresResponse]:
        """Each item, followed by its content."""
        for name in set(request.services).difference(service_names()):
            raise invalid("services", f"no service is named {name[:40]!r}")
        messages = self._messages(request)
        try:
            while (message := await asyncio.to_thread(next, messages, None)) is not None:
                yield message
        except OSError as error:
            raise ClientFault("FAILED_PRECONDITION", str(error)) from error

    def _messages(self, request: pb.ReadStoresRequest) -> Iterator[pb.ReadStoresResponse]:
        left_out = (one.left_out() for one in named_files(self._stores))
        items = self._stores.read(
            request.services, set(request.dumped), lists_shards=request.lists_shards
        )
        for item in chain(items, left_out):
            yield pb.ReadStoresResponse(kind=item.kind, service=item.service, name=item.name)
            yield from (pb.ReadStoresResponse(data=part) for part in item.content)


async def run(ctx: Context[Config]) -> None:
    """Serve until cancelled."""
    tables = msgspec.to_builtins(ctx.settings, str_keys=True)
    servicer = StoreBackupServicer(ServiceStores(tables, ctx.path(""), Path(ctx.settings.data_dir)))
    await ctx.serve_grpc(pb.DESCRIPTOR.services_by_name["StoreBackupService"], servicer)
    ctx.ready()
    await asyncio.Event().wait()


SERVICE = Service(
    run, Config, summary="Serves this process's stores and keys to `exctl venue backup`"
)
