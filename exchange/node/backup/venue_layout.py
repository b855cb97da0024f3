"""A backup of the whole venue on disk.

venue.json          what it holds and lacks, with the SHA-256 of every file; written last
shards/NUMBER/      an ordinary backup of one node of each shard, home first
stores/NUMBER       a file or database dump of a service, compressed and optionally encrypted
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from exchange.model.units import NS_PER_S
from exchange.node.backup import layout
from exchange.node.backup.cut import ShardTimeline, consistent_cut
from exchange.node.backup.layout import Backup, BackupError
from exchange.node.backup.restore import restore_point
from storage.encryption.cipher import Cipher
from storage.encryption.master_key import master_key
from storage.errors import CorruptionError, EncryptionError
from storage.presence import exists, glob, is_file

FORMAT: Final = 1
MANIFEST, SHARDS, STORES = "venue.json", "shards", "stores"

SKEW_NS: Final = 60 * NS_PER_S
"""How far before a restore time the cut may go, to allow for the shards' clocks."""


class ShardPart(msgspec.Struct, frozen=True):
    """A shard in a venue backup, with its last entry in the consistent cut.

    It is named "" if the venue has no shards.
    """

    name: str
    cut_index: int


class StorePart(msgspec.Struct, frozen=True):
    """A service's file or database in a venue backup.

    It is an item as in `exchange.services.backup.stores`.
    """

    shard: str
    kind: str
    service: str
    name: str
    file: str


class VenueManifest(msgspec.Struct, frozen=True):
    """What a venue's backup holds.

    Attributes:
        single: its shards were single nodes.
        wrapped_key: the data key of its stores; empty if it is not encrypted.
        files: name in the backup -> SHA-256. A shard's manifest covers that shard's files.
        missing: the services whose state could not be read.
    """

    format: int
    software: str
    single: bool
    wrapped_key: bytes
    shards: list[ShardPart]
    stores: list[StorePart]
    left_out: list[str]
    files: dict[str, str]
    missing: list[str] = []


class VenueBackup:
    """A venue's backup whose every byte has been checked.

    Raises CorruptionError if it is damaged, partial or mixed, EncryptionError without the right
    key, and BackupError if it is something else.
    """

    def __init__(self, path: Path, key: str = "") -> None:
        self.path = path
        envelope, self.manifest = self._read_manifest()
        for name, expected in self.manifest.files.items():
            if not is_file(path / name):
                raise self._damaged(name, "the file is missing")
            if layout.checksum(path / name) != expected:
                raise self._damaged(name, "it is damaged or belongs to another backup")
        self.cipher = None
        if self.manifest.wrapped_key:
            if not key:
                raise EncryptionError(f"KEY_REQUIRED: {path} is encrypted; pass --encryption-key")
            self.cipher = Cipher(master_key(key))
            self.cipher.unlock(self.manifest.wrapped_key, path)
            if self.cipher.decrypt(envelope.signature, bytes(envelope.backup)) is None:
                raise self._damaged(MANIFEST, "it fails authentication")
        self.shards = {
            part.name: Backup(path / SHARDS / str(number), key)
            for number, part in enumerate(self.manifest.shards)
        }

    def content(self, part: StorePart) -> Iterator[bytes]:
        """A service's file or dump."""
        return layout.read_part(self.path / part.file, self.cipher)

    def cut(self, *, time_ns: int | None = None, seq: int | None = None) -> dict[str, int]:
        """The last entry to restore on each shard. Raises BackupError if it is not covered."""
        ends = {part.name: part.cut_index for part in self.manifest.shards}
        if time_ns is None and seq is None:
            return ends
        if seq is not None and len(ends) > 1:
            raise BackupError("each shard has its own sequence numbers; use --to-time")
        timelines = {}
        for name, backup in self.shards.items():
            ends[name] = min(ends[name], restore_point(backup, seq=seq, time_ns=time_ns))
            if len(ends) > 1 and time_ns is not None:
                timelines[name] = ShardTimeline(backup, _floor(backup, time_ns), ends[name])
        return consistent_cut(timelines) if timelines else ends

    def _read_manifest(self) -> tuple[layout.ManifestEnvelope, VenueManifest]:
        if is_file(self.path / layout.MANIFEST) and not exists(self.path / MANIFEST):
            raise BackupError(f"{self.path} is the backup of one cluster; use `exctl backup`")
        if not is_file(self.path / MANIFEST):
            if dated := sorted(glob(self.path, f"????????T??????Z/{MANIFEST}")):
                raise BackupError(
                    "this folder holds dated backups; add the name of one to its path. The newest "
                    f"finished one is {dated[-1].parent.name}"
                )
            raise self._damaged(MANIFEST, "it is missing: this is not a finished backup")
        try:
            envelope = msgspec.json.decode(
                (self.path / MANIFEST).read_bytes(), type=layout.ManifestEnvelope
            )
            if hashlib.sha256(bytes(envelope.backup)).hexdigest() != envelope.sha256:
                raise self._damaged(MANIFEST, "it fails its own SHA-256")
            manifest = msgspec.json.decode(envelope.backup, type=VenueManifest)
        except (msgspec.DecodeError, UnicodeError) as error:
            raise self._damaged(MANIFEST, f"it cannot be read: {error}") from error
        if manifest.format != FORMAT:
            raise BackupError(
                f"{self.path} has backup format {manifest.format}; use release {manifest.software}"
            )
        names = [*manifest.files, *(part.name for part in manifest.shards)]
        for part in manifest.stores:
            names += [part.shard, part.service, part.file, part.name.lstrip("/")]
            names += [part.name] if part.kind not in {"database", "dump"} else []
        for name in filter(is_outside, names):
            raise self._damaged(MANIFEST, f"{name!r} lies outside the directory")
        return envelope, manifest

    def _damaged(self, name: str, what: str) -> CorruptionError:
        return CorruptionError(
            str(self.path / name), "", "", what=what, action="Use another backup."
        )


def is_outside(name: str) -> bool:
    """Whether a relative path would leave its directory."""
    return Path(name).is_absolute() or ".." in Path(name).parts


def _floor(backup: Backup, time_ns: int) -> int:
    try:
        return restore_point(backup, time_ns=time_ns - SKEW_NS)
    except BackupError:  # the backup does not reach back so far
        return 0
