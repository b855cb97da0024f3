"""Where a local exchange keeps what is backed up, and how a restore lays it out again."""

from __future__ import annotations

import shutil
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cli.local import local_auth
from cli.local.cluster_files import NODES_DIR, PKI_DIR, lay_out
from cli.local.local_exchange import CONFIG_FILE
from cli.local.paper_venue import MARK_FILE
from cli.local.ports import FREE_PORTS_FILE
from cli.local.shard_files import RESTORED_FILE, served_mark, services_root, venue_of
from exchange.config.node_config import SECRETS_KEY_FILE, load_config
from exchange.files.documents import load
from exchange.files.live_copy import NamedContent, read_tree
from exchange.files.postgres import is_postgres
from exchange.node.backup.create import new_directory
from exchange.node.backup.layout import Backup, BackupError
from exchange.node.backup.restore import RestoreResult, restore_node
from exchange.node.backup.service_files import (
    RESTORED_CONFIG,
    SERVICES,
    SET_ASIDE,
    TOKENS_FILE,
    read_credentials,
    read_database,
    restore_files,
    secrets_key_of,
)
from exchange.services.backup.named_files import named_files
from exchange.services.backup.poolers import direct_url
from exchange.services.backup.stores import SQLITE_FILE, ServiceStores
from exchange.services.runtime.access.listeners import PORTS_FILE
from exchange.services.runtime.definition import service_names
from exchange.services.runtime.settings import Settings
from storage.durable import fsync_directory, move_durably, write_durably
from storage.encryption.keyring import master_for
from storage.lock import LOCK_FILE
from storage.marker import MARKER_FILE, read_marker
from storage.platform import open_files
from storage.presence import exists, glob, is_dir, is_file


def directory_of(pid: int, cluster_id: str) -> Path | None:
    """The data directory that a node on this machine holds locked."""
    for path in open_files(pid):
        marker = read_marker(path.parent) if path.name == LOCK_FILE else None
        if marker and marker.cluster_id == cluster_id:
            return path.parent
    return None


def companions(data: Path, config: Path | None, services: Path | None) -> Iterator[NamedContent]:
    """The service files and credentials that belong to the node with this data directory."""
    data = data.absolute()
    yield from _services(services_root(_root(data)), services)
    yield from credentials(data, config)


def left_out(data: Path, services: Path | None) -> Iterator[str]:
    """What the services need and `companions` lacks."""
    config, stores = _stores(services_root(_root(data.absolute())), services)
    if not is_dir(stores.data_dir):
        yield f"the services' stores, if any: they are not in {stores.data_dir}; see --services"
    elif services and not is_file(config):
        yield "services.toml, and the databases and keys that it names; give it as --services"
    yield from (f"{one.setting}: {one.description}" for one in named_files(stores))
    for name in service_names():
        places = stores.elsewhere(name).items()
        yield from (f"{name}: {place}" for default, place in places if default != SQLITE_FILE)
        yield from (f"{name}: {item.name}" for item in stores.never_copied(name))


def credentials(data: Path, config: Path | None = None) -> Iterator[NamedContent]:
    """A node's token file and secrets key, and the mark that admits paper trading."""
    config = config or data.absolute().parent / "node.toml"
    node = load_config(config) if is_file(config) else None
    root, tokens = _root(data.absolute()), ""
    yield from read_tree(MARK_FILE, root / MARK_FILE)
    if local_auth.has_auth(root):
        tokens, folder = str(root / local_auth.TOKENS_FILE), local_auth.TOKENS_FILE.parent
        yield from read_tree(str(folder), root / folder)
    if node and Path(node.data_dir).resolve() == data.resolve():
        yield from read_credentials(secrets_key_of(node), node.auth.token_file)
    else:
        yield from read_credentials(data / SECRETS_KEY_FILE, tokens)


def _root(data: Path) -> Path:
    return data.parents[2] if data.match(f"{NODES_DIR}/*/data") else data


