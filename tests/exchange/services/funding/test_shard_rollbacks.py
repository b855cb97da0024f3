"""One shard goes back and another does not, so money exists twice or without its cause."""

from __future__ import annotations

import shutil

import pytest

from exchange.client import RefusedError
from exchange.model.store.namespaces import CAUSELESS
from exchange.services.clearing.payout_stops import stop_payouts
from exchange.services.shards import repair
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import ANN, funded
from tests.service_rig import refusal
from tests.shard_rig import sharded

pytestmark = pytest.mark.slow


@pytest.mark.promise("back-office/funding.md", "Money that exists on two shards holds payouts")
@pytest.mark.parametrize("lost", ["a transfer", "a move"])
async def test_nothing_is_paid_after_a_shard_came_back_from_a_disk_snapshot(tmp_path, lost):
    async with funded(tmp_path, rig=sharded) as d:
        v, data, snapshot = d.v, tmp_path / "s2", tmp_path / "snapshot"
        await d.wire("100")
        await d.admin.transfer_to_shard("USD", "60", from_shard="s1", to_shard="s2", **ANN)
        await v.stop_shard("s2")
        shutil.copytree(data, snapshot)
        await v.start_shard("s2")
        await d.review(key := await d.withdraw("10", asset="USD"), "approve")
        if lost == "a transfer":
            await d.review(paid := await d.withdraw("90", asset="USD"), "approve")
            await d.review(paid, "claim")
        else:
            await d.admin.move_symbol("XYZ", "s1")
        await v.stop_shard("s2")
        shutil.rmtree(data)
        snapshot.rename(data)
        await v.start_shard("s2")
        await v.rewound()
        with pytest.raises(RefusedError, match="difference between its shards"):
            await d.review(key, "claim")
        assert await repair.settle(v.operator()) == []
        await d.review(key, "claim")
        assert await d.cash("USD") == ("0" if lost == "a transfer" else "90")


async def test_a_payment_without_a_cause_stops_payouts_until_staff_release_them(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("10", asset="USD"), "approve")
        await stop_payouts(ctx := d.v.context("funding"), {"dividend XYZ"})
        assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        await exctl(d.v, "funding", "release", "venue:restore")
        await stop_payouts(ctx, {"dividend XYZ"})  # as a later rebuild does
        await d.review(key, "claim")
        assert ctx.records.count(CAUSELESS) == 1
