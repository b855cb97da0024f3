"""Client failover by health checks, NOT_LEADER redirects and timeouts on hung nodes."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import grpc
import pytest
from grpc import aio
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

from exchange.client import AsyncClient, UnavailableError, new_order
from exchange.client.errors import Fault, SeqNotAvailableError
from exchange.client.orders.carriers import SILENT_S
from exchange.client.transport.caller import ATTEMPT_S_SEVERAL
from exchange.client.transport.endpoints import ORDER_SERVICE
from exchange.client.transport.route import ClusterRoute
from exchange.client.transport.streams import SILENCE_S, messages_of
from exchange.errors import NotLeader
from exchange.feeds.readers.subscription import HistoryGone
from exchange.rpc.translate.status import DETAILS_KEY, answer
from exchange.tcp_relay import TcpRelay
from tests.clock import Clock
from tests.effort import often
from tests.exchange.client.conftest import Venue, order_count
from tests.waiting import TIMEOUT_S, eventually


class Standby:
    """Answers NOT_LEADER to everything, and says in its health that it takes no orders."""

    def __init__(self, leader_endpoint: str) -> None:
        self.leader_endpoint = leader_endpoint
        self.asked = 0
        self._changed = asyncio.Event()

    async def was_asked(self, times: int) -> None:
        """Wait until the standby has received `times` requests."""
        while self.asked < times:
            self._changed.clear()
            await self._changed.wait()

    async def _refuse(self, context: Any) -> None:
        self.asked += 1
        self._changed.set()
        leader = "n1" if self.leader_endpoint else ""
        told = answer(NotLeader(leader, self.leader_endpoint, 4))
        context.set_trailing_metadata(((DETAILS_KEY, told.details),))
        await context.abort(told.code, told.message)

    def handlers(self) -> grpc.GenericRpcHandler:
        async def submit(_: bytes, context: Any) -> bytes:
            await self._refuse(context)
            return b""

        async def session(requests: Any, context: Any) -> AsyncIterator[bytes]:
            await anext(requests)  # as a node does: gRPC loses a status that overtakes a write
            await self._refuse(context)
            yield b""

        methods: dict[str, Any] = {
            "SubmitOrder": grpc.unary_unary_rpc_method_handler(submit),
            "OrderSession": grpc.stream_stream_rpc_method_handler(session),
        }
        return grpc.method_handlers_generic_handler(ORDER_SERVICE, methods)


@asynccontextmanager
async def serving(standby: Standby) -> AsyncIterator[str]:
    server = aio.server()
    server.add_generic_rpc_handlers((standby.handlers(),))
    checks = health.aio.HealthServicer()
    health_pb2_grpc.add_HealthServicer_to_server(checks, server)
    await checks.set(ORDER_SERVICE, health_pb2.HealthCheckResponse.NOT_SERVING)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    yield f"127.0.0.1:{port}"
    await server.stop(None)


async def test_non_serving_nodes_are_distinguished_from_unreachable_ones(
    loop_clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("exchange.client.transport.route.PROBLEM_S", TIMEOUT_S)
    async with (
        serving(Standby("")) as one,
        serving(Standby("")) as other,
        AsyncClient((one, other), member="alice", timeout=TIMEOUT_S) as client,
    ):
        asking = asyncio.create_task(client.submit_order("ABC", "buy", 1, 1))
        failed = grpc.ChannelConnectivity.TRANSIENT_FAILURE
        await eventually(lambda: client.line.channel.get_state() is failed)
        with pytest.raises(UnavailableError, match="none is in service"):
            await loop_clock.fast_forward(asking, step_s=10)


@pytest.mark.usefixtures("long_attempts")
async def test_health_sends_commands_to_the_primary_only(venue: Venue) -> None:
    standby = Standby(venue.endpoint)
    async with (
        serving(standby) as other,
        AsyncClient(f"{other},{venue.endpoint}", member="alice") as client,
    ):
        for number in range(10):
            outcome = await client.submit_order("ABC", "buy", 1, "1.00", cl_ord_id=f"h{number}")
            assert outcome.attempts == 1
    assert standby.asked == 0


@pytest.mark.usefixtures("long_attempts")
async def test_client_follows_a_standby_redirect(venue: Venue) -> None:
    standby = Standby(venue.endpoint)
    async with serving(standby) as other, AsyncClient(other, member="alice") as client:
        first = await client.submit_order("ABC", "buy", 1, "1.00")
        second = await client.submit_order("ABC", "buy", 1, "1.00")
        async with client.order_session() as session:
            results = await session.send([new_order("ABC", "buy", 1, "1.00")])
    assert (first.attempts, second.attempts, standby.asked) == (2, 1, 1)
    assert not results[0].HasField("fault")


async def test_order_session_follows_a_standby_redirect(venue: Venue) -> None:
    standby = Standby(venue.endpoint)
    async with (
        serving(standby) as other,
        AsyncClient(other, member="alice") as client,
        client.order_session() as session,
    ):
        results = await session.send([new_order("ABC", "buy", 1, "1.00") for _ in range(3)])
    assert len(results) == 3
    assert standby.asked == 1


async def test_redirect_to_an_unreachable_leader_is_abandoned(
    venue: Venue, loop_clock: Clock
) -> None:
    standby = Standby("127.0.0.1:1")  # nobody listens there
    async with (
        serving(standby) as other,
        AsyncClient(other, member="alice", timeout=TIMEOUT_S) as client,
    ):
        asking = asyncio.create_task(client.submit_order("ABC", "buy", 1, "1.00"))
        for times, next_leader in ((1, standby.leader_endpoint), (2, venue.endpoint)):
            await standby.was_asked(times)
            standby.leader_endpoint = next_leader
            await eventually(lambda: client.line.is_direct)
            await loop_clock.advance_until(lambda at=client.line: client.line is not at)
        assert not (await asking).is_rejected


@pytest.mark.usefixtures("long_attempts")
async def test_no_leader_raises_unavailable(loop_clock: Clock) -> None:
    standby = Standby("")
    async with (
        serving(standby) as other,
        AsyncClient(other, member="alice", timeout=TIMEOUT_S) as client,
    ):
        asking = asyncio.create_task(client.submit_order("ABC", "buy", 1, "1.00"))
        await standby.was_asked(2)
        loop_clock.advance(TIMEOUT_S)
        with pytest.raises(UnavailableError) as refused:
            await asking
    assert refused.value.reason == "NOT_LEADER"
    assert standby.asked > 1


async def test_calls_fail_over_from_a_hung_node(
    venue: Venue, alice: AsyncClient, loop_clock: Clock
) -> None:
    async with (
        TcpRelay(venue.endpoint) as one,
        TcpRelay(venue.endpoint) as two,
        AsyncClient(f"{one.address},{two.address}", member="alice") as client,
    ):
        for number in range(4):  # both connections are in use
            await client.submit_order("ABC", "buy", 1, "1.00", cl_ord_id=f"w{number}")
        one.pause()
        begun = loop_clock.monotonic()
        for number in range(4):
            await client.submit_order("ABC", "buy", 1, "1.00", cl_ord_id=f"x{number}")
        took = loop_clock.monotonic() - begun
    assert took < 2 * ATTEMPT_S_SEVERAL
    assert await order_count(alice) == 8


async def test_session_fails_over_from_a_hung_node(
    venue: Venue, alice: AsyncClient, loop_clock: Clock
) -> None:
    async with (
        TcpRelay(venue.endpoint) as one,
        TcpRelay(venue.endpoint) as two,
        AsyncClient(f"{one.address},{two.address}", member="alice") as client,
        client.order_session() as session,
    ):
        await session.send([new_order("ABC", "buy", 1, "1.00", cl_ord_id="w")])
        hung = one if one.connection_count and _busiest(one, two) is one else two
        hung.pause()
        begun, line = loop_clock.monotonic(), client.line
        orders = [new_order("ABC", "buy", 1, "1.00", cl_ord_id=f"s{n}") for n in range(20)]
        sending = asyncio.create_task(session.send(orders))
        await loop_clock.advance_until(lambda: client.line is not line or sending.done(), 0.05)
        results = await sending
        took = loop_clock.monotonic() - begun
        hung.resume()
    assert took < SILENT_S + 2
    assert [r.reports[0].cl_ord_id for r in results] == [f"s{n}" for n in range(20)]
    assert await order_count(alice) == 21


async def test_blocked_event_loop_does_not_trigger_failover(
    venue: Venue, loop_clock: Clock
) -> None:
    """The end of the session would cancel its orders."""
    async with (
        AsyncClient(f"{venue.endpoint},127.0.0.1:1", member="alice") as client,
        client.order_session(cancel_on_disconnect=True) as session,
    ):
        for _ in range(often(2, thorough=3)):
            waiting = await session.post([new_order("ABC", "buy", 1, "1.00")] * 2)
            asyncio.get_running_loop().call_soon(loop_clock.advance, SILENT_S + 0.5)
            assert [len(await one) for one in waiting] == [2]
    assert session.reconnects == 0


async def test_stream_fails_over_from_a_hung_node(
    venue: Venue, alice: AsyncClient, loop_clock: Clock
) -> None:
    """The stream must resume even if the silence outlasts the client's call timeout."""
    async with (
        TcpRelay(venue.endpoint) as one,
        TcpRelay(venue.endpoint) as two,
        AsyncClient(
            f"{one.address},{two.address}", member="alice", timeout=SILENCE_S * 2 / 3
        ) as client,
        client.executions(1) as reports,
    ):
        await alice.submit_order("ABC", "buy", 1, "1.00", cl_ord_id="w")
        assert (await anext(reports)).cl_ord_id == "w"
        hung = _busiest(one, two)
        hung.pause()
        await alice.submit_order("ABC", "buy", 1, "1.00", cl_ord_id="x")
        reading, line = asyncio.create_task(anext(reports)), client.line
        await loop_clock.advance_until(lambda: client.line is not line or reading.done(), 0.5)
        assert (await reading).cl_ord_id == "x"
        hung.resume()


