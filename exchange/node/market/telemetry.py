"""A node's Prometheus metrics (docs/reference/monitoring.md), read at scrape time."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Iterable, Iterator
from itertools import accumulate
from typing import TYPE_CHECKING

from prometheus_client import REGISTRY, CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.registry import Collector

from exchange.alarms.table import node_alarm
from exchange.config.node_config import NodeConfig
from exchange.files.disk_forecast import DiskForecast
from exchange.node.market.alarms import Alarms
from exchange.rpc.access.credentials import NodeCredentials
from exchange.rpc.ports import NodeStatus
from exchange.rpc.scrape import serve_metrics
from exchange.sequencer.latency import BOUNDS_NS, STALL_NS, Histogram, Latencies
from exchange.sequencer.ports import PRIMARY

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

    from exchange.node.market.core import MarketCore

_DISK_DAYS = "exchange_disk_days_left", "Until the disk is full; Inf = not filling"


class CoreCollector(Collector):
    """The Prometheus collector of a node's market, read at scrape time. Event loop thread.

    `since_s` is the earliest time at which this node knows the venue to have existed.
    """

    def __init__(
        self,
        core: MarketCore,
        absent: Callable[[], list[str]] = list,
        more: Callable[[], Iterable[Metric]] = list,
        since_s: float = math.inf,
    ) -> None:
        self._core, self._absent, self._more = core, absent, more
        self._since_s = min(since_s, time.time())

    def collect(self) -> Iterator[Metric]:
        self._core.catch_up()
        status, *peers = self._core.status()
        yield from _health(status, peers)
        yield from _paths(status, self._core.commands_by_path)
        statistics = self._core.statistics
        links = self._core.native and self._core.native.links
        gauges = (
            ("exchange_log_durable_index", "Log index that is on disk", status.durable_seq),
            ("exchange_log_applied_index", "Log index that was applied", status.applied_seq),
            ("exchange_log_committed_index", "Log index committed", status.committed_seq),
            ("exchange_takes_commands", "Whether commands are taken here", int(status.may_serve)),
            ("exchange_age_seconds", "Age of what is read here", self._core.age_ns / 1e9),
            ("exchange_event_seq", "Newest event sequence number", self._core.last_seq),
            ("exchange_epoch", "Leadership", status.epoch),
            ("exchange_open_orders", "Open orders", status.open_orders),
            ("exchange_pending_commands", "Commands not yet answered", status.pending_commands),
            ("exchange_subscribers", "Readers of all feeds", status.subscribers),
            ("exchange_gateway_links", "Connected gateway links", links.count if links else 0),
            ("exchange_event_links", "Event links", links.event_link_count if links else 0),
            ("exchange_disk_free_bytes", "Free disk", status.disk_free_bytes),
            (*_DISK_DAYS, status.disk_days_left),
            ("exchange_memory_needed_bytes", "Use and reserve", status.memory_needed_bytes),
            ("exchange_memory_limit_bytes", "Tightest memory limit", status.memory_limit_bytes),
            ("exchange_rules_version", "Active rules version", status.rules_version),
            ("exchange_alarms", "Alarms raised now", len(status.alarms)),
            (
                "exchange_kill_switches",
                "Kill switches engaged",
                self._core.directory.kill_switch_count(),
            ),
        )
        for name, text, value in gauges:
            yield GaugeMetricFamily(name, text, value=value)
        yield CounterMetricFamily(
            "exchange_orders_accepted", "Orders accepted", value=statistics.accepted
        )
        yield CounterMetricFamily("exchange_trades", "Trades", value=statistics.trades)
        rejected = CounterMetricFamily(
            "exchange_orders_rejected", "Orders rejected", labels=["reason"]
        )
        for reason, count in sorted(statistics.rejected.copy().items()):
            rejected.add_metric([reason], count)
        yield rejected
        absent = GaugeMetricFamily("exchange_service_absent", "1 = not run", labels=["service"])
        for name in self._absent():
            absent.add_metric([name], 1)
        yield absent
        shards = self._core.directory.shards
        if status.role == PRIMARY and shards.own == shards.home:
            age_s = time.time() - (status.backup_s or self._since_s)
            text = "Since the last complete backup, or else since the venue was created"
            yield GaugeMetricFamily("exchange_backup_age_seconds", text, value=age_s)
        yield from self._more()
        yield from _latencies(self._core.latencies)


def _paths(own: NodeStatus, commands: dict[str, int]) -> Iterator[Metric]:
    serving = GaugeMetricFamily("exchange_order_path", "1 = serves", labels=["path", "reason"])
    serving.add_metric([own.order_path, own.order_path_reason], 1)
    sequenced = CounterMetricFamily("exchange_commands", "Sequenced as primary", labels=["path"])
    for path, count in commands.items():
        sequenced.add_metric([path], count)
    yield from (serving, sequenced)


def _latencies(latencies: Latencies) -> Iterator[Metric]:
    stages = HistogramMetricFamily(
        "exchange_order_stage_seconds", "Time of order entry in each stage", labels=["stage"]
    )
    for name, stage in latencies.stages.items():
        stages.add_metric([name], _buckets(stage), stage.sum_ns / 1e9)
    stalls = HistogramMetricFamily(
        "exchange_loop_stall_seconds", "Waits of the native loop over 1 ms", labels=["cause"]
    )
    for cause, stall in latencies.stalls.items():
        stalls.add_metric([cause], _buckets(stall, above_ns=STALL_NS), stall.sum_ns / 1e9)
    yield from (stages, stalls)


def _buckets(histogram: Histogram, above_ns: int = 0) -> list[tuple[str, float]]:
    """Every second bound with its cumulative count, and the total."""
    totals = list(accumulate(histogram.counts))
    bounded = zip(BOUNDS_NS[::2], totals[:-1:2], strict=True)
    buckets = [(str(bound_ns / 1e9), total) for bound_ns, total in bounded if bound_ns > above_ns]
    return [*buckets, ("+Inf", totals[-1])]


def _health(own: NodeStatus, peers: list[NodeStatus]) -> Iterator[Metric]:
    error_ns = own.clock_error_ns
    bound = math.inf if error_ns is None else error_ns / 1e9
    yield GaugeMetricFamily("exchange_clock_error_seconds", "Inf = unsynchronised", value=bound)
    if peers and own.role == PRIMARY:
        # The register keeps listing a dead member while no other copy can replace it.
        copies = own.in_sync + sum(peer.in_sync and peer.connected for peer in peers)
        yield GaugeMetricFamily("exchange_in_sync_copies", "Copies of the log", value=copies)
        lag = GaugeMetricFamily("exchange_follower_lag_seconds", "Lag", labels=["follower"])
        for peer in peers:
            if peer.kind != "arbiter" and peer.connected:
                lag.add_metric([peer.name], peer.lag_ms / 1e3)
        yield lag


class VoterCollector(Collector):
    """The Prometheus collector of an arbiter, a node without a market.

    Args:
        read: epoch, free bytes of the disk, alarms that are raised.
    """

    def __init__(
        self, read: Callable[[], tuple[int, int, int]], disk: DiskForecast | None = None
    ) -> None:
        self._read, self._disk = read, disk or DiskForecast()

    def collect(self) -> Iterator[Metric]:
        """The families that need no market."""
        epoch, free, alarms = self._read()
        yield GaugeMetricFamily("exchange_epoch", "Leadership", value=epoch)
        yield GaugeMetricFamily("exchange_disk_free_bytes", "Free disk", value=free)
        yield GaugeMetricFamily(*_DISK_DAYS, value=self._disk.days_left)
        yield GaugeMetricFamily("exchange_alarms", "Alarms raised now", value=alarms)


class _NodeCollector(Collector):
    """The Prometheus collector of the metrics that every kind of node has."""

    def __init__(self, collector: Collector, alarms: Alarms) -> None:
        self._collector, self._alarms = collector, alarms

    def collect(self) -> Iterator[Metric]:
        raised = GaugeMetricFamily("exchange_alarm", "1 = raised", labels=["alarm"])
        severities = GaugeMetricFamily(
            "exchange_alarm_severity", "1 = raised", labels=["alarm", "severity"]
        )
        for name in self._alarms.names:
            raised.add_metric([name], 1)
            severities.add_metric([name, node_alarm(name).severity], 1)
        yield from (*self._collector.collect(), raised, severities, *REGISTRY.collect())


async def serve_node_metrics(
    config: NodeConfig,
    collector: Collector,
    alarms: Alarms,
    is_ready: Callable[[], bool],
    credentials: NodeCredentials,
) -> asyncio.Server | None:
    """Listen on `metrics_listen`, if it is set. Raises OperatorFault."""
    if not config.metrics_listen:
        return None
    registry = CollectorRegistry(auto_describe=True)
    registry.register(_NodeCollector(collector, alarms))
    return await serve_metrics(
        config.metrics_listen,
        config.tls,
        registry,
        is_ready,
        credentials.why_refused,
        listeners=credentials.listeners,
    )
