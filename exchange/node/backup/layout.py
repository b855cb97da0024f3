"""A backup on disk: compressed, optionally encrypted files, and a manifest that is written last.

manifest.json       what the backup holds, with the SHA-256 of every file and of itself
log/log-A-B.gz      the committed log, as archive segments
log/log-A-B.gap     the archive's damaged entries, if any were set aside
snapshots/INDEX     records: the snapshot's manifest, then its chunks
events              records: event batches; their index is rebuilt on restore
files/NUMBER        service databases and credentials
"""

from __future__ import annotations

import hashlib
import zlib
from collections.abc import Iterable, Iterator
from itertools import chain
from pathlib import Path
from typing import Final

import msgspec

from storage.archive import archived
from storage.archive_gap import gaps
from storage.durable import write_durably
from storage.encryption.cipher import Cipher
from storage.encryption.files import FRAME_BYTES, decrypted, encrypted
from storage.encryption.master_key import master_key
from storage.errors import CorruptionError, EncryptionError, StorageError
from storage.event_layout import EventBatchRecord, decode_batch
from storage.format import StreamedDigest, next_chain_digest
from storage.presence import exists, is_file
from storage.segment import gzipped, read_segment
from storage.snapshot_layout import SnapshotInfo, decode_manifest

FORMAT: Final = 1
MANIFEST, LOG, SNAPSHOTS, EVENTS, FILES = "manifest.json", "log", "snapshots", "events", "files"

_LENGTH_BYTES: Final = 4


class BackupError(StorageError):
    """A backup or restore was refused; nothing was left behind."""


class Manifest(msgspec.Struct, frozen=True):
    """The manifest of a node's backup: its range of the log, its snapshot and its files.

    Attributes:
        first_index, last_index: of the log that was in the database; archived entries precede it.
        chain_digest, time_ns, epoch: of the last entry.
        uncommitted: later entries that the node held and did not know to be committed.
        facts: the directory's metadata, without the node's identity.
        service_files: path in the restored directory -> name in the backup.
        files: name in the backup -> SHA-256.
    """

    format: int
    software: str
    cluster_id: str
    encrypted: bool
    first_index: int
    last_index: int
    chain_digest: bytes
    time_ns: int
    epoch: int
    uncommitted: int
    snapshots: list[int]
    facts: dict[str, bytes]
    service_files: dict[str, str]
    files: dict[str, str]


class ManifestEnvelope(msgspec.Struct):
    """A backup's manifest with its checksum and, if the backup is encrypted, its signature."""

    sha256: str
    signature: bytes
    backup: msgspec.Raw


def write_manifest(
    directory: Path, manifest: msgspec.Struct, cipher: Cipher | None, name: str = MANIFEST
) -> None:
    """Complete a backup. With a cipher, the manifest and so every file is authenticated."""
    body = msgspec.json.format(msgspec.json.encode(manifest))
    signature = cipher.encrypt(b"", body) if cipher else b""
    envelope = ManifestEnvelope(hashlib.sha256(body).hexdigest(), signature, msgspec.Raw(body))
    write_durably(directory / name, msgspec.json.encode(envelope))


def write_part(path: Path, content: Iterable[bytes], cipher: Cipher | None) -> None:
    """Compress, encrypt and flush one file."""
    path.parent.mkdir(exist_ok=True)
    write_durably(path, encrypted(gzipped(content), cipher))


def read_part(path: Path, cipher: Cipher | None) -> Iterator[bytes]:
    """A file as it was given to `write_part`."""
    unpacker = zlib.decompressobj(zlib.MAX_WBITS | 16)
    for part in decrypted(path, cipher):
        yield unpacker.decompress(part, FRAME_BYTES)
        while unpacker.unconsumed_tail:
            yield unpacker.decompress(unpacker.unconsumed_tail, FRAME_BYTES)
    yield unpacker.flush()


def framed(records: Iterable[bytes]) -> Iterator[bytes]:
    """Records as a stream that `Backup.records` splits again."""
    return chain.from_iterable((len(one).to_bytes(_LENGTH_BYTES), one) for one in records)