def _stores(root: Path, given: Path | None) -> tuple[Path, ServiceStores]:
    config = given if given and is_file(given) else root / CONFIG_FILE
    tables = load(config, dict[str, Any]) if is_file(config) else {}
    directory = given or root / SERVICES
    if config == given:
        directory = config.parent / str(tables.get("data_dir", Settings().data_dir))
        if not is_dir(directory):
            raise BackupError(f"{directory}, the data_dir of {config}, does not exist")
    return config, ServiceStores(tables, config.parent, directory)


def _services(root: Path, given: Path | None) -> Iterator[NamedContent]:
    config, stores = _stores(root, given)
    tables, directory = stores.tables, stores.data_dir
    external, shared_url = set(), tables.get("database")
    is_shared_dumped = False
    for service in dict.fromkeys([*tables, *service_names()]):
        if url := stores.database(service):
            external.add(f"{SERVICES}/{service}/store.sqlite")
            if url == shared_url and is_shared_dumped:
                continue
            is_shared_dumped |= url == shared_url
            yield from read_database(
                service, direct_url(service, url, tables) if is_postgres(url) else url
            )
    skipped = {*external, f"{SERVICES}/instance"}  # a restored copy is another process
    own = *glob(directory, "*.commits"), *glob(directory, "*.unread")
    skipped |= {f"{SERVICES}/{one.name}" for one in own}
    yield from (one for one in read_tree(SERVICES, directory) if one[0] not in skipped)
    yield from read_tree(RESTORED_CONFIG, config)


def use_free_ports(data: Path) -> None:
    """Keep a restored venue off the usual ports, and off those of the original's services."""
    write_durably(data / FREE_PORTS_FILE, b"")
    for remembered in glob(data / SERVICES, f"*/{PORTS_FILE}"):
        remembered.unlink()


def restore(
    backup: Backup,
    data: Path,
    last: int,
    *,
    port: int | None,
    cluster_id: str,
    key: str,
    halted: bool = False,
) -> RestoreResult:
    """Restore into `data`: a local cluster at `port`, or one data directory if that is None."""
    key = key and master_for(data, key).source
    root = services_root(data)
    beside = (SERVICES, SET_ASIDE, RESTORED_CONFIG) if root != data else ()
    with new_directory(data):
        staging = data / "restoring"  # inside, since `data` may be a mount point
        directories, secrets_key = [staging], staging / SECRETS_KEY_FILE
        cluster_id = cluster_id or f"lockstep-{uuid.uuid4().hex[:12]}"
        configs: list[Path] = []
        if port is not None:
            tables = {"encryption": {"key": key}} if key else None
            nodes = lay_out(staging, port, tables=tables, cluster_id=cluster_id)
            configs = [node.config for node in nodes]
            directories = [node.data for node in nodes if node.kind != "arbiter"]
            secrets_key = staging / PKI_DIR / SECRETS_KEY_FILE
        done = [
            restore_node(backup, one, last, cluster_id=cluster_id, key=key, halted=halted)
            for one in directories
        ]
        restore_files(backup, staging, secrets_key, is_rewound=last < backup.manifest.last_index)
        local_auth.restore_auth(staging, staging / TOKENS_FILE, configs)
        if beside and exists(root / SERVICES):  # those stores are newer, and rewind themselves
            for path in (staging / SERVICES, staging / SET_ASIDE):
                if exists(path):
                    shutil.rmtree(path)
            (staging / RESTORED_CONFIG).unlink(missing_ok=True)
        for name in beside:
            if exists(staging / name) and exists(root / name):
                raise BackupError(f"{root / name} exists, and the backup has its own; move it away")
        if (venue := venue_of(data)) and not exists(served_mark(data.resolve())):
            write_durably(venue / RESTORED_FILE, b"")
        # What makes it startable moves last.
        for path in sorted(staging.iterdir(), key=lambda one: one.name in {MARKER_FILE, NODES_DIR}):
            target = root if path.name in beside else data
            move_durably(path, target / path.name)
        staging.rmdir()
        fsync_directory(staging.parent)
    return done[0]
