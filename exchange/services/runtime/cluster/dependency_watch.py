"""Watch what all services of a process depend on: their disk, and the nodes that could lead."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import Iterator
from contextlib import suppress

from exchange.client import ClientError
from exchange.files.disk_forecast import WARNING_DAYS, DiskForecast
from exchange.model.venue.findings import Finding
from exchange.services.runtime.cluster.connections import ClusterConnection, log
from exchange.services.runtime.cluster.shard_logs import ShardConnections

LOOK_S = 5.0
DISK_RESERVE_BYTES = 128 << 20


class DependencyWatch:
    """Raises alarms for what a service process depends on: its disk and the nodes.

    `alarms` has a text, or "", by name.
    """

    def __init__(self, data_dir: str, logs: ShardConnections) -> None:
        self.alarms: dict[str, str] = {}
        self.disk, self.free_bytes = DiskForecast(), 0
        self._data_dir, self._logs = data_dir, logs

    def findings(self) -> Iterator[Finding]:
        """What `exctl doctor` lists."""
        if (days := self.disk.days_left) < WARNING_DAYS:
            problem = f"the disk of {self._data_dir} is full in {days:.0f} days"
            yield Finding("disk", problem, "grow that volume of the services", serious=True)

    async def watch(self) -> None:
        """Look until cancelled. A node counts as out of reach the second time in a row."""
        before: set[str] = set()
        while True:
            self.alarms["disk"] = self._disk_alarm()
            await asyncio.sleep(LOOK_S)
            now = {one for shard in self._logs.all() for one in await _unreached(shard.link)}
            lasting, before = ", ".join(sorted(now & before)), now
            if lasting and not self.alarms.get("failover"):
                self._log_causes()
            self.alarms["failover"] = lasting and (
                f"it cannot reach {lasting}, which would lead after a failover: list every data "
                "node in `endpoints`, or in its shard's, and check its certificate and firewall"
            )

    def _log_causes(self) -> None:
        """A node that has never answered is in the log nowhere else."""
        for shard in self._logs.all():
            for node in shard.link.nodes:
                if not node.role:
                    log.warning("node %s: %s", node.client.endpoints[0], node.problem)

    def _disk_alarm(self) -> str:
        try:
            self.free_bytes = shutil.disk_usage(self._data_dir).free
        except OSError as error:
            return f"cannot measure the disk of {self._data_dir}: {error.strerror}"
        self.disk.note(time.monotonic(), self.free_bytes)
        if self.free_bytes >= DISK_RESERVE_BYTES:
            return ""
        return f"{self._data_dir} has under {DISK_RESERVE_BYTES >> 20} MiB free; grow the volume"


async def _unreached(link: ClusterConnection) -> list[str]:
    """The voters that are in sync and answer the primary, but not this process."""
    if link.has_primary:
        with suppress(ClientError):  # the heartbeats report a cluster that does not answer
            nodes = (await link.client.status()).nodes
            reached = {node.name for node in link.nodes if node.role}
            return [
                f"{one.name} at {one.endpoint}"
                for one in nodes
                if one.kind == "data" and one.in_sync and one.connected and one.name not in reached
            ]
    return []
