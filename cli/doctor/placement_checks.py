"""The checks of `exctl doctor` on the hosts that a venue's processes run on."""

from __future__ import annotations

from collections.abc import Iterator

from cli.doctor.host_loss import host_loss
from cli.doctor.process_checks import ProcessReports
from cli.doctor.venue_layout import layout_of
from exchange.model.venue.findings import Finding, some_of


def placement(venue: ProcessReports) -> Iterator[Finding]:
    """What a host's loss would do, and the checks below."""
    layout = layout_of(venue)
    yield from host_loss(layout)
    if len(layout.process_hosts) > 1:
        yield from metrics(venue)
    yield from native_modules(venue)


def metrics(venue: ProcessReports) -> Iterator[Finding]:
    """Every process serves metrics. Those of release 0.4.0 report neither that nor their host."""
    services = [service for service in venue.services if service.host and service.state != "lost"]
    nodes = {
        f"{shard}/{node.name}".removeprefix("/"): node
        for shard, view in venue.shards.items()
        for node in view.nodes
        if node.host
    }
    if unwatched := [name for name, node in nodes.items() if not node.serves_metrics]:
        yield Finding(
            "metrics",
            f"no metrics are served by {some_of(unwatched)}, so no alert on the leader, the "
            "log's copies or the backups can fire",
            "set metrics_listen in each node.toml, and restart one node at a time",
        )
    if hosts := {service.host for service in services if not service.serves_metrics}:
        yield Finding(
            "metrics",
            f"services on {some_of(hosts)} serve no metrics, so their alarms raise no alert",
            "set metrics_listen in services.toml, and restart the services",
        )


def native_modules(venue: ProcessReports) -> Iterator[Finding]:
    """No node runs the reference engine for lack of the native one."""
    if slow := [name for name, node in venue.nodes.items() if node.lacks_native_engine]:
        yield Finding(
            "engine",
            f"the slower reference engine runs on {some_of(slow)}, because Lockstep was built "
            "without its native modules",
            "build the wheel on a machine with a C++20 compiler and Python's headers, install "
            "it, and restart one node at a time",
        )
