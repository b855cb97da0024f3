"""The `keyring` file of an encrypted directory: wrapped data keys and the master key's location."""

from __future__ import annotations

import errno
import os
from pathlib import Path
from typing import Final

import msgspec

from storage.durable import write_durably
from storage.encryption.cipher import Cipher
from storage.encryption.master_key import MasterKey, master_key
from storage.errors import CorruptionError, DataDirectoryAccessError, EncryptionError
from storage.format import crc32c
from storage.marker import ENCRYPTED_VERSION, read_marker
from storage.presence import exists

KEYRING_FILE: Final = "keyring"
KEY_VARIABLE: Final = "LOCKSTEP_ENCRYPTION_KEY"
"""Names the master key when it is no longer where the keyring says."""

REWRITE_READY: Final = "rewrite.ready"
"""Holds re-encrypted stores until all of them have replaced the old ones."""


class Keyring(msgspec.Struct, frozen=True):
    """The path or URI of the master key, the data keys it wraps, and their checksum."""

    master_key: str
    data_keys: list[bytes]
    crc32c: int


def read_keyring(directory: Path) -> Keyring | None:
    """The keyring; None if there is no encryption. Raises CorruptionError or StorageError."""
    path = directory / KEYRING_FILE
    try:
        keyring = msgspec.json.decode(path.read_bytes(), type=Keyring)
    except FileNotFoundError:
        if not _is_marked_encrypted(directory):
            return None
        what = "the directory is encrypted and its keyring is missing"
    except (msgspec.DecodeError, UnicodeError, OSError) as error:
        if isinstance(error, OSError) and error.errno != errno.EIO:  # the file may be sound
            raise DataDirectoryAccessError(directory, str(error)) from error
        what = f"the keyring cannot be read: {error}"
    else:
        if keyring.data_keys and keyring.crc32c == crc32c(b"".join(keyring.data_keys)):
            return keyring
        what = "the data keys fail their checksum"
    action = "Put back a copy of this file, restore a backup, or let the node catch up from a peer."
    raise CorruptionError(str(path), "", "", what=what, action=action)


def write_keyring(directory: Path, cipher: Cipher) -> None:
    """Store the keys of a cipher, atomically and durably. Raises OSError."""
    keyring = Keyring(cipher.master.source, cipher.wrapped, crc32c(b"".join(cipher.wrapped)))
    write_durably(directory / KEYRING_FILE, msgspec.json.format(msgspec.json.encode(keyring)))


def load_cipher(directory: Path, source: str = "") -> Cipher | None:
    """Unlock a directory with `source` or its recorded key; None if it is plain."""
    keyring = read_keyring(directory)
    if keyring is None:
        return None
    cipher = Cipher(master_key(source or os.environ.get(KEY_VARIABLE) or keyring.master_key))
    for wrapped in keyring.data_keys:
        cipher.unlock(wrapped, directory)
        cipher.wrapped.append(wrapped)
    return cipher


def new_cipher(directory: Path, source: str) -> Cipher:
    """A cipher with one new data key, for `directory`. Raises EncryptionError."""
    master = master_for(directory, source)
    return Cipher(master).rotated(master)


def master_for(directory: Path, source: str) -> MasterKey:
    """Return the master key; raise EncryptionError if it is stored inside `directory`."""
    master = master_key(source)
    if Path(master.source).is_relative_to(directory.resolve()):
        raise EncryptionError(f"key {source} is inside {directory}; keep it apart from the data")
    return master


def refuse_unfinished_rewrite(directory: Path) -> None:
    """Raise EncryptionError while old and re-encrypted stores are mixed."""
    if exists(directory / REWRITE_READY):
        raise EncryptionError(
            f"encrypting {directory} was interrupted. Nothing is lost: run the same "
            "`exctl encryption` command again to finish."
        )


def _is_marked_encrypted(directory: Path) -> bool:
    try:
        marker = read_marker(directory)
    except CorruptionError:
        return False  # reported by whoever opens or verifies the directory
    return marker is not None and marker.format_version == ENCRYPTED_VERSION