def _busiest(one: TcpRelay, two: TcpRelay) -> TcpRelay:
    return max(one, two, key=lambda proxy: proxy.requests.byte_count + proxy.answers.byte_count)


def test_transport_timeout_switches_connection_but_server_timeout_does_not() -> None:
    async def check() -> None:
        route = ClusterRoute(("127.0.0.1:1", "127.0.0.1:2"), None, ORDER_SERVICE)
        line = route.current
        route.on_fault(Fault("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", "", True), line)
        assert route.current is line
        route.on_fault(Fault("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", ""), line)
        assert route.current is not line
        left = route.current
        route.on_fault(Fault("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", ""), line)
        assert route.current is left  # faults on a retired connection are ignored
        await route.close()

    asyncio.run(check())


async def test_no_lease_switches_connection() -> None:
    route = ClusterRoute(("127.0.0.1:1", "127.0.0.1:2"), None, ORDER_SERVICE)
    hint = {"leader_endpoint": "127.0.0.1:1"}
    route.on_fault(Fault("UNAVAILABLE", "NOT_LEADER", "", True, 0.0, hint), route.current)
    for _ in ("direct", "home"):
        line = route.current
        route.on_fault(Fault("UNAVAILABLE", "NO_LEASE", "", True), line)
        assert route.current is not line
        assert not route.current.is_direct
    await route.close()


