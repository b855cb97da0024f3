"""Repair a data directory before its node starts. Blocks, so it runs on a worker thread."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.node.cluster.link_certificates import LinkCertificates
from exchange.node.cluster.links import cluster_of, link_settings, raft_register
from exchange.node.data.node_identity import DurableIdentity
from exchange.node.data.superseded import refuse_superseded
from exchange.node.repair.restart import request_repair
from replication.links.port import LinkError
from replication.links.tls import TlsEndpoint
from replication.register import RegisterError
from replication.repair.directory import DirectoryRepair
from replication.repair.link import REPAIR_PURPOSE, RepairLink
from storage.archive import archived
from storage.data_directory import archive_path, check_identity, environment_paths
from storage.lock import DirectoryLock
from storage.pages import structure_faults
from storage.salvage.index import open_index
from storage.salvage.replacement import has_newest_commit
from storage.snapshots import LmdbSnapshotStore

log = logging.getLogger("lockstep.node")

ASK_PERIOD_S: Final = 0.1
OLD_ENTRIES_WAIT_S: Final = 2.0
"""How long it waits for entries that the node does not need in order to start."""

REPEAT_S: Final = 30.0

WAITING: Final = (
    "%s, and no peer that answers has a good copy. Waiting: start the other nodes. If no copy is "
    "left, restore a backup, or stop this node and run `exctl journal accept-loss`"
)


def repair_directory(config: NodeConfig, is_stopping: Callable[[], bool]) -> None:
    """Repair what can be. Raises StorageError, OperatorFault."""
    path = Path(config.data_dir)
    refuse_superseded(path)
    check_identity(path, config.cluster_id, config.encryption.key)
    try:
        with ExitStack() as stack:
            stack.callback(DirectoryLock.acquire(path).release)
            if config.cluster is None:
                _repair_alone(path, config)
            else:
                _repair_from_peers(config, stack, is_stopping)
    except (LinkError, RegisterError, OSError) as error:
        raise OperatorFault(f"cannot repair {path}: {error}") from error
    if not is_stopping():
        request_repair(path, "")


# The log is salvaged only where that can help. If entries are lost, the start still refuses.
def _repair_alone(path: Path, config: NodeConfig) -> None:
    with closing(open_index(path)) as index:
        snapshot, _ = LmdbSnapshotStore(index).newest_sound()
    log_path = environment_paths(path)[0]
    last_archived = max((last for _, last, _ in archived(archive_path(path))), default=0)
    needs_archive = (snapshot.log_index if snapshot else 0) < last_archived
    if has_newest_commit(log_path) and (needs_archive or structure_faults(log_path)):
        with closing(DirectoryRepair(path, config.cluster_id, 0, config.encryption.key)) as repair:
            repair.try_archive()


def _repair_from_peers(
    config: NodeConfig, stack: ExitStack, is_stopping: Callable[[], bool]
) -> None:
    path, cluster = Path(config.data_dir), cluster_of(config)
    repair = DirectoryRepair(path, config.cluster_id, cluster.generation, config.encryption.key)
    stack.enter_context(closing(repair))
    if repair.log is not None:
        DurableIdentity(
            repair.log.meta, cluster.generation, is_dr=cluster.kind == "dr"
        )  # may refuse
    if not repair.is_whole:
        _ask_peers(repair, _connect(config, stack, repair), is_stopping)


def _ask_peers(repair: DirectoryRepair, link: RepairLink, is_stopping: Callable[[], bool]) -> None:
    report_s = patient_until_s = time.monotonic() + OLD_ENTRIES_WAIT_S
    while not (repair.is_whole or is_stopping()):
        if not repair.problem and time.monotonic() > patient_until_s:
            break
        if time.monotonic() > report_s:
            log.error(WAITING, repair.problem)
            report_s += REPEAT_S
        time.sleep(ASK_PERIOD_S)
        repair.try_peers(link.peers())
    log.warning("entries repaired from peers: %d", repair.repaired)


# The node keeps its vote meanwhile, since the peer that could lead may need it.
def _connect(config: NodeConfig, stack: ExitStack, repair: DirectoryRepair) -> RepairLink:
    cluster, name = cluster_of(config), config.node_name
    endpoint = TlsEndpoint(link_settings(config, LinkCertificates(cluster.tls, name).identity))
    stack.callback(endpoint.stop)
    peers = [node.name for node in cluster.peers_of(name) if node.kind != "arbiter"]
    links = endpoint.links(REPAIR_PURPOSE, peers)
    if name in cluster.voters:
        register, _ = raft_register(config, endpoint, Path(config.data_dir), log.error)
        stack.callback(register.close)
        register.start()
    link = RepairLink(links, lambda _, want: repair.serve(want))
    links.start(link)
    endpoint.start()
    return link
