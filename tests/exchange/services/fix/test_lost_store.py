"""A gateway whose SQLite store is older or empty reuses no sequence number."""

from __future__ import annotations

import shutil

import pytest

from cli.local.ports import free_port
from exchange.api.v1.fix_service_pb2 import ResetFixSessionRequest
from exchange.services.fix import buffered_store
from exchange.services.runtime.hosting import runner
from exchange.services.runtime.ipc import directory_lock
from exchange.services.runtime.state import commit_reports
from exchange.services.runtime.state.commit_reports import reported_counts
from tests.exchange.services.fix.rig import Trader, gateway_process
from tests.exchange.services.runtime.test_copied_stores import roll_back, unreported
from tests.exchange.services.runtime.test_lost_commits import has_noticed
from tests.service_rig import venue
from tests.waiting import eventually

ORDER = "35=D|55=@|54=1|38=1|40=2|44=1|11="
PARTIAL = shutil.ignore_patterns("*.partial")


async def must_reset(trader):
    for _ in range(2):
        with pytest.raises(OSError, match="ResetSeqNumFlag"):
            await trader.logon()
    await trader.logon(reset=True)
    await trader.logout()
    await trader.logon()
    await trader.logout()


def put_back(old, folder):
    shutil.rmtree(folder)
    shutil.copytree(old, folder)


@pytest.mark.parametrize(("loss", "has_url"), [("older", False), ("older", True), ("empty", False)])
async def test_sessions_that_a_store_has_lost_must_reset(tmp_path, loss, has_url):
    folder = tmp_path / "services/fix"
    config = {"fix": {"database": f"sqlite:///{folder}/own.sqlite"}} if has_url else {}
    async with venue(tmp_path, "fix", config=config) as v:
        key = await v.api_key("alice")
        early, late, new = (Trader(v.endpoints["fix"], key, name) for name in ("A", "B", "C"))
        await (await early.logon()).logout()
        await v.stop("fix")
        shutil.copytree(folder, tmp_path / "old", ignore=PARTIAL)
        await v.restart("fix")
        assert v.host.runners["fix"].status().healthy
        for trader in (early, late):
            await (await trader.logon()).logout()
        await v.stop("fix")
        put_back(tmp_path / "old", folder)
        if loss == "empty":
            (folder / "store.sqlite").unlink()
        await v.restart("fix")
        await has_noticed(v.host.runners["fix"], "is empty" if loss == "empty" else "went back")
        await v.restart("fix")
        for trader in (early, late):
            await must_reset(trader)
        await (await new.logon()).logout()


@pytest.mark.parametrize("is_lossy", [True, False])
async def test_commits_that_only_the_redo_log_had_are_missed(tmp_path, monkeypatch, is_lossy):
    monkeypatch.setattr(buffered_store, "APPLY_AFTER_S", 1000)
    monkeypatch.setattr(runner, "STANDBY_S", 0.01)
    folder, count = tmp_path / "services/fix", tmp_path / "services/fix.commits"
    async with venue(tmp_path, "fix") as v:
        trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await trader.ask(ORDER + "a", "150=0")
        shutil.copytree(folder, tmp_path / "old", ignore=PARTIAL)
        await trader.logout()
        shutil.copytree(folder, tmp_path / "killed", ignore=PARTIAL)
        at_kill = count.read_bytes()
        with unreported():
            await v.stop("fix")
        roll_back(tmp_path / ("old" if is_lossy else "killed"), folder)
        count.write_bytes(at_kill)
        await v.restart("fix")
        if is_lossy:
            await has_noticed(v.host.runners["fix"])
            await must_reset(trader)
        else:
            assert v.host.runners["fix"].status().healthy
            await (await trader.logon()).logout()


@pytest.mark.parametrize("text", [b"\x01150=0", b"\x0135=5"], ids=["middle", "end"])
async def test_a_damaged_redo_log_raises_the_alarm_and_sessions_reset(tmp_path, monkeypatch, text):
    monkeypatch.setattr(buffered_store, "APPLY_AFTER_S", 1000)
    monkeypatch.setattr(runner, "STANDBY_S", 0.01)
    folder, count = tmp_path / "services/fix", tmp_path / "services/fix.commits"
    async with venue(tmp_path, "fix") as v:
        flushed = count.read_bytes()  # a power cut takes the later counts
        trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await trader.ask(ORDER + "a", "150=0")
        await trader.logout()
        shutil.copytree(folder, tmp_path / "killed", ignore=PARTIAL)
        with unreported():
            await v.stop("fix")
        roll_back(tmp_path / "killed", folder)
        count.write_bytes(flushed)
        content = bytearray((folder / "redo-log").read_bytes())
        content[content.rindex(text)] ^= 1
        (folder / "redo-log").write_bytes(content)
        await v.restart("fix")
        await has_noticed(v.host.runners["fix"])
        await must_reset(trader)
        assert (folder / "redo-log.unreadable").read_bytes() == content


