"""Write a venue's backup. Stores come before logs, so that no store is ahead of its log."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path

from exchange import __version__
from exchange.client import ClientError
from exchange.node.backup import layout
from exchange.node.backup.cut import ShardTimeline, check_one_venue, consistent_cut
from exchange.node.backup.layout import Backup, BackupError
from exchange.node.backup.service_files import node_files_left_out
from exchange.node.backup.venue_layout import (
    FORMAT,
    MANIFEST,
    SHARDS,
    STORES,
    ShardPart,
    StorePart,
    VenueBackup,
    VenueManifest,
)
from exchange.services.backup.stores import DATABASE, DUMP, HANDED_OVER, LEFT_OUT, BackupItem
from storage.encryption.cipher import Cipher
from storage.encryption.master_key import master_key


class _Unreadable(Exception):
    """A store that is being backed up cannot be read, as opposed to the backup's own disk."""


def _from_source[T](parts: Iterable[T]) -> Iterator[T]:
    try:
        yield from parts
    except (OSError, sqlite3.Error, ClientError, BackupError) as error:
        raise _Unreadable(str(error)) from error


class VenueBackupWriter:
    """Writes a venue's backup into an empty directory: service stores, logs and the manifest.

    Attributes:
        dumped: the PostgreSQL databases that it has, or has tried.
        missing: services whose state could not be reached.
    """

    def __init__(self, target: Path, key: str) -> None:
        self._target, self._key = target, key
        self._cipher = Cipher(master_key(key)).rotated(master_key(key)) if key else None
        self._stores: list[StorePart] = []
        self._left_out = node_files_left_out(encrypted=bool(key))
        self.dumped: set[str] = set()
        self.missing: list[str] = []
        self._failed_dumps: dict[str, str] = {}
        self._handed_over: set[tuple[int, str]] = set()

    def handed_over(self, number: int) -> set[str]:
        """The services whose home store, as added so far, needs their store on a shard."""
        return {service for shard, service in self._handed_over if shard == number}

    def add(self, shard: str, items: Iterable[BackupItem]) -> None:
        """Store the items of a shard's services."""
        for kind, service, name, content in items:
            if kind == LEFT_OUT:
                self.leave_out(shard, f"{service}: {name}")
                continue
            if kind == HANDED_OVER:
                self._handed_over.add((int(name), service))
                continue
            file = "" if kind == DATABASE else f"{STORES}/{len(self._stores)}"
            if file:
                layout.write_part(self._target / file, content, self._cipher)
            self._stores.append(StorePart(shard, kind, service, name, file))

    def add_service(
        self, shard: str, service: str, read: Callable[[], Iterable[BackupItem]]
    ) -> None:
        """Store what can be read of a service: its database, and all of its files or none.

        `read` skips the databases in `dumped`. It is called again if one fails.
        """
        first, dumping = len(self._stores), ""
        try:
            for item in _from_source(read()):
                dumping = item.name if item.kind == DUMP else ""
                self.dumped.update(filter(None, [dumping]))
                self.add(shard, [item._replace(content=_from_source(item.content))])
                first, dumping = len(self._stores) if dumping else first, ""
                if item.kind == DATABASE and (why := self._failed_dumps.get(item.name)):
                    self.miss(shard, service, f"its database {item.name}; {why}")
        except _Unreadable as error:
            for part in self._stores[first:]:
                if part.file:
                    (self._target / part.file).unlink()
            del self._stores[first:]
            if dumping and dumping not in self._failed_dumps:
                self._failed_dumps[dumping] = str(error)
                self.add_service(shard, service, read)
            else:
                self.miss(shard, service, f"its state; {error}")

    def miss(self, shard: str, service: str, what: str) -> None:
        """Note state whose lack makes the backup incomplete."""
        self.missing += [service] if service not in self.missing else []
        self.leave_out(shard, f"{service}: {what}")

    def leave_out(self, shard: str, what: str) -> None:
        """Note something that the backup lacks."""
        self._left_out.append(f"shard {shard}, {what}" if shard else what)

    def shard_path(self, number: int) -> Path:
        """Where the backup of a shard's node goes."""
        return self._target / SHARDS / str(number)

    def finish(self, floors: Mapping[str, int], *, single: bool) -> VenueBackup:
        """Cut the logs, write the manifest and verify everything.

        Args:
            floors: by shard, home first, where each log ended before any was copied.
        """
        shards = {name: Backup(self.shard_path(at), self._key) for at, name in enumerate(floors)}
        cut = {name: one.manifest.last_index for name, one in shards.items()}
        for name, one in shards.items():
            if one.manifest.encrypted != bool(self._key):
                raise BackupError(f"{name or 'the venue'} is not encrypted; leave the key out")
            if count := one.manifest.uncommitted:
                self.leave_out(name, f"{count} entries that were not known to be committed")
            if one.oldest_index > 1:
                why = "on S3, or expired, or cut off by a gap"
                self.leave_out(name, f"the log before entry {one.oldest_index}: {why}")
        if "" not in shards:
            lines = {
                name: ShardTimeline(one, floors[name], cut[name]) for name, one in shards.items()
            }
            check_one_venue(lines)
            cut = consistent_cut(lines)
        files = [part.file for part in self._stores if part.file]
        files += [f"{SHARDS}/{at}/{layout.MANIFEST}" for at in range(len(shards))]
        manifest = VenueManifest(
            format=FORMAT,
            software=__version__,
            single=single,
            wrapped_key=self._cipher.wrapped[-1] if self._cipher else b"",
            shards=[ShardPart(*row) for row in cut.items()],
            stores=self._stores,
            left_out=list(dict.fromkeys(self._left_out)),
            files={name: layout.checksum(self._target / name) for name in files},
            missing=self.missing,
        )
        layout.write_manifest(self._target, manifest, self._cipher, MANIFEST)
        return VenueBackup(self._target, self._key)
