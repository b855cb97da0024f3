"""The log goes back, and the services that keep trades agree with it afterwards."""

from __future__ import annotations

import json

import pytest
import sqlalchemy as sa

from exchange.client import ClientError
from exchange.model.versions.rules_version import RULES_9
from exchange.node.market.active_rules import ActiveRules
from exchange.services.audit import recorder
from exchange.services.history import writer
from exchange.services.runtime import Service
from tests.exchange.services.audit.rig import audit_records, exctl
from tests.exchange.services.recovery.records import (
    SOURCES,
    check_agreement,
    in_audit,
    in_history,
    notices,
    trades,
)
from tests.service_rig import refusal, venue
from tests.waiting import eventually

ALL = (*SOURCES, "surveillance", "identity", "algos", "orders")
slow = pytest.mark.slow


async def lose_a_tail(tmp_path, url="", *, is_offline=False):
    config = {name: {"database": url} for name in ALL if name not in {"history", "marketdata"}}
    async with venue(tmp_path, *ALL, config=config) as v:
        await trades(v, 2, 1)
        point = v.fork_point()
        await trades(v, 4, 2)
        await check_agreement(v, 6)
        if is_offline:
            await v.host.stop()
        await v.fork(point)
        await trades(v, 6, 3)
        if is_offline:
            v.host = await v.start_services(*ALL, config=config)
        await v.rewound()
        await check_agreement(v, 8)
        await exctl(v, "clearing", "reconcile")

        (fork,) = v.node.core.feeds.history.forks
        aside = tmp_path / f"services/history/before-{fork.first_seq}"
        assert str(aside) in await exctl(v, "service", "list", "-o", "json")
        assert [qty for _, qty in await in_history(v, "--store", aside)] == [1, 1, 2, 2, 2, 2]
        former = sa.text(f"SELECT count(*) FROM clearing_trades_before_{fork.first_seq}")  # noqa: S608
        assert await v.context("clearing").stores[0].rows(former) == [(6,)]
        assert all(one.lag_events < 1000 for one in await v.admin.services())


@pytest.mark.promise("reference/disaster-recovery.md", "Surviving services rewind")
@pytest.mark.parametrize("is_offline", [False, pytest.param(True, marks=slow)])
async def test_every_service_has_the_trades_of_the_new_history(tmp_path, is_offline):
    await lose_a_tail(tmp_path, is_offline=is_offline)


@slow
async def test_a_second_restore_that_undoes_the_first(tmp_path, monkeypatch):
    monkeypatch.setattr(writer, "SEGMENT_BYTES", 1)
    async with venue(tmp_path, *SOURCES) as v:
        await trades(v, 1, 1)
        early = v.fork_point()
        await trades(v, 2, 2)
        late = v.fork_point()
        await trades(v, 1, 3)
        await check_agreement(v, 4)
        for point, count in ((early, 2), (late, 4), (None, 5)):
            await v.fork(point or v.fork_point())
            await trades(v, 1, 4)
            await v.rewound()
            await check_agreement(v, count)
        await exctl(v, "audit", "key", "--out", tmp_path / "keys")
        result = await exctl(v, "audit", "check", "--key", tmp_path / "keys", "-o", "json")
        assert json.loads(result)["forks"].count(" to ") == 3


@slow
async def test_history_undoes_a_lost_bust_and_keeps_an_earlier_correction(tmp_path, monkeypatch):
    monkeypatch.setattr(writer, "SEGMENT_BYTES", 1)
    async with venue(tmp_path, "history") as v:
        await trades(v, 2, 5)
        await v.admin.correct_trade(1, "typo", qty=4)
        point = v.fork_point()
        for trade_id in (1, 2):
            await v.admin.bust_trade(trade_id, "error")
        assert await in_history(v) == []
        await v.fork(point)
        await v.rewound()
        assert await in_history(v) == [(1, 4), (2, 5)]


