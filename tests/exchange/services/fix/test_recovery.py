"""A gateway whose store lacks a session, or is behind, gets the session's orders from the log."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
import time
from contextlib import closing
from itertools import count

import msgspec
import pytest

from cli.local.ports import free_port
from exchange.api.v1.fix_service_pb2 import GetFixLogRequest, ResetFixSessionRequest
from exchange.client import AsyncClient, OverloadedError
from exchange.client.errors import Fault
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import FIX42
from exchange.services.fix.application.checkpoints import Checkpoint
from exchange.services.fix.application.execution_reports import checkpoint_writer
from exchange.services.fix.config import RESTORED_FILE
from tests.exchange.services.fix.rig import Trader, gateway_process
from tests.exchange.services.test_sharded import bring_up, take_down
from tests.released_build import released_python
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

BID = "35=D|55=ABC|54=1|40=2|38=10|44=100|11="
DROP_COPY = (9406, "Y")
REPEATED, MISSING = "35=B|148=Reports may be repeated", "35=B|148=Reports may be missing"
_disks = count()


async def trader(v, name="ALICE", *extra, member="alice", **options):
    fix = Trader(v.endpoints["fix"], await v.api_key(member), name, **options)
    return await fix.logon(*extra)


async def replace_disk(v, *traders):
    """Go on with an empty data directory at another place, as on a new host."""
    await v.host.stop()
    v.host = await v.start_services("fix", config={"data_dir": f"disk-{next(_disks)}"})
    for one in traders:
        one.address = v.endpoints["fix"]
        one.exec_ids, one.inbox = set(), asyncio.Queue()


async def sell(v, qty, price="100", symbol="ABC"):
    await v.client("bob").submit_order(symbol, "sell", qty, price)


def checkpoints(v):
    records = v.context("fix").records.items(SESSION_SCOPES)
    found = (msgspec.json.decode(record.value, type=Checkpoint) for _, record in records)
    return {one.session.partition(" ")[0]: one for one in found}


async def expect_each(fix, *texts):
    return [await fix.expect(text) for text in texts]


@pytest.mark.promise("reference/fix-operations.md", "A gateway with a new disk delivers the fills")
@pytest.mark.parametrize("edition", [NEWEST_EDITION, "0.2"])
async def test_orders_outlive_the_gateways_disk(tmp_path, edition):
    async with venue(tmp_path, "fix", edition=edition) as v:
        fix = await trader(v)
        first = await fix.ask(BID + "a", "150=0")
        await fix.logout()
        await fix.logon()
        await fix.ask(BID + "b", "150=0")
        await fix.ask("35=G|11=b2|41=b|55=ABC|54=1|40=2|38=10|44=99", "150=5")
        await fix.ask(BID + "bad|59=2", "150=8")
        await v.host.stop()
        await sell(v, 3)
        await replace_disk(v, fix)
        await sell(v, 2)
        with pytest.raises(OSError, match="ResetSeqNumFlag"):
            await fix.logon()
        await fix.logon(reset=True)

        await expect_each(fix, REPEATED, f"97=Y|150=0|11=a|17={first[17]}", "97=Y|150=0|11=b")
        await expect_each(fix, "97=Y|150=5|11=b2|41=b", "97=Y|150=8|11=bad")
        await expect_each(fix, "97=Y|150=F|11=a|32=3", "97=Y|150=F|11=a|32=2")
        await sell(v, 6, "99")
        await expect_each(fix, "97=|150=F|11=a|32=5|39=2", "97=|150=F|11=b2|32=1")
        await fix.ask("35=G|11=b3|41=b2|55=ABC|54=1|40=2|38=8|44=98", "97=|150=5|151=7")
        await fix.ask("35=F|11=c|41=b3|55=ABC|54=1", "97=|150=4|41=b3")
        await eventually(lambda: "from the log" in str(v.host.runners["fix"].status().notices))
        await fix.logout()
        await fix.logon()
        await fix.expect_nothing_more()


def refuse_checkpoints(monkeypatch, times):
    """Let the gateway's next writes of checkpoints fail."""
    put_record, attempts = AsyncClient.put_record, count()

    async def put(client, namespace, *arguments, **options):
        if namespace == SESSION_SCOPES and next(attempts) < times:
            raise OverloadedError(Fault("RESOURCE_EXHAUSTED", "QUEUE_FULL", "the queue is full"))
        return await put_record(client, namespace, *arguments, **options)

    monkeypatch.setattr(AsyncClient, "put_record", put)


