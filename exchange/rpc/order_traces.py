"""OpenTelemetry traces of sampled orders. Imported only if `tracing.endpoint` is set.

Orders travel in batches, which have no place for a trace context. So every process derives the
trace id and the sampling decision from the member's name and the client order id.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from collections.abc import Iterable, Mapping

from opentelemetry import trace
from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.grpc.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.sdk.trace.id_generator import IdGenerator
from opentelemetry.sdk.trace.sampling import ALWAYS_ON

from exchange.config.tracing_config import TracingConfig

TRACES_PER_S_MAX = 200
"""Members choose their order ids, and could pick ones that are always sampled."""

EXPORT_S = 2.0
DELAY_MS = 500

Attributes = Mapping[str, str | int]
Stage = tuple[str, int, int]
"""Name, start and end."""


class _Ids(IdGenerator):
    """An OpenTelemetry id generator that gives the next span the ids that were set for it."""

    trace_id = span_id = 0

    def generate_trace_id(self) -> int:
        return self.trace_id

    def generate_span_id(self) -> int:
        chosen, self.span_id = self.span_id, 0
        return chosen or secrets.randbits(64) | 1


class OrderTraces:
    """Records OpenTelemetry spans of sampled orders, and exports them from a thread.

    Times are Unix nanoseconds.

    Event loop thread only, except for `close`.
    """

    def __init__(self, config: TracingConfig, service: str, instance: str) -> None:
        self._threshold = int(config.sample * (1 << 64))
        self._ids = _Ids()
        self._second = self._taken = 0
        about = {"name": service, "instance.id": instance}
        resource = Resource.create({f"service.{key}": value for key, value in about.items()})
        self._provider = TracerProvider(
            ALWAYS_ON, resource, shutdown_on_exit=False, id_generator=self._ids
        )
        exporter = OTLPSpanExporter(config.endpoint, timeout=EXPORT_S)
        self._provider.add_span_processor(
            BatchSpanProcessor(exporter, schedule_delay_millis=DELAY_MS)
        )
        self._tracer = self._provider.get_tracer("lockstep")

    def sample(self, member: str, cl_ord_id: str) -> int:
        """The trace id of a command; 0 if it is not traced."""
        digest = hashlib.sha256(f"{member}/{cl_ord_id}".encode(errors="replace")).digest()
        if not cl_ord_id or int.from_bytes(digest[8:16]) >= self._threshold:
            return 0
        if (second := int(time.monotonic())) != self._second:
            self._second, self._taken = second, 0
        self._taken += 1
        return int.from_bytes(digest[:16]) if self._taken <= TRACES_PER_S_MAX else 0

    def gateway(
        self, name: str, member: str, cl_ord_id: str, start_ns: int, problem: str = ""
    ) -> None:
        """Record the root span of a request that a gateway is answering now, if it is sampled."""
        if trace_id := self.sample(member, cl_ord_id):
            self._ids.trace_id, self._ids.span_id = trace_id, _root_id(trace_id)
            attributes = {"lockstep.member": member, "lockstep.cl_ord_id": cl_ord_id}
            span = self._tracer.start_span(
                name, Context(), trace.SpanKind.SERVER, attributes, start_time=start_ns
            )
            if problem:
                span.set_status(trace.StatusCode.ERROR, problem)
            span.end()

    def node(
        self,
        trace_id: int,
        whole: Stage,
        stages: Iterable[Stage],
        attributes: Attributes,
        *,
        has_gateway: bool,
    ) -> None:
        """Record a command's time in the primary, under its gateway's span if it has one."""
        self._ids.trace_id, parent = trace_id, Context()
        if has_gateway:
            flags = trace.TraceFlags(trace.TraceFlags.SAMPLED)
            root = trace.SpanContext(
                trace_id, _root_id(trace_id), is_remote=True, trace_flags=flags
            )
            parent = trace.set_span_in_context(trace.NonRecordingSpan(root), parent)
        span = self._tracer.start_span(
            whole[0], parent, trace.SpanKind.SERVER, attributes, start_time=whole[1]
        )
        inside = trace.set_span_in_context(span, parent)
        for name, start_ns, end_ns in stages:
            self._tracer.start_span(name, inside, start_time=start_ns).end(end_ns)
        span.end(whole[2])

    def close(self) -> None:
        """Export what is queued. Blocks."""
        self._provider.shutdown()


def _root_id(trace_id: int) -> int:
    return trace_id >> 64 | 1
