"""Restore a venue's backup: as a local venue, or one node or service process at a time.

Stores go back as they were backed up. A service that is ahead of the restored log rewinds itself.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
import tomli_w

from cli.local import backups
from cli.local.local_exchange import CONFIG_FILE
from cli.local.shard_files import SHARDS_DIR, SHARDS_FILE, lay_out_shards, read_layout
from cli.local.up.service_process import DATA_DIR
from cli.recovery.service_config import CONFIG, KEY_FILE, configured_stores
from exchange.config.node_config import SECRETS_KEY_FILE, load_config
from exchange.files import postgres
from exchange.node.backup.create import new_directory
from exchange.node.backup.layout import BackupError, refuse_occupied
from exchange.node.backup.restore import RestoreResult
from exchange.node.backup.service_files import TOKENS_FILE, secrets_key_of
from exchange.node.backup.venue_layout import StorePart, VenueBackup
from exchange.services.backup.named_files import settings_of
from exchange.services.backup.stores import DATABASE, DUMP, FILE, PLACES, ServiceStores
from exchange.services.fix.config import RESTORED_FILE
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.drill import DRILL_FILE
from exchange.services.runtime.state.store_errors import BEHIND
from storage.durable import (
    PRIVATE,
    copy_durably,
    fsync_directory,
    make_directory,
    move_durably,
    write_durably,
)
from storage.encryption.keyring import master_for
from storage.marker import MARKER_FILE
from storage.presence import exists

KEYS_DIR: Final = "keys"
FIX: Final = "fix"
_MARK_FIX: Final = f"""DO $$ BEGIN
    IF to_regclass('fix_sessions') IS NOT NULL THEN
        INSERT INTO service_state VALUES ('{FIX}!{BEHIND}', 0, 1, 0) ON CONFLICT DO NOTHING;
    END IF;
END $$"""  # noqa: S608 - constants
"""Part of the load, since the process that loads a shared database need not be the gateway's."""
_OUTSIDE: Final = frozenset({"brokers", "webhook_urls", "webhooks", "smtp", "url", "venues"})
"""Settings through which a restored venue reaches what the original did."""


