"""Where a configuration keeps each service's state, and that state as the items of a backup.

Items are named as if every store were in its default place, so a restore can put them wherever
its own configuration says.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

from exchange.config.cold_config import SERVICES as COLD_SERVICES
from exchange.errors import OperatorFault
from exchange.files import postgres
from exchange.files.live_copy import StoreError, read_tree, unreadable_files
from exchange.services.backup.poolers import dump_directly
from exchange.services.runtime.definition import load_service, service_names
from storage.presence import exists

FILE, DUMP, DATABASE, LEFT_OUT = "file", "dump", "database", "left out"
HANDED_OVER: Final = "handed over"

PLACES: Final = {
    ("history", "store"): "",
    ("audit", "key_file"): "signing-keys.json",
    ("audit", "segments_dir"): "segments",
}
"""Settings that move state out of a service's directory, and its default path in there."""

SQLITE_FILE: Final = "store.sqlite"


class BackupItem(NamedTuple):
    """One file, database dump or omission in the backup of a service's stores.

    Attributes:
        kind: FILE is named by its path in the service's directory. DATABASE says that the service
            uses the database of that name, and DUMP is its content. LEFT_OUT is a sentence.
            HANDED_OVER names by its number a shard whose own store the service needs.
    """

    kind: str
    service: str
    name: str
    content: Iterable[bytes] = ()


class ServiceStores(NamedTuple):
    """Locates and reads the stores of one service process for a backup.

    It has the configuration's tables, and where relative paths start.
    """

    tables: Mapping[str, Any]
    base: Path
    data_dir: Path

    def setting(self, service: str, key: str) -> str:
        """A value of a service's table; "" if it is not set."""
        table = self.tables.get(service)
        return str(table.get(key) or "") if isinstance(table, Mapping) else ""

    def database(self, service: str) -> str:
        """The URL of a service's database, its own or the shared one; "" for the default store."""
        table = self.tables.get(service)
        if isinstance(table, Mapping) and "database" in table:
            return self.setting(service, "database")
        shared_url = str(self.tables.get("database") or "")
        if shared_url and service in service_names() and load_service(service).has_database:
            return shared_url
        return ""

    def elsewhere(self, service: str) -> dict[str, Path]:
        """The files and folders that are configured away from their default path."""
        found = {
            default: self.base / Path(place).expanduser()
            for (name, key), default in PLACES.items()
            if name == service and (place := self.setting(name, key)) and "://" not in place
        }
        if (url := self.database(service)).startswith("sqlite"):
            found[SQLITE_FILE] = Path(url.partition("://")[2][1:].partition("?")[0])
        return found

    def path_of(self, service: str, name: str) -> Path:
        """Where a FILE item belongs."""
        for default, place in self.elsewhere(service).items():
            if Path(name).is_relative_to(default):
                return place / Path(name).relative_to(default)
        return self.data_dir / service / name

    def read(
        self, services: Iterable[str], dumped: set[str], *, lists_shards: bool = False
    ) -> Iterator[BackupItem]:
        """The state of some services. `dumped` has the databases to skip, and is added to.

        HANDED_OVER items come only with `lists_shards`.
        """
        for service in services:
            url, places = self.database(service), self.elsewhere(service)
            if postgres.is_postgres(url):
                yield BackupItem(DATABASE, service, name := postgres.address(url))
                if name not in dumped:
                    dumped.add(name)
                    yield BackupItem(DUMP, service, name, dump_directly(service, url, self.tables))
            elif url and SQLITE_FILE not in places:
                raise StoreError(f"{service}.database is neither PostgreSQL nor SQLite")
            yield from self._files(service, places)
            yield from self.never_copied(service)
            if lists_shards:
                yield from self.handed_over(service)

    def handed_over(self, service: str) -> list[BackupItem]:
        """The shards that a home copy's store relies on. Raises StoreError."""
        query = load_service(service).handed_over
        url, path = self.database(service), self.path_of(service, SQLITE_FILE)
        if query is None or not (postgres.is_postgres(url) or exists(path)):
            return []
        import sqlalchemy as sa

        from exchange.services.runtime.state.store import Store, sqlite_url
        from exchange.services.runtime.state.store_errors import short_cause

        what = f"cannot read which shards {service} has handed over"
        try:
            engine = Store(service, url if postgres.is_postgres(url) else sqlite_url(path)).engine
        except OperatorFault as error:
            raise StoreError(f"{what}: {error}") from error
        try:
            with engine.connect() as db:
                return [BackupItem(HANDED_OVER, service, str(one)) for one in sorted(query(db))]
        except sa.exc.DBAPIError as error:
            raise StoreError(f"{what}: {short_cause(error.orig)}") from error
        finally:
            engine.dispose()

    def never_copied(self, service: str) -> Iterator[BackupItem]:
        """The state of a service that no kind of backup has."""
        if "://" in (place_url := self.setting(service, "store")):
            yield BackupItem(LEFT_OUT, service, f"{place_url}, which stays in its bucket")
        if service in COLD_SERVICES and (cold_url := self.setting("cold_storage", "url")):
            yield BackupItem(
                LEFT_OUT, service, f"old data in {cold_url}, which stays in its bucket"
            )
        if self.setting(service, "pkcs11"):
            yield BackupItem(LEFT_OUT, service, "the signing keys in the PKCS#11 token")
        for path in unreadable_files(self.data_dir / service):
            yield BackupItem(LEFT_OUT, service, f"{path}, which was set aside as damaged")

    def _files(self, service: str, places: dict[str, Path]) -> Iterator[BackupItem]:
        """The database comes first, so the files that it refers to are at least as new."""
        if SQLITE_FILE in places:
            yield from _placed(service, SQLITE_FILE, places[SQLITE_FILE])
        for name, content in read_tree("", self.data_dir / service):
            if not any(Path(name).is_relative_to(default) for default in places):
                yield BackupItem(FILE, service, name, content)
        for default in sorted(places.keys() - {SQLITE_FILE}):
            yield from _placed(service, default, places[default])


def _placed(service: str, default: str, place: Path) -> Iterator[BackupItem]:
    if not exists(place):
        yield BackupItem(LEFT_OUT, service, f"{place}, which does not exist")
    yield from (BackupItem(FILE, service, *one) for one in read_tree(default, place))