def checksum(path: Path) -> str:
    """The SHA-256 of a file."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def refuse_occupied(path: Path) -> None:
    """Raise BackupError unless `path` is absent or an empty directory."""
    if exists(path) and any(one.name != "lost+found" for one in path.iterdir()):
        raise BackupError(f"{path} is not empty; choose a new directory. Nothing was changed.")


class Backup:
    """A backup whose every byte has been checked.

    Raises CorruptionError if it is damaged or partial, EncryptionError without the right key.
    """

    def __init__(self, path: Path, key: str = "") -> None:
        self.path = path
        envelope, self.manifest = self._read_manifest()
        for name, expected in self.manifest.files.items():
            if not is_file(path / name):
                raise self._damaged(name, "the file is missing")
            if checksum(path / name) != expected:
                raise self._damaged(name, "its SHA-256 differs from the manifest")
        if self.manifest.encrypted and not key:
            raise EncryptionError(f"KEY_REQUIRED: {path} is encrypted; pass --encryption-key")
        self.cipher = Cipher(master_key(key)) if self.manifest.encrypted else None
        self._check_events()  # also unlocks the data key
        if self.cipher and self.cipher.decrypt(envelope.signature, bytes(envelope.backup)) is None:
            raise self._damaged(MANIFEST, "it fails authentication")
        listed = {path / name for name in self.manifest.files}
        self.segments = [one for one in archived(path / LOG) if one[2] in listed]
        self.gaps = [one for one in gaps(path / LOG) if one[2] in listed]
        self.snapshots = [self._check_snapshot(index) for index in self.manifest.snapshots]
        self.oldest_index = self._check_log()
        """From this entry on the log has no gap."""

    def content(self, name: str) -> Iterator[bytes]:
        """A file as it was given to `write_part`."""
        return read_part(self.path / name, self.cipher)

    def records(self, name: str) -> Iterator[bytes]:
        """The records of a `framed` file."""
        buffer = bytearray()
        for part in self.content(name):
            buffer += part
            while len(buffer) >= (end := _LENGTH_BYTES + int.from_bytes(buffer[:_LENGTH_BYTES])):
                yield bytes(buffer[_LENGTH_BYTES:end])
                del buffer[:end]

    def events(self) -> Iterator[EventBatchRecord]:
        """The event batches, in order."""
        return (decode_batch(record)[0] for record in self.records(EVENTS))

    def entries(self, first: int, last: int) -> Iterator[tuple[int, bytes, bytes]]:
        """Index, entry and the chain digest before it, from `first` to `last`."""
        for low, high, path in self.segments:
            if high < first or low > last:
                continue
            segment = read_segment(path, self.cipher)
            digest = segment.previous_chain_digest
            for index, entry in segment.entries:
                if first <= index <= last:
                    yield index, entry, digest
                    first = index + 1
                digest = next_chain_digest(digest, entry)

    def _read_manifest(self) -> tuple[ManifestEnvelope, Manifest]:
        if not is_file(self.path / MANIFEST):
            raise self._damaged(MANIFEST, "it is missing: this is not a finished backup")
        try:
            envelope = msgspec.json.decode(
                (self.path / MANIFEST).read_bytes(), type=ManifestEnvelope
            )
            if hashlib.sha256(bytes(envelope.backup)).hexdigest() != envelope.sha256:
                raise self._damaged(MANIFEST, "it fails its own SHA-256")
            manifest = msgspec.json.decode(envelope.backup, type=Manifest)
        except (msgspec.DecodeError, UnicodeError) as error:
            raise self._damaged(MANIFEST, f"it cannot be read: {error}") from error
        if manifest.format != FORMAT:
            raise BackupError(
                f"{self.path} has backup format {manifest.format}; use release {manifest.software}"
            )
        for name in (*manifest.files, *chain(*manifest.service_files.items())):
            if Path(name).is_absolute() or ".." in Path(name).parts:
                raise self._damaged(MANIFEST, f"{name!r} lies outside the directory")
        return envelope, manifest

    def _check_events(self) -> None:
        expected = 0
        for batch in self.events():
            if expected and batch.first_seq != expected:
                raise self._damaged(EVENTS, f"seq {expected} is missing")
            expected = batch.last_seq + 1

    def _check_snapshot(self, index: int) -> SnapshotInfo:
        records, digest = self.records(f"{SNAPSHOTS}/{index}"), StreamedDigest()
        info = decode_manifest(next(records))
        for chunk in records:
            digest.add(chunk)
        if digest.value() != info.payload_digest:
            raise self._damaged(f"{SNAPSHOTS}/{index}", "the payload fails its digest")
        return info

    def _check_log(self) -> int:
        manifest = self.manifest
        oldest, end = manifest.last_index + 1, (0, b"")
        for index, entry, previous in self.entries(1, manifest.last_index):
            if (index - 1, previous) != end:
                oldest = index  # archive files may have been moved away
            end = index, next_chain_digest(previous, entry)
        if end != (manifest.last_index, manifest.chain_digest):
            oldest = manifest.last_index + 1
        if oldest > manifest.first_index:
            raise self._damaged(LOG, f"the chain of entries breaks before entry {oldest}")
        return oldest

    def _damaged(self, name: str, what: str) -> CorruptionError:
        return CorruptionError(
            str(self.path / name), "", "", what=what, action="Use another backup."
        )
