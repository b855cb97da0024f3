"""An index sees the trades of one shard, so its constituents stay there."""

from __future__ import annotations

import pytest

from exchange.client import InvalidRequestError, RefusedError
from exchange.model.store.namespaces import INDICES
from tests.shard_rig import sharded
from tests.waiting import eventually


@pytest.mark.slow
async def test_a_constituent_moves_only_after_it_has_left_its_indices(tmp_path):
    async with sharded(tmp_path, "marketdata") as v:
        home = v.admin.pinned("s1")
        await home.define_index("IDX", ["ABC", "BTC-USD"])
        former = await home.get_record(INDICES, "IDX")
        with pytest.raises(RefusedError, match="it is a constituent of IDX"):
            await v.admin.move_symbol("ABC", "s2")
        await home.define_index("IDX", ["BTC-USD"])
        assert (await v.admin.move_symbol("ABC", "s2")).state == "done"
        with pytest.raises(InvalidRequestError, match="ABC left this shard"):
            await home.define_index("IDX", ["ABC", "BTC-USD"])

        await home.put_record(INDICES, "OLD", former.value)  # as an older release left it
        alarms = v.context("marketdata").alarms
        await eventually(lambda: "OLD has a frozen price for ABC" in alarms.get("index", ""))
        await v.admin.move_symbol("ABC", "s1")
        await eventually(lambda: not alarms.get("index"))
