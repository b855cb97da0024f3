"""Overload stops the gateway's reading or ends the session, and its memory stays bounded."""

from __future__ import annotations

import socket
import sqlite3
from unittest import mock

import pytest

from exchange.fix import connection
from exchange.services.fix import buffered_store
from exchange.services.fix.application import dispatcher, order_entry
from exchange.services.fix.gateway import Gateway
from tests.exchange.services.fix.test_gateway import ORDER, trader, v  # noqa: F401 - a fixture
from tests.exchange.services.fix.test_many_sessions import calls, traders  # noqa: F401 - a fixture
from tests.exchange.services.fix.test_pipelining import CHAIN, expect_chains, send_chains
from tests.waiting import eventually

# ruff: noqa: F811 - the fixtures


@pytest.mark.parametrize("text", [ORDER, ORDER.replace("|11=", "|18=Z|11="), "35=1|112="])
async def test_a_flood_from_a_client_that_does_not_read_is_stopped(v, calls, monkeypatch, text):
    monkeypatch.setattr(order_entry, "IN_FLIGHT_MAX", 64)
    monkeypatch.setattr(dispatcher, "QUEUED_BYTES_MAX", 10_000)
    applications, count = calls(Gateway, "application"), 20_000
    flood, other = await traders(v, "FLOOD", "OTHER")
    session, served = applications[0][2], applications[0][-1]
    served.transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    flood.connection.hold(held=True)
    for number in range(count):
        flood.send(f"{text}{number}")
    await eventually(lambda: not served.writable.is_set())
    await other.ask("35=F|11=c|41=first", "150=4")
    assert served.transport.get_write_buffer_size() < 1 << 18
    monkeypatch.setattr(connection, "STALLED_S_MAX", 0.5)
    monkeypatch.setattr(connection, "CLOSE_S_MAX", 0)
    await eventually(served.closed.is_set)
    assert "read nothing" in session.close_reason
    assert session.journal.next_in < count / 2
    assert len(session.journal.unanswered) < 200
    flood.connection.transport.abort()


async def test_a_full_redo_log_ends_the_session_and_loses_no_order(v, calls, monkeypatch):
    applications = calls(Gateway, "application")
    (fix,) = await traders(v, "A")
    store, sent = applications[0][0].store, 0
    monkeypatch.setattr(buffered_store, "FILE_BYTES", 4096)
    full = sqlite3.OperationalError("database or disk is full")
    with mock.patch.object(store, "execute", side_effect=full):
        while not fix.connection.closed.is_set():
            assert sent < 30
            fix.send(f"{ORDER}{sent}")
            sent += 1
            await eventually(
                lambda n=sent: fix.inbox.qsize() == n or fix.connection.closed.is_set()
            )
    await fix.logon()
    for number in range(sent):
        await fix.expect(f"150=0|11={number}")
    assert len(await v.client("alice").list_orders()) == 1 + sent


async def test_waiting_replaces_pause_reading_but_not_for_a_whole_outage(v, calls, monkeypatch):
    monkeypatch.setattr(dispatcher, "READ_AHEAD_BYTES", 1000)
    applications = calls(Gateway, "application")
    (fix,) = await traders(v, "A")
    unanswered, holds = applications[0][2].journal.unanswered, []
    hold = applications[0][-1].hold

    def watched_hold(*, held):
        holds.append((held, len(unanswered) < 15))
        hold(held=held)

    monkeypatch.setattr(applications[0][-1], "hold", watched_hold)
    await v.stop_node()
    send_chains(fix, 20)
    await eventually(lambda: len(unanswered) == 20 * len(CHAIN))
    assert holds == [(True, True), (False, True)]
    await v.restart_node()
    await expect_chains(fix, 20)
