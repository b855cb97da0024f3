"""The keys, secrets and other files that a service configuration names outside its stores."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qsl

from exchange.services.backup.stores import LEFT_OUT, PLACES, BackupItem, ServiceStores

_IN_URLS: Final = frozenset(
    {"sslkey", "sslcert", "sslrootcert", "sslcrl", "passfile", "pin-source"}
)
"""Parameters of a PostgreSQL URL or a PKCS#11 URI that name a file."""


class NamedFile(NamedTuple):
    """A file or folder, such as a key, that a service's settings name outside its stores.

    Attributes:
        is_movable: the setting is just this file's path, so a restore can point it at a copy.
    """

    setting: str
    path: str
    is_movable: bool = False

    @property
    def description(self) -> str:
        """For the list of what a backup lacks."""
        if not self.setting.endswith("personal_data_key_file"):
            return self.path
        return (
            f"{self.path}. KEEP A COPY: identity and funding, and audit on PostgreSQL, cannot read "
            "their restored stores or start until this setting names the key"
        )

    def left_out(self) -> BackupItem:
        """The item that says that a backup lacks it."""
        return BackupItem(LEFT_OUT, self.setting, self.description)


def named_files(stores: ServiceStores) -> Iterator[NamedFile]:
    """All that the tables name."""
    for name, table, key in settings_of(stores.tables):
        value = table[key]
        if key.endswith("_file"):
            yield NamedFile(name, str(stores.base / str(value)), is_movable=True)
        elif key.endswith("_dirs") and isinstance(value, list | tuple):
            yield from (NamedFile(name, str(stores.base / str(one))) for one in value)
        elif key.endswith((".location", ".keytab")):  # librdkafka's
            yield NamedFile(name, str(value))
        elif key in {"database", "pkcs11"}:
            pairs = parse_qsl(str(value).partition("?")[2])
            yield from (NamedFile(f"{name} ({x})", path) for x, path in pairs if x in _IN_URLS)


def settings_of(tables: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[str, Any, str]]:
    """Each setting's dotted name, its table and its key."""
    rows: Iterable[tuple[Any, Any]] = (
        tables.items() if isinstance(tables, dict) else enumerate(tables)
    )
    for key, value in list(rows):
        if isinstance(tables, dict) and value and (*path, key) not in PLACES:
            yield ".".join((*path, key)), tables, key
        if isinstance(value, dict | list | tuple):
            yield from settings_of(value, (*path, str(key)))
