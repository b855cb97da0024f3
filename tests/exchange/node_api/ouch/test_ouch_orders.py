"""Orders, replay and bad input on a real socket."""

from __future__ import annotations

import asyncio
import random

import pytest

from exchange.client import instrument
from exchange.config.node_config import CpuConfig, LimitsConfig
from exchange.engine.build import BUILT_ENGINES
from exchange.errors import Overloaded
from exchange.model.event import Accepted
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.node.market.member_rates import MemberRates
from exchange.node_api.ouch import connection, open_orders, stream
from exchange.protocols import soupbintcp
from replication.local_log import LocalLog
from tests.ouch_rig import cancel, decode, enter, frame, login, modify, replace
from tests.waiting import eventually

LOGOUT = frame(b"", b"O")


@pytest.mark.parametrize("edition", ["0.3", NEWEST_EDITION])
@pytest.mark.parametrize("codec", ["auto", "python"])
async def test_the_life_of_an_order_and_its_replay_after_a_restart(start, codec, edition):
    """Under edition 0.3 no Start of Day takes the first sequence number."""
    v = await start(node={"codec": codec}, edition=edition, cancel_on_disconnect=False)
    alice, bob = await v.ouch("alice"), await v.ouch("bob")
    day_events = len(alice.received)
    accepted = await alice.ask(enter("a 1", "B", 100))
    assert accepted == ("A", "a 1", "B", 100, "ABC", 100_0000, 99_998, "", "Y", 1, *"PN", 0, *"NL")
    assert (await bob.ask(enter("a 1", "T", 30, 0x7FFF_FFFF, tif=0, min_qty=5))).min_qty == 5
    assert await bob.next() == ("E", "a 1", 30, 100_0000, "R", 1)
    assert await alice.next() == ("E", "a 1", 30, 100_0000, "A", 1)
    changed = await alice.ask(replace("a 1", "a2", 90, 99_5000))
    assert (changed.token, changed.previous, changed.shares) == ("a2", "a 1", 60)
    price, code = (0, "X") if edition == "0.3" else (99_5000, "D")
    alice.reads_on = True
    assert await alice.ask(replace("a2", "a3", 90, price, display="N")) == ("J", "a3", code)
    alice.reads_on = False
    alice.debug.clear()
    alice.send(cancel("a2", 95), cancel("a2", 80), cancel("a2", 80), modify("a2", "B", 70))
    assert await alice.take(2) == [("C", "a2", 10, "U"), ("M", "a2", "B", 40)]
    await v.admin.correct_trade(1, "error", qty=20)
    await v.admin.bust_trade(1, "error")
    assert await alice.take(2) == [("F", "a2", 20, 100_0000, "", 1, "N"), ("B", "a2", 1, "S")]

    await v.restart_node()
    assert await alice.farewell() == "the node is stopping"
    await v.client("bob").submit_order("ABC", "sell", 5, "99.50")
    again = await v.ouch("alice", session=alice.session, sequence=3 + day_events)
    assert (await again.take(7))[-1] == ("E", "a2", 5, 99_5000, "A", 2)
    assert (again.sequence, again.received[:6]) == (
        3 + day_events,
        alice.received[2 + day_events :],
    )
    latest = await v.ouch("alice", sequence=0)
    assert "another connection" in await again.farewell()
    assert latest.sequence == 10 + day_events
    ignored = enter("a 1", "B", 100), enter("a2", "B", 1), cancel("none")
    assert await latest.ask(*ignored, cancel("a2")) == ("C", "a2", 35, "U")


async def test_rejections_timeouts_and_new_instruments(start):
    v = await start()
    alice = await v.ouch("alice")
    wrong = {
        "S": {"stock": "NEW"},
        "X": {"price": 100_0001},
        "Z": {"shares": 0},
        "D": {"display": "?"},
        "L": {"firm": "NONE"},
        "R": {"cross": "?"},
        "O": {"side": "?"},
    }
    for code, fields in wrong.items():
        assert await alice.ask(enter(code, **fields)) == ("J", code, code)
    for symbol, tick, kind in ("NEW", "0.01", "A"), ("FINE", "0.00001", "J"):
        listed = instrument(symbol, "equity", currency="USD", mic="XLCK", tick_size=tick)
        await v.admin.create_instrument(listed)
        await v.admin.open_session(symbol)
        assert (await alice.ask(enter(symbol, stock=symbol))).kind == kind
    assert (await alice.ask(enter("brief", tif=1))).tif == 1
    assert await alice.next() == ("C", "brief", 10, "T")


