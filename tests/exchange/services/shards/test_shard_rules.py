"""The shard rules that `proto/` declares, on a venue of two shards."""

from __future__ import annotations

from exchange.api.v1.latency_service_pb2 import GetFairnessRequest, SetFairnessRequest
from exchange.api.v1.options_pb2 import Rules
from exchange.rpc.catalogue import all_rpcs, rpc_named
from tests.service_rig import refusal
from tests.shard_rig import sharded

SPEED_BUMP = SetFairnessRequest(settings={"speed_bump_us": 350})


async def test_only_the_home_shard_changes_shared_state(tmp_path, monkeypatch):
    async with sharded(tmp_path, demo=False) as rig:
        other = await rig.admin.shard("s2")
        for rpc in all_rpcs():
            if rpc.rules.shard in {Rules.SHARED, Rules.SHARED_ADDITION}:
                assert await refusal(other.call(rpc.request_class())) == "WRONG_SHARD", rpc.name
        assert await refusal(other.call(SPEED_BUMP)) == "WRONG_SHARD"

        await rig.shards["s2"].operator().call(SPEED_BUMP)
        assert (await other.call(GetFairnessRequest())).settings.speed_bump_us == 350

        # A wrong declaration still cannot write what the mirror would overwrite.
        wrong = Rules(permission="market_control", shard=Rules.HOME)
        monkeypatch.setattr(rpc_named("SetFairness"), "rules", wrong)
        assert await refusal(other.call(SPEED_BUMP)) == "WRONG_SHARD"


async def test_a_routing_client_steers_the_cluster_at_its_endpoints(tmp_path):
    async with sharded(tmp_path, demo=False) as rig:
        expected = await refusal(rig.operator(routed=False).transfer_primary(reason="test"))

        assert await refusal(rig.operator().transfer_primary(reason="test")) == expected
        assert expected != "STALE_DIRECTORY"
