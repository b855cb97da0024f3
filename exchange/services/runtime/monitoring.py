"""`/metrics` and `/healthz` of a service process."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Iterator
from contextlib import closing, suppress
from typing import TYPE_CHECKING

from prometheus_client import PROCESS_COLLECTOR, CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from exchange.config.address import is_loopback, parse_address
from exchange.errors import OperatorFault
from exchange.gateway.access.tls_context import server_context
from exchange.services.runtime import listeners

if TYPE_CHECKING:
    from exchange.services.runtime.host import ServiceHost

REQUEST_S = 5.0


class HostCollector(Collector):
    """Health and lag of each service, and its own metrics under a `service` label."""

    def __init__(self, host: ServiceHost) -> None:
        self._host = host

    def collect(self) -> Iterator[Metric]:
        """All families."""
        link, by = self._host.shared.link, ["service"]
        healthy = GaugeMetricFamily("lockstep_service_healthy", "1 = no alarms", labels=by)
        lag = GaugeMetricFamily("lockstep_service_lag_events", "Events not yet read", labels=by)
        restarts = CounterMetricFamily("lockstep_service_restarts", "Failures", labels=by)
        own: dict[str, Metric] = {}
        for name, runner in self._host.runners.items():
            status = runner.status()
            healthy.add_metric([name], status.healthy and link.connected)
            restarts.add_metric([name], status.restarts)
            if status.HasField("seq"):
                lag.add_metric([name], max(link.latest.last_seq - status.seq, 0))
            for one in runner.context.metrics.collect():
                family = own.setdefault(one.name, Metric(one.name, one.documentation, one.type))
                for sample in one.samples:
                    family.add_sample(sample.name, sample.labels | {"service": name}, sample.value)
        yield from (healthy, lag, restarts, *own.values(), *PROCESS_COLLECTOR.collect())


async def serve_monitoring(host: ServiceHost) -> asyncio.Server:
    """Answer on the event loop, so that a blocked loop fails its health check."""
    settings, registry = host.shared.plan.settings, CollectorRegistry()
    registry.register(HostCollector(host))

    def respond(path: bytes) -> tuple[bytes, bytes]:
        if path == b"/metrics":
            return b"200 OK", generate_latest(registry)
        if path != b"/healthz":
            return b"404 Not Found", b"try /metrics or /healthz\n"
        states = {status.state for status in host.statuses()}
        if host.shared.link.connected and states <= {"running", "standby"}:
            return b"200 OK", b"ok\n"
        return b"503 Service Unavailable", b"not ready\n"

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError, asyncio.LimitOverrunError):
            async with asyncio.timeout(REQUEST_S):
                target = (await reader.readuntil(b"\r\n\r\n")).partition(b" ")[2]
                status, body = respond(target.partition(b" ")[0].partition(b"?")[0])
                writer.write(
                    b"HTTP/1.1 %s\r\nContent-Type: text/plain; version=0.0.4\r\n"
                    b"Connection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
                )
                await writer.drain()

    address, tls = parse_address("metrics_listen", settings.metrics_listen), None
    if not is_loopback(address[0]):
        tls = server_context(settings.tls)
        if tls is None or not settings.tls.client_ca_file:
            raise OperatorFault(
                f"metrics_listen = {settings.metrics_listen!r} is reachable from other hosts, "
                "which needs [tls] with client_ca_file"
            )
        tls.verify_mode = ssl.CERT_REQUIRED
    return await asyncio.start_server(answer, sock=listeners.bind(*address), ssl=tls)