async def test_connection_waiter_follows_a_redirect(venue: Venue) -> None:
    route = ClusterRoute(("127.0.0.1:1", "127.0.0.1:2"), None, "")  # nobody is there
    loop = asyncio.get_running_loop()
    waiting = asyncio.create_task(route.ready(loop.time() + TIMEOUT_S))
    await asyncio.sleep(0.05)
    hint = {"leader_endpoint": venue.endpoint}
    route.on_fault(Fault("UNAVAILABLE", "NOT_LEADER", "", True, 0.0, hint), route.current)
    await waiting
    assert route.current.is_direct
    await route.close()


class _Told:
    def __init__(self, seq: int) -> None:
        self.seq = seq


class _Stream:
    """A stream of a node that knows events up to `newest`."""

    def __init__(self, start: int, newest: int, give: int) -> None:
        self._start, self._newest, self._give = start, newest, give

    async def read(self) -> Any:
        if self._start > self._newest + 1:
            told = (("newest_seq", str(self._newest)), ("oldest_seq", "1"))
            raise _SeqGone(dict(told))
        if self._give == 0 or self._start > self._newest:
            return aio.EOF
        self._give -= 1
        self._start += 1
        return _Told(self._start - 1)

    def cancel(self) -> bool:
        return True


class _SeqGone(aio.AioRpcError):
    def __init__(self, metadata: dict[str, str]) -> None:
        gone = HistoryGone(9, int(metadata["oldest_seq"]), int(metadata["newest_seq"]))
        told = answer(gone)
        trailing = aio.Metadata((DETAILS_KEY, told.details))
        super().__init__(grpc.StatusCode.OUT_OF_RANGE, aio.Metadata(), trailing, told.message)


async def test_resumed_stream_waits_for_lagging_node_but_future_start_seq_fails(
    alice: AsyncClient,
) -> None:
    newest = iter([10, 5, 7, 10, 12])  # the second and third node have not got there yet

    def open_stream(start: int) -> Any:
        return _Stream(start, next(newest), give=3)

    seqs: list[int] = []
    messages = messages_of(alice, open_stream, 8)
    async for message in messages:
        seqs.append(message.seq)
        if len(seqs) == 5:
            break
    await messages.aclose()
    assert seqs == [8, 9, 10, 11, 12]

    def never_there(start: int) -> Any:
        return _Stream(start, 5, give=1)

    with pytest.raises(SeqNotAvailableError):
        await anext(messages_of(alice, never_there, 8))


@pytest.mark.parametrize("passes", range(3))
@pytest.mark.usefixtures("loop_clock")
async def test_connection_switch_does_not_cancel_a_waiter(passes: int) -> None:
    """Closing the old channel during the waiter's health probe must not cancel its task."""
    route = ClusterRoute(("127.0.0.1:1", "127.0.0.1:2"), None, ORDER_SERVICE)
    line, failed = route.current, grpc.ChannelConnectivity.TRANSIENT_FAILURE
    while (state := line.channel.get_state(try_to_connect=True)) is not failed:
        await line.channel.wait_for_state_change(state)
    waiting = asyncio.create_task(route.ready(asyncio.get_running_loop().time() + 0.3))
    for _ in range(passes):
        await asyncio.sleep(0)
    route.on_fault(Fault("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", ""), line)
    await asyncio.wait([waiting])
    await route.close()
    assert not waiting.cancelled()
    assert isinstance(waiting.exception(), TimeoutError)