@pytest.mark.parametrize("is_first", [True, False])
async def test_an_order_waits_for_a_checkpoint_that_has_failed(tmp_path, monkeypatch, is_first):
    async with venue(tmp_path, "fix", edition="0.2") as v:
        fix = await trader(v)
        earlier = fix if not is_first else await trader(v, "OTHER")
        await earlier.ask("35=D|55=ABC|54=1|40=2|38=10|44=99|11=earlier", "150=0")
        await fix.logout()
        refuse_checkpoints(monkeypatch, 2)
        await (await fix.logon()).ask(BID + "a", "150=0")
        await replace_disk(v, fix)
        await sell(v, 3)
        await (await fix.logon(reset=True)).expect(REPEATED)
        if not is_first:
            await fix.expect("97=Y|150=0|11=earlier")
        await expect_each(fix, "97=Y|150=0|11=a", "97=Y|150=F|11=a|32=3")


async def test_without_checkpoints_a_session_can_only_cancel(tmp_path, monkeypatch):
    config = {"fix": {"order_age_max_s": 1}}
    async with venue(tmp_path, "fix", edition="0.2", config=config) as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await fix.logout()
        refuse_checkpoints(monkeypatch, float("inf"))
        await (await fix.logon()).ask("35=F|11=c|41=a|55=ABC|54=1", "150=4")
        assert "not entered" in (await fix.ask(BID + "b", "150=8"))[58]
        assert not await v.client("alice").list_orders(live_only=True)


async def test_each_session_gets_only_its_own_reports(tmp_path):
    async with venue(tmp_path, "fix") as v:
        long = "L" * 40
        one, two = await trader(v, long + "1"), await trader(v, long + "2", version=FIX42)
        copy, other = await trader(v, "COPY", DROP_COPY), await trader(v, "MM", member="mm1")
        await eventually(lambda: "COPY" in checkpoints(v))
        for fix in one, two, other:
            await fix.ask(BID + "same", "150=0")
        await v.client("alice").submit_order("ABC", "buy", 10, "100", cl_ord_id="api")
        await replace_disk(v, one, two, copy, other)
        await sell(v, 40)
        other.name = one.name
        await (await other.logon(reset=True)).expect_nothing_more()
        await (await trader(v, "NEW")).expect_nothing_more()
        await v.admin.call(ResetFixSessionRequest(comp_id=one.name, forget=True))

        for fix, fill in (one, "150=F|37=1"), (two, "150=2|20=0|37=2"):
            await fix.logon(reset=True)
            await expect_each(fix, REPEATED, "97=Y|150=0", f"97=Y|{fill}")
            await fix.expect_nothing_more()
        await copy.logon(DROP_COPY, reset=True)
        await copy.expect(REPEATED)
        await expect_each(copy, *(f"97=Y|150={kind}|37={n}" for kind in "0F" for n in (1, 2, 4)))
        await copy.expect_nothing_more()


async def confirmed(v, fix, seq):
    """Wait until the session's checkpoint has reached an event."""

    async def has_passed():
        fix.session.send("0", "")
        return checkpoints(v).get(fix.name, Checkpoint()).seq >= seq

    await eventually(has_passed)


