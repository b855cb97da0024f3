"""A spanning service that also runs a copy on each other shard."""

from __future__ import annotations

from dataclasses import replace
from unittest import mock

import pytest

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.api.v1.order_history_service_pb2_grpc import OrderHistoryServiceStub
from exchange.services.runtime import Service, definition
from exchange.services.runtime.peers.shard_copies import ShardCopy
from exchange.services.runtime.state.rebuild_request import rebuild_everywhere
from tests.exchange.services.test_sharded import both
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually


class NamingServicer:
    def __init__(self, ctx):
        self._ctx = ctx

    async def GetOrderRecord(self, request, call):
        return pb.GetOrderRecordResponse(record=pb.OrderRecord(text=self._ctx.shard_name))

    ListOrderHistory = ListFills = ListTradeHistory = ListLostActivity = GetOrderRecord


async def serve(ctx):
    await ctx.serve_grpc(pb.DESCRIPTOR.services_by_name["OrderHistoryService"], NamingServicer(ctx))
    ctx.ready()
    await ctx.forever()


SPLITTING = Service(serve, default=True, spans=True, splits=True)


def role_of(ctx):
    return ctx.is_shard_copy, ctx.shard_name, ctx.shard_number, len(ctx.shards)


async def test_the_home_copy_finds_and_calls_the_copy_of_a_shard(tmp_path):
    async with sharded(tmp_path, demo=False, secure=True, probe=SPLITTING) as v:
        copy = ShardCopy("probe", v.context("probe").shards[1])
        assert role_of(v.context("probe")) == (False, "", 0, 2)
        assert not await copy.is_registered()
        assert await refusal(copy.api(OrderHistoryServiceStub)) == "SERVICE_NOT_RUNNING"

        host = await v.shards["s2"].start_services(config={"data_dir": "s2-own"}, probe=SPLITTING)

        assert role_of(host.runners["probe"].context) == (True, "s2", 1, 1)
        assert await copy.is_registered()
        api = await copy.api(OrderHistoryServiceStub)
        assert (await api.GetOrderRecord(pb.GetOrderRecordRequest())).record.text == "s2"


async def test_copies_start_when_their_cluster_joins_and_never_at_home(tmp_path):
    with mock.patch.object(definition, "load_service", return_value=SPLITTING):
        copy_only = definition.choose_services([], per_shard=True)[0]["orders"]
    assert copy_only == replace(SPLITTING, spans=False)

    async with sharded(tmp_path, demo=False, unnamed=copy_only) as v:
        third = await v.start_cluster("s3")
        config = {"data_dir": "s3-own"}
        host = await third.start_services(config=config, named=SPLITTING, unnamed=copy_only)
        assert list(host.runners) == ["named"]

        await v.admin.add_shard("s3", third.endpoint)

        def roles():
            return [role_of(runner.context) for runner in host.runners.values()]

        await eventually(lambda: roles() == [(True, "s3", 2, 1)] * 2)
        assert not v.host.runners


@pytest.mark.slow
async def test_a_rebuild_leaves_out_copies_without_state(tmp_path):
    async with both(tmp_path, each=("surveillance",)) as v:
        (rebuilt,) = await rebuild_everywhere(v.admin, "surveillance", lambda *_: None)

        assert rebuilt.instance == v.context("surveillance").instance
