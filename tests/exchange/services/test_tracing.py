"""Sampled orders reach an OTLP collector as one trace from gateway to answer."""

from __future__ import annotations

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as otlp
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2_grpc as otlp_grpc

from exchange.config.tracing_config import TracingConfig, check_tracing
from exchange.errors import OperatorFault
from exchange.rpc.order_traces import TRACES_PER_S_MAX, OrderTraces
from tests.exchange.services.fix.rig import Trader
from tests.waiting import eventually
from tests.web_rig import web_venue

STAGES = ["queue", "log", "replicate", "match", "reply"]


class Collector(otlp_grpc.TraceServiceServicer):
    def __init__(self):
        self.spans = []

    def Export(self, request, _context):
        for resource in request.resource_spans:
            self.spans += [span for scope in resource.scope_spans for span in scope.spans]
        return otlp.ExportTraceServiceResponse()

    def trace(self, cl_ord_id):
        """Its spans by name, earliest first."""
        spans = sorted(
            self.spans, key=lambda one: (one.start_time_unix_nano, one.end_time_unix_nano)
        )
        ids = {s.trace_id for s in spans for a in s.attributes if a.value.string_value == cl_ord_id}
        return {span.name: span for span in spans if span.trace_id in ids}


@pytest.fixture
def collector():
    made, server = Collector(), grpc.server(ThreadPoolExecutor(1))
    otlp_grpc.add_TraceServiceServicer_to_server(made, server)
    made.url = f"http://127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    server.start()
    yield made
    server.stop(None).wait()


@pytest.mark.slow
async def test_an_order_is_one_trace_from_each_gateway(tmp_path, collector):
    config = {"tracing": {"endpoint": collector.url, "sample": 1}}
    node = {"tracing": TracingConfig(collector.url, 1)}
    async with web_venue(tmp_path, "fix", config=config, node=node) as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await fix.ask("35=D|11=by-fix|55=ABC|54=1|38=1|40=2|44=99", "150=0")
        http = await v.http("alice")
        await http.order("BUY", 1, 99, clientOrderId="by-rest")
        await http.order("BUY", 1, 99, clientOrderId="refused", account="nobody", status=422)
        await v.client("alice").submit_order("ABC", "buy", 1, "99", cl_ord_id="by-grpc")

        for name, root in (("by-fix", "fix D"), ("by-rest", "web NewOrder"), ("by-grpc", None)):
            wanted = {*STAGES, "node NewOrder", *filter(None, [root])}
            await eventually(
                lambda name=name, wanted=wanted: collector.trace(name).keys() == wanted
            )
            spans = collector.trace(name)
            in_node, stages = spans["node NewOrder"], [spans[stage] for stage in STAGES]
            assert in_node.parent_span_id == (spans[root].span_id if root else b"")
            assert {stage.parent_span_id for stage in stages} == {in_node.span_id}
            starts = [stage.start_time_unix_nano for stage in stages]
            ends = [stage.end_time_unix_nano for stage in stages]
            assert [*starts, in_node.end_time_unix_nano] == [in_node.start_time_unix_nano, *ends]
            assert not root or spans[root].start_time_unix_nano < starts[0]
        refused = await eventually(lambda: collector.trace("refused").get("web NewOrder"))
        assert refused.status.code == refused.status.STATUS_CODE_ERROR
        await fix.logout()


def test_the_share_and_the_rate_are_bounded(collector, monkeypatch):
    monkeypatch.setattr("exchange.rpc.order_traces.time.monotonic", lambda: 1.0)
    counts = []
    for share in (0, 0.1, 1):
        traces = OrderTraces(TracingConfig(collector.url, share), "test", "one")
        counts.append(sum(bool(traces.sample("alice", f"o{n}")) for n in range(1000)))
        traces.close()
    assert counts == [0, pytest.approx(100, abs=30), TRACES_PER_S_MAX]


@pytest.mark.parametrize(
    "url", ["http://collector.invalid:4317", "127.0.0.1:4317", "https://[", "https://a"]
)
def test_an_unprotected_or_malformed_endpoint_is_refused(url):
    with pytest.raises(OperatorFault, match=r"tracing\.endpoint"):
        check_tracing(TracingConfig(url))


@pytest.mark.slow
def test_the_sdk_is_not_loaded_unless_tracing_is_on():
    modules = "exchange.node.composition, exchange.services.runtime.hosting.host"
    modules += ", exchange.services.web.app"
    code = f"import sys, {modules}; print([m for m in sys.modules if 'opentelemetry' in m])"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "[]\n"
