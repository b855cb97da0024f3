"""A node forwards calls to the services' processes, or says where they are."""

from __future__ import annotations

import asyncio
import socket
from collections import Counter

import pytest
from grpc import aio
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc

from exchange.api.v1.index import HOST_OF
from exchange.api.v1.market_product_service_pb2 import DESCRIPTOR, SubscribeQuotesResponse
from exchange.node_api.forwarding import forwarder
from exchange.node_api.forwarding.relay import Interrupted, metadata_for, relay
from exchange.node_api.servicers.runtime.runtime_servicer import RuntimeServicer
from exchange.rpc import heartbeats
from exchange.rpc.access.call_source import CallSource
from exchange.services.runtime.definition import Service
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.stock_client import StockClient, fault, member
from tests.waiting import eventually

ALICE = member("alice")
NO_PROBING = [("grpc.http2.bdp_probe", 0)]


async def has_ended(stream):
    return await stream.read() is aio.EOF


async def test_every_service_is_served_at_the_nodes_address(tmp_path):
    async with venue(tmp_path, "orders", "marketdata") as rig:
        await rig.host.shared.link.report()
        alice = StockClient(rig.cleanup, rig.endpoint, ALICE)
        await alice.bid("b1")
        await rig.caught_up()
        call = alice.ListOrderHistory(("x-request-id", "r1"))
        assert [one.order.cl_ord_id for one in (await call).records] == ["b1"]
        assert (await call.trailing_metadata())["x-request-id"] == "r1"
        quotes = alice.SubscribeQuotes(symbols=["ABC"])
        assert (await quotes.read()).quotes[0].symbol == "ABC"

        own_port = StockClient(rig.cleanup, rig.context("orders").endpoints["grpc"], ALICE)
        direct = await fault(own_port.ListOrderHistory(member="bob"))
        assert await fault(alice.ListOrderHistory(member="bob")) == direct

        absent = await fault(alice.ListParents())
        assert (absent.code, absent.reason) == ("UNAVAILABLE", "SERVICE_NOT_RUNNING")
        assert "exchange service run algos" in absent.message

        await rig.restart("marketdata")
        await eventually(lambda: has_ended(quotes))
        await rig.host.shared.link.report()
        assert (await alice.SubscribeQuotes(symbols=["ABC"]).read()).quotes

        stub = reflection_pb2_grpc.ServerReflectionStub(alice.channel)
        question = reflection_pb2.ServerReflectionRequest(list_services="")
        (answer,) = [one async for one in stub.ServerReflectionInfo(iter([question]))]
        listed = {one.name.rpartition(".")[2] for one in answer.list_services_response.service}
        assert listed >= HOST_OF.keys()


async def test_an_older_edition_names_the_services_address(tmp_path):
    async with venue(tmp_path, "orders", edition="0.5") as rig:
        await rig.host.shared.link.report()
        address = rig.context("orders").endpoints["grpc"]
        refused = await fault(StockClient(rig.cleanup, rig.endpoint, ALICE).ListFills())
        assert (refused.code, refused.reason) == ("UNIMPLEMENTED", "WRONG_ADDRESS")
        assert refused.metadata["endpoints"] == address
        assert address in refused.message


async def test_another_shard_names_the_home_shard_for_a_service_that_covers_all(tmp_path):
    async with sharded(tmp_path) as rig:
        alice = StockClient(rig.cleanup, rig.shards["s2"].endpoint, ALICE)
        for metadata, reason in ((), "WRONG_SHARD"), ([("lockstep-direct", "1")], "WRONG_ADDRESS"):
            refused = await fault(alice.ListFills(*metadata))
            assert (refused.reason, refused.metadata["endpoints"]) == (reason, rig.endpoint)


@pytest.mark.parametrize(
    ("edition", "metadata", "is_fast"),
    [("0.6", (), True), ("0.5", (), False), ("0.5", (("lockstep-heartbeat", "1"),), True)],
)
async def test_heartbeats_are_fast_by_edition_or_on_request(
    tmp_path, monkeypatch, edition, metadata, is_fast
):
    monkeypatch.setattr(heartbeats, "FAST_HEARTBEAT_S", 0.01)
    async with venue(tmp_path, "marketdata", edition=edition) as rig:
        node = StockClient(rig.cleanup, rig.endpoint, ALICE, *metadata)
        port = rig.context("marketdata").endpoints["grpc"]
        service = StockClient(rig.cleanup, port, ALICE, *metadata)
        seconds = 4 if is_fast else 0.5  # the slow period is 5 s

        async def has_heartbeat(stream):
            await stream.read()
            try:
                async with asyncio.timeout(seconds):
                    while not (await stream.read()).heartbeat:
                        pass
            except TimeoutError:
                return False
            return True

        streams = [
            node.SubscribeExecutions(),
            node.SubscribeTradingStatus(),
            node.SubscribeOrderBook(symbol="ABC"),
            node.SubscribeTrades(symbol="ABC"),
            service.SubscribeOrderBook(symbol="ABC"),
            service.SubscribeQuotes(symbols=["ABC"]),
        ]
        assert await asyncio.gather(*map(has_heartbeat, streams)) == [is_fast] * len(streams)


