"""Find the services' stores from a services.toml, for a backup or a restore."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from cli.local.local_exchange import CONFIG_FILE
from cli.local.up.service_process import DATA_DIR
from exchange.files.documents import load
from exchange.services.backup.stores import ServiceStores
from exchange.services.runtime.settings import Settings
from storage.presence import is_file

CONFIG, KEY_FILE = "config", "key file"
"""Kinds of item: a local venue's services.toml as JSON, and a file that one of its keys names."""


def local_stores(root: Path) -> ServiceStores:
    """The stores of the services that `exchange up` runs in a directory."""
    config = root / CONFIG_FILE
    return ServiceStores(
        load(config, dict[str, Any]) if is_file(config) else {}, root, root / DATA_DIR
    )


def configured_stores(config: Path) -> ServiceStores:
    """The stores of `exchange service run --config`."""
    tables = load(config, dict[str, Any])
    data_dir = config.parent / str(tables.get("data_dir", Settings().data_dir))
    return ServiceStores(tables, config.parent, data_dir)
