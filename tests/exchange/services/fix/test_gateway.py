"""The fix service beside a real node."""

from __future__ import annotations

import asyncio
import json
import sqlite3
import ssl
import sys
import time
from contextlib import closing

import pytest

from cli.local.ports import free_port
from cli.security import pki
from exchange.api.v1.fix_service_pb2 import GetFixLogRequest, ResetFixSessionRequest
from exchange.client import PermissionDeniedError, new_order
from exchange.protocols.fix import acceptor
from tests.exchange.services.fix.dialogues import BUY, DIALOGUES, play
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.waiting import eventually

ORDER = f"35=D|{BUY}|38=10|44=100|11="


@pytest.fixture
async def v(tmp_path):
    config = {"fix": {"sessions": {"RESERVED": {"member": "bob"}}, "member_sessions_max": 3}}
    config["fix"]["order_age_max_s"] = 300
    config["fix"]["listen"] = f"127.0.0.1:{free_port()}"
    async with venue(tmp_path, "fix", secure=True, config=config) as running:
        yield running


async def trader(v, name="ALICE", *extra, member="alice", **key):
    return await Trader(v.endpoints["fix"], await v.api_key(member, **key), name).logon(*extra)


@pytest.mark.parametrize("dialogue", DIALOGUES)
async def test_dialogue(v, dialogue):
    if dialogue.__name__ == "trade_capture":
        await v.start_services("orders", config={"data_dir": "services-orders"})
    await play(dialogue, await trader(v), v)


async def test_refused_logons_say_why_and_leave_the_session_alone(v):
    fix = await trader(v)
    await fix.logout()
    await trader(v, "A2")
    await trader(v, "A3")
    for key, name, text in (
        ((), "ALICE", "exctl apikey create"),
        ((fix.key[0], "wrong"), "ALICE", "key|token"),
        (await v.api_key("bob"), "ALICE", "another member"),
        (fix.key, "RESERVED", "another member"),
        (fix.key, "A4", "has 3 SenderCompIDs"),
    ):
        with pytest.raises(ConnectionRefusedError, match=text):
            await Trader(fix.address, key, name).logon(reset=True)
    await fix.logon()
    await fix.ask(ORDER + "a", "150=0|34=4")


@pytest.mark.promise("venue/security.md", "Revoking a key ends its FIX session")
async def test_a_read_key_cannot_trade_and_revoking_it_ends_the_session(v):
    fix = await trader(v, scopes=("read",))
    await fix.ask(ORDER + "a", "35=j|380=6|379=a")
    await fix.expect_nothing_more()
    await v.admin.revoke_api_key(fix.key[0])
    assert "key" in await fix.ended()


async def test_reports_go_to_the_entering_session_and_the_members_drop_copy(v):
    first, second = await trader(v), await trader(v, "SECOND")
    copy, bob = (
        await trader(v, "COPY", (9406, "Y")),
        await trader(v, "B", (9406, "Y"), member="bob"),
    )
    ack = await first.ask(ORDER + "a", "150=0")
    await copy.expect(f"17={ack[17]}|11=a")
    await second.ask("35=F|11=b|41=a", "150=4")
    await first.expect("150=4")
    await copy.expect("150=4")
    await v.client("alice").submit_order("ABC", "buy", 1, "99", cl_ord_id="grpc")
    await copy.expect("150=0|11=grpc")
    await copy.ask(ORDER + "c", "35=j|380=6")
    for fix in (first, second, bob):
        await fix.expect_nothing_more()


async def test_cancel_on_disconnect_is_reported_at_the_next_logon(v):
    fix = await trader(v, "ALICE", (8013, "Y"))
    await fix.ask(ORDER + "a", "150=0")
    async with v.admin.watch_book("ABC") as books:
        fix.connection.transport.abort()
        await anext(book async for book in books if not book.bids())
    await fix.logon(reset=True)
    await fix.expect("150=4|11=a|58=CANCEL_ON_DISCONNECT")


async def test_a_restart_keeps_sequences_and_messages(v):
    fix = await trader(v)
    for number in range(3000):
        fix.send(f"{ORDER}{number}")
    for number in range(3000):
        await fix.expect(f"150=0|11={number}")
    await v.restart("fix")
    assert await fix.ended() == "the gateway is stopping"
    await v.client("bob").submit_order("ABC", "sell", 1, "100")
    fix.journal.next_in, fix.exec_ids = 1002, set()
    await fix.logon()
    for number in range(1000, 3000):
        await fix.expect(f"43=Y|11={number}")
    await fix.expect("150=F|11=0")
    await fix.expect_nothing_more()


@pytest.mark.parametrize(("age_s", "outcome"), [(0, "150=0"), (300, "150=8|103=8")])
async def test_an_order_waits_out_an_outage_unless_it_is_stale(v, age_s, outcome):
    fix = await trader(v)
    await fix.ask(ORDER + "a", "150=0")
    await v.stop_node()
    fix.send_again(ORDER + "b", age_s=age_s)
    await v.restart_node()
    await fix.expect(f"11=b|{outcome}")
    assert len(await v.client("alice").list_orders()) == (1 if age_s else 2)


