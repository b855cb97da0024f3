"""A sharded venue with a split order store, and beside it one store that spans all shards."""

from __future__ import annotations

import shutil
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from unittest import mock

from msgspec.msgpack import encode

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2_grpc import (
    OrderHistoryServiceStub,
    OrderShardServiceStub,
)
from exchange.client import ClientError
from exchange.client.calls import service as service_calls
from exchange.rpc.catalogue import rpc_of
from exchange.services.orders import coverage, follower, service
from exchange.services.orders.shard_reads import SyncRequest
from exchange.services.orders.shard_servicer import OrderShardServicer
from exchange.services.orders.shared_retention import VenueRetention
from exchange.services.runtime.hosting.runner import ServiceRunner
from exchange.services.runtime.peers import shard_copies
from tests.shard_rig import sharded
from tests.waiting import TIMEOUT_S, eventually

SPANNING, HOME = "spanning", "home"


class SplitVenue:
    """`hosts` has the processes of `orders`: SPANNING, HOME, and a copy under its shard's name."""

    def __init__(self, rig, config):
        self.rig, self.hosts, self._config = rig, {}, config
        self.shard_servicers, self.retentions = {}, {}

    def context(self, name):
        return self.hosts[name].runners["orders"].context

    def coverage(self, shard, home=HOME):
        found = service._COVERAGE.get(self.context(home), ())  # noqa: SLF001
        return next((one for one in found if one.shard.name == shard), None)

    async def start(self, name, **config):
        """Start a process, or its service again after `stop`."""
        if host := self.hosts.get(name):
            host.runners["orders"] = ServiceRunner("orders", host.shared)
            await host.settle(TIMEOUT_S)
        else:
            config = self._config | config | {"data_dir": f"orders-{name}"}
            config["orders"] = {"wait_ms": 60_000} | config.get("orders", {})
            venue = self.rig.shards.get(name, self.rig)
            self.hosts[name] = await venue.start_services("orders", config=config)
        if name in self.rig.shards:
            await eventually(lambda: self._is_listed(name))

    async def _is_listed(self, shard):
        """A report is lost while the process reconnects to a node that has restarted.

        The home copy keeps its list for a moment, and until then calls the process that has ended.
        """
        await self.hosts[shard].shared.link.report()
        if HOME in self.hosts and (coverage := self.coverage(shard)):
            coverage.remote.copy._fresh_until = 0  # noqa: SLF001
        listed = await self.rig.shards[shard].admin.services()
        return self.context(shard).state in {one.state for one in listed if one.name == "orders"}

    async def stop(self, name):
        runner = self.hosts[name].runners["orders"]
        await runner.stop()
        runner.context.state = "failed"
        await self.hosts[name].shared.link.report()

    async def restart(self, name, *, loses_store=False):
        await self.stop(name)
        if loses_store:
            shutil.rmtree(self.context(name).data_dir)
            self.context(name).data_dir.with_suffix(".commits").unlink()
        await self.start(name)

    async def handed_over(self, *shards, home=HOME):
        def is_done():
            return all((one := self.coverage(name, home)) and one.is_handed_over for name in shards)

        await eventually(is_done)

    async def copy_caught_up(self, shard):
        request = pb.SyncOrderShardRequest(document=encode(SyncRequest(catch_up=True)))
        client = self.rig.admin.redirected([self.context(shard).endpoints["grpc"]], "orders")
        await client.api(OrderShardServiceStub).SyncOrderShard(request)

    async def prune(self, shard):
        """Drop a shard's earlier events for good."""
        venue = self.rig.shards[shard]
        await venue.prune()
        shutil.rmtree(Path(venue.node.config.data_dir, "archive"))

    async def take_back(self, shard, point):
        await self.rig.stop_mirror()  # a single node that is restored twice may repeat its epoch
        await self.rig.take_back(shard, point)
        self.rig.start_mirror()
        for host in self.hosts.values():
            await self.rig.rewound(host)

    async def call(self, name, request):
        client = self.rig.admin.redirected([self.context(name).endpoints["grpc"]], "orders")
        return await getattr(client.api(OrderHistoryServiceStub), rpc_of(request).name)(request)

    async def answer(self, name, request):
        """All pages of the answer, with the reason of an error in place of a page."""
        request, pages = type(request).FromString(request.SerializeToString()), []
        while True:
            try:
                pages.append(page := await self.call(name, request))
            except ClientError as error:
                return [*pages, error.reason]
            if hasattr(page, "seqs"):
                page.ClearField("seqs")  # the services' own records move them on
            if not getattr(page, "next_page_token", ""):
                return pages
            request.page_token = page.next_page_token

    async def compare(self, request, home=HOME):
        """The answer, which must be the same from both stores."""
        expected = await self.answer(SPANNING, request)
        found = await self.answer(home, request)
        assert found == expected, f"{type(request).__name__} {request}: {found}, not {expected}"
        assert "ORDERS_INCOMPLETE" not in expected
        return expected


def _noting(kind, instances):
    """A patch that keeps the newest instance of a class for each data directory."""
    construct = kind.__init__

    def note(self, ctx, *arguments):
        construct(self, ctx, *arguments)
        instances[ctx.data_dir.parent.name.removeprefix("orders-")] = self

    return mock.patch.object(kind, "__init__", note)


@asynccontextmanager
async def split_venue(path, *, count=2, config=None, **options):
    """SPANNING and HOME run, and no shard has a copy yet."""
    is_ready = coverage.ShardCoverage._is_copy_ready  # noqa: SLF001

    async def is_ready_unless_spanning(self):
        return SPANNING not in self._ctx.data_dir.parent.name and await is_ready(self)

    with ExitStack() as patches:
        for owner, name, value in (
            (coverage.ShardCoverage, "_is_copy_ready", is_ready_unless_spanning),
            (coverage, "POLL_S", 0.1),
            (follower, "LINGER_MS", 5),
            (shard_copies, "FRESH_S", 0.1),
            (service_calls, "REGISTRATION_S", 0),
        ):
            patches.enter_context(mock.patch.object(owner, name, value))
        async with sharded(path, count=count, **options) as rig:
            venue = SplitVenue(rig, config or {})
            patches.enter_context(_noting(OrderShardServicer, venue.shard_servicers))
            patches.enter_context(_noting(VenueRetention, venue.retentions))
            await venue.start(SPANNING)
            await venue.start(HOME)
            yield venue
            for host in venue.hosts.values():
                await host.watch(0)
                assert host.runners["orders"].error is None
