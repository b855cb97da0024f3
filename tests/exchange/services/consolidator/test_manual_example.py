"""The index that the manual gives for the crypto template."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import pytest

from tests.binance_rig import set_up_crypto
from tests.exchange.services.consolidator.rig import folder, quote, reaches
from tests.perpetual_rig import trade
from tests.service_rig import venue
from tests.waiting import eventually

PAGE = Path(__file__).parents[4] / "docs/venue/perpetuals.md"


@pytest.mark.slow
async def test_the_pair_and_its_perpetual_both_follow_the_index(tmp_path):
    config = tomllib.loads(re.search(r"\[\[consolidator\.indices[^`]*", PAGE.read_text())[0])
    async with venue(folder(tmp_path, "out"), edition=None) as out:
        feed = {"address": out.endpoint, "symbols": {"BTC-USDT": "ABC"}}
        config["consolidator"]["feeds"] = [feed | {"name": name} for name in "ab"]
        async with venue(tmp_path, "consolidator", config=config, demo=False, edition=None) as v:

            async def marks():
                return {row.current_mark for row in await v.admin.marks(["BTC-USDT", "BTC-PERP"])}

            alarms = v.context("consolidator").alarms
            await eventually(lambda: "BTC-PERP is not listed" in alarms.get("mark BTC-PERP", ""))
            await eventually(lambda: "BTC-USDT has no index" in alarms.get("index BTC-USDT", ""))
            await set_up_crypto(v.admin, "0.4")
            await quote(out.client("mm1"), "29399", "29401")
            await reaches(marks, {"29400"})
            await trade(v.client("trader"), v.client("dealer"), "0.1", "29400", "BTC-USDT")
