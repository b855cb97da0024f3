"""In which order and how fast calls without credentials go on, and who is before whom."""

from __future__ import annotations

import asyncio
import hashlib
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import pytest
from grpc import StatusCode, aio
from grpc_health.v1 import health_pb2, health_pb2_grpc

from exchange.api.v1 import cluster_service_pb2 as cluster
from exchange.api.v1 import market_data_service_pb2 as market_data
from exchange.api.v1 import order_service_pb2 as pb
from exchange.config.node_config import AuthConfig, LimitsConfig
from exchange.node_api import admission
from exchange.rpc.access.call_limits import connection_shedding as crowd_module
from exchange.rpc.access.call_limits.connection_shedding import ConnectionShedder
from exchange.rpc.access.call_limits.unauthenticated import UnauthenticatedQueue
from tests.exchange.node_api.venue import Venue, refused
from tests.waiting import eventually

PROOF = "the operator's"
KNOWN = (("authorization", f"Bearer {PROOF}"),)
WRONG = (("authorization", "Bearer another's"),)
LOGON = pb.OrderSessionRequest(logon=pb.Logon())


class Line:
    """`UnauthenticatedQueue` on a clock that the test advances."""

    def __init__(self, rate: int) -> None:
        self.now_s = 1000.0
        self.gone: list[str] = []
        self._steps = asyncio.Semaphore(0)
        self._calls: list[asyncio.Task[None]] = []
        self.strangers = UnauthenticatedQueue(
            rate,
            ConnectionShedder(100, pytest.fail),
            ConnectionShedder(100, pytest.fail),
            clock=lambda: self.now_s,
            pause=self._pause,
        )

    async def _pause(self, seconds: float) -> None:
        await self._steps.acquire()
        self.now_s += seconds

    async def comes(self, *names: str) -> None:
        """Calls named as their connection and a number."""
        for name in names:
            self._calls.append(asyncio.create_task(self._call(name)))
        await self._settle()

    async def _call(self, name: str) -> None:
        async with self.strangers.turn_of(name[0]):
            self.gone.append(name)

    async def step(self, count: int = 1) -> None:
        """The pauses between so many turns are over."""
        for _ in range(count):
            self._steps.release()
            await self._settle()

    async def leaves(self, number: int) -> None:
        """The client cancels the call that came as this one."""
        self._calls[number].cancel()
        await self._settle()

    async def end(self) -> None:
        """Cancel what still waits."""
        for call in self._calls:
            call.cancel()
        await self._settle()

    async def _settle(self) -> None:
        for _ in range(5):
            await asyncio.sleep(0)


async def test_a_second_of_the_rate_goes_at_once_and_the_rest_in_turn_by_connection() -> None:
    line = Line(rate=2)
    await line.comes("a1", "a2", "a3", "a4", "a5", "b1", "c1", "b2")
    assert line.gone == ["a1", "a2"]
    await line.step(6)
    assert line.gone[2:] == ["a3", "b1", "c1", "a4", "b2", "a5"]


async def test_the_operator_hears_of_it_once_a_minute(caplog: pytest.LogCaptureFixture) -> None:
    line = Line(rate=1)
    await line.comes("a1")
    assert not caplog.messages
    await line.comes("a2", "a3")
    assert len(caplog.messages) == 1
    line.now_s += 61
    await line.comes("a4", "a5")
    assert len(caplog.messages) == 2
    await line.end()


async def test_who_waited_long_enough_has_a_burst_again() -> None:
    line = Line(rate=2)
    await line.comes("a1", "a2", "a3")
    await line.step()
    line.now_s += 0.5
    await line.comes("a4", "a5")
    assert line.gone == ["a1", "a2", "a3", "a4"]
    await line.end()


async def test_a_call_that_left_costs_no_turn() -> None:
    line = Line(rate=1)
    await line.comes("a1", "a2", "a3", "a4")
    await line.leaves(1)
    await line.step()
    assert line.gone == ["a1", "a3"]
    await line.end()


async def test_without_a_rate_nobody_waits() -> None:
    line = Line(rate=0)
    await line.comes(*(f"a{n}" for n in range(9)))
    assert len(line.gone) == 9


