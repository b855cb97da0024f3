"""OUCH sessions on the native path: what it serves itself, and how it hands them back."""

from __future__ import annotations

import asyncio
import random
import shutil
import socket
import time

import pytest

from exchange.api.v1.admin_service_pb2 import KillTarget
from exchange.config.node_config import EncryptionConfig, LimitsConfig
from exchange.errors import Overloaded
from exchange.feeds.index import event_index
from exchange.model.command import CommandKind, NewOrder
from exchange.model.wire.codec import command_records, encode_command
from exchange.native.loop import why_unavailable
from exchange.node.market import native_path
from exchange.node.market.alarms import DISK
from exchange.node_api.ouch import connection, loan
from exchange.protocols.soupbintcp import SILENCE_S
from exchange.sequencer import committer
from storage.journal import LAP_ENTRIES
from tests.ouch_rig import cancel, enter, frame, modify, replace
from tests.session_rig import firm_call
from tests.waiting import eventually

# ruff: noqa: SLF001 - the seam between the two paths is not public
pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")
ANY_RATE = {"limits": LimitsConfig(member_rate=0)}
ANY_ORDER = NewOrder(1, 1, 1, 1, 2, 1, 0, 0, 1, 1, 0, "any")


@pytest.fixture(autouse=True)
def eager(monkeypatch):
    monkeypatch.setattr(loan, "PAUSE_S_MAX", loan.PAUSE_S)
    monkeypatch.setattr(committer, "RETRY_S", 0.002)


async def lent(v, *clients):
    """Wait until the loop has these sessions; a heartbeat makes a connection try."""

    def are_lent():
        for client in clients:
            client.send(frame(b"", b"R"))
        return len(v.node.core.native._lent) >= len(clients)

    await eventually(are_lent)


async def warm(v, name="alice", side="B"):
    """A lent session that has entered and canceled an order."""
    client = await v.ouch(name)
    client.send(enter("warm", side), cancel("warm"))
    await client.take(2)
    await lent(v, client)
    v.node.core.catch_up()
    return client


def blocking(client):
    """The client's socket, for use while the event loop stands still."""
    sock = client.writer.get_extra_info("socket").dup()
    sock.settimeout(10)
    return sock


async def test_orders_replaces_and_cancels_are_answered_without_the_event_loop(start):
    v = await start()
    alice = await warm(v)
    with blocking(alice) as sock, sock.makefile("rb") as stream:
        sock.sendall(enter("a") + replace("a", "b", 7, 99_0000) + cancel("b") + enter("c", "B", 0))
        kinds = [stream.read(int.from_bytes(stream.read(2)))[:2] for _ in range(4)]

    assert kinds == [b"SA", b"SU", b"SC", b"SJ"]


async def test_a_quiet_sessions_first_order_needs_no_event_loop_also_after_a_new_name(start):
    v = await start()
    alice, native = await v.ouch("alice"), v.node.core.native
    for firm in ("", "new"):
        if firm:
            await v.admin.create_account("alice", firm)
            await v.admin.adjust_cash("alice", firm, "USD", "10000", reason="test")
        await eventually(lambda: native._lent)
        with blocking(alice) as sock, sock.makefile("rb") as stream:
            sock.sendall(enter(f"a{firm}", firm=firm, display="N"))
            packet = stream.read(int.from_bytes(stream.read(2)))

        assert (packet[:2], packet[45:49]) == (b"SA", firm.encode().ljust(4))


async def test_a_cancel_in_a_firm_call_is_rejected_without_the_event_loop(start):
    v = await start()
    await firm_call(v.admin)
    alice = await warm(v)
    with blocking(alice) as sock, sock.makefile("rb") as stream:
        sock.sendall(cancel("warm"))
        packet = stream.read(int.from_bytes(stream.read(2)))

    assert (packet[:2], packet[10:]) == (b"SI", b"warm".ljust(14))


async def test_a_client_reads_its_writes_and_the_access_log_has_each(start, monkeypatch):
    monkeypatch.setattr("exchange.node.market.native_path.PAGE_S", 60)
    v = await start()
    alice, grpc = await warm(v), v.client("alice")
    (session,) = v.node.core.native._lent.values()
    log, before = session.origin.log, session.origin.log.count
    for number in range(1, 6):
        await alice.ask(enter(str(number)))
        assert (await grpc.order_book("ABC")).bids[0].qty == 10 * number

    events = [one for one in log.read(before, 99) if one.gateway == "ouch"]
    assert [(x.member, x.address, x.command_count) for x in events] == 5 * [
        ("alice", "127.0.0.1", 1)
    ]
    for one in events:
        records = command_records(v.node.core._log.read(one.log_index))
        assert records[one.first_command_no].kind == CommandKind.NEW_ORDER
        assert 0 <= one.ts_ns - one.arrival_ts_ns < 10**9
        assert abs(time.time_ns() - one.ts_ns) < 60 * 10**9
    assert sum(v.node.core.latencies.stages["total"].counts) == 7


