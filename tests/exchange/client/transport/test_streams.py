"""Streams over a real node: everything once and in order, over lost connections and restarts."""

from __future__ import annotations

import asyncio

import grpc
import pytest

from exchange.api.v1.order_service_pb2 import SubscribeExecutionsResponse
from exchange.client import (
    AsyncClient,
    NotFoundError,
    ResumingStream,
    SeqNotAvailableError,
    UnavailableError,
    new_order,
)
from exchange.client.api_number import number as api_number
from exchange.client.messages import ExecutionReport, MassCancelReport
from exchange.client.transport import endpoints
from exchange.model.enums import Phase
from exchange.tcp_relay import TcpRelay
from tests.clock import Clock
from tests.exchange.client.conftest import Venue
from tests.waiting import TIMEOUT_S, eventually

COUNT = 300


async def enter(client: AsyncClient, count: int) -> None:
    for number in range(count):
        await client.submit_order("ABC", "buy", 1, f"{number + 1}")


async def test_executions_resume_without_gaps_or_duplicates(
    venue: Venue, proxy: TcpRelay, alice: AsyncClient
) -> None:
    async def harm() -> None:
        for _ in range(6):
            await asyncio.sleep(0.05)
            proxy.cut()

    entering = asyncio.create_task(enter(alice, COUNT))
    harming = asyncio.create_task(harm())
    async with (
        AsyncClient(proxy.address, member="alice") as client,
        client.executions(1) as stream,
    ):
        told = [(await anext(stream)).exec_id for _ in range(COUNT)]
    await asyncio.gather(entering, harming)

    async with alice.executions(1) as stream:
        direct = [(await anext(stream)).exec_id for _ in range(COUNT)]
    assert told == direct
    assert proxy.connection_count > 1


async def test_read_timeout_loses_no_items(venue: Venue, alice: AsyncClient) -> None:
    """Polling with `wait_for(anext(stream), ...)` must not close the stream."""
    reports, books = alice.executions(), alice.watch_book("ABC")
    assert not (await anext(books)).bids()
    for number in range(3):
        for stream in (reports, books):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(stream), 0.05)
        await alice.submit_order("ABC", "buy", 1, f"{number + 1}", cl_ord_id=f"a{number}")
        assert (await anext(reports)).cl_ord_id == f"a{number}"
        assert len((await anext(books)).bids()) == number + 1
    await reports.aclose()
    await books.aclose()


async def test_stream_subscribes_on_context_entry(alice: AsyncClient) -> None:
    """An order sent between entering the stream and its first read must be reported."""
    async with alice.executions() as reports, alice.executions(1 << 40) as none:
        await alice.submit_order("ABC", "buy", 1, "10", cl_ord_id="a")
        async with asyncio.timeout(TIMEOUT_S):
            assert (await anext(reports)).cl_ord_id == "a"
        with pytest.raises(SeqNotAvailableError):
            await anext(none)


async def test_closing_a_stream_ends_it_for_the_task_that_waits(alice: AsyncClient) -> None:
    seen = []

    async def follow() -> int:
        async for report in stream:
            seen.append(report)  # noqa: PERF401 - the test watches the list grow
        return len(seen)

    await enter(alice, 2)
    stream = alice.executions(1)
    following = asyncio.create_task(follow())
    await eventually(lambda: len(seen) == 2)
    with pytest.raises(RuntimeError, match="another task waits"):
        await anext(stream)
    await stream.aclose()
    assert await following == 2
    with pytest.raises(StopAsyncIteration):
        await anext(stream)


async def test_executions_resume_after_a_restart(venue: Venue, alice: AsyncClient) -> None:
    await enter(alice, 2)
    async with alice.executions(1) as stream:
        told = [await anext(stream), await anext(stream)]
        await venue.stop()
        await venue.start()
        await enter(alice, 1)
        told.append(await anext(stream))

    assert [row.log_index for row in told] == sorted({row.log_index for row in told})
    assert stream.next_seq <= told[-1].exec_id + 1


async def test_trading_status_resumes_after_a_restart(venue: Venue, alice: AsyncClient) -> None:
    """R6.1: a subscriber gets a new snapshot, then the later auction notices."""
    watched = alice.watch_trading_status("ABC")
    first = await anext(watched)
    assert first.snapshot
    assert first.statuses[0].phase == api_number(Phase, Phase.CONTINUOUS)
    await alice.submit_order("ABC", "buy", 5, "10")
    await venue.stop()
    await venue.start()
    again = await anext(watched)
    assert again.snapshot
    async with AsyncClient(venue.endpoint, operator="ops") as client:
        await client.set_phase("ABC", Phase.CLOSING_AUCTION)
        await client.set_phase("ABC", Phase.POST_CLOSE)
    told: list[str | None] = []
    while told.count("phase") < 2:
        told += [notice.WhichOneof("notice") for notice in (await anext(watched)).notices]
    await watched.aclose()
    assert told == ["phase", "uncross", "phase"]
    (status,) = await alice.trading_status("ABC")
    assert status.phase == api_number(Phase, Phase.POST_CLOSE)


