"""A gateway whose store lacks a session, or is behind, gets its parent orders from the log."""

from __future__ import annotations

import asyncio
import time
from types import SimpleNamespace

import pytest

from cli.local.ports import free_port
from exchange.api.v1.fix_service_pb2 import ResetFixSessionRequest
from exchange.client import AsyncClient, UnavailableError
from exchange.client.calls import service
from exchange.client.calls.service import SERVICE_NOT_RUNNING
from exchange.client.errors import Fault
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.services.fix.application import parent_checkpoints
from exchange.services.fix.application.execution_reports import checkpoint_writer
from exchange.services.fix.application.orders import parent_orders, parent_queue, parent_reports
from tests.exchange.services.algos.rig import Algos
from tests.exchange.services.fix.rig import Trader, gateway_process
from tests.exchange.services.fix.test_recovery import (
    BID,
    MISSING,
    REPEATED,
    confirmed,
    expect_each,
    refuse_checkpoints,
    replace_disk,
    sell,
    trader,
)
from tests.exchange.services.test_sharded import bring_up, take_down
from tests.released_build import released_python
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

TERMS = "55=ABC|54=1|40=2|44=100|847=1001|111=50"
PARENT = f"35=D|{TERMS}|38=10|11="
CANCEL = "35=F|55=ABC|54=1|11=c|41="


async def start_algos(v):
    """On a host of its own, which keeps its disk."""
    await v.start_services("algos", config={"data_dir": "algos"})
    return Algos(v.client("alice"))


async def parent_keys(v):
    await v.context("fix").sync()
    records = v.context("fix").records.items(SESSION_SCOPES)
    return [key for key, _ in records if key.startswith("parent/")]


async def until_one_record(v, fix):
    async def has_one():
        fix.session.send("0", "")
        return len(await parent_keys(v)) == 1

    await eventually(has_one)


def repeats(*reports):
    return [f"97=Y|17={one[17]}|150={one[150]}|11={one[11]}|14={one[14]}" for one in reports]


@pytest.mark.parametrize("edition", [NEWEST_EDITION, "0.2"])
async def test_parent_orders_outlive_the_gateways_disk(tmp_path, edition):
    async with venue(tmp_path, "fix", edition=edition) as v:
        algos = await start_algos(v)
        fix, other = await trader(v), await trader(v, "OTHER")
        ack = await fix.ask(PARENT + "a", "150=0")
        await sell(v, 3)
        fill = await fix.expect("150=F|32=3")
        replaced = await fix.ask(f"35=G|11=b|41=a|{TERMS}|38=12", "150=5")
        await other.ask(PARENT.replace("44=100", "44=90") + "other", "150=0")
        await replace_disk(v, fix)
        await sell(v, 2)
        await algos.until(ack[37], filled_qty="5")

        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(ack, fill, replaced))
        await fix.expect(f"97=|150=F|11=b|37={ack[37]}|32=2|31=100|14=5|151=7")
        await algos.call("PauseParent", parent_id=ack[37])
        await fix.expect("97=|150=9|11=b")
        await fix.ask(f"35=G|11=b2|41=b|{TERMS}|38=14", "97=|150=5|39=1|151=9")
        await fix.ask(CANCEL + "b2", "97=|150=4|41=b2|14=5")
        await fix.logout()
        await (await fix.logon()).expect_nothing_more()


async def test_a_new_key_works_at_once_for_a_service_on_another_host(tmp_path):
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        for number in range(10):
            await (await trader(v, f"NEW{number}")).ask(PARENT + "a", "150=0")


async def test_a_parent_that_ended_meanwhile_is_reported(tmp_path):
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        ack = await fix.ask(PARENT + "a", "150=0")
        await replace_disk(v, fix)
        await sell(v, 10)
        await algos.until(ack[37], state="filled")
        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(ack))
        fill = await fix.expect("97=|150=F|32=10|39=2")
        await replace_disk(v, fix)
        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(ack, fill))
        await fix.expect_nothing_more()


def hang_first_submission(monkeypatch, *, has_arrived):
    """Return an event that is set once the gateway waits for that answer."""
    send, is_stuck = AsyncClient._unary, asyncio.Event()  # noqa: SLF001 - to stop at this call

    async def get_stuck(client, method, request):
        if request.DESCRIPTOR.name != "SubmitParentRequest" or is_stuck.is_set():
            return await send(client, method, request)
        if has_arrived:
            await send(client, method, request)
        is_stuck.set()
        return await asyncio.Future()

    monkeypatch.setattr(AsyncClient, "_unary", get_stuck)
    return is_stuck


def make_requests_stale(monkeypatch):
    monkeypatch.setattr(parent_orders, "time", SimpleNamespace(time=lambda: time.time() + 31))


async def test_a_parent_that_a_crash_left_unanswered_is_acknowledged_however_late(
    tmp_path, monkeypatch
):
    is_stuck = hang_first_submission(monkeypatch, has_arrived=True)
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        fix.send(PARENT + "a")
        await eventually(is_stuck.is_set)
        await v.crash("fix")
        make_requests_stale(monkeypatch)
        await (await fix.logon()).expect("150=0|11=a")
        assert len((await algos.call("ListParents")).parents) == 1