async def test_orders_from_before_the_checkpoint_are_reported_and_not_repeated(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(checkpoint_writer, "PERIOD_S", 0.02)
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask("35=D|55=ABC|54=1|40=2|38=1|44=101|11=done", "150=0")
        await sell(v, 1)
        fill = await fix.expect("150=F")
        for request in BID + "a", "35=D|55=XYZ|54=1|40=2|38=10|44=25|111=2|11=iceberg":
            await fix.logout()  # Each order has another order session.
            await (await fix.logon()).ask(request, "150=0")
        await fix.logout()
        (await fix.logon()).send("35=i|117=q|296=1|302=s|304=1|295=1|299=e|55=ABC|132=99|134=5")
        await fix.expect("35=b")
        await confirmed(v, fix, int((await fix.expect("150=0"))[17]))
        await replace_disk(v, fix)
        await (await fix.logon(reset=True)).expect(REPEATED)
        await fix.expect_nothing_more()

        metrics = v.context("fix").metrics
        for _ in range(10):
            await sell(v, 1)
            await fix.expect("97=|150=F|11=a")
        native = metrics.get_sample_value("lockstep_fix_reports_total", {"path": "native"})
        assert bool(native) == bool(NATIVE)
        await sell(v, 1, "99")
        assert (await fix.expect("97=|150=F|31=99"))[11].startswith("q.")
        await sell(v, 1, "25", "XYZ")
        await fix.expect("97=|150=F|11=iceberg|111=2")
        await v.admin.bust_trade(int(fill[527]), "error")
        await fix.expect(f"97=|150=H|11=done|19={fill[17]}")
        await v.admin.close_session()
        await expect_each(fix, "97=|150=C", "97=|150=C")


async def test_a_checkpoint_waits_for_the_client_and_an_idle_one_rests(tmp_path, monkeypatch):
    monkeypatch.setattr(checkpoint_writer, "PERIOD_S", 0.01)
    async with venue(tmp_path, "fix") as v:
        silent, busy = await trader(v, "SILENT"), await trader(v, "BUSY")
        await silent.ask(BID + "a", "150=0")
        await v.client("alice").cancel_order(order_id=1)
        cancel_seq = int((await silent.expect("150=4"))[17])
        for number in range(3):
            await confirmed(v, busy, int((await busy.ask(f"{BID}{number}", "150=0"))[17]))
        assert checkpoints(v)["SILENT"].seq < cancel_seq
        await confirmed(v, silent, cancel_seq)
        rested = checkpoints(v)["SILENT"]
        for number in range(3):  # Several periods pass, with heartbeats only.
            await confirmed(v, busy, int((await busy.ask(f"{BID}x{number}", "150=0"))[17]))
            silent.session.send("0", "")
        assert checkpoints(v)["SILENT"] == rested


async def test_a_logout_confirms_what_earlier_connections_got(tmp_path, monkeypatch):
    monkeypatch.setattr(checkpoint_writer, "LOGOUT_STEP_EVENTS", 1)
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        acknowledged = []
        for name in "ab":
            acknowledged.append(int((await fix.ask(BID + name, "150=0"))[17]))
            await fix.logout()
            await fix.logon()
        await eventually(lambda: checkpoints(v)["ALICE"].seq >= acknowledged[0])
        await replace_disk(v, fix)
        await expect_each(await fix.logon(reset=True), REPEATED, "97=Y|11=b")


@pytest.mark.parametrize("edition", [NEWEST_EDITION, "0.2"])
async def test_a_store_from_a_backup_gets_the_later_orders(tmp_path, edition):
    folder = tmp_path / "services/fix"
    async with venue(tmp_path, "fix", edition=edition) as v:
        fix = await trader(v)
        await fix.ask(BID + "old", "150=0")
        await v.stop("fix")
        shutil.copytree(folder, tmp_path / "backup")
        await v.restart("fix")
        fix.address = v.endpoints["fix"]
        await (await fix.logon()).ask(BID + "new", "150=0")
        await v.stop("fix")
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / "backup", folder)
        (folder / RESTORED_FILE).touch()
        await v.restart("fix")
        fix.address, fix.exec_ids = v.endpoints["fix"], set()
        await expect_each(await fix.logon(reset=True), REPEATED, "97=Y|150=0|11=new")
        await sell(v, 20)
        await expect_each(fix, "97=|150=F|11=old", "97=|150=F|11=new")


async def test_the_answer_to_a_backups_unanswered_request_is_marked_too(tmp_path):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await v.stop("fix")
        shutil.copytree(folder := tmp_path / "services/fix", tmp_path / "backup")
        await v.restart("fix")
        fix.address = v.endpoints["fix"]
        await (await fix.logon()).ask("35=F|11=c|41=none|55=ABC|54=1", "35=9")
        log = await v.admin.call(GetFixLogRequest(comp_id="ALICE"))
        (request,) = (entry.text for entry in log.entries if "|35=F|" in entry.text)
        await v.stop("fix")
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / "backup", folder)
        with closing(sqlite3.connect(folder / "store.sqlite")) as db, db:
            unanswered = msgspec.msgpack.encode({request.replace("|", "\x01"): time.time()})
            db.execute("UPDATE fix_sessions SET unanswered = ?", [unanswered])
        (folder / RESTORED_FILE).touch()
        await v.restart("fix")
        fix.address = v.endpoints["fix"]
        await expect_each(await fix.logon(reset=True), REPEATED, "35=9|97=Y|11=c")
        await fix.expect_nothing_more()


