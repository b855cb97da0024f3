"""Daily scoring and the ranked queue, on a live venue with two shards."""

from __future__ import annotations

import json

import pytest

from exchange.api.v1 import surveillance_service_pb2 as pb
from exchange.services.surveillance import daily_scoring
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.surveillance.ring_venue import (
    RING,
    ranked,
    ring_venue,
    start_second_history,
    trade_a_day,
)
from tests.service_rig import select_edition, venue
from tests.waiting import eventually

OWNERS = sorted(f"{name}/{name}" for name in RING)
START = "2000-01-01"
"""The venue's clock is behind the host's, so days are scored again once they have been traded."""


def statuses(page):
    return {case.owner: case.status for case in page.cases}


async def test_a_ring_across_shards_is_ranked_and_closed(tmp_path):
    async with ring_venue(tmp_path, 4) as v:
        for _ in range(4):
            await trade_a_day(v)
        page = await ranked(v, START)
        assert statuses(page) == dict.fromkeys(OWNERS, "open")
        first = page.cases[0]
        assert (first.pattern, sorted(first.symbols)) == ("wash_trade", ["ABC", "XYZ"])
        assert sorted([first.owner, *first.partners]) == OWNERS

        async def drawn():
            return (await v.api.GetCaseCharts(pb.GetCaseChartsRequest(id=first.id))).charts

        charts = await eventually(drawn)
        assert {abs(fill.qty) for chart in charts for fill in chart.fills} == {150}

        nowhere = "--reference", "STOR-1", "--out", tmp_path / "none/case.html"
        await exctl(v, "surveillance", "report", first.id, *nowhere, code=2)
        await exctl(v, "surveillance", "close", first.id, "--reason", "<b>")
        await exctl(v, "surveillance", "close", first.id, "--reason", "<b>", "--with-partners")
        assert not json.loads(await exctl(v, "surveillance", "cases", "-o", "json"))["cases"]
        await exctl(v, "surveillance", "report", first.id, "--out", tmp_path / "case.html")
        assert "&lt;b&gt;" in (tmp_path / "case.html").read_text()


@pytest.mark.slow
async def test_decided_cases_survive_the_loss_of_the_store(tmp_path):
    async with ring_venue(tmp_path, 70) as v:
        for _ in range(4):
            await trade_a_day(v)
        page = await ranked(v, START)
        await exctl(
            v, "surveillance", "close", page.cases[0].id, "--reason", "x", "--with-partners"
        )
        await v.stop("surveillance")
        for path in (tmp_path / "services/surveillance").glob("store.sqlite*"):
            path.unlink()
        await v.restart("surveillance")
        again = await ranked(v)
        assert statuses(again) == dict.fromkeys(OWNERS, "closed")
        assert [case.score for case in again.cases] == [case.score for case in page.cases]


@pytest.mark.slow
async def test_a_closed_case_returns_only_with_new_evidence(tmp_path):
    async with ring_venue(tmp_path, 10) as v:
        for _ in range(4):
            await trade_a_day(v)
        first = (await ranked(v, START)).cases[0]
        await exctl(v, "surveillance", "close", first.id, "--reason", "a test", "--with-partners")
        await trade_a_day(v, ring=False)
        await trade_a_day(v)
        assert statuses(await ranked(v, START)) == dict.fromkeys(OWNERS, "closed")
        for _ in range(4):
            await trade_a_day(v)
        assert statuses(await ranked(v, START)) == dict.fromkeys(OWNERS, "open")
        assert "New evidence up to" in await exctl(v, "surveillance", "show", first.id)


@pytest.mark.promise(
    "back-office/surveillance.md",
    "A day that surveillance could not score raises an alarm until it is scored",
)
@pytest.mark.slow
async def test_a_day_without_a_shards_history_raises_an_alarm_until_it_is_scored(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(daily_scoring, "LOOK_S", 0.1)
    async with ring_venue(tmp_path, 0) as v:
        await v.s2.host.stop()
        await trade_a_day(v)
        v.clock.ns += 3600 * 10**9
        await v.admin.put_record("test", "prod", b"")
        alarms = v.context("surveillance").alarms
        assert "shard s2" in await eventually(lambda: alarms.get("unscored"))
        await start_second_history(v)
        await eventually(lambda: "unscored" not in alarms)


@pytest.mark.slow
async def test_a_change_of_edition_starts_daily_scoring_without_a_restart(tmp_path, monkeypatch):
    monkeypatch.setattr(daily_scoring, "LOOK_S", 0.1)
    async with venue(tmp_path, "surveillance", "history", edition="0.4") as v:

        async def scored_day():
            return (await v.admin.call(pb.ListRankedCasesRequest())).scored_day

        assert not await scored_day()
        await select_edition(v.admin, "0.6")
        await eventually(scored_day)
