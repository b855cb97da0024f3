"""The blocking client over a real node: the same answers, for programs without an event loop."""

from __future__ import annotations

import asyncio
import os
import threading
from inspect import signature
from unittest import mock

import pytest

from exchange.client import AsyncClient, Client, ClientError, UnavailableError, new_order
from tests.exchange.client.conftest import Venue
from tests.waiting import TIMEOUT_S


def trade(endpoint: str) -> None:
    with Client(endpoint, member="alice") as client:
        entered = client.submit_order("ABC", "buy", 2, "10", cl_ord_id="a1")
        assert client.get_order("a1").order_id == entered.order_id
        assert [row.symbol for row in client.list_instruments()] == ["ABC", "BTC-USD"]
        with client.order_session() as session:
            assert len(session.send([new_order("ABC", "sell", 1, "10") for _ in range(2)])) == 2
        with client.executions(1) as stream:
            assert next(stream).cl_ord_id == "a1"
        for book in client.watch_book("ABC"):
            assert book.seq > 0
            break


async def test_the_blocking_client_trades(venue: Venue) -> None:
    await asyncio.to_thread(trade, venue.endpoint)

    assert "client" not in {thread.name for thread in threading.enumerate()}


async def test_the_blocking_client_raises_the_same_errors(venue: Venue) -> None:
    await venue.stop()

    def ask() -> None:
        with Client(venue.endpoint, timeout=0.2) as client:
            client.status()

    with pytest.raises(UnavailableError):
        await asyncio.to_thread(ask)


def test_invalid_endpoint_leaks_no_thread() -> None:
    with pytest.raises(ValueError, match="HOST:PORT"):
        Client("nonsense")

    assert "client" not in {thread.name for thread in threading.enumerate()}


async def test_closed_or_forked_client_raises_runtime_error(venue: Venue) -> None:
    """The loop thread is gone in both cases, so a call must raise instead of hanging."""

    def use() -> None:
        with Client(venue.endpoint, member="alice") as client:
            stream = client.executions()
            with (
                mock.patch.object(os, "getpid", return_value=0),
                pytest.raises(RuntimeError, match="spawn"),
            ):
                client.list_orders()
            assert client.list_orders() == []
            client.close()
            stream.close()
            with pytest.raises(RuntimeError, match="the client is closed"):
                client.list_orders()

    await asyncio.to_thread(use)


async def test_close_unblocks_calls_in_other_threads(venue: Venue) -> None:
    """Calls that race with shutdown must neither hang nor raise CancelledError."""
    heard: list[BaseException] = []

    def trade_on(client: Client) -> None:
        try:
            while True:
                client.submit_order("ABC", "buy", 1, "10")
        except (ClientError, RuntimeError) as error:
            heard.append(error)

    def use() -> None:
        for _ in range(8):
            client = Client(venue.endpoint, member="alice")
            threads = [
                threading.Thread(target=trade_on, args=(client,), daemon=True) for _ in range(6)
            ]
            for thread in threads:
                thread.start()
            client.submit_order("ABC", "buy", 1, "10")
            client.close()
            for thread in threads:
                thread.join(TIMEOUT_S)
                assert not thread.is_alive()

    await asyncio.to_thread(use)
    assert len(heard) == 8 * 6


async def test_closing_a_stream_unblocks_its_reader_thread(venue: Venue) -> None:
    def use() -> None:
        with Client(venue.endpoint, member="alice") as client:
            client.submit_order("ABC", "buy", 1, "10")
            stream, told = client.executions(1), threading.Event()

            def follow() -> None:
                for _ in stream:
                    told.set()

            thread = threading.Thread(target=follow, daemon=True)
            thread.start()
            assert told.wait(TIMEOUT_S)
            stream.close()
            thread.join(TIMEOUT_S)
            assert not thread.is_alive()

    await asyncio.to_thread(use)


def test_help_shows_the_arguments_of_the_calls() -> None:
    blocking, asynchronous = signature(Client.submit_order), signature(AsyncClient.submit_order)
    assert blocking == asynchronous
    assert "cl_ord_id" in blocking.parameters
