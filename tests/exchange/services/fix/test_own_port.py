"""A test's gateway keeps its address over a restart, whatever other tests start meanwhile."""

from __future__ import annotations

from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue


async def test_another_venue_does_not_take_the_port_of_a_stopped_gateway(tmp_path):
    async with venue(tmp_path / "own", "fix") as v:
        trader = Trader(v.endpoints["fix"], await v.api_key("alice"))
        await v.stop("fix")
        async with venue(tmp_path / "other", "fix", config={"fix": {"comp_id": "X"}}, demo=False):
            await v.restart("fix")
            await (await trader.logon()).logout()