async def test_a_lost_or_silent_connection_cancels_its_orders_only(start, loop_clock):
    v = await start()
    await v.client("alice").submit_order("ABC", "buy", 7, "99")
    alice = await v.ouch("alice")
    await alice.ask(enter("a"))
    alice.close()
    again = await v.ouch("alice", sequence=3)
    assert await again.next() == ("C", "a", 10, "Z")
    await again.ask(enter("b"))
    for seconds in (connection.TICK_S, soupbintcp.SILENCE_S):  # the first tick notes the order
        loop_clock.advance(seconds)
        await asyncio.sleep(0.001)
    await eventually(lambda: v.node.core.statistics.open_orders == 1)
    assert [level.qty for level in (await v.admin.order_book("ABC")).bids] == [7]


async def test_a_primary_without_a_lease_takes_no_order_and_lets_go(start, monkeypatch):
    v = await start()
    idle, busy = await v.ouch("alice"), await v.ouch("bob")
    with monkeypatch.context() as patch:
        patch.setattr(connection, "NO_LEASE_S", 0.1)
        patch.setattr(connection, "LINGER_S", 0.1)
        patch.setattr(LocalLog, "may_serve", False)
        if v.node.core.native:  # a replica would have given the loop the end of its lease
            v.node.core.native.review()
        busy.send(enter("b"))
        for client in (idle, busy):
            with pytest.raises((EOFError, ConnectionError)):
                await client.next()
    assert v.node.core.statistics.accepted == 0


async def test_an_isolated_primary_lets_go_at_once(start, monkeypatch):
    client = await (await start()).ouch("alice")
    with monkeypatch.context() as patch:
        patch.setattr(connection, "NO_LEASE_S", 3600)
        patch.setattr(connection, "LINGER_S", 3600)
        patch.setattr(LocalLog, "may_serve", False)
        patch.setattr(LocalLog, "is_cut_off", True)
        with pytest.raises((EOFError, ConnectionError)):
            await client.next()


async def test_a_burst_is_throttled_in_order_and_replays_from_any_number(start, monkeypatch):
    monkeypatch.setattr(stream, "CHECKPOINT_MESSAGES", 50)
    monkeypatch.setattr(connection, "IN_FLIGHT_MAX", 300)
    v = await start(node={"limits": LimitsConfig(member_rate=500), "cpu": CpuConfig("", None, 100)})
    alice = await v.ouch("alice")
    alice.send(*(enter(str(n), tif=0) for n in range(1000)))
    assert [one.token for one in (await alice.take(2000))[::2]] == list(map(str, range(1000)))
    for number in (1, 513, 1026, 2001):
        again = await v.ouch("alice", sequence=number)
        await again.take(2002 - number - len(again.received))
        assert again.received == alice.received[number - 1 :]
    assert (await v.ouch("alice", sequence=2003)).rejected == "S"
    assert (await v.ouch("alice", session="OTHER")).rejected == "S"


async def test_orders_do_not_overtake_those_that_wait_for_the_rate(start, monkeypatch):
    """The rate refuses the first run of orders, and has room again when the second is due."""
    v = await start(node={"limits": LimitsConfig(member_rate=500, session_commands=2)})
    alice, refusals = await v.ouch("alice"), []

    def take(*_):
        refusals.append(Overloaded("RATE_EXCEEDED", "too fast", retry_after_ms=20))
        if len(refusals) <= 2:
            raise refusals[-1]

    monkeypatch.setattr(MemberRates, "take", take)
    monkeypatch.setattr(MemberRates, "take_all", lambda *_: bool(refusals))
    alice.send(*map(enter, "abcd"))
    assert [one.token for one in await alice.take(4)] == list("abcd")


async def test_an_unreadable_session_is_replaced_but_not_resumed(start):
    v = await start()
    alice = await v.ouch("alice")
    alice.send(LOGOUT)
    await alice.farewell()
    (record,) = await v.admin.list_records("ouch.session")
    await v.admin.put_record(record.namespace, record.key, b'{"format": 2}')
    assert (await v.ouch("alice", session=alice.session)).rejected == "S"
    assert (await v.ouch("alice")).session != alice.session


async def test_a_new_trading_day_starts_a_session_with_what_was_missed(start):
    v = await start(cancel_on_disconnect=False)
    alice = await v.ouch("alice")
    alice.send(enter("a"), LOGOUT)
    assert await alice.farewell() == "logged out"
    assert [decode(one).kind for one in alice.received] == ["S", "A"]
    await v.admin.close_session()
    again = await v.ouch("alice")
    assert again.session != alice.session
    assert await again.next() == ("C", "a", 10, "T")


