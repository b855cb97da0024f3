"""The audit service beside a real node, through gRPC and exctl."""

from __future__ import annotations

import asyncio
import json
import sqlite3
from base64 import b64decode
from contextlib import closing

import pytest

from exchange.config.node_config import ClockConfig
from exchange.node.process import clock_health
from exchange.rpc.access import access_log
from exchange.services.audit import integrity, recorder
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.search import KINDS, AuditSearch
from exchange.services.runtime import Context, Shard
from exchange.services.runtime.access import access_events
from tests.exchange.services.audit.rig import audit_records, exctl, trade
from tests.service_rig import refusal, venue
from tests.waiting import TIMEOUT_S, eventually


@pytest.fixture
async def v(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    async with venue(tmp_path, "audit", secure=True) as running:
        await trade(running, cl_ord_id="algo:TWAP7:1")
        yield running


@pytest.mark.promise("venue/security.md", "Staff actions are recorded")
async def test_records_say_who_did_what_from_where(v):
    await trade(v, "0.5", "60000", "BTC-USD")
    await exctl(v, "halt", "XYZ", "--reason", "news pending", "--yes")
    assert await refusal(v.client(token="wrong").list_members())
    await eventually(lambda: audit_records(v.admin, kinds=["refusal"]))
    entered, filled = await audit_records(v.admin, order_id=2)
    assert (entered.kind, entered.account, entered.algo_id) == ("accepted", "alice", "TWAP7")
    assert (entered.principal, entered.address, entered.gateway) == ("alice", "127.0.0.1", "grpc")
    assert (filled.trade_id, filled.side, filled.qty, filled.price) == (1, "BUY", "10", "100.25")
    passive = await audit_records(v.admin, member="bob", symbol="btc-usd")
    assert [(r.kind, r.qty, r.principal) for r in passive] == [
        ("accepted", "0.5", "bob"),
        ("trade", "0.5", ""),
    ]
    (halt,) = await audit_records(v.admin, symbol="XYZ", start_time=filled.time, principal="root")
    assert halt.detail == 'phase=HALTED previous=CONTINUOUS reason="news pending"'
    assert not await audit_records(v.admin, kinds=["trade"], end_time=filled.time)
    assert "TWAP7" in await exctl(v, "audit", "trail", "--cl-ord-id", "algo:TWAP7:1")


async def test_the_clock_error_bound_is_recorded(tmp_path, monkeypatch):
    monkeypatch.setattr(clock_health, "read_error_ns", lambda _: 4200)
    async with venue(tmp_path, "audit", node={"clock": ClockConfig("ptp")}) as v:
        reading, *_ = await eventually(lambda: audit_records(v.admin, kinds=["clock"]))
        assert reading.detail == "ptp: error bound 4200 ns"
        assert reading in await audit_records(v.admin)


async def test_bad_requests_are_refused(v):
    assert await refusal(audit_records(v.client("alice"))) == "OPERATOR_REQUIRED"
    assert await refusal(audit_records(v.admin, member="nobody")) == "NOT_FOUND"
    for bad in ({"kinds": ["trad"]}, {"page_token": "x"}, {"page_size": 1001}):
        assert await refusal(audit_records(v.admin, **bad)) == "INVALID_FIELD"
    assert "trade 9 is not" in await exctl(v, "audit", "receipt", "--trade", 9, code=1)


@pytest.mark.slow
async def test_restarts_and_paging_lose_and_repeat_nothing(v, monkeypatch):
    await eventually(lambda: audit_records(v.admin, kinds=["clock"]))
    await v.stop("audit")
    await trade(v)
    await v.restart("audit")
    await v.restart_node()
    await trade(v)
    await v.caught_up()
    events = KINDS[: KINDS.index("login")]
    records = await audit_records(v.admin, kinds=events)
    once = [r.seq for r in records if (r.kind, r.side) != ("trade", "SELL")]
    assert once == list(range(1, len(once) + 1))
    assert [r.trade_id for r in records if r.kind == "trade"] == [1, 1, 2, 2, 3, 3]
    monkeypatch.setattr(AuditSearch.page, "__defaults__", (0,))
    for step in (1, -1):
        paged = await audit_records(v.admin, kinds=events, page_size=3, newest_first=step < 0)
        assert paged[::step][: len(records)] == records


async def test_missed_events_precede_the_access_records_of_a_new_run(v, monkeypatch):
    """The events lose the race: if the access log is read already, they wait until it is stored."""
    read_events, read_access = Shard.events, Context.access_messages
    reads_access, is_refusal_stored = asyncio.Event(), asyncio.Event()

    def access_messages(ctx, after):
        reads_access.set()
        return read_access(ctx, after)

    async def late_events(shard, *arguments, **options):
        await asyncio.sleep(0)  # the recorder's other tasks start
        if reads_access.is_set():
            await is_refusal_stored.wait()
        async for page in read_events(shard, *arguments, **options):
            yield page

    home = v.context("audit").home
    await v.stop("audit")
    await trade(v)
    assert await refusal(v.client(token="wrong").list_members())
    last_seq = (await v.admin.status()).last_seq
    await eventually(lambda: home.heard_seq >= last_seq)
    monkeypatch.setattr(recorder, "FRESH_S", TIMEOUT_S)
    monkeypatch.setattr(recorder.AuditRecorder, "catch_up", recorder.AuditRecorder.flush)
    monkeypatch.setattr(Shard, "events", late_events)
    monkeypatch.setattr(Context, "access_messages", access_messages)
    await v.restart("audit")
    await eventually(lambda: audit_records(v.admin, kinds=["refusal"]))
    is_refusal_stored.set()
    await v.caught_up()

    records = await audit_records(v.admin, kinds=["trade", "refusal"])
    assert [record.kind for record in records] == ["trade"] * 4 + ["refusal"]


async def test_a_search_waits_for_origins_that_arrive_after_their_events(v, monkeypatch):
    monkeypatch.setattr(access_events, "RESUBSCRIBE_S", 2.0)
    monkeypatch.setattr(recorder, "FRESH_S", 30.0)
    await v.restart_node()
    await trade(v)
    await v.caught_up()
    accepted = await audit_records(v.admin, kinds=["accepted"])
    assert [r.principal for r in accepted[-2:]] == ["bob", "alice"]


@pytest.mark.slow
async def test_lost_access_events_leave_a_gap_record(tmp_path, monkeypatch):
    monkeypatch.setattr(access_log, "EVENTS_MAX", 4)
    async with venue(tmp_path, "audit") as v:
        gap, *_ = await eventually(lambda: audit_records(v.admin, kinds=["gap"]))
        assert "overflowed" in gap.detail


async def test_a_receipt_proves_one_trade_across_a_rotation(v):
    await trade(v, cl_ord_id="another-order")
    (v.path / "keys").write_text(await exctl(v, "audit", "key"), "utf-16")
    await exctl(v, "audit", "rotate")
    await exctl(v, "audit", "receipt", "--trade", 1, "--out", "receipt")
    verify = ("audit", "verify", "receipt", "--key", "keys", "-o", "json")
    shown = json.loads(await exctl(v, *verify))
    assert (shown["symbol"], shown["price"], shown["buyer"]) == ("ABC", "100.25", "alice/alice")
    text = (v.path / "receipt").read_text()
    (record,) = json.loads(text)["records"]
    assert b"another-order" not in b64decode(record["leaf"])
    signatures = json.loads(text)["head"]["signatures"].values()
    for value in ("100.25", record["leaf"], record["path"][0], *signatures, "{"):
        changed = ("3" if value[0] == "2" else "2") + value[1:]
        (v.path / "receipt").write_text(text.replace(value, changed))
        assert "FAILS verification" in await exctl(v, *verify, code=1)
    await v.admin.bust_trade(1, "error")
    await exctl(v, "audit", "receipt", "--trade", 1, "--out", "receipt")
    assert json.loads(await exctl(v, *verify))["kind"] == "trade_busted"


@pytest.mark.slow
async def test_days_are_sealed_into_a_chain_of_segments(v, monkeypatch):
    await exctl(v, "audit", "key", "--out", "keys")
    await exctl(v, "audit", "head")
    for day in ("2100-01-01", "2100-01-02"):
        monkeypatch.setattr(recorder, "today", lambda day=day: day)
        await trade(v)
        await exctl(v, "audit", "head")
    assert "2100-01-02" in await exctl(v, "audit", "seal")
    first, second, third = sorted((v.context("audit").data_dir / "segments").iterdir())
    assert second.name in await exctl(v, "audit", "segments")
    assert not first.stat().st_mode & 0o222
    verify = ("audit", "verify", "--key", "keys")
    await exctl(v, *verify, first, second, third)
    assert "starts at record" in await exctl(v, *verify, first, third, code=1)


@pytest.mark.slow
async def test_a_history_rewritten_with_the_real_keys_is_exposed(v):
    await exctl(v, "audit", "key", "--out", "keys")
    await exctl(v, "audit", "head", "--out", "old")
    size = json.loads((v.path / "old").read_text())["head"]["size"]
    against_old = ("--key", "keys", "--since", "old")
    folder = v.context("audit").data_dir
    for code in (0, 1):
        await trade(v)
        await exctl(v, "audit", "head", "--since-size", size, "--out", "new")
        for verb in (["check"], ["verify", "new"]):
            assert ("rewritten" in await exctl(v, "audit", *verb, *against_old, code=code)) == code
        await v.stop("audit")
        for path in folder.glob("store.sqlite*"):
            path.unlink()
        await v.restart("audit")


@pytest.mark.slow
async def test_changes_to_the_database_are_found(v):
    await exctl(v, "audit", "key", "--out", "keys")
    check = ("audit", "check", "--key", "keys")
    await exctl(v, *check)

    def forged(data):
        block = AuditBlock.unpack(data)
        block.raw_batches = [raw.replace(b"TWAP7", b"TWAP8") for raw in block.raw_batches]
        return block.pack()

    path = v.context("audit").data_dir / "store.sqlite"
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.create_function("forged", 1, forged)
        db.execute("UPDATE audit_blocks SET data = forged(data)")
        assert "altered" in await exctl(v, *check, code=1)
        assert "was changed" in await exctl(v, "audit", "receipt", "--trade", 1, code=1)
        db.execute("DELETE FROM audit_index")
        assert "search index" in await exctl(v, *check, code=1)
    assert "integrity" in v.context("audit").alarms


async def test_the_integrity_alarm_lasts_until_the_trail_verifies(v, monkeypatch):
    monkeypatch.setattr(integrity, "RECHECK_S", 0.02)
    await exctl(v, "audit", "receipt", "--trade", 1)
    with closing(sqlite3.connect(v.context("audit").data_dir / "store.sqlite")) as db:
        first, data = db.execute("SELECT first, data FROM audit_blocks ORDER BY first").fetchone()
        with db:
            db.execute("UPDATE audit_blocks SET data = x'00' WHERE first = ?", [first])
        assert await refusal(audit_records(v.admin)) == "FAILED_PRECONDITION"
        await eventually(lambda: integrity.DAMAGED in v.context("audit").stores[0].marks)
        await v.restart("audit")
        await asyncio.sleep(5 * integrity.RECHECK_S)
        assert "integrity" in v.context("audit").alarms
        with db:
            db.execute("UPDATE audit_blocks SET data = ? WHERE first = ?", [data, first])
    await eventually(lambda: "integrity" not in v.context("audit").alarms)
    assert integrity.DAMAGED not in v.context("audit").stores[0].marks


async def test_the_events_of_rules_10_are_in_displayed_units(v):
    await exctl(v, "marks", "set", "ABC", "--mark", "100.5")
    await exctl(v, "matching", "set", "ABC", "--limit-band-bp", "500")
    await exctl(v, "margin", "set-terms", "ABC", "--initial-amount=5", "--maintenance-amount=2.5")
    await exctl(v, "cash", "owe", "bob", "bob", "USD", "-2.5", "--name", "div", "--reason", "short")
    await exctl(v, "runaway", "set", "bob", "--currency=USD", "--window=1h", "--max-notional=1000")
    await trade(v)
    await eventually(lambda: audit_records(v.admin, kinds=["runaway_alert"]))

    own = {row.kind: row.detail for row in await audit_records(v.admin, member="bob")}
    kinds = ["mark_changed", "price_band_changed", "margin_terms_changed"]
    listed = {r.kind: r.detail for r in await audit_records(v.admin, symbol="ABC", kinds=kinds)}
    assert "max_notional=1000 " in own["runaway_limits_changed"]
    assert (
        "measure=NOTIONAL tripped=1 limit=1000 currency=USD reached=1002.5" in own["runaway_alert"]
    )
    assert "amount=-2.5" in own["obligation_changed"]
    assert "mark_price=100.5" in listed["mark_changed"]
    assert "low=95.24 high=105.26" in listed["price_band_changed"]
    assert "maintenance_amount=2.5" in listed["margin_terms_changed"]
