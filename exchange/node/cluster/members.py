"""Follow `[[cluster.nodes]]` in a running node's configuration file."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace

from exchange.config.cluster_config import ClusterConfig
from exchange.config.node_config import NodeConfig, load_config
from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from exchange.node.cluster.links import cluster_of, instances_of, peer_addresses, plan_of
from exchange.node.data.voter_instances import record_instances
from replication.links.tls import TlsEndpoint
from replication.protocol.reconfiguration import why_not_changed
from replication.register import RegisterValue

log = logging.getLogger("lockstep.node")

CHECK_PERIOD_S = 0.5


class NodeList:
    """The list of cluster nodes in force on one node, reloaded from its configuration.

    Event loop thread only.

    Args:
        register: gives the newest register value that the node knows.
        alarm: sets or clears an alarm by name.
        changed: called once the links follow a new list.
    """

    def __init__(
        self,
        config: NodeConfig,
        endpoint: TlsEndpoint,
        register: Callable[[], RegisterValue],
        alarm: Callable[[str, str], None],
        changed: Callable[[ClusterConfig], None] | None = None,
    ) -> None:
        self._config = config
        self._cluster = cluster_of(config)
        self._endpoint = endpoint
        self._register = register
        self._alarm = alarm
        self._changed = changed

    async def follow(self, path: Path) -> None:
        """Apply edits of the file until cancelled. A refused one is an alarm, and is retried."""
        file, is_due = WatchedFiles(path), True  # it may have changed during recovery
        while True:
            if file.settled() or is_due:
                problem = ""
                try:
                    self._apply(load_config(path))
                except (OperatorFault, OSError) as error:
                    problem = f"the node list in {path} is not applied: {error}"
                self._alarm("members", problem)
                is_due = bool(problem)
            await asyncio.sleep(CHECK_PERIOD_S)

    def _apply(self, edited: NodeConfig) -> None:
        old, name = self._cluster, self._config.node_name
        new = replace(old, nodes=cluster_of(edited).nodes)
        if new == old:
            return
        if (edited.cluster_id, edited.node_name) != (self._config.cluster_id, name):
            raise OperatorFault("it is the configuration of another node")
        linked = self._endpoint.linked()
        if why := why_not_changed(plan_of(old), plan_of(new), name, self._register(), linked):
            raise OperatorFault(why)
        record_instances(Path(self._config.data_dir), new, name)
        self._endpoint.set_peers(peer_addresses(new, name), instances_of(new))
        self._cluster = new
        if self._changed is not None:
            self._changed(new)
        log.warning("the nodes are now: %s", ", ".join(node.name for node in new.nodes))
