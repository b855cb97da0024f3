"""A session offline beyond the nodes' retention gets a News only if it may lack reports."""

from __future__ import annotations

from exchange.services.fix.application.execution_reports import quiet_ranges
from exchange.services.fix.store import SessionStore
from tests.exchange.services.fix.test_recovery import BID, DROP_COPY, MISSING, sell, trader
from tests.service_rig import venue
from tests.waiting import eventually


async def pass_time(v):
    """Another member trades. Returns an event that comes after all earlier ones."""
    await v.client("mm1").submit_order("XYZ", "buy", 1, "25")
    return (await v.admin.status()).last_seq


async def forget(node, before_seq):
    history = node.core.feeds.history
    await eventually(lambda: history.last_seq >= before_seq)
    await history.settle()
    while await history.forget_some(before_seq):
        pass


async def scan(v, monkeypatch, *traders):
    """Restart the gateway, and wait for the scan of its start."""
    scanned, put_note = set(), SessionStore.put_note

    def put(store, comp_id, *arguments):
        put_note(store, comp_id, *arguments)
        scanned.add(comp_id)

    await v.stop("fix")
    monkeypatch.setattr(quiet_ranges, "OFFLINE_S", 0)
    monkeypatch.setattr(SessionStore, "put_note", put)
    await v.restart("fix")
    await eventually(lambda: scanned >= {one.name for one in traders})
    for one in traders:
        one.address = v.endpoints["fix"]


async def test_only_sessions_with_reports_in_the_dropped_events_get_the_news(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        idle, filled = await trader(v, "IDLE"), await trader(v, "FILLED")
        copy = await trader(v, "COPY", DROP_COPY)
        idle_copy = await trader(v, "IDLE_COPY", DROP_COPY, member="mm2")
        await copy.logout()
        await idle.ask(BID + "gone|59=3", "150=0")
        await idle.expect("150=4")
        await filled.ask(BID + "a", "150=0")
        for fix in idle, filled, idle_copy:
            await fix.logout()
        await pass_time(v)
        await sell(v, 1)
        await pass_time(v)
        seq = await pass_time(v)
        await scan(v, monkeypatch, idle, filled, copy, idle_copy)
        await forget(v.node, seq)

        await (await idle.logon()).expect_nothing_more()
        await (await idle_copy.logon(DROP_COPY)).expect_nothing_more()
        assert "may have missed" not in str(v.host.runners["fix"].status().notices)
        await (await filled.logon()).expect(MISSING)
        await (await copy.logon(DROP_COPY)).expect(MISSING)


async def test_a_bust_needs_no_open_order(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await sell(v, 10)
        fill = await fix.expect("150=F|39=2")
        await fix.logout()
        await v.admin.bust_trade(int(fill[527]), "error")
        await pass_time(v)
        seq = await pass_time(v)
        await scan(v, monkeypatch, fix)
        await forget(v.node, seq)
        await (await fix.logon()).expect(MISSING)


async def test_events_after_the_last_scan_are_not_known_to_be_quiet(tmp_path, monkeypatch):
    async with venue(tmp_path, "fix") as v:
        fix = await trader(v)
        await fix.ask(BID + "a", "150=0")
        await fix.logout()
        await pass_time(v)
        await scan(v, monkeypatch, fix)
        await sell(v, 1)
        await pass_time(v)
        await forget(v.node, await pass_time(v))
        await (await fix.logon()).expect(MISSING)