@pytest.mark.slow
async def test_the_id_of_a_long_finished_order_is_still_a_duplicate(v):
    fix = await trader(v)
    await fix.ask(ORDER + "a|59=3", "150=0")
    await fix.expect("150=4")
    async with v.client("bob").order_session() as session:
        done = 0
        while done < 40_000:  # more than the engine keeps
            results = await session.send(new_order("XYZ", "buy", 1) for _ in range(1000))
            done += sum(not result.HasField("fault") for result in results)
    await fix.ask(ORDER + "a|59=3", "150=8|103=6|39=4")
    await fix.ask(ORDER + "a", "150=8|103=6")
    await fix.expect_nothing_more()


async def test_a_position_that_the_exchange_does_not_have_is_announced(v):
    fix = await trader(v)
    await v.stop("fix")
    path = v.path / "services/fix/store.sqlite"
    with closing(sqlite3.connect(path)) as db, db:
        db.execute("UPDATE fix_sessions SET event_seq = 1000000")
    await v.restart("fix")
    await fix.logon()
    await fix.expect("35=B|148=Reports may be missing")
    await fix.ask(ORDER + "a", "150=0")


async def test_idle_connections_cannot_keep_a_member_out(v, monkeypatch):
    monkeypatch.setattr(acceptor, "PENDING_MAX", 4)
    idle = [await asyncio.open_connection(*v.endpoints["fix"].split(":")) for _ in range(6)]
    fix = await trader(v)
    await eventually(lambda: all(reader.at_eof() for reader, _ in idle[:3]))
    fix.connection.transport.write(b"8=FIX.4.4\x019=999999999\x01")
    assert "limit is 65536" in await fix.ended()
    for _, writer in idle:
        writer.close()


async def test_a_client_certificate_logs_on(tmp_path):
    pki.init(tmp_path / "pki", ["gate"])
    pki.issue(tmp_path / "pki", "member", "alice")
    files = {"certificate_file": "gate.pem", "key_file": "gate.key", "client_ca_file": "ca.pem"}
    config = {"tls": {key: f"pki/{name}" for key, name in files.items()}}
    async with venue(tmp_path, "fix", secure=True, config=config) as v:
        fix = Trader(v.endpoints["fix"], ())
        tls = ssl.create_default_context(cafile=tmp_path / "pki/ca.pem")
        with pytest.raises(ConnectionError):
            await fix.logon(tls=tls)
        tls.load_cert_chain(tmp_path / "pki/alice.pem", tmp_path / "pki/alice.key")
        await fix.logon(tls=tls)
        await fix.ask(ORDER + "a", "150=0")
        assert (await v.admin.list_orders())[0].member == "alice"


async def test_a_schedule_ends_refuses_and_resets(tmp_path, monkeypatch):
    offset, real = 0, time.time
    monkeypatch.setattr(time, "time", lambda: real() + offset)
    async with venue(tmp_path, "fix", config={"fix": {"schedule": "08:00-17:00"}}) as v:
        offset = (24 + 9) * 3600 - real() % 86_400
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon(heartbeat_s=0)
        offset += 8 * 3600
        assert "has ended" in await fix.ended()
        with pytest.raises(ConnectionRefusedError, match="08:00-17:00"):
            await fix.logon(reset=True)
        offset += 16 * 3600
        fix.journal.reset()
        await fix.logon()
        await fix.ask(ORDER + "a", "150=0|34=2")


@pytest.mark.slow
async def test_exctl(v):
    async def exctl(*words):
        access = ["--endpoints", v.endpoint, "--token-file", v.path / "root.token"]
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "cli.exctl", *access, "fix", *words, stdout=-1, stderr=-2
        )
        return (await process.communicate())[0].decode()

    fix = await trader(v)
    await fix.ask(ORDER + "a|58=\x1b[2J", "150=0")
    (row,) = json.loads(await exctl("sessions", "-o", "json"))["sessions"]
    assert (row["comp_id"], row["member"], row["connected"]) == ("ALICE", "alice", True)
    log = await exctl("log", "ALICE")
    assert all(text in log for text in ("|554=***|", r"|58=\x1b[2J|", "|150=0|"))
    assert not any(
        fix.key[1].encode() in f.read_bytes() for f in v.context("fix").data_dir.iterdir()
    )
    await exctl("disconnect", "ALICE", "--reason", "bye\x0158=x")
    assert await fix.ended() == "bye 58=x"
    await exctl("reset", "ALICE", "--yes")
    fix.journal.reset()
    await fix.logon()
    await fix.ask(ORDER + "b", "34=2")
    assert "exctl fix sessions" in await exctl("log", "NOPE")
    with pytest.raises(PermissionDeniedError):
        await v.client("bob").call(GetFixLogRequest(comp_id="ALICE"))
    reset = ResetFixSessionRequest(comp_id="ALICE", next_in=50)
    assert (await v.admin.call(reset)).session.next_in == 50
    await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", forget=True))
    await trader(v, member="bob")
