"""Write a venue's backup. Stores come before logs, so that no store is ahead of its log."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from exchange import __version__
from exchange.node.backup import layout
from exchange.node.backup.cut import Timeline, check_one_venue, consistent_cut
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
from exchange.services.backup.stores import DATABASE, LEFT_OUT, Item
from storage.encryption.cipher import Cipher
from storage.encryption.master_key import master_key


class VenueWriter:
    """Fills an empty directory.

    Attributes:
        dumped: the PostgreSQL databases that it has.
        missing: services whose state could not be reached.
    """

    def __init__(self, target: Path, key: str) -> None:
        self._target, self._key = target, key
        self._cipher = Cipher(master_key(key)).rotated(master_key(key)) if key else None
        self._stores: list[StorePart] = []
        self._left_out = node_files_left_out(encrypted=bool(key))
        self.dumped: set[str] = set()
        self.missing: list[str] = []

    def add(self, shard: str, items: Iterable[Item]) -> None:
        """Store the items of a shard's services."""
        for kind, service, name, content in items:
            if kind == LEFT_OUT:
                self.leave_out(shard, f"{service}: {name}")
                continue
            file = "" if kind == DATABASE else f"{STORES}/{len(self._stores)}"
            if file:
                layout.write_part(self._target / file, content, self._cipher)
            self._stores.append(StorePart(shard, kind, service, name, file))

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
                self.leave_out(name, f"the log before entry {one.oldest_index}: on S3, or expired")
        if "" not in shards:
            lines = {name: Timeline(one, floors[name], cut[name]) for name, one in shards.items()}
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
        )
        layout.write_manifest(self._target, manifest, self._cipher, MANIFEST)
        return VenueBackup(self._target, self._key)