def test_where_there_are_too_many_the_connection_with_most_ends(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(crowd_module, "FAIR_CALLS", 1)
    ended: list[str] = []
    crowd = ConnectionShedder(4, ended.append)
    calls = {
        name: crowd.with_call_of(name[0]) for name in ("a1", "b1", "b2", "c1", "d1", "d2", "e1")
    }

    def come(*names: str) -> None:
        for name in names:
            calls[name].__enter__()

    def leave(*names: str) -> None:
        for name in names:
            calls[name].__exit__(None, None, None)

    come("a1", "b1", "b2", "c1")
    assert not ended
    come("d1")
    assert ended == ["b"]
    leave("b1", "b2")  # as gRPC cancels them; they make room once only
    come("d2")
    assert ended == ["b"]
    leave("d2", "d1", "c1")
    come("e1")
    leave("a1", "e1")
    assert ended == ["b"]


def test_a_connection_with_no_more_calls_than_any_client_has_stays() -> None:
    """However many there are: members send their orders on the same ones."""
    crowd = ConnectionShedder(4, pytest.fail)
    with ExitStack() as open_calls:
        for number in range(20):
            open_calls.enter_context(crowd.with_call_of(f"client {number}"))


async def test_questions_about_health_have_a_line_of_their_own(tokens: AuthConfig) -> None:
    """When another node leads, every client asks it that first, and then sends its orders."""
    async with Venue(auth=tokens, limits=LimitsConfig(stranger_rate=5), stock=False) as venue:
        ask = pb.GetOrderRequest(order_id=1)
        waiting = [asyncio.ensure_future(venue.orders.GetOrder(ask)) for _ in range(50)]
        health = health_pb2_grpc.HealthStub(venue.channel)
        for _ in range(40):
            await health.Check(health_pb2.HealthCheckRequest())
        assert sum(call.done() for call in waiting) < 50
        for call in waiting:
            call.cancel()
        await asyncio.gather(*waiting, return_exceptions=True)


@pytest.fixture
def tokens(tmp_path: Path) -> AuthConfig:
    path = tmp_path / "tokens.toml"
    digest = hashlib.sha256(PROOF.encode()).hexdigest()
    path.write_text(f'[[token]]\nname = "op"\nrole = "operator"\nsha256 = "{digest}"\n')
    return AuthConfig(mode="token", token_file=str(path))


@pytest.mark.promise("venue/security.md", "Anonymous calls wait while members' pass")
@pytest.mark.parametrize("metadata", [(), WRONG])
async def test_members_pass_those_who_wait(tokens: AuthConfig, metadata: Any) -> None:
    """On the same connection even, and whatever strangers ask for."""
    limits = LimitsConfig(stranger_rate=1)
    async with Venue(auth=tokens, limits=limits, stock=False) as venue:
        get, ask = venue.orders.GetOrder, pb.GetOrderRequest(order_id=1)
        assert (await refused(get(ask, metadata=metadata))).code is StatusCode.UNAUTHENTICATED
        waiting = [asyncio.ensure_future(get(ask, metadata=metadata)) for _ in range(50)]
        sessions = [venue.orders.OrderSession(metadata=metadata) for _ in range(50)]
        for session in sessions:
            await session.write(LOGON)
        status = cluster.GetStatusRequest()
        for _ in range(3):
            await venue.cluster.GetStatus(status, metadata=KNOWN)
        assert sum(call.done() for call in (*waiting, *sessions)) < 50
        for call in (*waiting, *sessions):
            call.cancel()
        await asyncio.gather(*waiting, return_exceptions=True)


async def test_what_needs_no_credentials_is_answered(tokens: AuthConfig) -> None:
    async with Venue(auth=tokens, stock=False) as venue:
        assert (await venue.cluster.GetStatus(cluster.GetStatusRequest())).nodes
        stream = venue.market_data.SubscribeTradingStatus(
            market_data.SubscribeTradingStatusRequest()
        )
        assert (await stream.read()) is not aio.EOF
        stream.cancel()


@pytest.mark.parametrize("metadata", [(), KNOWN])
async def test_a_method_that_is_not_there(tokens: AuthConfig, metadata: Any) -> None:
    async with Venue(auth=tokens, stock=False) as venue:
        call: Any = venue.channel.unary_unary("/no.Such/Method")
        with pytest.raises(aio.AioRpcError) as caught:
            await call(b"", metadata=metadata)
        assert caught.value.code() is StatusCode.UNIMPLEMENTED


async def test_a_call_without_a_message_ends(
    tokens: AuthConfig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admission, "MESSAGE_S", 0.05)
    async with Venue(auth=tokens, stock=False) as venue:
        call: Any = venue.channel.stream_stream("/exchange.api.v1.OrderService/GetOrder")
        assert (await refused(call())).reason == "MALFORMED_MESSAGE"


@pytest.mark.usefixtures("loop_clock")
async def test_who_holds_many_streams_keeps_nobody_out(
    tokens: AuthConfig, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each client of a cluster watches the health of its nodes before it makes a call."""
    monkeypatch.setattr(crowd_module, "FAIR_CALLS", 1)
    async with Venue(auth=tokens, limits=LimitsConfig(caller_calls=4), stock=False) as venue:
        options = [("grpc.use_local_subchannel_pool", 1)]
        async with aio.insecure_channel(f"127.0.0.1:{venue.server.port}", options) as channel:
            request = health_pb2.HealthCheckRequest()
            held = [health_pb2_grpc.HealthStub(channel).Watch(request) for _ in range(4)]
            for stream in held:
                await stream.read()
            async with asyncio.timeout(10):
                while True:
                    with suppress(aio.AioRpcError):  # while gRPC cancels those that are held
                        await health_pb2_grpc.HealthStub(venue.channel).Watch(request).read()
                        break
            for stream in held:
                with pytest.raises(aio.AioRpcError, match="UNAVAILABLE"):
                    await stream.read()


async def test_a_connection_on_which_too_many_wait_is_closed(tokens: AuthConfig) -> None:
    limits = LimitsConfig(stranger_rate=1, calls=9)
    async with Venue(auth=tokens, limits=limits, stock=False) as venue:
        ask = pb.GetOrderRequest(order_id=1)
        calls = [asyncio.ensure_future(venue.orders.GetOrder(ask)) for _ in range(12)]
        await eventually(lambda: sum(call.done() for call in calls) > 8)
        codes = {call.exception().code() for call in calls if call.done()}
        assert StatusCode.UNAVAILABLE in codes
        await venue.cluster.GetStatus(cluster.GetStatusRequest(), metadata=KNOWN)
        await asyncio.gather(*calls, return_exceptions=True)
