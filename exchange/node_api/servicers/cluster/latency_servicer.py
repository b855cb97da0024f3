"""LatencyService: stage histograms and fair access."""

from __future__ import annotations

from itertools import starmap

from msgspec.structs import asdict, replace

from exchange.api.v1 import latency_service_pb2 as pb
from exchange.errors import invalid
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import POLICIES
from exchange.rpc.call import Call
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.sequencer.delay_line import DELAY_US_MAX, SpeedBumpSettings
from exchange.sequencer.latency import BOUNDS_NS, Histogram

POLICY_KEY = "fairness"


def fairness_of(records: Records) -> SpeedBumpSettings:
    """The replicated settings. Raises UnreadableRecord."""
    return records.decoded(POLICIES, POLICY_KEY, SpeedBumpSettings) or SpeedBumpSettings()


class LatencyServicer:
    """The gRPC servicer for order latency histograms and the speed bump's settings."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def GetLatency(self, request: pb.GetLatencyRequest, call: Call) -> pb.GetLatencyResponse:
        """Every stage and cause of stalls, with its buckets."""
        measured = self._core.latencies
        response = pb.GetLatencyResponse(header=response_header(self._core))
        response.start_time.FromNanoseconds(measured.since_ns)
        response.stages.extend(starmap(_with_buckets, measured.stages.items()))
        response.stalls.extend(starmap(_with_buckets, measured.stalls.items()))
        return response

    async def GetFairness(
        self, request: pb.GetFairnessRequest, call: Call
    ) -> pb.GetFairnessResponse:
        """The settings and the members' delays."""
        core = self._core
        rows = await core.feeds.read_scheduler.read(
            _summary(member.name, delays)
            for member_id, delays in list(core.latencies.members.items())
            if (member := core.directory.member(member_id))
        )
        rows.sort(key=lambda row: row.name)
        response = pb.GetFairnessResponse(
            header=response_header(core),
            settings=asdict(fairness_of(core.directory.records)),
            members=rows,
        )
        response.start_time.FromNanoseconds(core.latencies.members_since_ns)
        return response

    async def SetFairness(
        self, request: pb.SetFairnessRequest, call: Call
    ) -> pb.SetFairnessResponse:
        """Change the given settings."""
        given = {field.name: value for field, value in request.settings.ListFields()}
        for name, value in given.items():
            if value > DELAY_US_MAX:
                raise invalid(name, f"{value} is above {DELAY_US_MAX} microseconds")
        known = self._core.directory.records.decoded_or(
            POLICIES, POLICY_KEY, SpeedBumpSettings, SpeedBumpSettings()
        )
        settings = replace(known or SpeedBumpSettings(), **given)
        await write_record(self._core, call, POLICIES, POLICY_KEY, settings)
        return pb.SetFairnessResponse(header=response_header(self._core), settings=asdict(settings))


def _with_buckets(name: str, histogram: Histogram) -> pb.LatencyHistogram:
    row = _summary(name, histogram)
    for bound_ns, count in zip((*BOUNDS_NS, histogram.max_ns), histogram.counts, strict=True):
        if count:
            row.buckets.add(up_to_us=bound_ns / 1000, count=count)
    return row


def _summary(name: str, histogram: Histogram) -> pb.LatencyHistogram:
    row = pb.LatencyHistogram(name=name, count=sum(histogram.counts))
    if row.count:
        row.min_us, row.max_us = histogram.min_ns / 1000, histogram.max_ns / 1000
        row.mean_us = histogram.sum_ns // row.count / 1000
        row.p50_us, row.p99_us, row.p999_us = (
            round(histogram.quantile_ns(share)) / 1000 for share in (0.5, 0.99, 0.999)
        )
    return row