async def test_malformed_frames_end_that_connection_only(start):
    v = await start(connections=2)
    bob = await v.ouch("bob")
    for packet, reason in {
        b"GET / HTTP/1.1": "the limit is 1024",
        b"\0\0": "without a type",
        frame(b""): "unknown OUCH",
        frame(b"Oshort"): "message 'O' has 6 bytes, not 49",
        enter(""): "must be printable",
        cancel("\n"): "must be printable",
        login("alice"): "after login",
    }.items():
        alice = await v.ouch("alice")
        alice.send(packet)
        assert reason in await alice.farewell()
    oldest, early, _ = [await v.ouch() for _ in range(3)]
    assert "too many" in await oldest.farewell()
    early.send(enter("a"))
    assert "before login" in await early.farewell()
    chance = random.Random(1)
    for number in range(20):
        data = bytearray(enter(f"f{number}", tif=0) + replace("f", "g", 1, 1) + cancel("f", 1))
        for _ in range(3):
            data[chance.randrange(len(data))] = chance.randrange(256)
        bob.send(frame(b"", b"R"))
        alice = await v.ouch("alice", sequence=0)
        alice.send(data)
        alice.writer.write_eof()
        assert await alice.farewell() != "internal error"
    for byte in enter("b"):
        bob.send(bytes([byte]))
        await asyncio.sleep(0)
    assert (await bob.next()).kind == "A"


async def test_orders_of_one_turn_keep_their_origins_and_a_throttled_member_delays_no_other(start):
    v = await start(node={"limits": LimitsConfig(member_rate=3)})
    alice, bob, maker = [await v.ouch(name) for name in ("alice", "bob", "mm1")]
    maker.send(*(enter(str(number)) for number in range(200)))
    await maker.take(200)
    alice.send(enter("a"), enter("b"))
    bob.send(enter("a"))
    assert [one.token for one in await alice.take(2)] == ["a", "b"]
    assert (await bob.next()).token == "a"
    maker.send(enter("over"))
    other = await v.ouch("mm2")
    maker.send(enter("still over"))
    assert (await other.ask(enter("a"))).kind == "A"
    core, log = v.node.core, v.node._host._credentials.access_log  # noqa: SLF001
    core.catch_up()
    assert core.statistics.accepted == 204
    origins = {
        (event.log_index, event.first_command_no + offset): event.member
        for event in log.read(0, 999)
        for offset in range(event.command_count)
    }
    await core.feeds.history.settle()
    assert [
        origins[batch.head.log_index, number] == core.directory.member(event.order.member_id).name
        for batch in core.feeds.history.read_from(1, 1 << 30)
        for _, number, event in batch.events
        if isinstance(event, Accepted)
    ] == [True] * 204


async def test_entries_of_other_interfaces_move_the_checkpoint(start, monkeypatch):
    monkeypatch.setattr(stream, "CHECKPOINT_ENTRIES", 5)
    v = await start()
    alice = await v.ouch("alice")
    await alice.ask(enter("a"))
    core, before = v.node.core, v.node.core.last_seq
    for _ in range(5):
        await v.client("alice").submit_order("ABC", "buy", 1, "99")

    def checkpoint():
        ((key, _),) = core.directory.records.items(stream.NAMESPACE, "")
        records = core.directory.records
        return records.decoded_or(
            stream.NAMESPACE, key, stream.OuchSessionRecord, None
        ).checkpoints[-1]

    await eventually(lambda: checkpoint()[1] > before)
    again = await v.ouch("alice", sequence=3, session=alice.session)
    again.send(enter("b"))
    assert [(one.kind, one.token) for one in await again.take(2)] == [("C", "a"), ("A", "b")]


@pytest.mark.parametrize("engine", BUILT_ENGINES)
async def test_a_login_finds_a_reduced_order_behind_many_others(start, monkeypatch, engine):
    monkeypatch.setattr(open_orders, "FIRST_PAGE", 2)
    monkeypatch.setattr(open_orders, "PAGE", 3)
    v = await start(cancel_on_disconnect=False, node={"engine": engine})
    alice = await v.ouch("alice")
    alice.send(*(enter(str(number)) for number in range(9)))
    await alice.take(9)
    await alice.ask(cancel("8", 4))
    again = await v.ouch("alice", sequence=12, session=alice.session)
    done = await again.ask(cancel("8"))
    assert (done.kind, done.token, done.shares) == ("C", "8", 4)
