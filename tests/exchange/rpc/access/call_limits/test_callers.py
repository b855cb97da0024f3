"""What one caller may take at a time: calls, streams, turns of queries; and how the others fare."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from grpc import StatusCode, aio
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc

from exchange.api.v1 import cluster_service_pb2 as cluster
from exchange.api.v1 import market_data_service_pb2 as market_data
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1 import order_service_pb2_grpc
from exchange.api.v1 import risk_service_pb2 as risk
from exchange.config.node_config import LimitsConfig
from exchange.engine.port import Engine
from exchange.errors import Overloaded
from exchange.rpc import request_stream
from exchange.rpc.access.call_limits import callers
from exchange.rpc.access.call_limits.callers import QUERIES_AT_ONCE, CallerUsage, CallLimiter
from exchange.rpc.access.principal import NOBODY, Principal
from tests.exchange.node_api.venue import M1, M2, OPERATOR, Venue, refused
from tests.waiting import eventually

LOGON = pb.OrderSessionRequest(logon=pb.Logon())


async def logged_on(venue: Venue, metadata: Any = M1) -> Any:
    stream = venue.orders.OrderSession(metadata=metadata)
    await stream.write(LOGON)
    assert (await stream.read()).logon.session_id
    return stream


async def test_a_caller_at_its_bound_is_told_to_come_later() -> None:
    async with Venue(limits=LimitsConfig(calls=6, caller_calls=3)) as venue:
        streams = [await logged_on(venue) for _ in range(3)]
        for call in (
            venue.orders.GetOrder(pb.GetOrderRequest(order_id=1), metadata=M1),
            venue.orders.SubscribeExecutions(pb.SubscribeExecutionsRequest(), metadata=M1),
        ):
            got = await refused(call)
            assert (got.code, got.reason) == (StatusCode.RESOURCE_EXHAUSTED, "TOO_MANY_CALLS")
            assert "google.rpc.RetryInfo" in got.details
            assert "member m1 has 3" in got.message
        streams += [await logged_on(venue, M2) for _ in range(3)]
        public = venue.market_data.SubscribeTrades
        request = market_data.SubscribeTradesRequest(symbol="ABC")
        assert (await refused(public(request, metadata=M1))).reason == "TOO_MANY_CALLS"
        # An operator gets in: he may have to end what fills the exchange.
        await venue.cluster.GetStatus(cluster.GetStatusRequest(), metadata=OPERATOR)
        for stream in streams:
            await stream.done_writing()
            assert await stream.read() is aio.EOF
        await logged_on(venue)


async def test_streams_of_tools_count_too() -> None:
    async with Venue(limits=LimitsConfig(caller_calls=2)) as venue:
        reflection = reflection_pb2_grpc.ServerReflectionStub(venue.channel)
        health = health_pb2_grpc.HealthStub(venue.channel)
        question = reflection_pb2.ServerReflectionRequest(list_services="")

        async def asked() -> Any:
            stream: Any = reflection.ServerReflectionInfo()
            await stream.write(question)
            return stream

        first = await asked()
        assert (await first.read()).list_services_response.service
        watch = health.Watch(health_pb2.HealthCheckRequest())
        await watch.read()
        for call in (await asked(), health.Watch(health_pb2.HealthCheckRequest())):
            assert (await refused(call)).reason == "TOO_MANY_CALLS"
        await first.done_writing()
        assert await first.read() is aio.EOF
        assert (await (await asked()).read()).list_services_response.service


def test_who_gives_no_name_leaves_room_for_those_who_do() -> None:
    """From however many hosts."""
    room = CallLimiter(calls_max=8, caller_calls_max=8)

    def fill(principal: Principal) -> list[CallerUsage]:
        entered: list[CallerUsage] = []
        with suppress(Overloaded):
            while len(entered) < 9:
                host = f"ipv4:10.0.0.{len(entered) % 3}:{len(entered)}"
                entered.append(room.enter(principal, host.__str__))
        return entered

    strangers = fill(NOBODY)
    members = fill(Principal(member="m1"))
    assert (len(strangers), len(members), len(fill(Principal(operator="op")))) == (4, 4, 8)
    assert {caller.name for caller in strangers} == {f"host ipv4:10.0.0.{n}" for n in range(3)}
    for caller in strangers:
        room.leave(caller)
    for caller in members:
        room.leave(caller)
    assert not fill(NOBODY)  # the operator's fill it still


async def test_a_feed_has_so_many_readers_of_one_caller(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each order would be written for all of them before anybody else gets an answer."""
    monkeypatch.setattr(callers, "READERS_OF_A_FEED", 2)

    async def read(metadata: Any, **fields: Any) -> Any:
        request = pb.SubscribeExecutionsRequest(**fields)
        stream = venue.orders.SubscribeExecutions(request, metadata=metadata)
        await stream.read()
        return stream

    mine = [await read(M1), await read(M1, start_seq=1)]
    request = pb.SubscribeExecutionsRequest(start_seq=2)
    got = await refused(venue.orders.SubscribeExecutions(request, metadata=M1))
    assert got.reason == "TOO_MANY_CALLS"
    assert "SubscribeExecutions 2 times" in got.message
    await read(M2)
    trades = market_data.SubscribeTradesRequest(symbol="ABC")
    await venue.market_data.SubscribeTrades(trades, metadata=M1).read()
    for _ in range(3):
        await read(OPERATOR, member="m1")
    mine.pop().cancel()

    async def is_admitted() -> bool:
        try:
            await read(M1)
        except aio.AioRpcError:
            return False
        return True

    await eventually(is_admitted)