def hide_algos(monkeypatch):
    """No client finds the service until `is_over` is set on the result."""
    find_service, outage = AsyncClient.service, SimpleNamespace(is_over=False, failures=0)

    async def find(client, name, *arguments):
        if name == "algos" and not outage.is_over:
            outage.failures += 1
            raise UnavailableError(
                Fault("UNAVAILABLE", SERVICE_NOT_RUNNING, "algos is not running")
            )
        return await find_service(client, name, *arguments)

    monkeypatch.setattr(AsyncClient, "service", find)
    monkeypatch.setattr(parent_queue, "PATIENCE_S", 0.01)
    return outage


@pytest.mark.parametrize("has_arrived", [True, False])
@pytest.mark.parametrize("loses_disk", [False, True])
async def test_a_parent_in_doubt_waits_for_the_algos_service_and_other_orders_do_not(
    tmp_path, monkeypatch, has_arrived, loses_disk
):
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        await Algos(v.client("bob")).submit("iceberg", 5, limit="99", display_qty="5")
        is_stuck = hang_first_submission(monkeypatch, has_arrived=has_arrived)
        fix.send(PARENT + "a")
        await eventually(is_stuck.is_set)
        await v.context("fix").sync()
        outage = hide_algos(monkeypatch)
        if loses_disk:
            await replace_disk(v, fix)
            await (await fix.logon(reset=True)).expect(REPEATED)
            fix.send(PARENT.replace("35=D", "35=D|97=Y") + "a")
        else:
            await v.crash("fix")
            await fix.logon()
        fix.send(CANCEL + "a")
        await fix.ask(BID + "ordinary", "150=0|11=ordinary")
        await fix.ask("35=F|55=ABC|54=1|11=d|41=ordinary", "150=4|41=ordinary")
        await eventually(lambda: outage.failures > 2)
        outage.is_over = True
        await expect_each(fix, "150=0|11=a", "150=4|41=a")
        await fix.expect_nothing_more()
        assert [one.state for one in (await algos.call("ListParents")).parents] == ["canceled"]


async def test_requests_behind_a_resent_parent_are_bounded_and_go_stale(tmp_path, monkeypatch):
    monkeypatch.setattr(parent_queue, "WAITING_MAX", 2)
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        fix = await trader(v)
        await fix.ask(PARENT + "a", "150=0")
        outage = hide_algos(monkeypatch)
        fix.send(PARENT.replace("35=D", "35=D|97=Y") + "a")
        fix.send(f"35=G|11=b|41=a|{TERMS}|38=12")
        assert "try again" in (await fix.ask(CANCEL + "a", "35=j|379=c|380=4"))[58]
        make_requests_stale(monkeypatch)
        outage.is_over = True
        await fix.expect("150=I|39=0|11=a")
        assert "did not reach" in (await fix.expect("35=9|11=b"))[58]


@pytest.mark.slow
async def test_a_parent_in_doubt_is_not_rejected_while_its_shard_is_down(tmp_path, monkeypatch):
    is_stuck = hang_first_submission(monkeypatch, has_arrived=True)
    async with sharded(tmp_path, "fix") as v:
        await start_algos(v)
        fix = await trader(v)
        fix.send(PARENT.replace("55=ABC", "55=XYZ").replace("44=100", "44=25") + "a")
        await eventually(is_stuck.is_set)
        await v.crash("fix")
        await take_down(v, "s2", "fix")
        await (await fix.logon()).expect("150=0|11=a")
        await bring_up(v, "s2", "fix")


