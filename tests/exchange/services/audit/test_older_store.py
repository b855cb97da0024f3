"""The trail records that its own store went back."""

from __future__ import annotations

import shutil

from tests.exchange.services.audit.rig import audit_records, trade
from tests.service_rig import venue


async def test_an_older_copy_leaves_one_gap_record(tmp_path):
    async with venue(tmp_path, "audit") as v:
        await v.stop("audit")
        shutil.copy(store := tmp_path / "services/audit/store.sqlite", tmp_path / "old")
        await v.restart("audit")
        await trade(v)
        assert await audit_records(v.admin, kinds=["gap"]) == []
        await v.stop("audit")
        shutil.copy(tmp_path / "old", store)
        for _ in range(2):
            await v.restart("audit")
            (gap,) = await audit_records(v.admin, kinds=["gap"])
            assert "the audit store went back" in gap.detail
        assert len(await audit_records(v.admin, kinds=["trade"])) == 2