async def test_a_session_moves_between_gateways_with_their_own_stores(tmp_path):
    async with venue(tmp_path, "fix") as v:
        second = await v.start_services("fix", config={"data_dir": "second"})
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        for host, repeated, name in (second, "a", "b"), (v.host, "b", "c"):
            await fix.logout()
            await host.runners["fix"].context.sync()
            fix.address, fix.exec_ids = host.endpoints["fix"], set()
            await expect_each(await fix.logon(reset=True), REPEATED, f"97=Y|11={repeated}")
            await fix.ask(BID + name, "97=|150=0")
        await sell(v, 30)
        await expect_each(fix, *(f"97=|150=F|11={name}" for name in "abc"))


async def test_the_operator_can_set_the_numbers_instead_of_a_reset(tmp_path):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await replace_disk(v, fix)
        with pytest.raises(OSError, match="ResetSeqNumFlag"):
            await fix.logon()
        numbers = {"next_in": fix.journal.next_out - 1, "next_out": fix.journal.next_in}
        await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", **numbers))
        await expect_each(await fix.logon(), REPEATED, "97=Y|150=0|11=a")


async def test_a_forgotten_session_starts_afresh(tmp_path):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", forget=True))
        await (await fix.logon(reset=True)).expect_nothing_more()


async def test_an_unreadable_checkpoint_leaves_the_open_orders_and_a_news(tmp_path):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await v.context("fix").sync()
        ((key, _),) = v.context("fix").records.items(SESSION_SCOPES)
        await v.admin.put_record(SESSION_SCOPES, key, b"\xff")
        await replace_disk(v, fix)
        news = await (await fix.logon(reset=True)).expect(MISSING)
        assert "OrderMassStatusRequest" in news[58]
        await sell(v, 1)
        await fix.expect("97=|150=F|11=a")
        await eventually(lambda: not v.context("fix").records.unreadable)


@pytest.mark.slow
async def test_both_shards_recover_also_a_moved_order_and_after_an_outage(tmp_path):
    async with sharded(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await fix.ask("35=D|55=XYZ|54=1|40=2|38=10|44=25|11=x", "150=0")
        await v.admin.move_symbol("ABC", "s2")
        await fix.expect("150=D|11=a")
        await sell(v, 1, "25", "XYZ")
        await replace_disk(v, fix)
        await take_down(v, "s2", "fix")
        await fix.logon(reset=True)
        assert "shard=s1" in (await fix.expect(REPEATED))[58]
        await fix.expect("97=Y|150=0|11=a")
        await fix.logout()
        await bring_up(v, "s2", "fix")
        assert "shard=s2" in (await (await fix.logon()).expect(REPEATED))[58]
        await expect_each(fix, "97=Y|150=0|11=x", "97=Y|150=D|11=a", "97=Y|150=F|11=x")
        await sell(v, 1)
        await fix.expect("97=|150=F|11=a")
        new = await trader(v, "COPY", DROP_COPY)
        await new.expect_nothing_more()


@pytest.mark.slow
@pytest.mark.parametrize("is_upgraded_first", [False, True])
@pytest.mark.parametrize("edition", ["0.5", "0.2"])
async def test_orders_of_a_released_gateway(tmp_path, edition, is_upgraded_first):
    """Under edition 0.2, only that gateway's store ties an order to its session."""
    port, python = free_port(), released_python("0.5.0")
    async with venue(tmp_path, edition=edition, config={"data_dir": "rig"}) as v:
        fix = Trader(f"127.0.0.1:{port}", await v.api_key("alice"))
        async with gateway_process(tmp_path / "old", v.endpoint, port, python=python) as gateway:
            ack = await (await fix.logon()).ask(BID + "a", "150=0")
            await sell(v, 2)
            fill = await fix.expect("150=F")
            await fix.logout()
            gateway.terminate()
            await eventually(lambda: gateway.poll() is not None)
        if is_upgraded_first:
            v.host = await v.start_services("fix", config={"data_dir": "old"})
            await eventually(lambda: "ALICE" in checkpoints(v))
        await sell(v, 1)
        await replace_disk(v, fix)
        await fix.logon(reset=True)
        if edition == "0.5" or is_upgraded_first:
            await fix.expect(REPEATED)
            if not is_upgraded_first:
                await expect_each(fix, f"97=Y|150=0|17={ack[17]}", f"97=Y|150=F|17={fill[17]}")
            await fix.expect("97=Y|150=F|11=a|32=1")
            await sell(v, 1)
            await fix.expect("97=|150=F|11=a")
        else:
            before, orders = await expect_each(fix, MISSING, MISSING)
            assert "no report from before this logon" in before[58]
            assert "cancel them and enter them again" in orders[58]
            await fix.ask("35=F|11=c|41=a|55=ABC|54=1", "150=4|14=3")
        await fix.expect_nothing_more()