@pytest.mark.slow
async def test_thousands_of_sessions_at_once_all_log_on(venue: Venue) -> None:
    """GRPC's own bounds, of calls that wait and of streams a connection, dropped some of them."""
    options = [("grpc.use_local_subchannel_pool", 1)]
    async with aio.insecure_channel(f"127.0.0.1:{venue.server.port}", options) as channel:
        stub = order_service_pb2_grpc.OrderServiceStub(channel)
        opened: list[Any] = [stub.OrderSession(metadata=M1) for _ in range(2000)]
        async with asyncio.timeout(60):
            await asyncio.gather(*(stream.write(LOGON) for stream in opened))
            logons = await asyncio.gather(*(stream.read() for stream in opened))
    assert len({message.logon.session_id for message in logons}) == len(opened)


async def test_calls_of_one_method_are_not_before_those_of_another(venue: Venue) -> None:
    """All are there before the server takes the first; the last one comes from another method."""
    many = [
        asyncio.ensure_future(venue.orders.GetOrder(pb.GetOrderRequest(order_id=1), metadata=M1))
        for _ in range(500)
    ]
    other = asyncio.ensure_future(venue.cluster.GetStatus(cluster.GetStatusRequest()))
    await asyncio.sleep(0)
    time.sleep(0.5)  # noqa: ASYNC251 - gRPC's threads go on
    await other
    labels = {"grpc_method": "GetOrder", "grpc_service": "exchange.api.v1.OrderService"}
    taken = venue.registry.get_sample_value(
        "grpc_server_started_total", {**labels, "grpc_type": "unary"}
    )
    assert taken is not None
    assert taken < 250
    await asyncio.gather(*many, return_exceptions=True)


async def test_a_stream_that_is_refused_hears_why(venue: Venue) -> None:
    """A status that comes before the client has written is lost on gRPC's asyncio client."""
    stream = venue.orders.OrderSession(metadata=(("lockstep-member", "nobody"),))
    await asyncio.sleep(0.1)
    await stream.write(LOGON)
    assert (await refused(stream)).reason == "UNKNOWN_PRINCIPAL"


async def test_a_refused_stream_that_says_nothing_ends_all_the_same(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(request_stream, "HEAR_S", 0.05)
    stream = venue.orders.OrderSession(metadata=(("lockstep-member", "nobody"),))
    assert (await refused(stream)).reason == "UNKNOWN_PRINCIPAL"


async def test_queries_of_one_member_wait_for_their_turn(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    running, most = 0, 0
    may_end = asyncio.Event()
    ask = venue.core.query

    async def query(read: Callable[[Engine], object]) -> object:
        nonlocal running, most
        running += 1
        most = max(most, running)
        await may_end.wait()
        running -= 1
        return await ask(read)

    request = risk.GetPortfolioRequest()
    with monkeypatch.context() as patch:
        patch.setattr(venue.core, "query", query)
        many = [
            asyncio.ensure_future(venue.risk.GetPortfolio(request, metadata=M1)) for _ in "x" * 30
        ]
        await eventually(lambda: running >= QUERIES_AT_ONCE)
        other = asyncio.ensure_future(venue.risk.GetPortfolio(request, metadata=M2))
        await eventually(lambda: running >= QUERIES_AT_ONCE + 1)
        may_end.set()
        await other
        assert len([answer.portfolios for answer in await asyncio.gather(*many)]) == 30
    assert most == QUERIES_AT_ONCE + 1