async def test_mass_cancel_report_is_ordered_among_executions(alice: AsyncClient) -> None:
    await enter(alice, 2)
    await alice.mass_cancel(cl_ord_id="m1")
    async with alice.executions(1) as stream:
        told = [await anext(stream) for _ in range(5)]

    assert [row.exec_id for row in told] == sorted(row.exec_id for row in told)
    assert [row.cl_ord_id for row in told if isinstance(row, MassCancelReport)] == ["m1"]


async def test_a_sequence_number_of_the_future_is_refused(alice: AsyncClient) -> None:
    with pytest.raises(SeqNotAvailableError) as refused:
        await anext(alice.executions(1_000_000))

    assert 0 < refused.value.newest_seq < 1_000_000


async def test_stream_raises_unavailable_when_the_node_is_down(
    venue: Venue, loop_clock: Clock
) -> None:
    await venue.stop()
    async with AsyncClient(venue.endpoint, member="alice") as client:
        with pytest.raises(UnavailableError):
            await loop_clock.fast_forward(anext(client.executions()), step_s=1)


async def test_trade_stream_starts_at_the_requested_seq(
    alice: AsyncClient, bob: AsyncClient
) -> None:
    await alice.submit_order("ABC", "buy", 3, "10")
    for _ in range(3):
        await bob.submit_order("ABC", "sell", 1)
    async with alice.trades("ABC", 1) as stream:
        told = [await anext(stream) for _ in range(3)]
    async with alice.trades("ABC", told[1].seq) as stream:
        again = await anext(stream)

    assert [row.trade_id for row in told] == [1, 2, 3]
    assert again.trade_id == 2


async def test_the_watched_book_equals_the_exchanges(
    proxy: TcpRelay, alice: AsyncClient, bob: AsyncClient
) -> None:
    """I8: a book rebuilt from the stream is the book, also over a lost connection."""
    async with AsyncClient(proxy.address) as reader:
        watching = reader.watch_book("ABC")
        book = await anext(watching)
        assert (book.bids(), book.asks(), book.phase) == ([], [], Phase.CONTINUOUS)
        for number in range(20):
            await alice.submit_order("ABC", "buy", number + 1, f"{50 + number % 7}")
            await bob.submit_order("ABC", "sell", number + 2, f"{54 + number % 7}")
            if number == 10:
                proxy.cut()
        told = await alice.order_book("ABC")
        while book.seq < told.seq:
            await anext(watching)
        await watching.aclose()

    assert [tuple(row) for row in book.bids()] == [
        (row.price, row.qty, row.order_count) for row in told.bids
    ]
    assert [tuple(row) for row in book.asks()] == [
        (row.price, row.qty, row.order_count) for row in told.asks
    ]
    assert book.best_bid == book.bids(1)[0]
    assert book.best_ask == book.asks(1)[0]


async def test_an_unknown_book_is_not_found(alice: AsyncClient) -> None:
    with pytest.raises(NotFoundError):
        await anext(alice.watch_book("NOPE"))


async def test_large_history_is_streamed_completely(alice: AsyncClient) -> None:
    async with alice.order_session() as session:
        await session.send([new_order("ABC", "buy", 1, "50") for _ in range(3000)])
    async with alice.executions(1) as stream:
        told = [await anext(stream) for _ in range(3000)]

    ids = [row.order_id for row in told if isinstance(row, ExecutionReport)]
    assert ids == list(range(1, 3001))


async def test_keepalive_detects_a_silent_connection(
    proxy: TcpRelay, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The socket stays open, so only an unanswered ping reveals the failure."""
    monkeypatch.setattr(endpoints, "KEEPALIVE_MS", 1000)
    monkeypatch.setattr(endpoints, "KEEPALIVE_TIMEOUT_MS", 1000)
    async with AsyncClient(proxy.address, member="alice") as client:
        watching = client.watch_book("ABC")
        await anext(watching)  # grpc sends keepalive pings only while a call is open
        channel = client.line.channel
        proxy.pause()
        async with asyncio.timeout(10):
            await channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
        proxy.resume()
        await watching.aclose()
        assert await client.list_orders() == []


async def test_iteration_during_close_starts_no_new_read() -> None:
    reads = []

    async def messages():
        while True:
            reads.append(1)
            yield SubscribeExecutionsResponse(seq=len(reads))

    stream = ResumingStream(messages(), lambda message: [message.seq])
    async with stream:
        closing = asyncio.create_task(stream.aclose())
        await asyncio.sleep(0)
        assert [seq async for seq in stream] == []
        await closing
    assert reads == [1]
