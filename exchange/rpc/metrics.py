"""Counters of the gRPC calls, under the names that dashboards know (grpc-prometheus).

| metric                                                          | type      | unit     |
|-----------------------------------------------------------------|-----------|----------|
| grpc_server_started_total{grpc_type,grpc_service,grpc_method}   | counter   | calls    |
| grpc_server_handled_total{..., grpc_code}                       | counter   | calls    |
| grpc_server_handling_seconds{...}                               | histogram | seconds  |
"""

from __future__ import annotations

import functools
import time
from bisect import bisect_left
from collections.abc import Iterable
from itertools import accumulate

from grpc import StatusCode
from prometheus_client import CollectorRegistry
from prometheus_client.core import CounterMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

LABELS = ("grpc_type", "grpc_service", "grpc_method")
BUCKETS_S = (0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
"""From half of one fsync to what a person calls broken."""

_BOUNDS = (*map(str, BUCKETS_S), "+Inf")

CODE_NAMES = {
    code: "".join(part.capitalize() for part in code.name.split("_")) if code.name != "OK" else "OK"
    for code in StatusCode
} | {StatusCode.CANCELLED: "Canceled"}
"""As grpc-go spells them: OK, InvalidArgument, ..."""


class CallMetrics(Collector):
    """The Prometheus collector that counts the calls of all gRPC methods.

    Calls are counted on one event loop, in plain numbers. The library's own metrics would build
    two thousand objects and locks for each server, and take three locks for each call.
    """

    def __init__(self, registry: CollectorRegistry) -> None:
        self._methods: dict[tuple[str, str, str], MethodMetrics] = {}
        registry.register(self)

    def method(self, kind: str, service: str, name: str) -> MethodMetrics:
        """The counters of one method; `kind` is unary, server_stream or bidi_stream."""
        return self._methods.setdefault((kind, service, name), MethodMetrics())

    def collect(self) -> Iterable[Metric]:
        """The current values."""
        started = CounterMetricFamily("grpc_server_started", "Calls begun", labels=LABELS)
        handled = CounterMetricFamily(
            "grpc_server_handled", "Calls ended", labels=(*LABELS, "grpc_code")
        )
        seconds = HistogramMetricFamily(
            "grpc_server_handling_seconds", "Time of calls on the server", labels=LABELS
        )
        for labels, one in self._methods.copy().items():
            started.add_metric(labels, one.begun, one.created)
            for code, (created, count) in one.by_code.copy().items():
                handled.add_metric((*labels, CODE_NAMES[code]), count, created)
            seconds.add_metric(
                labels, [*zip(_BOUNDS, accumulate(one.buckets), strict=True)], one.sum_s
            )
            seconds.add_sample(
                f"{seconds.name}_created", dict(zip(LABELS, labels, strict=True)), one.created
            )
        return started, handled, seconds


class MethodMetrics:
    """The call counters of one gRPC method."""

    def __init__(self) -> None:
        self.created = time.time()
        self.begun = 0
        self.by_code: dict[StatusCode, tuple[float, int]] = {}  # first seen, count
        self.buckets = [0] * len(_BOUNDS)
        self.sum_s = 0.0

    def started(self) -> None:
        """A call begins."""
        self.begun += 1

    def ended(self, code: StatusCode, seconds: float) -> None:
        """The call ended with `code` after `seconds`."""
        created, count = self.by_code.get(code) or (time.time(), 0)
        self.by_code[code] = created, count + 1
        self.buckets[bisect_left(BUCKETS_S, seconds)] += 1
        self.sum_s += seconds


@functools.cache
def call_metrics(registry: CollectorRegistry) -> CallMetrics:
    """The counters of a registry, made once: a registry takes each name only once."""
    return CallMetrics(registry)
