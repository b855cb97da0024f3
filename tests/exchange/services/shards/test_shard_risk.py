"""Margin tables, runaway limits and rules versions on a venue with shards."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from exchange.client.messages import MarginTerms, Mark, RunawayLimits
from exchange.node.market.active_rules import ActiveRules
from tests.shard_rig import sharded


def terms(symbol, maintenance_bp=5000):
    return MarginTerms(symbol=symbol, initial_bp=7000, maintenance_bp=maintenance_bp)


async def test_a_table_over_two_shards_is_applied_whole_or_not_at_all(tmp_path):
    async with sharded(tmp_path) as venue:
        admin = venue.operator()
        with pytest.raises(ClientError, match=r"terms\[XYZ\].maintenance_bp"):
            await admin.set_margin_terms([terms("ABC"), terms("XYZ", 9000)])
        assert await admin.margin_terms() == []
        await admin.set_margin_terms([terms("XYZ")])
        for is_retry in (False, True):
            answer = await admin.set_margin_terms([terms("ABC"), terms("XYZ")], request_id="a")
            assert answer.poss_dup == is_retry
        assert await admin.margin_terms() == [terms("ABC"), terms("XYZ")]
        marks = [Mark(symbol=symbol, mark_price="7") for symbol in ("ABC", "XYZ")]
        await admin.set_marks(marks, 10**11)
        assert [row.current_mark for row in await admin.marks(["ABC", "XYZ"])] == ["7", "7"]


async def test_every_shard_gets_the_runaway_limits_and_counts_alone(tmp_path):
    async with sharded(tmp_path) as venue:
        limits = RunawayLimits(member="alice", window_ns=10**11, max_rejections=10)
        await venue.admin.set_runaway_limits(limits)
        assert (await venue.client("alice").submit_order("XYZ", "buy", 1, "25.0001")).is_rejected
        rows = await venue.admin.runaway_limits()
        assert [(row.shard, row.rejections) for row in rows] == [("s1", 0), ("s2", 1)]
        await venue.admin.set_runaway_limits(RunawayLimits(member="alice"))
        assert await venue.admin.runaway_limits() == []


async def test_a_shard_on_older_rules_refuses_new_commands_and_symbols(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 9)
    async with sharded(tmp_path, edition=None) as venue:
        admin = venue.admin
        await (await admin.shard("s1")).upgrade_rules()
        with pytest.raises(
            ClientError, match="needs rules version 10 and this market runs version 9"
        ):
            await admin.set_margin_terms([terms("ABC"), terms("XYZ")])
        assert await admin.margin_terms() == []
        with pytest.raises(ClientError, match="exctl cluster upgrade --shard s2"):
            await admin.move_symbol("ABC", "s2")
        await (await admin.shard("s2")).upgrade_rules()
        await admin.set_margin_terms([terms("ABC")])
        await admin.move_symbol("ABC", "s2")
        assert await (await admin.shard("s2")).margin_terms() == [terms("ABC")]