async def test_a_parent_that_is_not_in_doubt_is_rejected_in_an_outage(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        fix = await trader(v)
        hide_algos(monkeypatch)
        for order in (PARENT + "a", PARENT.replace("35=D", "35=D|97=Y") + "b"):
            assert "not running" in (await fix.ask(order, "150=8"))[58]
        assert not await parent_keys(v)


async def test_a_venue_without_the_algos_service_leaves_no_parent_in_doubt(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        monkeypatch.setattr(service, "REGISTRATION_S", 60)
        fix.send(PARENT + "a")
        await eventually(lambda: parent_keys(v))
        await v.crash("fix")
        monkeypatch.setattr(service, "REGISTRATION_S", 0)
        assert "not running" in (await (await fix.logon()).expect("150=8|11=a"))[58]


async def test_a_parent_that_never_arrived_does_not_start_late(tmp_path, monkeypatch):
    is_stuck = hang_first_submission(monkeypatch, has_arrived=False)
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        fix.send(PARENT + "a")
        await eventually(is_stuck.is_set)
        await v.crash("fix")
        make_requests_stale(monkeypatch)
        await (await fix.logon()).expect("150=8|103=8|11=a")
        assert not (await algos.call("ListParents")).parents
        assert not await parent_keys(v)


@pytest.mark.parametrize("has_arrived", [True, False])
async def test_a_disk_is_lost_while_a_parent_is_submitted(tmp_path, monkeypatch, has_arrived):
    is_stuck = hang_first_submission(monkeypatch, has_arrived=has_arrived)
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        fix.send(PARENT + "a")
        await eventually(is_stuck.is_set)
        await replace_disk(v, fix)
        await (await fix.logon(reset=True)).expect(REPEATED)
        fix.send(CANCEL + "a")
        await expect_each(fix, *(["150=0|11=a", "150=4|41=a"] if has_arrived else ["35=9|41=a"]))
        assert len((await algos.call("ListParents")).parents) == has_arrived


async def test_a_parent_is_refused_if_the_log_does_not_take_its_checkpoint(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        algos, fix = await start_algos(v), await trader(v)
        await fix.ask(BID + "ordinary", "150=0")
        refuse_checkpoints(monkeypatch, 1)
        assert "not entered" in (await fix.ask(PARENT + "a", "150=8"))[58]
        assert not (await algos.call("ListParents")).parents
        await fix.ask(PARENT + "a", "150=0")
        refuse_checkpoints(monkeypatch, 1)
        await fix.ask(CANCEL + "a", "150=4")


async def test_a_news_names_a_parent_with_more_reports_than_are_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(parent_checkpoints, "REPORTS_KEPT", 1)
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        fix = await trader(v)
        ack = await fix.ask(PARENT + "a", "150=0")
        canceled = await fix.ask(CANCEL + "a", "150=4")
        await replace_disk(v, fix)
        await fix.logon(reset=True)
        _, news, _ = await expect_each(fix, REPEATED, MISSING, *repeats(canceled))
        assert ack[37] in news[58]


async def test_refused_and_ended_parents_do_not_fill_the_records(tmp_path, monkeypatch):
    monkeypatch.setattr(parent_reports, "ENDED_KEPT", 1)
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        fix = await trader(v)
        await fix.ask(PARENT.replace("847=1001", "847=1000") + "bad", "150=8")
        assert not await parent_keys(v)
        await fix.ask(PARENT + "a", "150=0")
        await fix.ask(CANCEL + "a", "150=4")
        ack = await fix.ask(PARENT + "b", "150=0")
        canceled = await fix.ask(CANCEL.replace("11=c", "11=d") + "b", "150=4")
        await until_one_record(v, fix)
        await replace_disk(v, fix)
        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(ack, canceled), MISSING)


async def test_a_store_that_is_behind_doubles_no_fill_of_a_parent(tmp_path, monkeypatch):
    """One parent ends at the other gateway, and its record goes once the client has the reports."""
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        second = await v.start_services("fix", config={"data_dir": "second"})
        fix = await trader(v)
        ended = await fix.ask(PARENT + "ended", "150=0")
        live = await fix.ask(PARENT.replace("44=100", "44=99") + "live", "150=0")
        await fix.logout()
        await second.runners["fix"].context.sync()
        monkeypatch.setattr(checkpoint_writer, "PERIOD_S", 0.02)
        fix.address, fix.exec_ids = second.endpoints["fix"], set()
        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(ended, live))
        await sell(v, 10)
        await fix.expect("150=F|11=ended|39=2")
        seq = int((await fix.ask(BID + "x|59=3", "150=0"))[17])
        await confirmed(v, fix, seq)
        await fix.expect("150=4|11=x")
        await until_one_record(v, fix)
        await sell(v, 1, "99")
        fill = await fix.expect("150=F|11=live")
        await fix.logout()
        await v.context("fix").sync()
        fix.address, fix.exec_ids = v.endpoints["fix"], set()
        await expect_each(await fix.logon(reset=True), REPEATED, *repeats(fill))
        await expect_each(fix, "97=Y|150=0|11=x", "97=Y|150=4|11=x")
        await sell(v, 2, "99")
        await fix.expect("97=|150=F|11=live|32=2|14=3")


async def test_a_forgotten_session_leaves_no_record_of_a_parent(tmp_path):
    async with venue(tmp_path, "fix") as v:
        await start_algos(v)
        await (await trader(v)).ask(PARENT + "a", "150=0")
        assert await parent_keys(v)
        await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", forget=True))
        assert not await parent_keys(v)


@pytest.mark.slow
async def test_a_parent_of_a_released_gateway_is_checkpointed_at_the_upgrade(tmp_path):
    port, python = free_port(), released_python("0.5.0")
    async with venue(tmp_path, edition="0.5", config={"data_dir": "rig"}) as v:
        await start_algos(v)
        fix = Trader(f"127.0.0.1:{port}", await v.api_key("alice"))
        async with gateway_process(tmp_path / "old", v.endpoint, port, python=python) as gateway:
            await (await fix.logon()).ask(PARENT + "a", "150=0")
            await sell(v, 3)
            await fix.expect("150=F|32=3")
            await fix.logout()
            gateway.terminate()
            await eventually(lambda: gateway.poll() is not None)
        v.host = await v.start_services("fix", config={"data_dir": "old"})
        await eventually(lambda: len(list(v.context("fix").records.items(SESSION_SCOPES))) == 2)
        await replace_disk(v, fix)
        await sell(v, 2)
        await expect_each(await fix.logon(reset=True), REPEATED, "97=|150=F|11=a|32=2|14=5")