@slow
async def test_the_audit_trail_keeps_and_marks_what_was_lost(tmp_path):
    keys, head, before, after = (tmp_path / name for name in ("keys", "head", "before", "after"))
    async with venue(tmp_path, "audit") as v:
        await trades(v, 1, 1)
        point = v.fork_point()
        await v.admin.create_member("gone")
        await v.admin.adjust_cash("gone", "gone", "USD", "200", reason="deposit")
        await v.client("bob").submit_order("ABC", "sell", 2, "100")
        await v.client("gone").submit_order("ABC", "buy", 2, "100")
        await v.admin.bust_trade(1, "error")
        await exctl(v, "audit", "key", "--out", keys)
        await exctl(v, "audit", "head", "--out", head)
        await exctl(v, "audit", "receipt", "--trade", 2, "--out", before)
        await v.fork(point)
        await v.admin.create_member("successor")
        await v.rewound()

        assert (await in_audit(v), await in_audit(v, include_lost=True)) == (
            [(1, 1)],
            [(1, 1), (2, 2)],
        )
        sides = await audit_records(v.admin, kinds=["trade"], trade_id=2)
        assert [(one.member, one.lost) for one in sides] == [("gone", True), ("bob", True)]
        await exctl(v, "audit", "check", "--key", keys, "--since", head)

        async def verified(path, code=0):
            return await exctl(v, "audit", "verify", path, "--key", keys, "-o", "json", code=code)

        await exctl(v, "audit", "receipt", "--trade", 2, "--out", after)
        assert "lost" not in json.loads(await verified(before))
        assert json.loads(await verified(after))["lost"] is True
        kept = json.loads(await exctl(v, "audit", "receipt", "--trade", 1))
        assert [one["trade"]["kind"] for one in kept["records"]] == ["trade"]
        before.write_text(json.dumps(json.loads(after.read_text()) | {"records": kept["records"]}))
        assert "FAILS" in await verified(before, code=1)


async def test_audit_check_fails_on_omitted_events(tmp_path, monkeypatch):
    async with venue(tmp_path, "audit") as v:
        await in_audit(v)
        block_of = recorder.AuditBlock.of
        with monkeypatch.context() as patch:
            patch.setattr(recorder.AuditBlock, "of", lambda _, *rest: block_of([], *rest))
            await trades(v, 1, 1)
            await in_audit(v)
        await trades(v, 1, 2)
        await exctl(v, "audit", "key", "--out", keys := tmp_path / "keys")
        assert "are omitted" in await exctl(v, "audit", "check", "--key", keys, code=1)
        assert "are omitted" in await exctl(v, "audit", "check", "--key", keys, "--allow-gaps")


async def test_a_plain_service_starts_over_and_its_old_lease_is_void(tmp_path):
    counts, clients = [], []

    async def count(ctx):
        await ctx.lease()
        clients.append(ctx.client)
        position, state = ctx.load_checkpoint()
        counts.append(int(state or 0))
        ctx.ready()
        async for page in ctx.events(position):
            counts[-1] += sum(batch.head.event_count for batch in page.batches)
            await ctx.save_checkpoint(page.position, b"%d" % counts[-1])

    async with venue(tmp_path, counter=Service(count)) as v:
        point = v.fork_point()
        await v.admin.create_member("gone")
        await v.caught_up()
        await v.fork(point)
        assert await refusal(clients[0].put_record("test", "stale", b"")) == "LEASE_LOST"
        await v.rewound()
        (fork,) = v.node.core.feeds.history.forks
        skipped = fork.first_seq - fork.fork_seq - 1
        await eventually(lambda: counts[-1] == v.node.core.last_seq - skipped)
        assert v.context("counter").directory.member_by_name("gone") is None
        assert f"checkpoint.before-{fork.first_seq}" in notices(v, "counter")


@slow
async def test_without_a_fork_point_services_stop_until_they_are_rebuilt(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_9)
    stopping = ("history", "clearing", "audit", "surveillance")
    async with venue(tmp_path, *stopping, "marketdata", "identity", edition=None) as v:
        await trades(v, 1, 1)
        point, seq = v.fork_point(), v.node.core.last_seq
        await trades(v, 3, 2)
        await v.admin.adjust_cash("alice", "alice", "USD", "1", reason="wire")
        await check_agreement(v, 4)
        await v.admin.emergency_close("makes surveillance store its position")
        stores = [v.context(name).stores[0] for name in ("surveillance", "identity")]
        await eventually(lambda: all(store.position.seq > seq for store in stores))
        await v.fork(point)

        def have_stopped():
            alarms = {one.name: " ".join(one.alarms) for one in v.host.statuses()}
            is_named = all("does not match this market's log" in alarms[one] for one in stopping)
            return is_named and "went back" in alarms["identity"]

        await eventually(have_stopped)
        await trades(v, 6, 3)
        await v.host.stop()
        v.host = await v.start_services(*stopping, "marketdata", "identity")
        await eventually(have_stopped)
        with pytest.raises(ClientError):
            await in_audit(v)
        await v.stop("audit")
        del v.host.runners["audit"]
        for name in ("history", "clearing", "surveillance", "identity"):
            await exctl(v, "service", "rebuild", name, "--yes")
            v.host.runners[name].error = None
        await check_agreement(v, 7, ["history", "clearing", "marketdata"])
