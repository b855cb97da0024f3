"""`/metrics` and `/healthz` of a service process, or of all that share a data directory."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Mapping

import msgspec
from prometheus_client import PROCESS_COLLECTOR, CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from exchange.alarms.table import service_alarm
from exchange.feeds.readers.lag import lag_events
from exchange.rpc.scrape import serve_metrics
from exchange.services.runtime.context import ProcessResources
from exchange.services.runtime.hosting.runner import ServiceRunner
from exchange.services.runtime.settings import ProcessPlacement

POST_S = 1.0
STALE_S = 10.0
HEALTHY = "lockstep_service_healthy"


class ProcessMetrics(msgspec.Struct, frozen=True):
    """One service process's metrics and readiness, as shared with the process that serves them.

    A family is its name, help, type and samples.
    """

    at: float
    is_ready: bool
    families: list[tuple[str, str, str, list[tuple[str, dict[str, str], float]]]]
    ready: list[str] = []

    @property
    def is_fresh(self) -> bool:
        """False once its process is dead or stuck."""
        return time.monotonic() < self.at + STALE_S


class HostCollector(Collector):
    """A Prometheus collector of each service's health, lag and own metrics, by `service` label."""

    def __init__(self, shared: ProcessResources, runners: Mapping[str, ServiceRunner]) -> None:
        self._shared, self._runners = shared, runners

    def collect(self) -> Iterator[Metric]:
        link, by = self._shared.link, ["service"]
        healthy = GaugeMetricFamily(HEALTHY, "1 = no alarms", labels=by)
        lag = GaugeMetricFamily("lockstep_service_lag_events", "Events not yet read", labels=by)
        restarts = CounterMetricFamily("lockstep_service_restarts", "Failures", labels=by)
        alarms = GaugeMetricFamily("lockstep_service_alarm", "1 = raised", labels=[*by, "alarm"])
        severities = GaugeMetricFamily(
            "lockstep_service_alarm_severity", "1 = raised", labels=[*by, "alarm", "severity"]
        )
        free = GaugeMetricFamily("lockstep_service_disk_free_bytes", "Free disk", labels=by)
        days = GaugeMetricFamily("lockstep_service_disk_days_left", "Until it is full", labels=by)
        records = self._shared.reference.directory.records
        own: dict[str, Metric] = {}
        for name, runner in self._runners.items():
            status = runner.status()
            healthy.add_metric([name], status.healthy and link.connected)
            free.add_metric([name], self._shared.dependencies.free_bytes)
            days.add_metric([name], self._shared.dependencies.disk.days_left)
            restarts.add_metric([name], status.restarts)
            for alarm in runner.context.alarms:
                alarms.add_metric([name, alarm], 1)
                severities.add_metric([name, alarm, service_alarm(name, alarm).severity], 1)
            if status.HasField("seq"):
                lag.add_metric([name], lag_events(records, status.seq, link.latest.last_seq))
            for one in runner.context.metrics.collect():
                family = own.setdefault(one.name, Metric(one.name, one.documentation, one.type))
                for sample in one.samples:
                    family.add_sample(sample.name, sample.labels | {"service": name}, sample.value)
        yield from (healthy, lag, restarts, alarms, severities, free, days, *own.values())
        yield from PROCESS_COLLECTOR.collect()

    def is_ready(self) -> bool:
        """The answer of `/healthz`."""
        return self._shared.link.connected and len(self.ready()) == len(self._shared.plan.services)

    def ready(self) -> list[str]:
        """The services for which `/healthz/NAME` answers 200."""
        runners = self._runners.items() if self._shared.link.connected else ()
        return [name for name, runner in runners if runner.is_ready]

    def post(self, placement: ProcessPlacement) -> ProcessMetrics:
        """The present state. Series that other processes have too get a `process` label."""
        families = []
        for one in self.collect():
            is_common = placement.copies or one.name.startswith("process_")
            more = {"process": placement.role} if is_common else {}
            samples = [(each.name, each.labels | more, float(each.value)) for each in one.samples]
            families.append((one.name, one.documentation, one.type, samples))
        return ProcessMetrics(time.monotonic(), self.is_ready(), families, self.ready())


class MergingCollector(Collector):
    """A Prometheus collector that merges this process's metrics with those of its siblings."""

    def __init__(self, own: HostCollector, placement: ProcessPlacement) -> None:
        self._own, self._placement = own, placement

    def collect(self) -> Iterator[Metric]:
        """All families. Of a silent process, only that its services are unhealthy."""
        merged: dict[str, Metric] = {}
        for post in (self._own.post(self._placement), *self._others()):
            for name, documentation, kind, samples in post.families:
                if post.is_fresh or name == HEALTHY:
                    family = merged.setdefault(name, Metric(name, documentation, kind))
                    for sample, labels, value in samples:
                        family.add_sample(sample, labels, value if post.is_fresh else 0)
        yield from merged.values()

    def is_ready(self) -> bool:
        """Whether every process is."""
        return self._own.is_ready() and all(x.is_ready and x.is_fresh for x in self._others())

    def ready(self) -> list[str]:
        """The services that are ready in any process."""
        return self._own.ready() + [x for one in self._others() if one.is_fresh for x in one.ready]

    def _others(self) -> Iterator[ProcessMetrics]:
        for role, board in self._placement.boards.items():
            if role != self._placement.role:
                raw = board.read()
                yield (
                    msgspec.msgpack.decode(raw, type=ProcessMetrics)
                    if raw
                    else ProcessMetrics(0, False, [])  # noqa: FBT003
                )


async def keep_posting(
    shared: ProcessResources, runners: Mapping[str, ServiceRunner], placement: ProcessPlacement
) -> None:
    """Hand this process's state to the one that listens, until cancelled."""
    collector, board = HostCollector(shared, runners), placement.boards[placement.role]
    while True:
        board.write(msgspec.msgpack.encode(collector.post(placement)))
        await asyncio.sleep(POST_S)


async def serve_monitoring(
    shared: ProcessResources, runners: Mapping[str, ServiceRunner]
) -> asyncio.Server:
    """Listen on `metrics_listen`."""
    settings, placement, registry = shared.plan.settings, shared.plan.placement, CollectorRegistry()
    own = HostCollector(shared, runners)
    collector = MergingCollector(own, placement) if placement else own
    registry.register(collector)
    why_refused = shared.verifier.authenticator.why_refused
    return await serve_metrics(
        settings.metrics_listen,
        settings.tls,
        registry,
        collector.is_ready,
        why_refused,
        ready_parts=collector.ready,
    )
