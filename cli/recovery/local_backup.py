"""Back up a venue from its files on this machine, whether or not it runs."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import msgspec

from cli.inspection.offline import node_directories
from cli.local.backups import credentials
from cli.local.cluster_files import is_cluster
from cli.local.shard_files import is_sharded, local_shards, venue_of
from cli.recovery.backup_writer import VenueBackupWriter
from cli.recovery.service_config import CONFIG, KEY_FILE, local_stores
from exchange.node.backup.create import completeness, create_backup, last_index
from exchange.node.backup.generations import generation_of
from exchange.node.backup.layout import BackupError
from exchange.node.backup.venue_layout import VenueBackup
from exchange.node.data.superseded import SUPERSEDED_FILE
from exchange.services.backup.named_files import named_files
from exchange.services.backup.stores import LEFT_OUT, BackupItem, ServiceStores
from exchange.services.runtime.definition import service_names
from storage.encryption.keyring import load_cipher
from storage.lock import is_held
from storage.presence import exists, is_dir, is_file


def back_up_files(data: Path, target: Path) -> VenueBackup:
    """Back up the venue that `exchange up --data` runs."""
    if venue := venue_of(data):
        raise BackupError(f"{data} is one shard; name the whole venue: --data {venue}")
    clusters = (
        {one.name: one.data for one in local_shards(data)} if is_sharded(data) else {"": data}
    )
    nodes = {name: _best_node(path) for name, path in clusters.items()}
    cipher = load_cipher(next(iter(nodes.values())))
    writer = VenueBackupWriter(target, cipher.master.source if cipher else "")
    for number, (name, path) in enumerate(clusters.items()):
        stores = local_stores(path if number else data)
        read = partial(stores.read, lists_shards=not number and len(clusters) > 1)
        services = services_with_state(stores)
        for service in services:
            writer.add_service(name, service, partial(read, [service], writer.dumped))
        for service in sorted(writer.handed_over(number).difference(services)):
            writer.miss(name, service, f"its whole state; it is not in {stores.data_dir}")
        writer.add(name, _configuration(stores))
    floors = {name: last_index(node) for name, node in nodes.items()}
    for number, node in enumerate(nodes.values()):
        create_backup(node, writer.shard_path(number), credentials(node))
    return writer.finish(floors, single=not is_cluster(next(iter(clusters.values()))))


def services_with_state(stores: ServiceStores) -> list[str]:
    """The services that have run on a data directory."""
    return [name for name in service_names() if is_dir(stores.data_dir / name)]


def _best_node(cluster: Path) -> Path:
    """The running node with the longest log; after a promotion, one of the newest generation."""
    found = [one for one in node_directories(cluster) if not exists(one / SUPERSEDED_FILE)]
    if not found:
        raise BackupError(f"every node in {cluster} is superseded; back up the promoted one")
    return max(found, key=lambda one: (generation_of(one).stored, is_held(one), completeness(one)))


def _configuration(stores: ServiceStores) -> list[BackupItem]:
    items = (
        [BackupItem(CONFIG, "", "", [msgspec.json.encode(stores.tables)])] if stores.tables else []
    )
    for one in named_files(stores):
        if not one.is_movable:
            items.append(one.left_out())
        elif is_file(path := Path(one.path)):
            items.append(BackupItem(KEY_FILE, "", one.setting, [path.read_bytes()]))
        else:
            items.append(BackupItem(LEFT_OUT, one.setting, f"{path}, which does not exist"))
    return items