async def test_a_gate_that_closes_stops_the_very_next_order(start, monkeypatch):
    monkeypatch.setattr("exchange.node.market.host.MarketHost._check_disk", lambda _: None)
    v = await start()
    alice = await warm(v)
    await alice.ask(enter("a"))
    v.node.core.alarms.set(DISK, "full")

    assert (await alice.ask(cancel("a"), frame(b"", b"R"))).kind == "C"
    alice.send(enter("b"))
    assert "below the reserve" in await alice.farewell()
    own = (await v.admin.status()).nodes[0]
    assert (own.order_path, own.order_path_reason) == ("python", "the disk is nearly full")
    v.node.core.alarms.set(DISK, "")
    await eventually(lambda: not v.node.core.why_python_path)


async def test_a_checked_replace_of_a_finished_order_leaves_its_token_unused(start):
    v = await start()
    alice = await warm(v)
    await alice.ask(enter("hidden", display="N"))
    await lent(v, alice)
    alice.send(enter("a"), cancel("a"), replace("a", "b", 5, 99_0000), enter("b"))

    assert [one[:2] for one in await alice.take(3)] == [("A", "a"), ("C", "a"), ("A", "b")]


async def test_both_paths_charge_one_rate(start):
    v = await start(node={"limits": LimitsConfig(member_rate=20)})
    alice = await warm(v)
    alice.send(*(enter(str(number)) for number in range(200)))
    await alice.take(200)

    member_id = v.node.core.directory.member_by_name("alice").member_id
    with pytest.raises(Exception, match="more than 20 commands"):
        v.node.core._rates.take(member_id, 1, time.monotonic(), lambda: False)


@pytest.mark.parametrize("junk", [b"\xff\xff", b"\0\0", frame(b"Z" * 19), cancel("\x01")])
async def test_a_malformed_packet_ends_only_its_session(start, junk):
    v = await start()
    alice, bob = await warm(v), await warm(v, "bob")
    await lent(v, alice, bob)
    granted = v.node.core.native._granted

    assert (await alice.ask(enter("a"), junk, enter("b"))).token == "a"
    assert await alice.farewell()
    assert not any(b"b   " in one for one in alice.received)
    assert (await bob.ask(enter("a"))).kind == "A"
    assert v.node.core.native._granted is granted


async def test_another_members_ids_do_not_take_a_session_off_the_loop(start):
    v = await start(edition="0.4")  # which rejects an invalid Replace
    alice, bob = await warm(v), await warm(v, "bob")
    await lent(v, alice, bob)
    first, second, third = (f"ouch:alice:{number}" for number in range(3))
    bob.send(enter(first), replace(first, second, 5, 99_0000), replace(second, third, 5, 1))
    bob.send(cancel(second), enter("ouch:alice:", shares=0))

    assert [one.kind for one in await bob.take(5)] == list("AUJCJ")
    v.node.core.catch_up()
    assert len(v.node.core.native._lent) == 2
    assert (await alice.ask(enter("a")))[:2] == ("A", "a")


async def test_silence_ends_a_lent_session_but_a_stalled_loop_does_not(start, loop_clock):
    v = await start()
    alice = await warm(v)
    (session,) = v.node.core.native._lent.values()
    with v.node.core.native.market:  # the engine's lock, as a long query holds it
        alice.send(enter("a"))
        for _ in range(2 * int(SILENCE_S)):
            alice.send(frame(b"", b"R"))
            loop_clock.advance(1)
            await asyncio.sleep(0.002)
    assert [(await alice.next()).token, (await alice.ask(enter("b"))).token] == ["a", "b"]

    await lent(v, alice)
    await loop_clock.advance_until(session.wire.closed, 1)
    alice.send = lambda *_: None
    assert "no heartbeat" in await alice.farewell()


@pytest.mark.slow
async def test_a_slow_reader_is_dropped_alone(start, monkeypatch):
    monkeypatch.setattr(connection, "UNSENT_BYTES_MAX", 100_000)
    v = await start(node=ANY_RATE)
    alice = await warm(v)
    (session,) = v.node.core.native._lent.values()
    with socket.fromfd(session.wire.fileno(), socket.AF_INET, socket.SOCK_STREAM) as own:
        own.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    bob = await warm(v, "bob")
    alice.writer.transport.pause_reading()
    for turn in range(5000):
        if session.wire.closed():
            break
        alice.send(*(enter(f"{turn}.{n}", tif=0) for n in range(100)))
        assert (await bob.ask(enter(str(turn)))).kind == "A"

    assert session.wire.closed()


