"""Fair access and stage histograms in a running node."""

from __future__ import annotations

import asyncio
import time
from contextlib import closing

import pytest

from exchange.api.v1 import latency_service_pb2 as pb
from exchange.api.v1.latency_service_pb2_grpc import LatencyServiceStub
from exchange.client import new_order
from exchange.config.node_config import OuchConfig
from exchange.native.loop import why_unavailable
from exchange.node.market.telemetry import CoreCollector
from exchange.sequencer.latency import Histogram
from tests.exchange.services.audit.rig import audit_records
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import refusal, venue
from tests.waiting import eventually


async def test_the_bump_survives_a_restart_and_delays_every_path(tmp_path):
    async with venue(tmp_path, "audit", node={"ouch": OuchConfig("127.0.0.1:0")}) as v:
        api = v.admin.api(LatencyServiceStub)
        too_long = pb.SetFairnessRequest(settings={"batch_window_us": 100_001})
        assert await refusal(api.SetFairness(too_long)) == "INVALID_FIELD"
        await api.SetFairness(pb.SetFairnessRequest(settings={"speed_bump_us": 30_000}))
        await v.restart_node()
        await v.client("alice").submit_order("ABC", "buy", 1, "99")
        async with v.client("bob").order_session() as session:
            await session.send([new_order("ABC", "buy", 1, "99") for _ in range(2)])
        with closing(await OuchClient.connect(await ouch_endpoint(v.admin), "mm1")) as ouch:
            assert await ouch.next() == ("S", "S")
            await ouch.ask(enter("a"))

        members = (await api.GetFairness(pb.GetFairnessRequest())).members
        assert [(row.name, row.count) for row in members] == [("alice", 1), ("bob", 2), ("mm1", 1)]
        assert min(row.min_us for row in members) >= 30_000
        *stages, total = (await api.GetLatency(pb.GetLatencyRequest())).stages
        assert sum(stage.mean_us for stage in stages) == pytest.approx(total.mean_us, abs=0.01)
        assert {sum(bucket.count for bucket in stage.buckets) for stage in stages} == {4}
        samples = [x for family in CoreCollector(v.node.core).collect() for x in family.samples]
        queue = {x.labels.get("le"): x.value for x in samples if x.labels.get("stage") == "queue"}
        assert (queue["0.025"], queue["+Inf"]) == (0, 4)

        async def audited():
            found = await audit_records(v.admin, kinds=["accepted"])
            return [one for one in found if one.gateway == "ouch"]

        (record,) = await eventually(audited)
        assert 0 < record.arrival_time.ToNanoseconds() <= record.time.ToNanoseconds()


@pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")
async def test_a_long_query_shows_as_a_stall(tmp_path):
    async with venue(tmp_path) as v:
        core, api = v.node.core, v.admin.api(LatencyServiceStub)

        async def stalled():
            holding = asyncio.ensure_future(core.query(lambda _: time.sleep(0.05)))
            await v.client("alice").submit_order("ABC", "buy", 1, "99")
            await holding
            stalls = (await api.GetLatency(pb.GetLatencyRequest())).stalls
            return [row for row in stalls if row.name == "query" and row.max_us > 10_000]

        (row,) = await eventually(stalled)
        samples = [x for family in CoreCollector(core).collect() for x in family.samples]
    metric = {x.labels.get("le"): x.value for x in samples if x.labels.get("cause") == "query"}
    assert metric["0.01"] < metric["+Inf"] >= row.count


def test_quantiles_are_close_and_within_the_samples():
    histogram = Histogram()
    assert histogram.quantile_ns(0.5) == 0
    for us in range(1, 1001):
        histogram.add(us * 1000, 2)
    assert [histogram.quantile_ns(x) for x in (0.55, 0.99)] == pytest.approx([550e3, 990e3], 0.01)
    histogram.add(10**11, 1)
    assert histogram.quantile_ns(1) == 10**11
