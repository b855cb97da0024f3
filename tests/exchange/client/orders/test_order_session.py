"""Order sessions against a real node: ordering, limits and resends (RULEBOOK R10)."""

from __future__ import annotations

import asyncio
import random
import socket
from collections.abc import Awaitable, Iterator

import pytest

from exchange.client import (
    AsyncClient,
    OutcomeUnknownError,
    UnavailableError,
    cancel_order,
    mass_cancel,
    new_order,
    replace_order,
)
from exchange.client.messages import CommandResult, NewOrder
from exchange.model.enums import ExecType
from exchange.tcp_relay import TcpRelay
from tests.exchange.client.conftest import Venue, order_count
from tests.waiting import TIMEOUT_S, eventually


def orders(count: int, price: str = "50") -> list[NewOrder]:
    return [new_order("ABC", "buy", 1, price) for _ in range(count)]


def order_ids(results: list[CommandResult]) -> list[int]:
    return [result.reports[0].order_id for result in results]


async def test_results_follow_command_order(alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        entered = new_order("ABC", "buy", 5, "50", cl_ord_id="a1")
        results = await session.send(
            [
                entered,
                replace_order("a1", qty=3, cl_ord_id="a2"),
                new_order("NOPE", "buy", 1, "1"),
                cancel_order("a2"),
                mass_cancel(),
            ]
        )

    kinds = [ExecType(result.reports[0].exec_type) for result in results[:4]]
    assert kinds == [ExecType.NEW, ExecType.REPLACED, ExecType.REJECTED, ExecType.CANCELED]
    assert not results[4].reports
    assert results[4].mass_cancel_report.canceled_count == 0


async def test_oversized_batch_is_split_into_messages(alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        bound = session.logon.commands_max
        results = await session.send(orders(bound + 10))

    assert order_ids(results) == list(range(1, bound + 11))


async def test_messages_in_flight_are_answered_in_order(alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        answers = await asyncio.gather(*(session.send(orders(50)) for _ in range(40)))

    assert [i for results in answers for i in order_ids(results)] == list(range(1, 2001))


async def test_malformed_command_does_not_fail_its_batch(alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        bad = new_order("ABC", "buy", -1, "50")
        results = await session.send([*orders(1), bad, *orders(1)])

    assert [bool(result.reports) for result in results] == [True, False, True]
    assert (results[1].fault.reason, results[1].fault.field) == ("INVALID_FIELD", "order_qty")


async def test_session_resumes_after_lost_connections(
    venue: Venue, proxy: TcpRelay, seed: int
) -> None:
    """Each command takes effect once, however often the connection breaks and answers are lost."""
    chance = random.Random(seed)
    sent: list[list[NewOrder]] = []

    async def harm() -> None:
        for _ in range(5):
            await asyncio.sleep(chance.uniform(0.02, 0.1))
            proxy.answers.is_dropping = True
            await asyncio.sleep(chance.uniform(0, 0.02))
            proxy.cut()
            proxy.answers.is_dropping = False

    answers: list[list[CommandResult]] = []
    async with (
        AsyncClient(proxy.address, member="alice") as client,
        client.order_session() as session,
    ):
        harming = asyncio.create_task(harm())
        while not harming.done():
            sent.append(orders(20))
            answers.append(await session.send(sent[-1]))
        assert session.reconnects > 0

    async with AsyncClient(venue.endpoint, member="alice") as witness:
        found = {row.cl_ord_id: row.order_id for row in await witness.list_orders()}
    asked = [order.cl_ord_id for batch in sent for order in batch]
    told = [order_id for results in answers for order_id in order_ids(results)]
    assert sorted(asked) == sorted(found)
    assert told == [found[cl_ord_id] for cl_ord_id in asked]


async def test_messages_in_flight_survive_a_restart(venue: Venue, alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        waiting = [await session.post(orders(100)) for _ in range(10)]
        await venue.stop()
        await venue.start()
        results = [result for futures in waiting for done in futures for result in await done]

    assert order_ids(results) == list(range(1, 1001))
    assert len(await alice.list_orders()) == 1000


async def test_a_session_with_cancel_on_disconnect_is_not_resumed(
    venue: Venue, proxy: TcpRelay
) -> None:
    async def has(count: int, *, live_only: bool = False) -> bool:
        return await order_count(witness, live_only=live_only) == count

    async with (
        AsyncClient(venue.endpoint, member="alice") as witness,
        AsyncClient(proxy.address, member="alice") as client,
        client.order_session(cancel_on_disconnect=True) as session,
    ):
        await session.send(orders(3))
        proxy.answers.is_dropping = True
        lost = await session.post(orders(1))
        await eventually(lambda: has(4))
        proxy.cut()
        proxy.answers.is_dropping = False
        with pytest.raises(OutcomeUnknownError):
            await lost[0]
        with pytest.raises(UnavailableError):
            await session.send(orders(1))
        await eventually(lambda: has(0, live_only=True))


@pytest.fixture
def refusing_address() -> Iterator[str]:
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{not_listening.getsockname()[1]}"


async def test_failed_reconnect_reports_all_unanswered_ids(
    venue: Venue, proxy: TcpRelay, refusing_address: str
) -> None:
    batch = orders(3)
    async with (
        AsyncClient(proxy.address, member="alice") as client,
        client.order_session() as session,
    ):
        client.timeout_s = 0.5
        proxy.answers.is_dropping = True
        lost = await session.post(batch)
        proxy.target = refusing_address
        proxy.cut()
        with pytest.raises(OutcomeUnknownError) as unknown:
            await lost[0]

    assert unknown.value.keys == tuple(order.cl_ord_id for order in batch)


async def test_cancelled_session_exits_without_waiting(
    venue: Venue, proxy: TcpRelay, refusing_address: str
) -> None:
    """Cancellation must not wait for the 60 s reconnect timeout."""
    waiting: list[asyncio.Future[list[CommandResult]]] = []

    async def trade() -> None:
        async with client.order_session() as session:
            proxy.answers.is_dropping = True
            waiting.extend([*await session.post(orders(2)), *await session.post(orders(1))])
            proxy.target = refusing_address
            proxy.cut()
            await waiting[0]

    async with AsyncClient(proxy.address, member="alice", timeout=60) as client:
        trading = asyncio.create_task(trade())
        await eventually(lambda: bool(waiting))
        trading.cancel()
        async with asyncio.timeout(5):
            with pytest.raises(asyncio.CancelledError):
                await trading

    with pytest.raises(OutcomeUnknownError, match="left before the answer"):
        await waiting[1]


async def test_cancelled_send_leaves_the_session_open(alice: AsyncClient) -> None:
    """A timeout around `send` ends neither the stream nor, with it, the orders of the session."""
    async with (
        asyncio.timeout(TIMEOUT_S),
        alice.order_session(cancel_on_disconnect=True) as session,
    ):
        for _ in range(3):
            sending = asyncio.create_task(session.send(orders(2)))
            await asyncio.sleep(0)
            sending.cancel()
            with pytest.raises(asyncio.CancelledError):
                await sending
        assert order_ids(await session.send(orders(1))) == [7]
        assert await order_count(alice, live_only=True) == 7


async def test_close_waits_for_abandoned_commands(alice: AsyncClient) -> None:
    async with asyncio.timeout(TIMEOUT_S), alice.order_session() as session:
        for posted in [await session.post(orders(500)) for _ in range(4)]:
            posted[0].cancel()

    assert await order_count(alice) == 2000


async def test_client_close_fails_all_pending_calls(proxy: TcpRelay) -> None:
    client = AsyncClient(proxy.address, member="alice", timeout=60)
    session = await client.order_session().__aenter__()
    proxy.answers.is_dropping = True
    executions = client.executions()
    waiting: list[Awaitable[object]] = [
        session.send(orders(1)),
        client.send(orders(1)[0]),
        client.list_orders(),
        anext(executions),
    ]
    ended = asyncio.gather(*waiting, return_exceptions=True)
    sent = proxy.requests.byte_count
    await eventually(lambda: proxy.requests.byte_count > sent)
    await client.close()
    async with asyncio.timeout(10):
        unknown = [type(error) for error in await ended]
        await session.close()
    assert unknown == [OutcomeUnknownError, OutcomeUnknownError, UnavailableError, UnavailableError]
    with pytest.raises(UnavailableError):
        await session.send(orders(1))


@pytest.mark.parametrize("kind", [KeyError, RuntimeError])
async def test_an_unexpected_error_of_a_new_logon_is_named(proxy, monkeypatch, caplog, kind):
    async def broken(*_):
        raise kind("surprise")

    async with (
        AsyncClient(proxy.address, member="alice", timeout=60) as client,
        client.order_session() as session,
    ):
        monkeypatch.setattr("exchange.client.orders.carriers.SessionContext.log_on", broken)
        proxy.answers.is_dropping = True
        (pending,) = await session.post(orders(1))
        proxy.cut()
        with pytest.raises(OutcomeUnknownError, match="surprise"):
            await pending
        with pytest.raises(UnavailableError, match=kind.__name__) as ended:
            await session.send(orders(1))
    assert ended.value.reason == "LOGON_FAILED"
    assert "surprise" in caplog.text