class EndlessQuotes:
    """A servicer that sends as fast as it may, and counts the bytes."""

    def __init__(self):
        self.sent_bytes = 0
        self.has_ended = False

    def __getattr__(self, name):
        return self._endless

    async def _endless(self, request, call):
        message = SubscribeQuotesResponse(quotes=[{"symbol": "x" * 50_000}]).SerializeToString()
        try:
            while True:
                self.sent_bytes += len(message)
                yield message
        finally:
            self.has_ended = True


@pytest.mark.promise("trading/api.md", "A slow reader of a forwarded stream costs bounded memory")
async def test_a_reader_that_stalls_stops_the_stream_at_its_source(tmp_path):
    source = EndlessQuotes()

    async def start(ctx):
        await ctx.serve_grpc(DESCRIPTOR.services_by_name["MarketProductService"], source)
        ctx.ready()
        await asyncio.Event().wait()

    async with venue(tmp_path, marketdata=Service(start)) as rig:
        await rig.host.shared.link.report()
        client = StockClient(rig.cleanup, rig.endpoint, ALICE, options=NO_PROBING)
        stalled = client.SubscribeQuotes()
        read_bytes = sum([(await stalled.read()).ByteSize() for _ in range(500)])
        await asyncio.sleep(0.5)
        assert source.sent_bytes - read_bytes < 2 << 20
        await client.bid("beside")
        stalled.cancel()
        await eventually(lambda: source.has_ended)


async def test_metadata_that_grpc_cannot_send_is_forwarded_with_question_marks(tmp_path):
    """GRPC's client refuses such text, so the forwarder is given it directly."""
    async with venue(tmp_path, "orders") as rig:
        source = CallSource(
            {"lockstep-member": "Z\u00fcrich\t", "Odd Key": "1"}, {}, "ipv4:[::1]:1"
        )
        token = rig.host.shared.link.forwarding_offers["orders"]().token
        port = rig.context("orders").endpoints["grpc"]
        refused = await fault(
            StockClient(rig.cleanup, port, *metadata_for(source, token)).ListFills()
        )
        assert refused.message.startswith("lockstep-member: a name is")


async def test_a_copy_that_cannot_be_reached_is_passed_over(tmp_path, monkeypatch):
    async with venue(tmp_path, "orders") as rig:
        await rig.host.shared.link.report()
        with socket.create_server(("127.0.0.1", 0)) as silent:  # accepts, and never answers
            silent.setblocking(False)
            real = RuntimeServicer.copies

            def copies(self, name):
                (copy,) = real(self, name)
                return [copy._replace(endpoint=f"127.0.0.1:{silent.getsockname()[1]}"), copy]

            monkeypatch.setattr(RuntimeServicer, "copies", copies)
            alice = StockClient(rig.cleanup, rig.endpoint, ALICE)
            for _ in range(3):
                assert not (await alice.ListFills()).fills
            silent.accept()[0].close()
            with pytest.raises(BlockingIOError):
                silent.accept()


async def test_only_a_read_is_sent_again_after_an_interruption(tmp_path, monkeypatch):
    attempts = Counter()

    async def interrupted_once(connection, method, *arguments, **options):
        attempts[method.name] += 1
        if attempts[method.name] == 1:
            raise Interrupted
        return await relay(connection, method, *arguments, **options)

    monkeypatch.setattr(forwarder, "relay", interrupted_once)
    async with venue(tmp_path, "orders") as rig:
        await rig.host.shared.link.report()
        alice = StockClient(rig.cleanup, rig.endpoint, ALICE)
        assert not (await alice.ListFills()).fills
        assert (await fault(alice.PurgeOrderShard())).reason == "OUTCOME_UNKNOWN"
        assert attempts == {"ListFills": 2, "PurgeOrderShard": 1}