@pytest.mark.slow
async def test_a_full_ring_holds_orders_back_and_loses_none(start, monkeypatch):
    monkeypatch.setattr(native_path, "RING_ENTRIES", 1024)
    v = await start(node=ANY_RATE)
    alice, answered = await warm(v), 0
    with blocking(alice) as sock:
        sock.settimeout(1)
        with pytest.raises(TimeoutError):  # noqa: PT012
            for answered in range(2000):
                sock.sendall(enter(str(answered)))
                sock.recv(99)
    assert 1000 < answered <= 1024

    assert (await alice.next()).token == str(answered)
    await v.admin.engage_kill_switch(KillTarget(scope="KILL_SCOPE_MARKET"), "test")
    assert {one.reason for one in await alice.take(answered + 1)} == {"S"}


async def test_a_lagging_event_index_holds_orders_back_on_the_native_path(start, monkeypatch):
    v = await start(node=ANY_RATE)
    alice, core = await warm(v), v.node.core
    await alice.ask(enter("a"))
    with monkeypatch.context() as patched:
        patched.setattr(event_index, "BACKLOG_BYTES_MAX", -1)
        core.native.review()
        alice.send(cancel("a"), enter("b"))
        assert (await alice.next()).kind == "C"
        with pytest.raises(Overloaded, match="wait for the disk") as refused:
            await core.submit(encode_command(ANY_ORDER), 1, owner=1)
        assert refused.value.retry_after_ms > 0
        assert (core.why_python_path, len(core.native._lent)) == ("", 1)
        core.catch_up()
        assert core.statistics.accepted == 2

    assert (await alice.next()).token == "b"


def requests(chance, first, count):
    pick = chance.choice
    for number in range(first, first + count):
        new, old = str(number), str(number - chance.randrange(8))
        shares, price = chance.randrange(40), 100_0000 + 100 * chance.randrange(-4, 5)
        order = enter(new, pick("BS"), shares, price, tif=pick([0, *[99_999] * 5]))
        rare = [
            cancel(old, 5),
            modify(old, "B", 3),
            enter(new, display="P"),
            enter(new, pick("TE"), shares, price, display=pick("YAN"), firm=pick(["", "none"])),
            enter("again"),
            replace(old, new, 9, price, display="N"),
        ]
        usual = [order, order, replace(old, new, shares, price), cancel(old)]
        yield pick(rare if chance.random() < 0.03 else usual)


async def trade(v, rounds):
    """The messages that two members get for a fixed script, without their times."""
    clients, chance = [await v.ouch("alice"), await v.ouch("bob")], random.Random(rounds)
    native = v.node.core.native
    for turn in range(rounds + 2):
        client, disturbance = clients[turn % 2], chance.random()
        client.reads_on = True
        if native and disturbance < 0.8:
            await lent(v, *clients)
        script = requests(chance, turn // 2 * 12, 12 * (turn < rounds))
        client.send(*script, enter(f"end{turn}", stock="NONE"))
        if native and native._granted and disturbance < 0.2:
            time.sleep(disturbance / 400)  # noqa: ASYNC251 - into the entry's flush
            native._granted.loop.end("test")
        while (await client.next()).token != f"end{turn}":
            pass
    for name, client in zip(("alice", "bob"), clients, strict=True):
        again = await v.ouch(name, session=client.session)
        await again.take(len(client.received) - len(again.received))
        assert again.received == client.received, "Python's replay has the same bytes"
    return [[one[:1] + one[9:] for one in client.received] for client in clients]


@pytest.mark.parametrize("strict", [True, False])
@pytest.mark.parametrize("rounds", [30, pytest.param(1000, marks=pytest.mark.slow)])
async def test_both_paths_give_the_same_messages(start, rounds, strict):
    found = {}
    for path in ("native", "python"):
        engine = "reference" if (path, rounds) == ("python", 30) else "native"
        node = {"order_path": path, "engine": engine}
        v = await start(folder=path, node=node | ANY_RATE, strict=strict)
        found[path] = await trade(v, rounds)

    assert found["native"] == found["python"]
    assert {chr(one[0]) for one in found["native"][0]} >= set("AUCEJ")


@pytest.mark.slow
@pytest.mark.parametrize("is_encrypted", [False, True])
async def test_python_recovers_the_laps_that_the_loop_wrote(start, tmp_path, is_encrypted):
    (key := tmp_path / "key").write_text("ab" * 32)
    key.chmod(0o600)
    node = {**ANY_RATE, "encryption": EncryptionConfig(str(key) if is_encrypted else "")}
    v = await start(node=node, cancel_on_disconnect=False)
    alice, count = await warm(v), 3 * LAP_ENTRIES + 100
    granted = v.node.core.native._granted
    for number in range(count):
        await alice.ask(enter(f"secret{number}"))
    assert v.node.core.native._granted is granted
    await asyncio.sleep(2.5)  # for the checkpoint and the event index
    shutil.copytree(tmp_path / "node", tmp_path / "copy/node")  # as after kill -9

    assert (b"secret" in (tmp_path / "copy/node/log/wal").read_bytes()) != is_encrypted
    copy = await start(folder="copy", node=node, demo=False)
    assert (await copy.admin.order_book("ABC")).bids[0].qty == 10 * count
