"""What a backup holds besides the market: the services' files and the key of the API secrets."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from exchange.config.node_config import SECRETS_KEY_FILE, NodeConfig
from exchange.files import postgres
from exchange.files.live_copy import NamedContent, read_tree
from exchange.node.backup.layout import Backup, BackupError
from exchange.rpc.access.sealed_secrets import SecretBox
from storage.durable import write_durably
from storage.presence import is_file

SERVICES = "services"
TOKENS_FILE: Final = "tokens.toml"
RESTORED_CONFIG: Final = "services.toml.restored"
"""Not in force until renamed: it names the original's databases, buckets and brokers."""

SET_ASIDE: Final = "services.at-backup"
"""Where service state goes that is newer than the restore point."""


def node_files_left_out(*, encrypted: bool) -> list[str]:
    """What the nodes need and no backup has."""
    files = "node.toml, the nodes' certificates, private keys and revocation lists, and their CA"
    return [files, "the master encryption key"] if encrypted else [files]


def secrets_key_of(config: NodeConfig) -> Path:
    """The file that a node's API secrets are sealed with."""
    return SecretBox(config).path


def read_credentials(secrets_key: Path, token_file: str) -> Iterator[NamedContent]:
    """The files that keep a node's tokens and API keys working."""
    if token_file:
        yield from read_tree(TOKENS_FILE, Path(token_file))
    yield from read_tree(SECRETS_KEY_FILE, secrets_key)


def read_database(service: str, url: str) -> Iterator[NamedContent]:
    """The database that a service's configuration names."""
    scheme, _, rest = url.partition("://")
    if scheme.startswith("postgres"):
        yield f"{SERVICES}/{service}/store.pgdump", postgres.dump(service, url)
        return
    path = Path(rest[1:].partition("?")[0])
    if not scheme.startswith("sqlite") or not is_file(path):
        raise BackupError(f"{service}.database is neither PostgreSQL nor an existing SQLite file")
    yield from read_tree(f"{SERVICES}/{service}/store.sqlite", path)


def restore_files(backup: Backup, root: Path, secrets_key: Path, *, is_rewound: bool) -> None:
    """Write the service files under `root`, readable by their owner only."""
    for name, stored in backup.manifest.service_files.items():
        path = secrets_key if name == SECRETS_KEY_FILE else root / name
        if is_rewound and Path(name).is_relative_to(SERVICES):
            path = root / SET_ASIDE / Path(name).relative_to(SERVICES)
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_durably(path, backup.content(stored))
        path.chmod(0o600)