async def test_forgetting_the_newest_session_is_no_loss(tmp_path):
    async with venue(tmp_path, "fix") as v:
        await (await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()).logout()
        await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", forget=True))
        at_kill = (count := tmp_path / "services/fix.commits").read_bytes()
        await v.stop("fix")
        count.write_bytes(at_kill)
        await v.restart("fix")
        assert v.host.runners["fix"].status().healthy


@pytest.mark.slow
async def test_a_killed_gateway_goes_on_unless_its_store_is_replaced(tmp_path):
    port, data = free_port(), tmp_path / "gateway"
    async with venue(tmp_path) as v:
        trader = Trader(f"127.0.0.1:{port}", await v.api_key("alice"))
        for number in range(3):
            async with gateway_process(data, v.endpoint, port):
                await (await trader.logon()).ask(f"{ORDER}{number}", "150=0")
            await trader.ended()
            if number == 1:
                shutil.copytree(data / "fix", tmp_path / "old")
        put_back(tmp_path / "old", data / "fix")
        async with gateway_process(data, v.endpoint, port):
            await must_reset(trader)


@pytest.mark.slow
@pytest.mark.parametrize("kept_running", [False, True])
async def test_a_lost_sites_gateway_is_refused_once_a_copy_has_taken_over(tmp_path, kept_running):
    async with venue(tmp_path, "fix", config={"fix": {"listen": f"127.0.0.1:{free_port()}"}}) as v:
        trader = Trader(v.endpoints["fix"], await v.api_key("alice"))
        await (await trader.logon()).logout()
        await v.stop("fix")
        shutil.copytree(tmp_path / "services/fix", tmp_path / "dr/fix")
        if kept_running:
            await v.restart("fix")
        new = await v.start_services("fix", config={"data_dir": "dr"})
        if not kept_running:
            await v.restart("fix")
        await eventually(lambda: "is stale" in str(v.host.runners["fix"].status().alarms))
        with pytest.raises(ConnectionRefusedError):
            await trader.logon()
        await v.stop("fix")
        await new.stop()
        new = await v.start_services("fix", config={"data_dir": "dr"})
        assert new.runners["fix"].status().healthy
        await new.stop()
        (tmp_path / "services/fix.commits").unlink()
        await v.restart("fix")
        trader.address = v.endpoints["fix"]
        await must_reset(trader)


@pytest.mark.parametrize("is_clone", [False, True])
async def test_a_further_gateway_replaces_none(tmp_path, is_clone):
    async with venue(tmp_path, "fix") as v:
        await v.stop("fix")
        if is_clone:
            shutil.copytree(tmp_path / "services", tmp_path / "second")
        second = await v.start_services("fix", config={"data_dir": "second"})
        await v.restart("fix")
        assert all(host.runners["fix"].status().healthy for host in (v.host, second))


async def test_a_clone_reuses_no_number_that_its_original_has_sent_since(tmp_path, monkeypatch):
    monkeypatch.setattr(commit_reports, "PERIOD_S", 0.02)
    async with venue(tmp_path, "fix") as v:
        trader = Trader(v.endpoints["fix"], await v.api_key("alice"))
        await (await trader.logon()).logout()
        await v.stop("fix")
        shutil.copytree(tmp_path / "services", tmp_path / "clone")
        await v.restart("fix")
        await (await trader.logon()).logout()
        count, records = v.context("fix").stores[0].commits, v.context("fix").records
        await eventually(lambda: count.report in reported_counts(records, "fix").values())
        clone = await v.start_services("fix", config={"data_dir": "clone"})
        trader.address = clone.endpoints["fix"]
        await must_reset(trader)


@pytest.mark.slow
async def test_a_clone_of_a_running_gateway_reuses_no_number(tmp_path):
    port, data = free_port(), tmp_path / "services"
    async with venue(tmp_path, config={"data_dir": "rig"}) as v:
        trader = Trader(f"127.0.0.1:{port}", await v.api_key("alice"))
        async with gateway_process(data, v.endpoint, port):
            await (await trader.logon()).ask(ORDER + "a", "150=0")
            shutil.copytree(data, tmp_path / "old", ignore=PARTIAL)
            await trader.ask(ORDER + "b", "150=0")
        await trader.ended()
        data.rename(tmp_path / "destroyed")
        shutil.copytree(tmp_path / "old", data)
        async with gateway_process(data, v.endpoint, port):
            await must_reset(trader)


async def test_a_clone_needs_no_periodic_report_of_its_original(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        trader = Trader(v.endpoints["fix"], await v.api_key("alice"))
        await (await trader.logon()).logout()
        await v.host.stop()
        shutil.copytree(tmp_path / "services", tmp_path / "clone")
        (tmp_path / "boot_id").write_text("after a reboot")
        monkeypatch.setattr(directory_lock, "BOOT_ID", tmp_path / "boot_id")
        v.host = await v.start_services("fix")
        trader.address = v.endpoints["fix"]
        await (await trader.logon()).logout()
        clone = await v.start_services("fix", config={"data_dir": "clone"})
        trader.address = clone.endpoints["fix"]
        await must_reset(trader)
        await clone.stop()
        clone = await v.start_services("fix", config={"data_dir": "clone"})
        trader.address = clone.endpoints["fix"]
        await (await trader.logon()).logout()