class VenueRestore(NamedTuple):
    """Restores a venue's verified backup: as a local venue, one node, or the services' stores.

    Attributes:
        cut: the last entry of each shard.
        keep_databases: leave PostgreSQL as it is.
        notes: gets what the operator should know.
        is_drill: the local venue must reach nothing of the original's.
    """

    backup: VenueBackup
    cut: Mapping[str, int]
    key: str
    keep_databases: bool
    notes: list[str]
    is_drill: bool = False

    def venue(
        self, data: Path, port: int, *, single: bool, databases: Sequence[str]
    ) -> dict[str, RestoreResult]:
        """Make `data` a venue for `exchange up`, completely or not at all."""
        refuse_occupied(data)
        key = self.key and master_for(data, self.key).source
        names = list(self.cut)
        tables = {name: self._local_tables(name) for name in names}
        _redirect(tables.values(), databases)
        own_databases = self._drill_databases(tables) if self.is_drill else b""
        loads = self._loads({name: ServiceStores(one, data, data) for name, one in tables.items()})
        with new_directory(data):
            new, done = data / "restoring", {}  # inside, since `data` may be a mount point
            places = {name: new / SHARDS_DIR / name if name else new for name in names}
            ports = [port]
            if "" not in names:
                lay_out_shards(new, len(names), port, single=single, names=names)
                ports = [row.port for row in read_layout(new).shards]
            for name, own in zip(names, ports, strict=True):
                cluster = f"drill-{uuid.uuid4().hex[:12]}" if self.is_drill else ""
                done[name] = self._log(name, places[name], None if single else own, cluster, key)
                root = new if name == names[0] else places[name]
                self._local_services(name, root, tables[name])
                self._mark_fix(name, ServiceStores(tables[name], root, root / DATA_DIR), loads)
                if self.is_drill:
                    mark = f"{cluster}\n".encode(), own_databases
                    _write_private(root / DATA_DIR / DRILL_FILE, mark)
                if port == 0:
                    backups.use_free_ports(root)
            self._load(loads)
            last = {MARKER_FILE, SHARDS_FILE, "nodes"}  # what makes it startable
            for path in sorted(new.iterdir(), key=lambda one: one.name in last):
                move_durably(path, data / path.name)
            new.rmdir()
            fsync_directory(new.parent)
        return done

    def node(self, config: Path, shard: str) -> RestoreResult:
        """Fill the data directory of one node of a new cluster."""
        node, part = load_config(config), self.backup.shards[shard]
        if node.cluster and node.cluster.kind == "arbiter":
            raise BackupError(f"{node.node_name} is an arbiter; start it with an empty directory")
        if node.cluster_id in {one.manifest.cluster_id for one in self.backup.shards.values()}:
            raise BackupError(f"{config}: cluster_id {node.cluster_id} is the old one; change it")
        if node.cluster and node.cluster.generation != 1:
            raise BackupError(f"{config}: a restored cluster starts with generation = 1")
        data = Path(node.data_dir)
        done = self._log(shard, data, None, node.cluster_id, node.encryption.key or self.key)
        wanted = {SECRETS_KEY_FILE: str(secrets_key_of(node)), TOKENS_FILE: node.auth.token_file}
        for name in wanted.keys() & part.manifest.service_files.keys():
            if wanted[name] and (place := Path(wanted[name])) != data / name:
                self._install(data / name, place)
        return done

    def services(self, config: Path, shard: str, names: Sequence[str]) -> list[str]:
        """Fill the stores that a services.toml names; returns whose they are."""
        stores = configured_stores(config)
        for name in names:
            load_service(name)
        parts = [x for x in self._parts(shard, FILE, DATABASE) if not names or x.service in names]
        for part in parts:
            if part.kind == FILE and exists(path := stores.path_of(part.service, part.name)):
                raise BackupError(f"{path} exists; move it away. Nothing was changed.")
        restored = sorted({part.service for part in parts})
        for name in restored:
            refuse_occupied(stores.data_dir / name)
        loads = self._loads({shard: stores}, names)
        self._refuse_lost_databases(stores, parts)
        self._load(loads)
        make_directory(stores.data_dir)
        (busy := stores.data_dir / "INCOMPLETE").mkdir()
        fsync_directory(stores.data_dir)
        self._write(stores, parts)
        if not names or FIX in names:
            self._mark_fix(shard, stores, loads)
        busy.rmdir()
        fsync_directory(stores.data_dir)
        return restored

    def _refuse_lost_databases(self, stores: ServiceStores, parts: Iterable[StorePart]) -> None:
        """The chart always passes --keep-databases, so that is no consent to start without one."""
        dumped = {part.name for part in self.backup.manifest.stores if part.kind == DUMP}
        for part in (one for one in parts if one.kind == DATABASE and one.name not in dumped):
            if postgres.is_empty(url := stores.database(part.service)):
                raise BackupError(
                    f"the backup lacks database {part.name}, and {postgres.address(url)} is empty. "
                    "Restore it by other means or use a complete backup. To go on without its "
                    "data, create any table in it. Nothing was changed."
                )

    def _drill_databases(self, shards: Mapping[str, dict[str, Any]]) -> bytes:
        """The databases' lines in the drill's mark. Raises BackupError if one is the original's."""
        parts = [part for shard in shards for part in self._parts(shard, DATABASE)]
        stores = {shard: ServiceStores(tables, Path(), Path()) for shard, tables in shards.items()}
        used = {postgres.address(stores[x.shard].database(x.service)) for x in parts}
        for name in sorted(used & {part.name for part in parts}):
            raise BackupError(f"a drill needs an empty database of its own: --database {name}=URL")
        return "\n".join(sorted(used)).encode()

    def _note_shared(self, setting: str, detail: str = "") -> None:
        if not self.is_drill:
            self.notes.append(f"{setting} is still the original's{detail}; for a test, use --drill")

    def _log(
        self, shard: str, data: Path, port: int | None, cluster: str, key: str
    ) -> RestoreResult:
        part, last = self.backup.shards[shard], self.cut[shard]
        return backups.restore(
            part, data, last, port=port, cluster_id=cluster, key=key, halted=True
        )

    def _install(self, restored: Path, place: Path) -> None:
        """Put a credential where node.toml expects it, keeping what was there."""
        if exists(place) and place.read_bytes() == restored.read_bytes():
            return
        try:
            if exists(place):
                copy_durably(place, kept := place.with_name(f"{place.name}.before-restore"))
                self.notes.append(
                    f"{place} differed from the backup's, and is kept as {kept}. "
                    "Check that no revoked credential has come back"
                )
            write_durably(place, restored.read_bytes(), PRIVATE)
        except OSError as error:
            self.notes.append(f"copy {restored} to {place} yourself: {error.strerror}")

    def _parts(self, shard: str, *kinds: str) -> list[StorePart]:
        return [x for x in self.backup.manifest.stores if x.shard == shard and x.kind in kinds]

    def _local_tables(self, shard: str) -> dict[str, Any]:
        """The original's services.toml, with every file store back in its default place."""
        tables: dict[str, Any] = {}
        for part in self._parts(shard, CONFIG):
            tables = msgspec.json.decode(b"".join(self.backup.content(part)))
        for service, key in (*PLACES, *((name, "database") for name in tables)):
            table = tables.get(service)
            if isinstance(table, dict) and (place := str(table.get(key, ""))):
                if place.lower().startswith("s3://"):
                    self._note_shared(f"{service}.{key}", f": {place}")
                elif key == "database" and "database" in tables and not postgres.is_postgres(place):
                    table[key] = ""
                elif not postgres.is_postgres(place) or key != "database":
                    del table[key]
        stores, on_postgres = ServiceStores(tables, Path(), Path()), self._parts(shard, DATABASE)
        for part in on_postgres:
            if not stores.database(part.service):
                tables.setdefault(part.service, {})["database"] = f"postgresql://{part.name}"
        if all("database" in tables.get(part.service, ()) for part in on_postgres):
            tables.pop("database", None)  # nothing in the backup came from the shared one
        files = {part.name for part in self._parts(shard, KEY_FILE)}
        for name, table, key in settings_of(tables):
            if name in files:
                table[key] = f"{KEYS_DIR}/{name}"
            elif key in _OUTSIDE:
                self._note_shared(f"{name} in {CONFIG_FILE}")
        return tables

    def _local_services(self, shard: str, root: Path, tables: dict[str, Any]) -> None:
        self._write(ServiceStores(tables, root, root / DATA_DIR), self._parts(shard, FILE))
        for part in self._parts(shard, KEY_FILE):
            _write_private(root / KEYS_DIR / part.name, self.backup.content(part))
        if tables:
            _write_private(root / CONFIG_FILE, [tomli_w.dumps(tables).encode()])

    def _write(self, stores: ServiceStores, parts: Iterable[StorePart]) -> None:
        for part in parts:
            if part.kind == FILE:
                _write_private(stores.path_of(part.service, part.name), self.backup.content(part))

    def _mark_fix(
        self, shard: str, stores: ServiceStores, loads: Iterable[tuple[str, StorePart]]
    ) -> None:
        """Mark for the FIX gateway that its store went back, unless it is a kept database."""
        parts = [part for part in self._parts(shard, FILE, DATABASE) if part.service == FIX]
        kept = {part.name for part in parts if part.kind == DATABASE} - {x.name for _, x in loads}
        is_missing = FIX in self.backup.manifest.missing and shard == next(iter(self.cut))
        starts_empty = is_missing and not postgres.is_postgres(stores.database(FIX))
        if (parts or starts_empty) and not kept:
            _write_private(stores.data_dir / FIX / RESTORED_FILE, [])
            self.notes.append("FIX clients must log on with ResetSeqNumFlag=Y")

    def _loads(
        self, shards: Mapping[str, ServiceStores], names: Sequence[str] = ()
    ) -> list[tuple[str, StorePart]]:
        """Each database to fill and its dump. Raises BackupError unless all can be."""
        dumps = {part.name: part for part in self.backup.manifest.stores if part.kind == DUMP}
        loads: dict[str, tuple[str, StorePart]] = {}
        for shard, stores in shards.items():
            for part in self._parts(shard, DATABASE):
                if names and part.service not in names:
                    continue
                url = stores.database(part.service)
                if not postgres.is_postgres(url):
                    raise BackupError(f"{part.service} was on PostgreSQL; set its `database`")
                if part.name not in dumps:
                    if not self.keep_databases:
                        raise BackupError(
                            f"the backup lacks database {part.name}. Restore it by other means, "
                            "and pass --keep-databases. Nothing was changed."
                        )
                    continue
                load = loads.setdefault(postgres.address(url), (url, dumps[part.name]))
                if load[1] != dumps[part.name]:
                    raise BackupError(
                        f"{part.name} and {load[1].name} cannot both go into "
                        f"{postgres.address(url)}; give each its own database"
                    )
        for address, (url, _) in list(loads.items()):
            if not postgres.is_empty(url):
                if not self.keep_databases:
                    raise BackupError(
                        f"database {address} has tables. Name an empty one, or pass "
                        "--keep-databases to go on with it as it is. Nothing was changed."
                    )
                self.notes.append(f"database {address} was kept as it is")
                del loads[address]
        return list(loads.values())

    def _load(self, loads: Iterable[tuple[str, StorePart]]) -> None:
        for url, dump in loads:
            has_fix = any(
                (part.kind, part.service, part.name) == (DATABASE, FIX, dump.name)
                for part in self.backup.manifest.stores
            )
            if not postgres.load(url, self.backup.content(dump), _MARK_FIX if has_fix else ""):
                filled = f"database {postgres.address(url)} was filled by another process meanwhile"
                if not self.keep_databases:
                    raise BackupError(f"{filled}; pass --keep-databases to go on with it")
                self.notes.append(filled)


def _redirect(shards: Iterable[dict[str, Any]], databases: Sequence[str]) -> None:
    """Apply each URL, or OLD=URL where OLD is HOST:PORT/NAME, to the services on PostgreSQL."""
    tables = [
        table
        for tables in shards
        for table in (tables, *tables.values())
        if isinstance(table, dict) and postgres.is_postgres(table.get("database", ""))
    ]
    known, wanted = {postgres.address(table["database"]) for table in tables}, {}
    for text in databases:
        old, _, url = ("", "", text) if postgres.is_postgres(text) else text.partition("=")
        old = old or (min(known) if len(known) == 1 else "")
        if old not in known or not postgres.is_postgres(url):
            raise BackupError(
                "--database takes OLD=postgresql://..., where OLD is a database of the backup: "
                f"{', '.join(sorted(known)) or 'it has none'}"
            )
        wanted[old] = url
    for table in tables:
        table["database"] = wanted.get(postgres.address(table["database"]), table["database"])


def _write_private(path: Path, content: Iterable[bytes]) -> None:
    for folder in reversed([one for one in path.parents if not exists(one)]):
        make_directory(folder, 0o700)
    write_durably(path, content, PRIVATE)
